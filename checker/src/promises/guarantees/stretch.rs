//! The part of a long history in which its promises are most likely to be broken.

use testimony_core::{Model, RecordedHistory, Value};

use crate::promises::attempt::{Attempt, counts, excerpt};
use crate::promises::needs::facts;
use crate::promises::shrink::with_sources;
use crate::spec::budget::Budget;
use crate::spec::operations::Recorded;

/// How many operations of the key the excerpt includes before and after each operation that
/// violates linearizability.
const REACH: usize = 1_000;

/// The most operations of a key whose answers may depend on all its updates.
const OPERATIONS_WITH_SUMS_MAX: usize = 10 * REACH;

/// Cuts from a long history a part that is short enough to judge: the operations on the suspects'
/// key that are near the suspects, with the updates that their answers may rest on. If the history
/// keeps a promise, so does this part. It is empty if it would be too long.
pub(super) fn around(
    model: Model,
    initial: Option<&Value>,
    history: &RecordedHistory,
    suspects: &[Recorded],
    budget: &Budget,
) -> RecordedHistory {
    let Some(first) = suspects.first() else {
        return excerpt(Vec::new());
    };
    let key_operations: Vec<Recorded> = history
        .operations()
        .iter()
        .filter(|op| op.input.key == first.input.key && counts(op))
        .map(|op| Recorded {
            process: history.client(op.process),
            ..op.clone()
        })
        .collect();

    let suspect_indices: Vec<usize> = suspects
        .iter()
        .map(|suspect| key_operations.partition_point(|op| op.called < suspect.called))
        .collect();
    let is_near = |op: u32| {
        suspect_indices
            .iter()
            .any(|suspect| suspect.abs_diff(op as usize) <= REACH)
    };
    let attempt = Attempt::new(model, initial, budget.clone());
    let Ok(facts) = facts(&attempt, &key_operations, &is_near) else {
        return excerpt(Vec::new());
    };

    // An answer that is a sum depends on all updates of its key, so only a short history may have
    // such answers.
    let is_short = key_operations.len() <= OPERATIONS_WITH_SUMS_MAX;
    let mut needs = facts.iter().flat_map(|facts| &facts.needs);
    if !is_short && needs.any(|need| need.as_ending().is_none()) {
        return excerpt(Vec::new());
    }

    let near: Vec<u32> = (0..)
        .take(key_operations.len())
        .filter(|&op| is_near(op))
        .collect();
    let heeds_real_time = false;
    let stretch = with_sources(&key_operations, &facts, &near, heeds_real_time);
    if stretch.operations().len() > super::OPERATIONS_MAX {
        return excerpt(Vec::new());
    }
    stretch
}
