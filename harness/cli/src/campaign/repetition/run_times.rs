//! Measures how long the runs of a plan take, to tell how long the proof of a fix will.

use std::sync::{Mutex, PoisonError};

use testimony_report::RunOutcome;

/// The runs that came to their end.
#[derive(Default)]
pub(super) struct RunTimes {
    runs: Mutex<Vec<TimedRun>>,
}

pub(super) struct TimedRun {
    pub(super) outcome: RunOutcome,
    pub(super) seconds: f64,
    /// The seconds for which its plan calls the nodes.
    pub(super) planned: f64,
}

impl RunTimes {
    pub(super) fn add(&self, run: TimedRun) {
        let mut runs = self.runs.lock().unwrap_or_else(PoisonError::into_inner);
        runs.push(run);
    }

    /// The mean seconds of a pass, if the plans of the passes last `planned` seconds on average.
    /// That may differ from the mean of the few runs that were timed, since some runs end early.
    pub(super) fn of_a_pass(self, planned: f64, is_real_time: bool) -> Option<f64> {
        let mut runs = self
            .runs
            .into_inner()
            .unwrap_or_else(PoisonError::into_inner);

        // Red runs have to tell only if there was no pass, because in real time they stop at once.
        let has_pass = runs.iter().any(|run| run.outcome == RunOutcome::Pass);
        runs.retain(|run| match run.outcome {
            RunOutcome::Pass => true,
            RunOutcome::Violation => !has_pass,
            _ => false,
        });
        if runs.is_empty() {
            return None;
        }

        let count = runs.len() as f64;
        let seconds = runs.iter().map(|run| run.seconds).sum::<f64>() / count;
        if !is_real_time {
            return Some(seconds);
        }
        let planned_for_them = runs.iter().map(|run| run.planned).sum::<f64>() / count;
        Some(planned + (seconds - planned_for_them).max(0.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_in_real_time_lasts_as_long_as_planned_whichever_runs_were_timed() {
        let of_a_pass = |runs: &[(RunOutcome, f64, f64)]| {
            let times = RunTimes::default();
            for &(outcome, seconds, planned) in runs {
                times.add(TimedRun {
                    outcome,
                    seconds,
                    planned,
                });
            }
            times.of_a_pass(20.0, true)
        };
        let stopped_early = (RunOutcome::Violation, 4.0, 50.0);
        let brief_pass = (RunOutcome::Pass, 12.0, 10.0);

        assert_eq!(of_a_pass(&[stopped_early]), Some(20.0));
        assert_eq!(of_a_pass(&[stopped_early, brief_pass]), Some(22.0));
        assert_eq!(of_a_pass(&[(RunOutcome::Broken, 1.0, 10.0)]), None);
    }
}
