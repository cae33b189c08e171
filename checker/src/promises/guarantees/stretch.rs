//! The part of a long history in which its promises are most likely to be broken.

use testimony_core::{Model, RecordedHistory, Value};

use crate::promises::attempt::{Attempt, counts, excerpt};
use crate::promises::needs::needs_by_operation;
use crate::promises::shrink::with_sources;
use crate::spec::budget::Budget;
use crate::spec::operations::Recorded;

/// How many operations of the key the excerpt includes before and after each operation that
/// violates linearizability.
const REACH: usize = 1_000;

/// The most operations of a key whose answers may depend on all its updates.
const OPERATIONS_WITH_SUMS_MAX: usize = 10 * REACH;

/// Cuts a long history down to the operations near the `suspects`, which are all on one key. If
/// the history keeps a promise, so does the result. It is empty if it could not be checked.
pub(super) fn around(
    model: Model,
    initial: Option<&Value>,
    history: &RecordedHistory,
    suspects: &[Recorded],
    budget: &Budget,
) -> RecordedHistory {
    if budget.stopped() {
        return excerpt(Vec::new());
    }
    let attempt = Attempt::new(model, initial, budget.clone());
    nearby_operations_with_sources(&attempt, history, suspects)
        .filter(super::is_short)
        .unwrap_or_else(|| excerpt(Vec::new()))
}

/// Selects the operations near the suspects, and the updates that their answers may depend on.
fn nearby_operations_with_sources(
    attempt: &Attempt<'_>,
    history: &RecordedHistory,
    suspects: &[Recorded],
) -> Option<RecordedHistory> {
    let operations = operations_on_same_key(history, suspects.first()?);
    let suspect_indices: Vec<usize> = suspects
        .iter()
        .map(|suspect| operations.partition_point(|op| op.called < suspect.called))
        .collect();
    let is_near = |op: u32| is_within_reach(op as usize, &suspect_indices);
    let dependencies = needs_by_operation(attempt, &operations, &is_near).ok()?;

    // An answer that is a sum depends on all updates of its key, so give up if those are many.
    let mut needs = dependencies.iter().flat_map(|facts| &facts.needs);
    if operations.len() > OPERATIONS_WITH_SUMS_MAX && needs.any(|need| need.as_ending().is_none()) {
        return None;
    }

    let nearby: Vec<u32> = (0..)
        .take(operations.len())
        .filter(|&op| is_near(op))
        .collect();
    let heeds_real_time = false;
    let selected = with_sources(&operations, &dependencies, &nearby, heeds_real_time);
    Some(selected)
}

/// Lists the operations on the key of `suspect` that have an answer or may have an effect, each
/// with its client as its process.
fn operations_on_same_key(history: &RecordedHistory, suspect: &Recorded) -> Vec<Recorded> {
    history
        .operations()
        .iter()
        .filter(|op| op.input.key == suspect.input.key && counts(op))
        .map(|op| Recorded {
            process: history.client(op.process),
            ..op.clone()
        })
        .collect()
}

/// Whether `index` is at most [`REACH`] away from a suspect.
fn is_within_reach(index: usize, suspect_indices: &[usize]) -> bool {
    suspect_indices
        .iter()
        .any(|suspect| suspect.abs_diff(index) <= REACH)
}
