//! The part of a long history in which its promises are most likely to be broken.

use testimony_core::{Model, RecordedHistory, Value};

use crate::promises::attempt::{Attempt, counts, excerpt};
use crate::promises::needs::{OperationFacts, facts};
use crate::promises::shrink::with_sources;
use crate::spec::budget::Budget;
use crate::spec::operations::Recorded;

/// How many operations of the key the excerpt includes before and after each operation that
/// violates linearizability.
const REACH: usize = 1_000;

/// The operations on the suspects' key that are near the suspects, with the updates that their
/// answers may rest on. If the history keeps a promise, so does this part. It is empty if it would
/// be too long.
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
    let of_key = history.operations().iter();
    let of_key = of_key.filter(|op| op.input.key == first.input.key && counts(op));
    let by_client = |op: &Recorded| Recorded {
        process: history.client(op.process),
        ..op.clone()
    };
    let all: Vec<Recorded> = of_key.map(by_client).collect();
    let place = |suspect: &Recorded| all.partition_point(|op| op.called < suspect.called);
    let places: Vec<usize> = suspects.iter().map(place).collect();
    let is_near = |op: u32| {
        places
            .iter()
            .any(|suspect| suspect.abs_diff(op as usize) <= REACH)
    };
    let attempt = Attempt::new(model, initial, budget.clone());
    let core: Vec<u32> = (0..).take(all.len()).filter(|&op| is_near(op)).collect();
    // An answer that is a sum depends on all updates of its key, so only a short history may have
    // such answers.
    let is_short = all.len() <= 10 * REACH;
    let rests_on_few =
        |facts: &OperationFacts| facts.needs.iter().all(|need| need.as_ending().is_some());
    let facts = facts(&attempt, &all, &is_near).ok();
    let facts = facts.filter(|facts| is_short || facts.iter().all(rests_on_few));
    let stretch = facts.map(|facts| with_sources(&all, &facts, &core, false));
    stretch
        .filter(|stretch| stretch.operations().len() <= super::OPERATIONS_MAX)
        .unwrap_or_else(|| excerpt(Vec::new()))
}
