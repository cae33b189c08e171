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
    /// Collects the adds and observations of one set. `numbers` are its operations in call order.
    pub(super) fn from_set(
        set: &Set,
        history: &Decoded<Set>,
        numbers: &[u32],
        spans: &[Span],
    ) -> Self {
        let operation = |source: u32| &history.operations()[source as usize];
        let mut elements = SetIndex::new(
            set.initial(),
            numbers.iter().map(|&source| operation(source)),
        );

        // Elements that may have been removed can come and go, so they are examined separately.
        let effects: Vec<_> = numbers
            .iter()
            .map(|&source| ToggleEffect {
                source,
                operation: operation(source),
                span: spans[source as usize],
            })
            .collect();
        let mut growing = Growing {
            operations: Vec::with_capacity(numbers.len()),
            entries: Vec::new(),
            initial_log_length: None,
            toggled: elements.stale(set.initial(), &effects),
        };

        // Index all adds first, since an answer can show one that was called after it.
        for &source in numbers {
            let added = operation(source);
            let act = Act::new(source, spans[source as usize]);
            growing.operations.push(act);
            if let SetInput::Add(element) = &added.input.input
                && !has_result(added, false)
            {
                growing.add(element, &mut elements);
            }
        }
        for act in growing
            .operations
            .iter_mut()
            .filter(|act| act.end.is_some())
        {
            act.observation = elements.observation(operation(act.source));
        }

        growing.apply_observations();
        growing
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

/// Whether an operation completed with the boolean result `was`.
pub(super) fn has_result(operation: &KeyedSetOp, was: bool) -> bool {
    operation.outcome == Outcome::Completed(SetOutput::Was(was))
}

impl<'a> SetIndex<'a> {
    /// Finds the elements that may have been removed, and the initial ones that are there
    /// throughout. The caller indexes the adds afterwards.
    fn new(initial: &'a [Value], operations: impl Iterator<Item = &'a KeyedSetOp> + Clone) -> Self {
        let mut first_add_calls: FxHashMap<&Value, Position> = FxHashMap::default();
        for operation in operations.clone() {
            if let SetInput::Add(element) = &operation.input.input {
                first_add_calls.entry(element).or_insert(operation.called);
            }
        }

        // A remove that reported no change may be wrong, unless the element cannot have been
        // present.
        let mut removed: FxHashSet<&Value> = FxHashSet::default();
        for operation in operations {
            let SetInput::Remove(element) = &operation.input.input else {
                continue;
            };
            let may_have_been_added = first_add_calls
                .get(element)
                .is_some_and(|&called| Some(called) <= operation.returned);
            if !has_result(operation, false)
                || may_have_been_added
                || initial.binary_search(element).is_ok()
            {
                removed.insert(element);
            }
        }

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
