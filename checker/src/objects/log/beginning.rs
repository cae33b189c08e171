//! Guesses the contents of a log before its first recorded operation.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use testimony_core::{Function, Value};

use crate::objects::guesses::{Guesses, Insertions, PLACEHOLDER, Sighted};
use crate::objects::starts::{ELEMENTS_MAX, Starts};
use crate::spec::operations::{Recorded, answer, result, returned_value};

/// Guesses the initial elements of a log, as prefixes of its first whole read. If that read
/// returned `[a, b, c]`, and only `c` can come from a recorded append, the guesses are `[a, b]` and
/// `[a, b, c]`.
pub(super) fn guesses(operations: &[&Recorded]) -> Guesses {
    // A log that started empty gives some append the offset 0. Otherwise it may have had elements
    // that no read shows, so the guesses are not exhaustive.
    let lowest_offset = operations
        .iter()
        .filter_map(|op| answer(op)?.result.clone())
        .min();
    let skips_offset_zero = lowest_offset.is_some_and(|offset| offset != Value::Int(0));
    let no_guesses = Guesses {
        is_exhaustive: !skips_offset_zero,
        ..Guesses::all([])
    };

    let first_read = operations.iter().find_map(|op| match &answer(op)?.value {
        Some(Value::List(elements)) if op.input.f == Function::Read => Some((op, elements)),
        _ => None,
    });
    let Some((read, elements)) = first_read else {
        return no_guesses;
    };

    // An element that was seen before any append of it is initial, and so are all before it.
    let appends = Insertions::new(operations, &Function::Append);
    let Some(last_initial) = elements
        .iter()
        .rposition(|element| appends.sighted(element, read) == Sighted::Before)
    else {
        return no_guesses;
    };

    let prefixes =
        (last_initial + 1..=elements.len()).map(|end| Value::list(elements[..end].iter().cloned()));
    let guesses = Guesses::all(prefixes);
    Guesses {
        is_exhaustive: guesses.is_exhaustive && !skips_offset_zero,
        ..guesses
    }
}

/// Lists the log's candidate initial contents, one for each possible length. An element never
/// leaves its offset, so reads supply the elements; unread ones get a placeholder.
pub(super) fn starts(operations: &[&Recorded]) -> Starts {
    let appends = Insertions::new(operations, &Function::Append);

    // The first read of the whole log supplies the elements, and reads of one offset add to them.
    let first_whole_read = operations.iter().find_map(|op| Some((op, whole_log(op)?)));
    let mut seen_by_offset = BTreeMap::new();
    if let Some((op, elements)) = first_whole_read {
        for (offset, element) in elements.iter().enumerate() {
            seen_by_offset.insert(offset, (element, appends.sighted(element, op)));
        }
    }
    for op in operations.iter().filter(|op| op.input.f == Function::Read) {
        if let Some(offset) = offset(op.input.value.as_ref())
            && let Some(element) = result(op)
            && *element != Value::Null
        {
            seen_by_offset
                .entry(offset)
                .or_insert_with(|| (element, appends.sighted(element, op)));
        }
    }

    let longest = seen_by_offset
        .keys()
        .last()
        .map_or(0, |last| last.saturating_add(1));
    let placeholder = Value::str(PLACEHOLDER);
    let mut starts = Starts::exhaustive();
    for length in possible_initial_lengths(operations).unwrap_or(0..=longest) {
        if length > ELEMENTS_MAX {
            return Starts::default();
        }

        // An element that was seen only after its append probably comes from that append.
        let mut elements = vec![placeholder.clone(); length];
        let mut is_likely = true;
        for (&offset, &(element, sighted)) in seen_by_offset.range(..length) {
            elements[offset] = element.clone();
            is_likely &= sighted != Sighted::After;
        }
        let has_room = starts.add(elements, is_likely);
        if !has_room {
            break;
        }
    }
    starts
}

/// The initial lengths that fit the first answer which reveals the log's length.
fn possible_initial_lengths(operations: &[&Recorded]) -> Option<RangeInclusive<usize>> {
    let (first, length) = operations.iter().find_map(|op| match op.input.f {
        Function::Append => Some((op, offset(result(op))?)),
        _ => Some((op, whole_log(op)?.len())),
    })?;
    let appends = operations
        .iter()
        .filter(|op| op.input.f == Function::Append && op.call != first.call);
    let perhaps = appends
        .clone()
        .filter(|op| Some(op.called) <= first.returned);
    let surely = appends.filter(|op| op.returned.is_some_and(|end| end < first.called));
    Some(length.saturating_sub(perhaps.count())..=length.saturating_sub(surely.count()))
}

fn whole_log(op: &Recorded) -> Option<&[Value]> {
    match (&op.input.f, &op.input.value, returned_value(op)?) {
        (Function::Read, None | Some(Value::Null), Value::List(elements)) => Some(elements),
        _ => None,
    }
}

fn offset(value: Option<&Value>) -> Option<usize> {
    usize::try_from(value?.to_u64()?).ok()
}
