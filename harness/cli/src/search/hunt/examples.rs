//! Holds the smallest run of each cause, so that it can be recorded and shown when the hunt ends.

use std::collections::{BTreeMap, BTreeSet};

use testimony_engine::NodeName;
use testimony_report::RunOutcome;

use crate::campaign::account::Account;
use crate::campaign::results::Results;
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::RunId;

/// A hunt gives up after this many runs if all of them were broken or undecided.
const HOPELESS_RUNS: u64 = 12;

/// Why a run was broken or undecided.
#[derive(Clone)]
pub(crate) struct RunTrouble {
    pub(crate) why: String,
    /// The node that ended before the first call. `why` then quotes its output.
    pub(crate) died_at_start: Option<NodeName>,
}

#[derive(Default)]
pub(super) struct Examples {
    smallest: BTreeMap<RunId, RunResult>,
    /// The regression that failed. It is kept apart, since it may have the seed of one of the
    /// hunt's own runs.
    pub(super) regression: Option<RunResult>,
    /// Whether the system has answered a call in any run, also in one that was cut short.
    has_answered: bool,
    /// Why the first run that had a plan was broken or undecided.
    first_trouble: Option<RunTrouble>,
}

impl Examples {
    /// Takes a finished run, and keeps it only while it is the best example of its cause in
    /// `results`.
    pub(super) fn offer(&mut self, results: &Results, run: RunResult) {
        self.has_answered |= run.has_answered();
        if run.is_unfinished || run.outcome == RunOutcome::Pass {
            return;
        }
        if !run.is_judged() && run.plan.is_some() && self.first_trouble.is_none() {
            self.first_trouble = run.cause.clone().map(|(_, why)| RunTrouble {
                why,
                died_at_start: run.died_at_start.clone(),
            });
        }
        self.smallest.insert(run.id, run);
        let causes = results.accounts.iter().flat_map(Account::all_causes);
        let wanted = BTreeSet::from_iter(causes.map(|cause| cause.smallest.id()));
        self.smallest.retain(|id, _| wanted.contains(id));
    }

    /// Removes and returns the failed regression if it is recorded in `folder`, or else the run
    /// with this `id`.
    pub(super) fn take(&mut self, id: RunId, folder: &str) -> Option<RunResult> {
        let regression = self.regression.take_if(|run| run.folder() == Some(folder));
        regression.or_else(|| self.smallest.remove(&id))
    }

    /// Why the system has not answered a single call in the runs that were made.
    pub(super) fn why_nothing_ran(&self, results: &Results) -> Option<&RunTrouble> {
        if self.has_answered || results.judged() > 0 || results.is_interrupted() {
            return None;
        }
        self.first_trouble.as_ref()
    }

    /// Whether further runs would only be broken too.
    pub(super) fn is_hopeless(&self, results: &Results) -> bool {
        let all_broken = results.judged() == 0 && results.unjudged() >= HOPELESS_RUNS;
        all_broken || self.why_nothing_ran(results).is_some()
    }
}
