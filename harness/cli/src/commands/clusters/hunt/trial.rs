//! One run of a hunt, and the little that is kept of it.

use std::time::Duration;

use serde::de::DeserializeOwned;
use testimony_engine::hunt::failover_in;
use testimony_engine::trigger::StrikeLog;
use testimony_engine::{Plan, RunSummary};
use testimony_lab::sim::{self, SimOptions};
use testimony_report::{RunOutcome, counted};

use super::ground::Ground;
use crate::files::run_folder::RunFolder;
use crate::files::runs::Runs;
use crate::judge::simulated::Assessed;
use crate::running::runner::Runner;
use crate::running::simulation;
use crate::shell::failure::Failure;

/// What one run came to.
pub(super) struct HuntedRun {
    pub(super) plan: Plan,
    pub(super) assessed: Assessed,
    pub(super) summary: RunSummary,
    pub(super) strikes: StrikeLog,
    /// How long the cluster took to replace a leader, if the run was to measure that.
    pub(super) failover: Option<Duration>,
    /// Where it is recorded, and its report. A simulated run is recorded only if it is kept.
    pub(super) recording: Option<(String, String)>,
    pub(super) is_interrupted: bool,
}

impl HuntedRun {
    /// Its outcome with the reason, or else with what it did.
    pub(super) fn in_brief(&self) -> String {
        if let Some((kind, what)) = &self.assessed.cause {
            return format!("{kind}: {}", what.lines().next().unwrap_or_default());
        }
        format!(
            "pass; {}, {}, {}",
            counted(self.summary.completed(), "operation"),
            counted(self.summary.all_injections().verified, "fault"),
            counted(self.summary.leader_changes, "failover"),
        )
    }
}

/// Makes runs, one after the other.
pub(super) struct HuntRunner<'a> {
    ground: &'a Ground<'a>,
    runner: Runner<'a>,
    measures: bool,
}

impl<'a> HuntRunner<'a> {
    /// If it `measures`, each trial tells the time to replace a leader.
    pub(super) fn new(ground: &'a Ground<'a>, measures: bool) -> Self {
        let arguments = ground.arguments;
        let runner = Runner {
            announces: false,
            ..Runner::new(Runs::new(&arguments.output_args), &arguments.limits)
        };
        HuntRunner {
            ground,
            runner,
            measures,
        }
    }

    /// Runs a plan and judges it.
    ///
    /// # Errors
    /// If the user has to change something, so that no other run would do better.
    pub(super) fn run(&mut self, plan: Plan) -> Result<HuntedRun, Failure> {
        let mut trial = HuntedRun {
            plan,
            assessed: Assessed::broken(&"it did not run"),
            summary: RunSummary::default(),
            strikes: StrikeLog::default(),
            failover: None,
            recording: None,
            is_interrupted: false,
        };
        let ran = match self.ground.lab.is_simulated() {
            true => self.simulate(&mut trial),
            false => self.record(&mut trial),
        };
        match ran {
            Err(Failure::Broken(error)) => trial.assessed = Assessed::broken(&format!("{error:#}")),
            ran => ran?,
        }
        Ok(trial)
    }

    fn simulate(&self, trial: &mut HuntedRun) -> Result<(), Failure> {
        let run = sim::run(&trial.plan, SimOptions::default());
        let mut run = run.map_err(|error| Failure::Broken(error.into()))?;
        let files = &run.simulated;
        if self.measures {
            trial.failover = failover_in(&lines(&files.injections), &lines(&files.status));
        }
        trial.summary = files.summary.clone();
        trial.strikes = run.strikes.take().unwrap_or_default();
        trial.assessed = simulation::judge(&trial.plan, run, &self.ground.arguments.limits);
        Ok(())
    }

    fn record(&mut self, trial: &mut HuntedRun) -> Result<(), Failure> {
        let judged = self.runner.perform(&trial.plan)?;
        let report = judged.report();
        if let Some(run) = &report.run {
            trial.failover = failover_in(run.injections, run.status).filter(|_| self.measures);
            trial.summary = run.summary.clone();
        }
        trial.strikes = RunFolder::open(judged.folder())?
            .strikes()
            .unwrap_or_default();
        trial.assessed = Assessed {
            outcome: judged.outcome,
            cause: report.cause(),
            signature: report.signature(),
        };
        let is_finding = judged.outcome == RunOutcome::Violation;
        let text = if is_finding {
            judged.text()
        } else {
            String::new()
        };
        trial.recording = Some((judged.folder().display().to_string(), text));
        trial.is_interrupted = judged.is_interrupted();
        Ok(())
    }
}

fn lines<T: DeserializeOwned>(file: &[u8]) -> Vec<T> {
    let objects = serde_json::Deserializer::from_slice(file).into_iter();
    objects.map_while(Result::ok).collect()
}
