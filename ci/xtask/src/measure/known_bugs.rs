//! Hunts blind for the public bugs of `targets/known-bugs`, and writes how soon each was found.

mod hunter;
mod page;
mod plans;
mod results;
mod score;
mod table;

use std::path::{self, Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result, ensure};
use clap::{Args, ValueEnum};

use crate::toolbox;
use hunter::{Hunter, SearchJob};
use results::Results;
use score::{LIMIT, NEWEST_LIMIT, STARTS};
use table::{Bug, System};

/// The default of `--cache`, from the top of the repository.
const CACHE: &str = "target/known-bugs";

/// What to hunt.
#[derive(Args, Default)]
pub(crate) struct KnownBugs {
    /// Only these systems or bugs of targets/known-bugs/table.toml.
    names: Vec<String>,
    /// Only these versions of them.
    #[arg(long, value_delimiter = ',')]
    only: Vec<Role>,
    /// How many hunts run at a time. Those in real time mostly wait.
    #[arg(long, default_value_t = 1, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u8).range(1..))]
    side_by_side: u8,
    /// How many runs each hunt makes at a time, whatever the table and the load say.
    #[arg(long, value_name = "N")]
    jobs: Option<u16>,
    /// Forget the results of the chosen versions first.
    #[arg(long)]
    again: bool,
    /// Hunt the newest versions for another half hour, and keep their results so far.
    #[arg(long, conflicts_with_all = ["again", "page", "check"])]
    more: bool,
    /// Hunt nothing: write the page from the results so far.
    #[arg(long, conflicts_with = "again")]
    page: bool,
    /// Hunt each chosen bug once in its buggy version, record nothing, and fail unless it is found.
    #[arg(long, requires = "names", conflicts_with_all = ["again", "page", "only"])]
    check: bool,
    /// Where the versions are installed and the red runs are kept. [default: target/known-bugs]
    #[arg(long, value_name = "FOLDER")]
    cache: Option<PathBuf>,
}

/// Why a version is hunted.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Role {
    /// It has the bug: up to three starts of ten minutes, each until the bug is found.
    Buggy,
    /// It has the fix: ten minutes, as a control.
    Fixed,
    /// It is the newest that can be installed: half an hour.
    Newest,
}

impl KnownBugs {
    /// The options for running every hunt of the table, one at a time.
    pub(super) fn all(again: bool) -> Self {
        KnownBugs {
            side_by_side: 1,
            again,
            ..KnownBugs::default()
        }
    }

    /// Tries to rediscover the chosen public bugs, and updates the page of results.
    ///
    /// Returns false if `--check` did not find a bug.
    pub(crate) fn run(&self) -> Result<bool> {
        let systems = self.read_systems()?;
        self.reject_unknown_names(&systems)?;
        let cache = self.cache_folder()?;
        let goals = self.ordered_goals(&systems)?;
        if self.check {
            return check(&Hunter::new(cache)?, &goals);
        }

        // Match the cached runs to the table's bugs again, because the table may have changed.
        for system in systems.iter().filter(|system| self.concerns(system)) {
            hunter::match_again(&cache, system)?;
        }

        // The page is written even if a hunt fails, so its error waits until the end.
        let mut hunt_result = Ok(());
        if !self.page {
            if self.again {
                forget_results(&goals)?;
            }
            hunt_result = self.hunt(&Hunter::new(cache)?, &goals);
        }
        toolbox::print(&page::write(&systems)?);
        hunt_result?;
        Ok(true)
    }

    /// Reads the table of systems, and applies `--jobs` to each.
    fn read_systems(&self) -> Result<Vec<System>> {
        let mut systems = table::read()?;
        for system in &mut systems {
            system.jobs = self.jobs.or(system.jobs);
        }
        Ok(systems)
    }

    /// Fails if the command line names a system or bug that the table does not have.
    fn reject_unknown_names(&self, systems: &[System]) -> Result<()> {
        for name in &self.names {
            let is_system = systems.iter().any(|system| system.name == *name);
            let mut bugs = systems.iter().flat_map(|system| &system.bugs);
            let is_listed = is_system || bugs.any(|bug| bug.name == *name);
            ensure!(is_listed, "{} has no system or bug `{name}`", table::FILE);
        }
        Ok(())
    }

    /// The absolute path of `--cache`, or of its default.
    fn cache_folder(&self) -> Result<PathBuf> {
        match &self.cache {
            Some(folder) => Ok(path::absolute(folder)?),
            None => Ok(path::absolute(toolbox::root().join(CACHE))?),
        }
    }

    /// The hunts to make for all systems. They are sorted by attempt, since the earlier attempts
    /// decide whether a version's last one is needed.
    fn ordered_goals<'a>(&self, systems: &'a [System]) -> Result<Vec<SearchJob<'a>>> {
        let mut goals = Vec::new();
        for system in systems {
            goals.extend(self.goals(system)?);
        }
        goals.sort_by_key(|goal| goal.start);
        Ok(goals)
    }

    fn chooses(&self, name: &str) -> bool {
        self.names.is_empty() || self.names.iter().any(|chosen| chosen == name)
    }

    fn concerns(&self, system: &System) -> bool {
        self.chooses(&system.name) || system.bugs.iter().any(|bug| self.chooses(&bug.name))
    }

    /// The hunts to make for a system. One hunt looks for all bugs of its version. A version's
    /// first attempt also serves to check that a fix works, and to look for new bugs.
    fn goals<'a>(&self, system: &'a System) -> Result<Vec<SearchJob<'a>>> {
        let has_role = |role| self.only.is_empty() || self.only.contains(&role);
        let is_chosen = |bug: &&Bug| self.chooses(&system.name) || self.chooses(&bug.name);
        let mut goals = Vec::new();
        for bug in system.bugs.iter().filter(is_chosen) {
            if has_role(Role::Buggy) {
                for start in 1..=STARTS {
                    let goal = SearchJob::find_or_add(&mut goals, system, &bug.buggy, start);
                    goal.sought.push(bug);
                }
            }
            if has_role(Role::Fixed) {
                SearchJob::find_or_add(&mut goals, system, &bug.fixed, 1).least = LIMIT;
            }
        }
        let has_newest = has_role(Role::Newest) && self.chooses(&system.name);
        if has_newest && let Some(newest) = &system.newest {
            let start = if self.more {
                Results::read(system)?.first_start_below(newest, NEWEST_LIMIT)
            } else {
                1
            };
            SearchJob::find_or_add(&mut goals, system, newest, start).least = NEWEST_LIMIT;
        }
        Ok(goals)
    }

    /// Pursues the goals in parallel. A hunt that fails does not keep the others from running.
    fn hunt(&self, hunter: &Hunter, goals: &[SearchJob<'_>]) -> Result<()> {
        let waiting = Mutex::new(goals.iter());
        let next = || {
            waiting
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .next()
        };
        let work = || {
            let errors = std::iter::from_fn(next).filter_map(|goal| hunter.pursue(goal).err());
            errors
                .inspect(|error| toolbox::say(&format!("{error:#}")))
                .count()
        };
        let failures: usize = std::thread::scope(|scope| {
            let workers = Vec::from_iter((0..self.side_by_side).map(|_| scope.spawn(work)));
            workers
                .into_iter()
                .map(|worker| worker.join().unwrap_or(1))
                .sum()
        });
        ensure!(
            failures == 0,
            "{failures} of {} hunts could not be made",
            goals.len()
        );
        Ok(())
    }
}

/// Deletes the saved results of each version that is about to be hunted.
fn forget_results(goals: &[SearchJob<'_>]) -> Result<()> {
    for goal in goals {
        Results::change(goal.system, |results| results.forget(goal.version))?;
    }
    Ok(())
}

fn check(hunter: &Hunter, goals: &[SearchJob<'_>]) -> Result<bool> {
    let is_first = |goal: &&SearchJob<'_>| goal.start == 1 && !goal.sought.is_empty();
    let goals = Vec::from_iter(goals.iter().filter(is_first));
    ensure!(!goals.is_empty(), "none of these bugs can be hunted");
    let mut all_are_found = true;
    for goal in goals {
        let results = hunter.try_out(goal)?;
        for bug in &goal.sought {
            let hunt = results.hunt(goal.version, goal.start);
            let seconds = hunt.until(&bug.name).map(|part| part.seconds());
            all_are_found &= seconds.is_some();
            toolbox::print(&match seconds {
                Some(seconds) => format!("{}: found after {seconds:.0} s", bug.name),
                None => format!("{}: not found in {LIMIT} s", bug.name),
            });
        }
    }
    Ok(all_are_found)
}

/// For each of two programs, the median processor time of its hunts until they find the bug. A hunt
/// that misses it counts as infinite.
pub(super) fn median_costs(name: &str, programs: [&Path; 2]) -> Result<[f64; 2]> {
    let mut system = table::read()?
        .into_iter()
        .find(|system| system.bugs.iter().any(|bug| bug.name == name))
        .with_context(|| format!("{} has no bug `{name}`", table::FILE))?;
    system.bugs.retain(|bug| bug.name == name);
    system.jobs = Some(1);

    toolbox::side_by_side(programs, |program| {
        // Both programs make runs of the same names, so they cannot share a cache.
        let cache = tempfile::tempdir_in(path::absolute(toolbox::target_folder())?)?;
        let hunter = Hunter {
            program: program.to_owned(),
            cache: cache.path().to_owned(),
        };
        median_cost(&hunter, &system, &system.bugs[0])
    })
}

fn median_cost(hunter: &Hunter, system: &System, bug: &Bug) -> Result<f64> {
    let mut costs = Vec::new();
    for start in 1..=STARTS {
        let results = hunter.try_out(&SearchJob {
            system,
            version: &bug.buggy,
            start,
            sought: vec![bug],
            least: 0.0,
        })?;
        let cost = match results.hunt(&bug.buggy, start).until(&bug.name) {
            Some(_) => results.legs.iter().map(|leg| leg.cpu_seconds).sum(),
            None => f64::INFINITY,
        };
        toolbox::say(&format!(
            "{}: {cost:.0} s for {}",
            hunter.program.display(),
            bug.name
        ));
        costs.push(cost);
    }

    costs.sort_by(f64::total_cmp);
    Ok(costs[costs.len() / 2])
}
