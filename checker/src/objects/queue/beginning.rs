//! Guesses the contents of a queue before its first recorded operation.

use testimony_history::{Function, Value};

use crate::objects::guesses::{Guesses, makers};
use crate::sorting::Sorting;
use crate::spec::operations::{Recorded, answer};

/// The elements that were dequeued before any enqueue of them was invoked, in the order of the
/// calls.
pub(super) fn guesses(operations: &[&Recorded]) -> Guesses {
    let makers = makers(operations, &Function::Enqueue);
    let mut first: Vec<&Recorded> = Vec::new();
    for op in operations
        .iter()
        .filter(|op| op.input.f == Function::Dequeue)
    {
        let value = answer(op).and_then(|answer| answer.value.as_ref());
        let Some(value) = value.filter(|value| **value != Value::Null) else {
            continue;
        };
        let enqueued = makers.get(value).map(|first| first.called);
        if enqueued.is_none_or(|called| Some(called) > op.returned) {
            first.push(op);
        }
    }
    first.order_by(|op| op.called);
    let in_turn = |pair: &[&Recorded]| pair[0].returned.is_some_and(|end| end < pair[1].called);
    if first.is_empty() {
        return Guesses::all([]);
    }
    // Where something was left over, so may have been what was enqueued once more.
    let are_all = makers.is_empty() && first.windows(2).all(in_turn);
    let values = first.iter().filter_map(|op| answer(op)?.value.clone());
    let guesses = Guesses::all([Value::list(values)]);
    Guesses { are_all, ..guesses }
}
