//! Where a log probably contradicts itself, from one look at each answer: an offset that holds two
//! elements, or one that was there before it can have been. It is judged before it is reported.
//!
//! This is for logs that are read offset by offset, which can be long. Of a whole log that was read
//! it says more which element is missing.

use std::ops::Range;

use rustc_hash::FxHashMap;
use testimony_history::{Function, Position, Value};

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
    probable(start, operations).filter(|offsets| offsets.start >= start)
}

fn probable(start: usize, operations: &[Recorded]) -> Option<Range<usize>> {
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

/// An offset that was seen before the log can have been as long, up to where it was seen.
fn too_soon(first: &[Option<Sighting<'_>>], operations: &[Recorded]) -> Option<Range<usize>> {
    let of = first
        .iter()
        .flatten()
        .map(|seen| (seen.element, seen.offset));
    let of: FxHashMap<&Value, usize> = of.collect();
    let mut longer = vec![(Position::MAX, 0); first.len()];
    let mut soonest = (Position::MAX, 0);
    for (place, seen) in first.iter().enumerate().rev() {
        soonest = seen.map_or(soonest, |seen| soonest.min((seen.by, seen.offset)));
        longer[place] = soonest;
    }
    operations.iter().find_map(|operation| {
        let length = length_at(operation, &of)?;
        let (by, until) = *longer.get(length)?;
        (by < operation.called).then_some(length..until + 1)
    })
}

/// How long the log was, at most, at some time after an operation was called.
fn length_at(operation: &Recorded, of: &FxHashMap<&Value, usize>) -> Option<usize> {
    let value = operation.input.value.as_ref();
    if is_append(operation) {
        let told = answer(operation).and_then(|answer| offset(answer.result.as_ref()?));
        return told.or_else(|| of.get(value?).copied());
    }
    let found = answer(operation)?.result.as_ref();
    found
        .is_none_or(|it| *it == Value::Null)
        .then(|| offset(value?))?
}

/// The offset and element that an answer reports.
fn sighting(operation: &Recorded) -> Option<Sighting<'_>> {
    let (asked, told) = (
        operation.input.value.as_ref()?,
        answer(operation)?.result.as_ref()?,
    );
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
