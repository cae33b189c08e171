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
    let is_illegal = |operations| match judge
        .solve(&History::from_operations(operations), &budget)
        .ok()?
        .decision
    {
        Solved::Illegal(..) => Some(true),
        Solved::Orders(_) => Some(false),
        Solved::Undecided(_) => None,
    };
    let reason = |operation: &Operation<I, O>| {
        if Some(operation.call.index) == anchor {
            return "it stands for everything before it";
        }
        match is_illegal(filter(shrunk, |other| other.call != operation.call)) {
            Some(false) => "without it the rest is linearizable",
            None => "without it the rest is too hard to check",
            Some(true) if judge.is_pure(operation) => {
                "it could be removed, but no shrinking pass tried that"
            }
            Some(true) => "it may change the state, so the rest alone would prove nothing",
        }
    };
    let kept = |operation: &Operation<I, O>| Kept {
        operation: operation.call.index,
        sentence: judge.sentence(operation, original),
        reason: reason(operation),
    };
    shrunk.iter().take(MOST).map(kept).collect()
}
