//! Guesses the contents of a set before its first recorded operation.

use rustc_hash::FxHashSet;
use testimony_history::{Function, Value};

use crate::objects::guesses::{Guesses, Insertions, Sighted, with_subsets};
use crate::sorting::sorted_once;
use crate::spec::operations::{Recorded, answer};

/// An element was there at first if it was seen before any call that adds it.
pub(super) fn guesses(operations: &[&Recorded]) -> Guesses {
    let makers = Insertions::of(operations, &Function::Add);
    let mut surely = FxHashSet::default();
    let mut perhaps = Vec::new();
    for op in operations {
        for element in seen_in_set(op) {
            match makers.sighted(element, op) {
                Sighted::Before => surely.extend([element.clone()]),
                // Of the additions that found an element there, one has come first.
                Sighted::During if op.input.f == Function::Add && makers.is_first(element, op) => {
                    surely.insert(element.clone());
                }
                Sighted::During => perhaps.push(element.clone()),
                Sighted::After => {}
            }
        }
    }
    let mut listed = surely.clone();
    perhaps.retain(|element| listed.insert(element.clone()));
    let surely = sorted_once(surely);
    let overlapping = with_subsets(&surely, &perhaps);
    if surely.is_empty() {
        return Guesses {
            overlapping,
            ..Guesses::all([])
        };
    }
    Guesses {
        are_all: perhaps.is_empty(),
        overlapping,
        ..Guesses::all([Value::list(surely), Value::list(sorted_once(listed))])
    }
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
