//! The plans of earlier findings, which a project commits, and which `run` and `hunt` try first.

mod file;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::anyhow;
use testimony_engine::Plan;
use testimony_report::counted;
use testimony_sim::Simulator;

use crate::campaign::repetition::occurrences::RunsWith;
use crate::campaign::repetition::{Goal, Repetition, RerunResults};
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::RunId;
use crate::campaign::schedule::shard::Shard;
use crate::campaign::subject::caller::Caller;
use crate::files::disk;
use crate::files::run_folder::RunFolder;
use crate::judge::decided_run::DecidedRun;
use crate::running::planning::Overrides;
#[cfg(feature = "cli")]
use crate::running::planning::today::TodaysPlan;
use crate::running::{planning, secrets};
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;
use crate::shell::stopwatch::Stopwatch;
use crate::shell::{console, program};
pub(crate) use file::{KIND, Regression, path_of};

/// The folder of the regressions, relative to the working directory.
pub(crate) const FOLDER: &str = "testimony-regressions";
/// The environment variable that names another folder of regressions. A shard sets it for the
/// regressions that its job has carried.
pub(crate) const CARRIED: &str = "TESTIMONY_CARRIED_REGRESSIONS";

/// The files of all regressions, in the order of their names.
pub(crate) fn files() -> Vec<PathBuf> {
    let folder = std::env::var_os(CARRIED).unwrap_or_else(|| FOLDER.into());
    let is_plan = |path: &PathBuf| {
        path.extension()
            .is_some_and(|extension| extension == "toml")
    };
    let mut files = Vec::from_iter(disk::entries(folder.as_ref()).filter(is_plan));
    files.sort();
    files
}

/// How a command tries the regressions.
pub(crate) struct Regressions<'a> {
    /// One of the command's own plans. Only the regressions of its system are tried.
    pub(crate) usual: &'a Plan,
    /// The command's scenario, if it has one.
    pub(crate) scenario: Option<&'a Path>,
    pub(crate) overrides: &'a Overrides,
    pub(crate) jobs: Option<u16>,
    /// This process's shard. Only a campaign's first shard runs the regressions.
    pub(crate) shard: Option<Shard>,
    /// The command's stopwatch, and the time on it after which no run begins.
    pub(crate) time_limit: Option<(Stopwatch, Duration)>,
    pub(crate) limits: &'a Limits,
    pub(crate) simulator: Simulator,
    pub(crate) out: &'a Path,
}

impl Regressions<'_> {
    /// Runs the regressions, and returns the first run with a violation.
    ///
    /// # Errors
    /// If a regression cannot be read or run. To pass over it would hide the bug that it guards.
    pub(crate) fn first_red(&self) -> Result<Option<RunResult>, Failure> {
        if self.shard.is_some_and(|shard| shard.part > 0) {
            return Ok(None);
        }
        let files = files();
        let mut tried = files.iter().map(|file| {
            let hint = if program::is_running() {
                "fix or delete that file, or pass --no-regressions"
            } else {
                "fix or delete that file"
            };
            let described = |error: anyhow::Error| error.context(file.display().to_string());
            self.try_one(file).map_err(|failure| match failure {
                Failure::Usage { error, hint: own } => {
                    let hint = own.map_or(hint.to_owned(), |own| format!("{own}. Or {hint}"));
                    Failure::usage_with_hint(described(error), Some(&hint))
                }
                Failure::Broken(error) => {
                    Failure::Broken(anyhow!("{:#}\nhint: {hint}", described(error)))
                }
            })
        });
        tried.find_map(Result::transpose).transpose()
    }

    /// Runs the regression plan in `file` as often as the file asks. Returns the run that had a
    /// violation, or `None` if the plan passed or is about another system.
    fn try_one(&self, file: &Path) -> Result<Option<RunResult>, Failure> {
        let regression = Regression::read(file).map_err(Failure::usage)?;
        let name = file.display();
        let renaming = self.renaming_since(&regression.plan);
        let Some(today) = self.plan_for_today(regression.plan)? else {
            if let Some(renaming) = renaming {
                return Err(Failure::usage(anyhow!(renaming)));
            }
            console::progress(&format!("{name} is about another system, and is left out"));
            return Ok(None);
        };
        if let Some(warning) = &today.warning {
            console::warn(&format!("{name}: {warning}"));
        }
        for remark in &today.remarks {
            console::tell(&format!("{name}: {remark}"));
        }

        let mut required_runs = regression.runs;
        console::progress(&format!("trying {name}: {}", counted(required_runs, "run")));
        let plan = planning::overridden(today.plan, self.overrides)?;
        secrets::look_up(&plan)?;
        let repetition = self.repetition(&plan, regression.needs);
        let mut summary = repetition.until(Goal::Passes(required_runs))?;
        let missing = summary.missing_occurrence();
        let mut remarks = summary.remarks();

        if summary.red_run.is_none() {
            self.ensure_conclusive(&summary, required_runs)?;
            if let Some(stored) = regression.unshrunk
                && let Some(today) = self.plan_for_today(stored)?
            {
                let larger = planning::overridden(today.plan, self.overrides)?;
                let repetition = self.repetition(&larger, RunsWith::new());
                (summary, required_runs) = repetition.beside_shrunk_plan(required_runs)?;
                remarks += &summary.remarks();
            }
        }
        if let Some(red_run) = &summary.red_run {
            console::tell(&format!("{name} is red again"));
            RunFolder::open(red_run.folder())?.point_latest_here(self.out);
            return Ok(Some(as_extra_run(red_run)));
        }

        self.ensure_conclusive(&summary, required_runs)?;
        if let Some(missing) = missing {
            return Err(Failure::Broken(anyhow!("{missing}")));
        }
        console::progress(&format!("{name} has passed"));
        remarks.lines().for_each(console::tell);
        Ok(None)
    }

    /// Says how the command's scenario has changed which system it names, if `stored` was made from
    /// it. The command still owes that regression, while an option may well name another system.
    fn renaming_since(&self, stored: &Plan) -> Option<String> {
        let then = stored.keys.origin.as_ref()?;
        let now = self.usual.keys.origin.as_ref()?;
        if then.scenario != now.scenario {
            return None;
        }
        let mut keys = ["name", "target", "mode", "bug", "external.nodes"].into_iter();
        let key = keys.find(|key| then.hashes.get(*key) != now.hashes.get(*key))?;
        Some(format!(
            "it was kept for {}, whose `{key}` has changed since, and needs the same change",
            now.scenario
        ))
    }

    fn repetition<'p>(&'p self, plan: &'p Plan, needs: RunsWith) -> Repetition<'p> {
        Repetition {
            grace: Duration::ZERO,
            plan,
            finding: None,
            earlier: None,
            early_end: None,
            first: 0,
            needs,
            jobs: self.jobs,
            duration: self.time_left(),
            limits: self.limits,
            simulator: self.simulator,
            out: self.out,
        }
    }

    /// What remains of the command's time limit, if it has one.
    fn time_left(&self) -> Option<Duration> {
        self.time_limit.map(|(watch, limit)| watch.left_of(limit))
    }

    /// Fails unless all required runs were made, and none had an unexplained symptom.
    fn ensure_conclusive(&self, summary: &RerunResults, required_runs: u64) -> Result<(), Failure> {
        if (summary.has_open_run || summary.is_hopeless()) && !summary.is_interrupted {
            return Err(Failure::Broken(anyhow!("{}", summary.remarks().trim())));
        }
        // The time limit interrupts runs too, but gets its own message below.
        let is_time_up = self.time_left() == Some(Duration::ZERO);
        if summary.is_interrupted && !is_time_up {
            return Err(Failure::Broken(anyhow!("interrupted")));
        }
        if summary.rate.runs < required_runs {
            return Err(Failure::Broken(anyhow!(
                "the time of {} was used up after {} of its runs; give more time",
                Caller::of(self.usual).duration_option(),
                summary.rate.runs
            )));
        }
        Ok(())
    }

    /// The plan with the system of today's scenario. `None` if the command tests another system.
    fn plan_for_today(&self, stored: Plan) -> Result<Option<Today>, Failure> {
        #[cfg(feature = "cli")]
        if self.scenario.is_some() && stored.system_name() == self.usual.system_name() {
            let today = TodaysPlan::load(&stored, self.scenario)?;
            if is_same_system(&today.plan, self.usual) {
                return Ok(Some(Today {
                    plan: today.plan,
                    remarks: today.remarks,
                    warning: today.warning,
                }));
            }
        }
        Ok(is_same_system(&stored, self.usual).then_some(Today {
            plan: stored,
            remarks: Vec::new(),
            warning: None,
        }))
    }
}

/// A regression's plan as it runs now, and what the user is told of the difference. A Rust test has
/// no scenario, and so lacks the type that reads one.
struct Today {
    plan: Plan,
    remarks: Vec<String>,
    warning: Option<String>,
}

/// The result of a run that was made in addition to the campaign's seeds.
fn as_extra_run(run: &DecidedRun) -> RunResult {
    let id = RunId {
        seed: run.plan().seed,
        ..RunId::default()
    };
    RunResult {
        is_extra: true,
        ..RunResult::recorded(id, run)
    }
}

/// Whether two plans test the same system, in the same mode and with the same planted bug.
pub(crate) fn is_same_system(plan: &Plan, other: &Plan) -> bool {
    (&plan.target, &plan.mode, &plan.bug, &plan.external)
        == (&other.target, &other.mode, &other.bug, &other.external)
        && plan.system_name() == other.system_name()
}
