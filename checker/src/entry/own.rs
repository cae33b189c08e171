//! Judges recorded histories by a model that is only known at run time, and is slow to ask.
//!
//! A [`Program`] says how an object may answer a call, and what it is then. [`OwnModel`] asks it
//! once for each state and call. Several answers and next states may be possible; the searches
//! then follow the set of states that fit the answers so far.

mod judge;
mod late_start;
mod states;
#[cfg(test)]
mod tests;
mod transitions;

use testimony_core::RecordedHistory;

use super::trace::Tracer;
use super::{Decision, decide_linearizability, undecided};
use crate::spec::budget::Budget;
use crate::spec::verdict::{Exhausted, Reason, Verdict};
use judge::OwnJudge;
pub use transitions::{OwnModel, Program, Transition};

impl OwnModel {
    /// Decides a history; each key is an object of its own. If the program fails or breaks its
    /// word, the verdict is undecided, and [`failure`](OwnModel::failure) says why.
    pub fn decide<'a>(&'a self, history: &'a RecordedHistory, budget: &Budget) -> Decision<'a> {
        self.limit_bytes(budget.bytes / 2);
        let budget = Budget {
            bytes: budget.bytes / 2,
            threads: 1,
            ..budget.clone()
        };
        let mut decision = decide_linearizability(Box::new(OwnJudge::of(self)), history, &budget);
        if let Some(reason) = self.failure() {
            return undecided(history.operations().len(), reason);
        }
        if let Some(conclude) = decision.conclude.take() {
            decision.conclude = Some(Box::new(move |log| {
                let verdict = conclude(log);
                self.failure().map_or(verdict, |reason| {
                    Verdict::Undecided(Exhausted::because(reason))
                })
            }));
        }
        decision
    }

    /// The tracer of this model. A trace counts only if there is no [`failure`](OwnModel::failure)
    /// afterwards, since a program that has failed seems to refuse every call.
    pub fn tracer(&self, budget: &Budget) -> Tracer<'_> {
        self.limit_bytes(budget.bytes / 2);
        let judge = Box::new(OwnJudge::of(self));
        Tracer { judge }
    }
}

/// The decision that the entry points for bundled models return for
/// [`testimony_core::Model::Own`].
pub(super) fn without_program<'a>(operations: usize) -> Decision<'a> {
    undecided(
        operations,
        Reason::NotCovered("the model `own` needs its program".to_owned()),
    )
}
