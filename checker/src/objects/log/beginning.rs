//! Guesses the contents of a log before its first recorded operation.

use testimony_history::{Function, Value};

use crate::objects::guesses::{Guesses, Insertions, MOST, Sighted};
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
    let appends = Insertions::of(operations, &Function::Append);
    let least = elements
        .iter()
        .rposition(|element| appends.sighted(element, read) == Sighted::Before);
    let Some(last) = least else {
        let open = elements
            .iter()
            .take(MOST)
            .take_while(|element| appends.sighted(element, read) == Sighted::During);
        let starts = (1..=open.count()).map(|end| Value::list(elements[..end].iter().cloned()));
        return Guesses {
            are_all: !by_offset,
            overlapping: starts.collect(),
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
