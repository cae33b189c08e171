//! Guesses the contents of a set before its first recorded operation.

use rustc_hash::FxHashSet;
use testimony_history::{Function, Value};

use crate::objects::guesses::{Guesses, makers};
use crate::sorting::sorted_once;
use crate::spec::operations::{Recorded, answer};

/// An element was there at first if it was seen before any call that adds it.
pub(super) fn guesses(operations: &[&Recorded]) -> Guesses {
    let makers = makers(operations, &Function::Add);
    let mut surely = FxHashSet::default();
    let mut perhaps = FxHashSet::default();
    for op in operations {
        let Some(end) = op.returned else { continue };
        for element in seen_in_set(op) {
            match makers.get(element) {
                // One that was told to be there already by its own addition.
                Some(first) if first.called == op.called => surely.insert(element),
                Some(first) if first.returned < op.called => false,
                Some(first) if first.called <= end => perhaps.insert(element),
                _ => surely.insert(element),
            };
        }
    }
    perhaps.retain(|element| !surely.contains(element));
    let are_all = surely.is_empty() || perhaps.is_empty();
    if surely.is_empty() {
        return Guesses::all([]);
    }
    let both = sorted_once(surely.union(&perhaps).copied().cloned());
    let guesses = Guesses::all([
        Value::list(sorted_once(surely.into_iter().cloned())),
        Value::list(both),
    ]);
    Guesses { are_all, ..guesses }
}

fn seen_in_set(op: &Recorded) -> &[Value] {
    let Some(answer) = answer(op) else {
        return &[];
    };
    let was_there = match op.input.f {
        Function::Contains | Function::Remove => answer.result == Some(Value::Bool(true)),
        Function::Add => answer.result == Some(Value::Bool(false)),
        Function::Read => {
            return match &answer.value {
                Some(Value::List(elements)) => elements,
                _ => &[],
            };
        }
        _ => false,
    };
    let element = op.input.value.as_slice();
    if was_there { element } else { &[] }
}
