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

/// Lists the contents that a set may have had before its first recorded operation.
pub(super) fn starts(operations: &[&Recorded]) -> Starts {
    let early = EarlySetOperations::collect(operations);

    // Only the first operation on an element shows whether it was there initially. Concurrent
    // operations may each have been first, and if they disagree, both cases must be tried.
    let mut present = Vec::new();
    let mut uncertain = Vec::new();
    for (element, on_element) in early.by_element {
        let found_present = first_sightings(element, on_element, &early.whole_reads);
        let was_seen = found_present.contains(&true);
        let was_missed = found_present.contains(&false);
        if was_seen && was_missed {
            uncertain.push(element.clone());
        } else if was_seen {
            present.push(element.clone());
        }
    }

    // An element that was missed can have been there initially only if some call removes it.
    let removed = removed_elements(operations);
    uncertain.retain(|element| removed.contains(element));

    all_combinations(&present, &sorted_once(uncertain))
}

/// Lists the sets that have all `present` elements and any selection of the `uncertain` ones.
fn all_combinations(present: &[Value], uncertain: &[Value]) -> Starts {
    let mut starts = Starts::exhaustive();
    each_subset(present, uncertain, |elements| {
        let is_likely = true;
        starts.add(sorted_once(elements), is_likely)
    });
    starts
}

/// The operations that may have been the first to observe some element.
#[derive(Default)]
struct EarlySetOperations<'a> {
    /// The operations on each single element. The list is empty if only whole reads show it.
    by_element: FxHashMap<&'a Value, Vec<&'a Recorded>>,
    /// The call and the result of each read of the whole set.
    whole_reads: Vec<(Position, FxHashSet<&'a Value>)>,
}

impl<'a> EarlySetOperations<'a> {
    /// Collects the operations up to the return of the first whole read, which shows every element.
    fn collect(operations: &[&'a Recorded]) -> Self {
        let cutoff = first_return(operations, |op| op.input.f == Function::Read);
        let mut early = Self::default();
        for &op in operations.iter().filter(|op| op.called <= cutoff) {
            if op.input.f != Function::Read {
                let element = op.input.value.as_ref().unwrap_or(&Value::Null);
                early.by_element.entry(element).or_default().push(op);
            } else if answer(op).is_some() {
                let seen = seen_in_set(op);
                early.whole_reads.push((op.called, seen.iter().collect()));
                for element in seen {
                    early.by_element.entry(element).or_default();
                }
            }
        }
        early
    }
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
