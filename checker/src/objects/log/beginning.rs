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
    let mut guesses = prefixes_of_first_read(operations).unwrap_or_else(|| Guesses::all([]));

    // A log that started empty gives some append the offset 0. Otherwise it may have had elements
    // that no read shows.
    if skips_offset_zero(operations) {
        guesses.is_exhaustive = false;
    }
    guesses
}

/// The prefixes of the first whole read that include all its certainly initial elements. Returns
/// `None` if there is no such read, or no such element.
fn prefixes_of_first_read(operations: &[&Recorded]) -> Option<Guesses> {
    let (read, elements) = operations.iter().find_map(|op| match returned_value(op)? {
        Value::List(elements) if op.input.f == Function::Read => Some((op, elements)),
        _ => None,
    })?;

    // An element that was seen before any append of it is initial, and so are all before it.
    let appends = Insertions::new(operations, &Function::Append);
    let last_initial = elements
        .iter()
        .rposition(|element| appends.sighted(element, read) == Sighted::Before)?;

    let lengths = last_initial + 1..=elements.len();
    let prefixes = lengths.map(|length| Value::list(elements[..length].iter().cloned()));
    Some(Guesses::all(prefixes))
}

/// Whether operations returned offsets, of which the lowest is not 0.
fn skips_offset_zero(operations: &[&Recorded]) -> bool {
    let lowest_offset = operations
        .iter()
        .filter_map(|op| answer(op)?.result.clone())
        .min();
    lowest_offset.is_some_and(|offset| offset != Value::Int(0))
}

/// Lists what a log may have contained before the recording began: one candidate for each possible
/// length. An element never moves, so later reads reveal it. Unread ones get a placeholder.
pub(super) fn starts(operations: &[&Recorded]) -> Starts {
    let known = elements_by_offset(operations);
    let known_length = known.keys().last().map_or(0, |last| last.saturating_add(1));
    let lengths = possible_initial_lengths(operations).unwrap_or(0..=known_length);

    let placeholder = Value::str(PLACEHOLDER);
    let mut candidates = Starts::exhaustive();
    for length in lengths {
        if length > ELEMENTS_MAX {
            return Starts::default();
        }

        let mut elements = vec![placeholder.clone(); length];
        let mut is_likely = true;
        for (&offset, element) in known.range(..length) {
            elements[offset] = element.value.clone();
            is_likely &= element.is_likely_initial;
        }

        let has_room = candidates.add(elements, is_likely);
        if !has_room {
            break;
        }
    }
    candidates
}

/// An element that a read found in the log.
struct ElementAtOffset<'a> {
    value: &'a Value,
    /// False if it was read only after an append of it, from which it then probably comes.
    is_likely_initial: bool,
}

impl<'a> ElementAtOffset<'a> {
    fn new(value: &'a Value, read: &Recorded, appends: &Insertions<'_>) -> Self {
        ElementAtOffset {
            value,
            is_likely_initial: appends.sighted(value, read) != Sighted::After,
        }
    }
}

/// Collects the elements of the first read of the whole log, and then those that reads of a single
/// offset found elsewhere.
fn elements_by_offset<'a>(operations: &[&'a Recorded]) -> BTreeMap<usize, ElementAtOffset<'a>> {
    let appends = Insertions::new(operations, &Function::Append);
    let mut by_offset = BTreeMap::new();

    let first_whole_read = operations.iter().find_map(|&op| Some((op, whole_log(op)?)));
    if let Some((read, elements)) = first_whole_read {
        for (offset, element) in elements.iter().enumerate() {
            by_offset.insert(offset, ElementAtOffset::new(element, read, &appends));
        }
    }

    for &read in operations.iter().filter(|op| op.input.f == Function::Read) {
        if let Some(offset) = offset(read.input.value.as_ref())
            && let Some(element) = result(read)
        {
            by_offset
                .entry(offset)
                .or_insert_with(|| ElementAtOffset::new(element, read, &appends));
        }
    }
    by_offset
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
