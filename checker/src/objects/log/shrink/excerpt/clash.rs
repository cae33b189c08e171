//! Finds the probable contradiction of a log in one pass: an offset that holds two elements, or one
//! that was filled too early. The shrinker judges the result before it is reported.
//!
//! This is for logs that are read offset by offset, which can be long. Where the whole log was
//! read, naming the missing element explains more.

use std::ops::Range;

use rustc_hash::FxHashMap;
use testimony_core::{Function, Position, Value};

use crate::objects::log::shrink::folding::{is_append, offset, whole};
use crate::spec::operations::{Recorded, answer};

/// An element that was seen at an offset by some time.
#[derive(Clone, Copy)]
struct Sighting<'a> {
    offset: usize,
    element: &'a Value,
    by: Position,
}

/// Some neighbouring offsets that are most likely enough for a contradiction. O(n).
pub(crate) fn clash(start: usize, operations: &[Recorded]) -> Option<Range<usize>> {
    if operations.iter().any(|op| whole(op).is_some()) {
        return None;
    }
    suspect_offsets(start, operations).filter(|offsets| offsets.start >= start)
}

fn suspect_offsets(start: usize, operations: &[Recorded]) -> Option<Range<usize>> {
    let most = start + operations.iter().filter(|op| is_append(op)).count();
    let mut first: Vec<Option<Sighting<'_>>> = vec![None; most];
    for seen in operations.iter().filter_map(sighting) {
        let Some(known) = first.get_mut(seen.offset) else {
            continue;
        };
        let known = known.get_or_insert(seen);
        if known.element != seen.element {
            return Some(seen.offset..seen.offset + 1);
        }
        known.by = known.by.min(seen.by);
    }
    too_soon(&first, operations)
}

/// Finds an operation that found the log shorter than an earlier one had seen it. Returns the
/// offsets from that length up to the one that was seen.
fn too_soon(first: &[Option<Sighting<'_>>], operations: &[Recorded]) -> Option<Range<usize>> {
    let offset_of = first
        .iter()
        .flatten()
        .map(|seen| (seen.element, seen.offset));
    let offset_of: FxHashMap<&Value, usize> = offset_of.collect();
    // For each length, when an offset at or beyond it was first seen, and which.
    let mut longer = vec![(Position::MAX, 0); first.len()];
    let mut soonest = (Position::MAX, 0);
    for (place, seen) in first.iter().enumerate().rev() {
        soonest = seen.map_or(soonest, |seen| soonest.min((seen.by, seen.offset)));
        longer[place] = soonest;
    }
    operations.iter().find_map(|operation| {
        let length = length_at(operation, &offset_of)?;
        let (by, until) = *longer.get(length)?;
        (by < operation.called).then_some(length..until + 1)
    })
}

/// How long the log was, at most, at some time after an operation was called.
fn length_at(operation: &Recorded, offset_of: &FxHashMap<&Value, usize>) -> Option<usize> {
    let value = operation.input.value.as_ref();
    if is_append(operation) {
        let told = answer(operation).and_then(|answer| offset(answer.result.as_ref()?));
        return told.or_else(|| offset_of.get(value?).copied());
    }
    let found = answer(operation)?.result.as_ref();
    if found.is_some_and(|element| *element != Value::Null) {
        return None;
    }
    offset(value?)
}

/// The offset and element that an answer reports.
fn sighting(operation: &Recorded) -> Option<Sighting<'_>> {
    let asked = operation.input.value.as_ref()?;
    let told = answer(operation)?.result.as_ref()?;
    let (offset, element) = match operation.input.f {
        Function::Append => (offset(told)?, asked),
        Function::Read if *told != Value::Null => (offset(asked)?, told),
        _ => return None,
    };
    let by = operation.returned.unwrap_or(Position::MAX);
    Some(Sighting {
        offset,
        element,
        by,
    })
}
