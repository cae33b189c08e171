//! Guesses the contents of a log before its first recorded operation.

use std::collections::HashSet;

use testimony_history::{Function, Value};

use crate::objects::guesses::Guesses;
use crate::spec::operations::{Recorded, answer};

/// The elements before the first that an operation appended.
pub(super) fn guesses(operations: &[&Recorded]) -> Guesses {
    let read = operations.iter().find_map(|op| match &answer(op)?.value {
        Some(Value::List(elements)) if op.input.f == Function::Read => Some((op, elements)),
        _ => None,
    });
    let offsets = operations
        .iter()
        .filter_map(|op| answer(op)?.result.clone());
    // The first of all offsets is that of an empty log.
    let by_offset = offsets.min().is_some_and(|least| least != Value::Int(0));
    let Some((read, elements)) = read else {
        return Guesses {
            are_all: !by_offset,
            ..Guesses::all([])
        };
    };
    let calls = operations
        .iter()
        .filter(|op| op.input.f == Function::Append);
    let early = calls.filter(|op| Some(op.called) <= read.returned);
    let appended: HashSet<&Value> = early.filter_map(|op| op.input.value.as_ref()).collect();
    let least = elements
        .iter()
        .rposition(|element| !appended.contains(element));
    let Some(last) = least else {
        return Guesses {
            are_all: !by_offset,
            ..Guesses::all([])
        };
    };
    let least = last + 1;
    let starts = (least..=elements.len()).map(|end| Value::list(elements[..end].iter().cloned()));
    let guesses = Guesses::all(starts);
    Guesses {
        are_all: guesses.are_all && !by_offset,
        ..guesses
    }
}
