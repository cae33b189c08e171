//! The possible states of a set when a stretch of a partition begins.
//!
//! The first read of all elements that must happen in the stretch says what was there, but for
//! elements that something in the stretch may have added or removed by then. Of these, what
//! happened earlier may say whether they were there: nothing that can have added it, and it was
//! not; nothing that can have removed it, and something that did add it, and it was.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use testimony_core::{Position, Value};

use super::SetOp;
use crate::decide::stretch::{MOST_STATES, Stretch};
use crate::objects::set::model::{Set, SetInput, SetOutput, SetState};
use crate::sorting::Sorting;
use crate::spec::model::Model;

/// Lists the contents that a set may have at the start of a section of its history, working back
/// from the section's first read of the whole set. `None` if there are too many, or no such read.
pub(super) fn possible(
    model: &Set,
    section: &Stretch<'_, SetInput, SetOutput>,
) -> Option<Vec<SetState>> {
    let (read_returned, read_elements) = section.first(|op| match &op.seen {
        Some(SetOutput::Elements(elements)) => Some(elements),
        _ => None,
    })?;

    // The read shows the start, except for the elements that may have changed before it.
    let changed = changed_elements(model, section, read_returned);
    let mut states = vec![without_changed(read_elements, &changed)];

    // For those, consult the earlier history, and keep both possibilities if it does not tell.
    for (element, past) in &changed {
        match past.was_present() {
            Some(false) => continue,
            Some(true) => states = each_with(&states, element),
            None => states.extend(each_with(&states, element)),
        }
        if states.len() > MOST_STATES {
            return None;
        }
    }

    let sets = states.into_iter().map(|state| Arc::new(state[..].into()));
    Some(sets.collect())
}

/// Copies the `elements` that are not among the `changed` ones.
fn without_changed(elements: &[Value], changed: &[(&Value, ElementPast)]) -> Vec<Value> {
    let mut unchanged = Vec::new();
    for element in elements {
        if !changed.iter().any(|(other, _)| *other == element) {
            unchanged.push(element.clone());
        }
    }
    unchanged
}

/// Copies the `states`, and adds `element` to each copy.
fn each_with(states: &[Vec<Value>], element: &Value) -> Vec<Vec<Value>> {
    let mut copies = states.to_vec();
    for state in &mut copies {
        state.push(element.clone());
    }
    copies
}

/// The updates to an element before the stretch.
#[derive(Clone, Copy, Default)]
struct ElementPast {
    /// The element is in the initial set, or was certainly added.
    there: bool,
    /// Some earlier operation may have added the element.
    maybe_there: bool,
    /// Some earlier operation may have removed the element.
    maybe_gone: bool,
}

impl ElementPast {
    fn was_present(self) -> Option<bool> {
        match self {
            ElementPast {
                there: false,
                maybe_there: false,
                ..
            } => Some(false),
            ElementPast {
                there: true,
                maybe_gone: false,
                ..
            } => Some(true),
            _ => None,
        }
    }
}

/// The elements that something in the stretch may have changed by a time, sorted, each with its
/// past.
fn changed_elements<'s>(
    model: &Set,
    stretch: &'s Stretch<'_, SetInput, SetOutput>,
    by: Position,
) -> Vec<(&'s Value, ElementPast)> {
    let initial = model.init();
    let mut changed_elements: FxHashMap<&Value, ElementPast> = FxHashMap::default();
    for op in stretch.ops.iter().filter(|op| op.called <= by) {
        if let SetInput::Add(element) | SetInput::Remove(element) = &op.input {
            let there = initial.contains(element);
            changed_elements.entry(element).or_insert(ElementPast {
                there,
                ..ElementPast::default()
            });
        }
    }
    let old = stretch.old.iter().map(|op| (*op, true));
    let open = stretch.open().map(|op| (op, false));
    for (op, certain) in old.chain(open) {
        note(&mut changed_elements, op, certain);
    }
    let mut changed_elements: Vec<(&Value, ElementPast)> = changed_elements.into_iter().collect();
    changed_elements.order_by_key(|(element, _)| *element);
    changed_elements
}

fn note(changed_elements: &mut FxHashMap<&Value, ElementPast>, op: &SetOp, certain: bool) {
    match &op.input {
        SetInput::Add(element) => {
            if let Some(past) = changed_elements.get_mut(element) {
                past.there |= certain;
                past.maybe_there = true;
            }
        }
        SetInput::Remove(element) => {
            if let Some(past) = changed_elements.get_mut(element) {
                past.maybe_gone = true;
            }
        }
        SetInput::Contains(_) | SetInput::Read => {}
    }
}
