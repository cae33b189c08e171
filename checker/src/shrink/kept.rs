//! Why each operation of a counterexample is still there.

use testimony_core::{History, Operation};

use super::judge::Judge;
use super::log::Kept;
use crate::decide::solution::Solved;
use crate::spec::budget::Budget;
use crate::spec::operations::filter;

/// The most operations for which a reason is given.
const MOST: usize = 50;
/// The step budget for checking the counterexample without one operation.
const STEPS: u64 = 50_000;

/// Checks a counterexample without each of its operations in turn.
pub(super) fn kept<I: Clone, O: Clone>(
    judge: &dyn Judge<I, O>,
    shrunk: &[Operation<I, O>],
    original: &History<I, O>,
    anchor: Option<u64>,
    budget: &Budget,
) -> Vec<Kept> {
    let budget = Budget {
        steps: STEPS,
        threads: 1,
        ..budget.clone()
    };

    let mut kept = Vec::new();
    for operation in shrunk.iter().take(MOST) {
        let sentence = judge.sentence(operation, original);
        let reason = if Some(operation.call.index) == anchor {
            "it stands for everything before it"
        } else {
            reason_to_keep(judge, shrunk, operation, &budget)
        };
        kept.push(Kept {
            operation: operation.call.index,
            sentence,
            reason,
        });
    }
    kept
}

/// Why `operation` stays, according to a check of the counterexample without it.
fn reason_to_keep<I: Clone, O: Clone>(
    judge: &dyn Judge<I, O>,
    shrunk: &[Operation<I, O>],
    operation: &Operation<I, O>,
    budget: &Budget,
) -> &'static str {
    let rest = History::from_operations(filter(shrunk, |other| other.call != operation.call));
    match judge.solve(&rest, budget).map(|solution| solution.decision) {
        Ok(Solved::Orders(_)) => "without it the rest is linearizable",
        Ok(Solved::Undecided(_)) | Err(_) => "without it the rest is too hard to check",
        Ok(Solved::Illegal(..)) if judge.is_pure(operation) => {
            "it could be removed, but no shrinking pass tried that"
        }
        Ok(Solved::Illegal(..)) => "it may change the state, so the rest alone would prove nothing",
    }
}
