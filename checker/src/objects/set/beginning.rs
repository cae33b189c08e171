//! Guesses the contents of a set before its first recorded operation.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::{Function, Position, Value};

use crate::objects::guesses::{Guesses, Insertions, Sighted};
use crate::objects::starts::{Starts, each_subset, first_return};
use crate::sorting::sorted_once;
use crate::spec::operations::{Recorded, answer, result};

/// An element was there at first if it was seen before any call that adds it.
pub(super) fn guesses(operations: &[&Recorded]) -> Guesses {
    let adds = Insertions::new(operations, &Function::Add);
    let mut surely = FxHashSet::default();
    let mut perhaps = Vec::new();
    for op in operations {
        for element in seen_in_set(op) {
            match adds.sighted(element, op) {
                Sighted::Before => surely.extend([element.clone()]),
                // If even the first add found the element present, it was there initially.
                Sighted::During if op.input.f == Function::Add && adds.is_first(element, op) => {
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
    if surely.is_empty() {
        return Guesses::all([]);
    }
    Guesses {
        is_exhaustive: perhaps.is_empty(),
        ..Guesses::all([Value::list(surely), Value::list(sorted_once(listed))])
    }
}

/// Lists the candidates for the initial elements of a set.
///
/// Whether an element was there initially matters only to the first completed operation on it. So
/// both cases are tried only if, of the operations that may be first, one saw it and one did not.
pub(super) fn starts(operations: &[&Recorded]) -> Starts {
    // A whole read shows every element, so operations after its return are never the first.
    let first_read_return = first_return(operations, |op| op.input.f == Function::Read);
    let mut reads = Vec::new();
    let mut by_element: FxHashMap<&Value, Vec<&Recorded>> = FxHashMap::default();
    for &op in operations
        .iter()
        .filter(|op| op.called <= first_read_return)
    {
        if op.input.f != Function::Read {
            let element = op.input.value.as_ref().unwrap_or(&Value::Null);
            by_element.entry(element).or_default().push(op);
        } else if answer(op).is_some() {
            let seen: FxHashSet<&Value> = seen_in_set(op).iter().collect();
            reads.push((op.called, seen));
            for element in seen_in_set(op) {
                by_element.entry(element).or_default();
            }
        }
    }

    let mut always_included = Vec::new();
    let mut tried_both_ways = Vec::new();
    for (element, on_element) in by_element {
        let sightings = first_sightings(element, on_element, &reads);

        let was_seen = sightings.contains(&true);
        let was_missed = sightings.contains(&false);
        if was_seen && was_missed {
            tried_both_ways.push(element.clone());
        } else if was_seen {
            always_included.push(element.clone());
        }
    }

    // An element that was missed, and that no call removes, was not there.
    let removed = removed_elements(operations);
    tried_both_ways.retain(|element| removed.contains(element));

    let mut starts = Starts::exhaustive();
    each_subset(&always_included, &sorted_once(tried_both_ways), |chosen| {
        let is_likely = true;
        starts.add(sorted_once(chosen), is_likely)
    });
    starts
}

/// For each operation that may be the first to observe `element`, whether it found the element
/// present. `reads` has the call and the result of each whole read.
fn first_sightings(
    element: &Value,
    mut on_element: Vec<&Recorded>,
    reads: &[(Position, FxHashSet<&Value>)],
) -> Vec<bool> {
    // Any operation on the element that was called before one had returned may be the first.
    let end = first_return(&on_element, |_| true);
    on_element.retain(|op| op.called <= end);
    let mut sightings: Vec<bool> = on_element
        .iter()
        .filter(|op| result(op).is_some())
        .map(|op| !seen_in_set(op).is_empty())
        .collect();
    let early = reads.iter().filter(|(called, _)| *called <= end);
    sightings.extend(early.map(|(_, seen)| seen.contains(element)));
    sightings
}

/// The elements that some call tries to remove.
fn removed_elements<'a>(operations: &[&'a Recorded]) -> FxHashSet<&'a Value> {
    operations
        .iter()
        .filter(|op| op.input.f == Function::Remove)
        .filter_map(|op| op.input.value.as_ref())
        .collect()
}

/// The elements that an operation found present.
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
