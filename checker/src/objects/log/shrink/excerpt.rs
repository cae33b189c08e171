//! An excerpt of a log: what stands at some offsets, and nothing else.
//!
//! The element at an offset never changes. Take an order of a history, and keep of each state only
//! the initial elements and those at these offsets. An append that returned one of these offsets
//! appends there as before, and one that returned another is dropped. An append that returned no
//! offset gets an unknown outcome. A read sees the same part of its result. So an order of the
//! history gives one of each excerpt. Where hundreds of elements make the search hard, two that
//! clash are easily found in the excerpt of their offset.

mod clash;

use std::ops::Range;

use testimony_core::{Function, Outcome, Value};

use super::folding::{is_append, offset, value, whole};
use crate::spec::operations::{Recorded, open, select};
pub(crate) use clash::clash;

/// The range from `start` to the highest offset that an operation mentions. O(n).
pub(super) fn offsets(start: usize, operations: &[Recorded]) -> Range<usize> {
    let end = |operation: &Recorded| {
        let told = place(operation).map(|place| place + 1);
        told.or_else(|| Some(whole(operation)?.len()))
    };
    let end = operations.iter().filter_map(end).max();
    start..end.unwrap_or(start).max(start)
}

/// Restricts a log's history to its `start` initial elements and the elements at `offsets`, which
/// come after them. O(n), plus the length of all reads.
pub(crate) fn excerpt(
    start: usize,
    operations: &[Recorded],
    offsets: &Range<usize>,
) -> Vec<Recorded> {
    let mut left = operations.to_vec();
    let keep = left
        .iter_mut()
        .map(|operation| shorten(start, operation, offsets));
    let keep: Vec<bool> = keep.collect();
    select(&left, &keep)
}

/// Rewrites an operation for the excerpt of these offsets. Returns whether it is kept.
fn shorten(start: usize, operation: &mut Recorded, offsets: &Range<usize>) -> bool {
    let place = place(operation);
    let appends = is_append(operation);
    if let Some(place) = place
        && place >= start
    {
        let new_offset = offsets
            .contains(&place)
            .then(|| place - offsets.start + start);
        let shorter = new_offset.and_then(value);
        match &mut operation.outcome {
            Outcome::Completed(answer) if appends => answer.result = shorter,
            _ => operation.input.value = shorter,
        }
        return new_offset.is_some();
    }
    let Outcome::Completed(answer) = &mut operation.outcome else {
        return true;
    };
    if appends {
        open(operation);
    } else if let Some(Value::List(seen)) = &answer.value {
        let end = offsets.end.min(seen.len());
        let part = seen.get(offsets.start..end).unwrap_or_default();
        let from_start = seen.iter().take(start);
        answer.value = Some(Value::list(from_start.chain(part).cloned()));
    }
    true
}

/// The offset that a read asked for, or that an append returned.
pub(super) fn place(operation: &Recorded) -> Option<usize> {
    match &operation.outcome {
        Outcome::Completed(answer) if is_append(operation) => offset(answer.result.as_ref()?),
        _ if operation.input.f == Function::Read => offset(operation.input.value.as_ref()?),
        _ => None,
    }
}

#[cfg(test)]
mod tests;
