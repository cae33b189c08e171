//! Guesses the contents of a queue before its first recorded operation.

use testimony_history::{Function, Value};

use crate::objects::guesses::{Guesses, Insertions, Sighted, precedes};
use crate::sorting::Sorting;
use crate::spec::operations::{Recorded, answer};

/// The elements that were dequeued before any enqueue of them was invoked, in the order of the
/// calls.
pub(super) fn guesses(operations: &[&Recorded]) -> Guesses {
    let makers = Insertions::of(operations, &Function::Enqueue);
    let mut perhaps: Vec<&Recorded> = Vec::new();
    let mut first: Vec<&Recorded> = Vec::new();
    for op in operations
        .iter()
        .filter(|op| op.input.f == Function::Dequeue)
    {
        let value = answer(op).and_then(|answer| answer.value.as_ref());
        let Some(value) = value.filter(|value| **value != Value::Null) else {
            continue;
        };
        match makers.sighted(value, op) {
            Sighted::Before => first.push(op),
            Sighted::During => perhaps.push(op),
            Sighted::After => {}
        }
    }
    first.order_by(|op| op.call.index);
    let in_turn = |pair: &[&Recorded]| precedes(pair[0], pair[1]);
    if first.is_empty() {
        let values = Vec::from_iter(perhaps.iter().filter_map(|op| answer(op)?.value.clone()));
        return Guesses {
            overlapping: arrangements(&values),
            ..Guesses::all([])
        };
    }
    // Where something was left over, so may have been what was enqueued once more.
    let are_all = makers.is_empty() && first.windows(2).all(in_turn);
    let values = first.iter().filter_map(|op| answer(op)?.value.clone());
    let guesses = Guesses::all([Value::list(values)]);
    Guesses { are_all, ..guesses }
}

/// Some of the first four elements in every order. Concurrent dequeues do not show which it was.
fn arrangements(elements: &[Value]) -> Vec<Value> {
    let mut lists = vec![Vec::new()];
    for element in elements.iter().take(4) {
        for list in lists.clone() {
            for place in 0..=list.len() {
                lists.push_mut(list.clone()).insert(place, element.clone());
            }
        }
    }
    lists.into_iter().skip(1).map(Value::list).collect()
}
