//! Turns the operations of a set into the entries and observations by which staleness is measured.

mod toggles;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::{Operation, Outcome, Position, Value};

use super::model::{Set, SetInput, SetOutput};
use crate::consistency::examination::Counted;
use crate::consistency::findings::Findings;
use crate::consistency::growing::{Act, Growing, Observation, Shown};
use crate::consistency::staleness::Stale;
use crate::consistency::time::Span;
use crate::spec::decode::{Decode, Decoded};
use crate::spec::keyed::KeyedInput;
use crate::spec::partition::narrow;
use toggles::ToggleEffect;

pub(super) type KeyedSetOp = Operation<KeyedInput<SetInput>, SetOutput>;

/// Lookup tables over the elements of one set.
struct SetIndex<'a> {
    added: FxHashMap<&'a Value, u32>,
    /// The elements that may have been removed.
    removed: FxHashSet<&'a Value>,
    /// The initial elements that are never removed, sorted.
    constant: Vec<&'a Value>,
}

impl Growing {
    /// Records what each operation on a set added and saw, so that stale answers can be found.
    /// `indices` selects the set's operations from `history` and `spans`, in call order.
    pub(super) fn from_set(
        set: &Set,
        history: &Decoded<Set>,
        indices: &[u32],
        spans: &[Span],
    ) -> Self {
        let timed_ops = with_time_spans(history, indices, spans);
        let mut elements = SetIndex::new(set.initial(), timed_ops.iter().map(|op| op.operation));

        // Elements that may have been removed can come and go, so they are examined separately.
        let stale_answers_on_removed = elements.stale(set.initial(), &timed_ops);
        let mut growing = Growing {
            operations: Vec::with_capacity(indices.len()),
            entries: Vec::new(),
            initial_log_length: None,
            toggled: stale_answers_on_removed,
        };

        // Index all adds first, since an answer can show one that was called after it.
        growing.record_set_calls(&timed_ops, &mut elements);
        growing.record_set_answers(history, &elements);
        growing.apply_observations();
        growing
    }

    /// Records each operation, and indexes the adds that may have changed the set.
    fn record_set_calls<'a>(&mut self, ops: &[ToggleEffect<'a>], elements: &mut SetIndex<'a>) {
        for op in ops {
            self.operations.push(Act::new(op.source, op.span));
            if let SetInput::Add(element) = &op.operation.input.input
                && !has_result(op.operation, false)
            {
                self.add(element, elements);
            }
        }
    }

    /// Records which elements each completed operation saw.
    fn record_set_answers(&mut self, history: &Decoded<Set>, elements: &SetIndex<'_>) {
        for op in self.operations.iter_mut().filter(|op| op.end.is_some()) {
            op.observation = elements.observation(&history.operations()[op.source as usize]);
        }
    }

    /// Records that the last operation adds `element`.
    fn add<'a>(&mut self, element: &'a Value, elements: &mut SetIndex<'a>) {
        if elements.constant.binary_search(&element).is_ok() {
            return;
        }
        let number = narrow(self.operations.len() - 1);
        self.operations[number as usize].puts = true;
        if elements.removed.contains(element) {
            return;
        }
        match elements.added.get(element) {
            None => {
                let entry = self.new_entry(number);
                elements.added.insert(element, entry);
            }
            Some(&entry) => self.put(entry, number),
        }
    }
}

/// Pairs the operations at `indices` with the times during which they ran.
fn with_time_spans<'a>(
    history: &'a Decoded<Set>,
    indices: &[u32],
    spans: &[Span],
) -> Vec<ToggleEffect<'a>> {
    indices
        .iter()
        .map(|&source| ToggleEffect {
            source,
            operation: &history.operations()[source as usize],
            span: spans[source as usize],
        })
        .collect()
}

/// Whether an operation completed with the boolean result `was`.
pub(super) fn has_result(operation: &KeyedSetOp, was: bool) -> bool {
    operation.outcome == Outcome::Completed(SetOutput::Was(was))
}

impl<'a> SetIndex<'a> {
    /// Finds the elements that may have been removed, and the initial ones that are there
    /// throughout. The caller indexes the adds afterwards.
    fn new(initial: &'a [Value], operations: impl Iterator<Item = &'a KeyedSetOp> + Clone) -> Self {
        let removed = possibly_removed(initial, operations);
        let constant = initial
            .iter()
            .filter(|&element| !removed.contains(element))
            .collect();
        SetIndex {
            added: FxHashMap::default(),
            constant,
            removed,
        }
    }

    /// The stale answers about the elements that may have been removed.
    fn stale(&self, initial: &[Value], effects: &[ToggleEffect<'_>]) -> Option<Vec<Stale>> {
        let toggle = |&element: &&'a Value| (element, initial.binary_search(element).is_ok());
        let mut removed: Vec<(&Value, bool)> = self.removed.iter().map(toggle).collect();
        removed.sort_unstable();
        toggles::stale(&removed, effects)
    }

    /// The observation of a completed operation.
    fn observation(&self, operation: &KeyedSetOp) -> Observation {
        let Outcome::Completed(output) = &operation.outcome else {
            return Observation::Nothing;
        };
        match (&operation.input.input, output) {
            (SetInput::Read, SetOutput::Elements(all)) => self.whole_read(all),
            (SetInput::Add(element), SetOutput::Was(was)) => self.single_element(element, !was),
            (SetInput::Contains(element) | SetInput::Remove(element), SetOutput::Was(was)) => {
                self.single_element(element, *was)
            }
            _ => Observation::Nothing,
        }
    }

    fn single_element(&self, element: &Value, there: bool) -> Observation {
        if self.removed.contains(element) {
            return Observation::Hidden;
        }
        let always = self.constant.binary_search(&element).is_ok();
        let entry = self.added.get(element).map(|&entry| (entry, there));
        if entry.is_none() && always != there {
            return Observation::Wrong;
        }
        Observation::Shown(Shown {
            one: entry,
            ..Shown::nothing()
        })
    }

    fn whole_read(&self, elements: &[Value]) -> Observation {
        let mut all = Vec::with_capacity(elements.len());
        let mut constant = 0;
        for (number, element) in elements.iter().enumerate() {
            let twice = number > 0 && elements[number - 1] == *element;
            if self.removed.contains(element) && !twice {
                continue;
            }
            match self.added.get(element) {
                Some(&entry) if !twice => all.push(entry),
                None if !twice && self.constant.binary_search(&element).is_ok() => constant += 1,
                _ => return Observation::Wrong,
            }
        }
        if constant < self.constant.len() {
            return Observation::Wrong;
        }
        Observation::Shown(Shown {
            all: Some(all.into()),
            ..Shown::nothing()
        })
    }
}

/// The elements that some operation may have removed.
fn possibly_removed<'a>(
    initial: &[Value],
    operations: impl Iterator<Item = &'a KeyedSetOp> + Clone,
) -> FxHashSet<&'a Value> {
    let first_adds = first_add_calls(operations.clone());
    let mut removed = FxHashSet::default();
    for operation in operations {
        let SetInput::Remove(element) = &operation.input.input else {
            continue;
        };

        // A report of no change may be wrong, so trust it only if the element cannot be present.
        let reported_no_change = has_result(operation, false);
        let may_have_been_added = first_adds
            .get(element)
            .is_some_and(|&called| Some(called) <= operation.returned);
        if !reported_no_change || may_have_been_added || initial.binary_search(element).is_ok() {
            removed.insert(element);
        }
    }
    removed
}

/// When the first add of each element was called.
fn first_add_calls<'a>(
    operations: impl Iterator<Item = &'a KeyedSetOp>,
) -> FxHashMap<&'a Value, Position> {
    let mut calls = FxHashMap::default();
    for operation in operations {
        if let SetInput::Add(element) = &operation.input.input {
            calls.entry(element).or_insert(operation.called);
        }
    }
    calls
}

/// Finds the stale answers of every key, and adds them to `found`.
pub(super) fn examine(
    initial: Option<&Value>,
    found: &mut Findings<'_>,
) -> Result<Counted, String> {
    let set = Set::starting_as(initial)?;
    found.each_key::<Set>(|found, key, all, numbers| {
        let grown = Growing::from_set(&set, all, numbers, found.spans);
        found.add_growing(key, &grown);
    })?;
    Ok(Counted::Elements)
}
