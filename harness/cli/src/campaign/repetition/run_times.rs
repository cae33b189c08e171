//! Measures how long the runs of a plan take, to tell how long the proof of a fix will.

use std::sync::{Mutex, PoisonError};

use testimony_engine::Plan;
use testimony_report::RunOutcome;

use crate::campaign::run_result::RunResult;

/// The runs that came to their end.
#[derive(Default)]
pub(super) struct RunTimes {
    runs: Mutex<Vec<TimedRun>>,
}

struct TimedRun {
    outcome: RunOutcome,
    seconds: f64,
}

impl RunTimes {
    pub(super) fn add(&self, run: &RunResult, seconds: f64) {
        if !run.is_unfinished {
            let mut runs = self.runs.lock().unwrap_or_else(PoisonError::into_inner);
            runs.push(TimedRun {
                outcome: run.outcome,
                seconds,
            });
        }
    }

    /// The mean seconds of a pass. If there was none, the red runs have to tell, although in real
    /// time they end early.
    pub(super) fn of_a_pass(self, plan: &Plan) -> Option<f64> {
        let runs = self
            .runs
            .into_inner()
            .unwrap_or_else(PoisonError::into_inner);
        let mean_of = |outcome: RunOutcome| {
            let alike = runs.iter().filter(|run| run.outcome == outcome);
            let count = alike.clone().count();
            (count > 0).then(|| alike.map(|run| run.seconds).sum::<f64>() / count as f64)
        };
        if let Some(seconds) = mean_of(RunOutcome::Pass) {
            return Some(seconds);
        }

        let of_red_run = mean_of(RunOutcome::Violation)?;
        if plan.lab_kind().row().repeatable {
            return Some(of_red_run);
        }
        Some(of_red_run.max((plan.warm_up + plan.time).as_secs_f64()))
    }
}
