//! The plans of earlier findings, which a project commits, and which `run` and `hunt` try first.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow};
use testimony_engine::{Plan, RunSpec};
use testimony_report::counted;
use testimony_sim::Simulator;
use xxhash_rust::xxh64::xxh64;

use crate::campaign::repetition::{Goal, Repetition, RerunResults};
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::RunId;
use crate::campaign::schedule::shard::Shard;
use crate::campaign::subject::caller::Caller;
use crate::files::disk;
use crate::files::run_folder::RunFolder;
use crate::judge::decided_run::DecidedRun;
use crate::running::planning;
use crate::running::planning::Overrides;
#[cfg(feature = "cli")]
use crate::running::planning::today::TodaysPlan;
use crate::shell::failure::{Failure, placed};
use crate::shell::limits::Limits;
use crate::shell::stopwatch::Stopwatch;
use crate::shell::{console, program};

/// The folder of the regressions, relative to the working directory.
pub(crate) const FOLDER: &str = "testimony-regressions";
/// The environment variable that names another folder of regressions. A shard sets it for the
/// regressions that its job has carried.
pub(crate) const CARRIED: &str = "TESTIMONY_CARRIED_REGRESSIONS";
/// Begins the line that says how often a plan is run. It is a TOML comment, so the file is still a
/// valid plan.
const RUNS: &str = "# runs:";

/// The name and the text of a regression. The same plan has the same name.
pub(crate) fn file_of(plan: &RunSpec, finding: &str, runs: u64) -> (PathBuf, String) {
    #[cfg(feature = "cli")]
    let plan = &crate::running::virtual_lab::portable(plan);
    let mut plan = plan.clone();
    plan.change_keys(|keys| keys.server.ran = None);
    let text = plan.to_toml();
    let name = plan
        .system_name()
        .replace(|letter: char| !letter.is_alphanumeric(), "-");
    let name = format!("{name}-{:08x}.toml", xxh64(text.as_bytes(), 0) >> u32::BITS);
    let finding = finding.replace(char::is_control, " ");
    let head = "# `testimony run` and `testimony hunt` try this plan first. Commit it.";
    let text = format!("{head}\n# found: {finding}\n{RUNS} {runs}\n\n{text}");
    (Path::new(FOLDER).join(name), text)
}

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
    pub(crate) usual: &'a RunSpec,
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
                Failure::Usage { error, .. } => {
                    Failure::usage_with_hint(described(error), Some(hint))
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
        let (stored_plan, required_runs) = read(file).map_err(Failure::usage)?;
        let name = file.display();
        let Some(plan) = self.plan_for_today(stored_plan, file)? else {
            console::progress(&format!("{name} is about another system, and is left out"));
            return Ok(None);
        };

        console::progress(&format!("trying {name}: {}", counted(required_runs, "run")));
        let summary = self.repeat(plan, required_runs)?;
        if let Some(failed_run) = &summary.failed_run {
            console::tell(&format!("{name} is red again"));
            RunFolder::open(failed_run.folder())?.point_latest_here(self.out);
            return Ok(Some(as_extra_run(failed_run)));
        }

        self.ensure_conclusive(&summary, required_runs)?;
        console::progress(&format!("{name} has passed"));
        summary.remarks().lines().for_each(console::tell);
        Ok(None)
    }

    /// Repeats a plan until enough runs have passed, one has a violation, or the time is up.
    fn repeat(&self, plan: RunSpec, required_runs: u64) -> Result<RerunResults, Failure> {
        let repetition = Repetition {
            grace: Duration::ZERO,
            plan: &planning::overridden(plan, self.overrides)?,
            finding: None,
            earlier: None,
            early_end: None,
            first: 0,
            jobs: self.jobs,
            duration: self.time_left(),
            limits: self.limits,
            simulator: self.simulator,
            out: self.out,
        };
        repetition.until(Goal::Passes(required_runs))
    }

    /// What remains of the command's time limit, if it has one.
    fn time_left(&self) -> Option<Duration> {
        self.time_limit.map(|(watch, limit)| watch.left_of(limit))
    }

    /// Fails unless all required runs were made, and none had an unexplained symptom.
    fn ensure_conclusive(&self, summary: &RerunResults, required_runs: u64) -> Result<(), Failure> {
        if summary.has_open_run && !summary.is_interrupted {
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
    fn plan_for_today(&self, stored: RunSpec, file: &Path) -> Result<Option<RunSpec>, Failure> {
        #[cfg(feature = "cli")]
        if self.scenario.is_some() && stored.system_name() == self.usual.system_name() {
            let today = TodaysPlan::load(&stored, self.scenario)?;
            if is_same_system(&today.plan, self.usual) {
                if let Some(warning) = &today.warning {
                    console::warn(&format!("{}: {warning}", file.display()));
                }
                for remark in &today.remarks {
                    console::tell(&format!("{}: {remark}", file.display()));
                }
                return Ok(Some(today.plan));
            }
        }
        Ok(is_same_system(&stored, self.usual).then_some(stored))
    }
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
pub(crate) fn is_same_system(plan: &RunSpec, other: &RunSpec) -> bool {
    (&plan.target, &plan.mode, &plan.bug, &plan.external)
        == (&other.target, &other.mode, &other.bug, &other.external)
        && plan.system_name() == other.system_name()
}

/// The plan of a regression, and how often it is run.
fn read(file: &Path) -> anyhow::Result<(RunSpec, u64)> {
    let text = fs::read_to_string(file)?;
    let plan = Plan::from_toml(&text)
        .and_then(RunSpec::try_from)
        .map_err(|error| placed(error, "the plan", &text))?;
    let runs = text.lines().find_map(|line| line.strip_prefix(RUNS));
    let runs = match runs {
        Some(text) => text.trim().parse().ok().filter(|runs| *runs > 0),
        None => Some(1),
    };
    Ok((
        plan,
        runs.with_context(|| format!("`{RUNS}` takes a number from 1"))?,
    ))
}
