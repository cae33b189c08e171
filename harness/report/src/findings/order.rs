//! One order that explains a linearizable history, to be followed by a person: what happened one
//! after the other, and what the object was then.
//!
//! The checker has verified the order. Of a long history, only the beginning and the end are shown.

mod object;

use std::collections::HashMap;

use testimony_checker::{PartitionWitness, Witness};
use testimony_core::compact::Fate;
use testimony_core::{Answer, Call, CompactHistory, Event, Model, Operation, Outcome, Value};

use crate::scene::{Scene, Shown};
use crate::words::phrase;
use object::Object;

/// The most operations that are shown, over all keys.
const SHOWN_MAX: usize = 60;
/// The most keys that are shown.
const KEYS_MAX: usize = 6;

/// An order of operations, or as much of it as is shown.
#[derive(Clone, Debug, Default)]
pub struct Order {
    objects: Vec<ObjectOrder>,
    /// The number of keys that are not shown.
    other_keys: usize,
    /// The number of operations on the keys that are not shown.
    other_operations: usize,
    /// The number of operations of unknown outcome that take no effect in this order.
    without_effect: usize,
}

/// The ordered operations on one object.
#[derive(Clone, Debug)]
struct ObjectOrder {
    key: Option<Value>,
    shown: Vec<OrderStep>,
    omission: Omission,
}

/// The operations that are left out of the middle of a long order.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Omission {
    /// How many operations are shown before the gap.
    pub(crate) after: usize,
    /// How many operations are left out.
    count: usize,
}

impl Omission {
    /// The line that stands for the omitted operations, if there are any.
    pub(crate) fn in_words(self) -> Option<String> {
        let operations = phrase::counted(self.count as u64, "operation");
        (self.count > 0).then(|| format!("... {operations} left out ..."))
    }
}

/// An operation, and the object's state after it, unless the operation shows that itself.
#[derive(Clone, Debug)]
struct OrderStep {
    number: usize,
    operation: Operation<Call, Answer>,
    state_after: Option<String>,
}

impl Order {
    /// Prepares a linearization for display. The `witness` orders the operations of each key, and
    /// those of the first few keys are replayed from `initial` to show the state after each. The
    /// others are only counted. O(n) for n operations.
    pub fn of(witness: &Witness, history: &CompactHistory, initial: Option<&Value>) -> Self {
        let parts: Vec<&PartitionWitness> = witness
            .partitions
            .iter()
            .filter(|part| !part.order.is_empty())
            .collect();
        let (shown, others) = parts.split_at(parts.len().min(KEYS_MAX));

        let numbers = operation_numbers_by_index(shown, history);

        let max_steps_per_key = SHOWN_MAX / shown.len().max(1);
        let mut objects = Vec::with_capacity(shown.len());
        for part in shown {
            let order = part.order.iter().map(|index| numbers[index]);
            let object = Object::starting_as(history.model(), initial);
            objects.push(ObjectOrder {
                key: part.key.clone(),
                ..ObjectOrder::replay(order, history, object, max_steps_per_key)
            });
        }

        // An operation that has not failed and has no place takes no effect in this order.
        let not_failed = history
            .rows()
            .iter()
            .filter(|row| row.fate != Fate::Failed)
            .count();
        let linearized: usize = parts.iter().map(|part| part.order.len()).sum();
        Order {
            without_effect: not_failed.saturating_sub(linearized),
            objects,
            other_keys: others.len(),
            other_operations: others.iter().map(|part| part.order.len()).sum(),
        }
    }

    /// The operations that are shown.
    pub fn operations(&self) -> impl Iterator<Item = &Operation<Call, Answer>> {
        let steps = self.objects.iter().flat_map(|object| &object.shown);
        steps.map(|step| &step.operation)
    }

    /// Describes the keys and operations that are left out entirely.
    pub(crate) fn others(&self) -> Vec<String> {
        let keys = self.other_keys;
        let operations = phrase::counted(self.other_operations as u64, "operation");
        let keys = (keys > 0).then(|| phrase::counted(keys as u64, "more key"));
        let keys = keys.map(|keys| format!("Left out: {keys} with {operations}."));
        let without_effect = (self.without_effect > 0)
            .then(|| phrase::counted(self.without_effect as u64, "operation"));
        let without_effect = without_effect.map(|without_effect| {
            format!(
                "No answer needs the effect of {without_effect} of unknown outcome, so this order \
                     assumes none."
            )
        });
        keys.into_iter().chain(without_effect).collect()
    }

    /// A scene of each object's operations, and the gap in it. `events` must include those of the
    /// [operations](Order::operations).
    pub(crate) fn scenes(&self, events: &[Event]) -> Vec<(Scene, Omission)> {
        let events: HashMap<u64, &Event> =
            events.iter().map(|event| (event.index, event)).collect();
        let scene = |object: &ObjectOrder| {
            let key = object.key.as_ref().map(phrase::key_name);
            let shown = object.shown.iter().map(|step| step.shown(&events));
            let scene = Scene {
                headline: key.unwrap_or_default(),
                operations: shown.collect(),
                ..Scene::default()
            };
            (scene, object.omission)
        };
        self.objects.iter().map(scene).collect()
    }
}

/// Maps the index of each invocation, by which a witness names an operation, to the operation's
/// number in `history`.
fn operation_numbers_by_index(
    parts: &[&PartitionWitness],
    history: &CompactHistory,
) -> HashMap<u64, usize> {
    // Enter the wanted indices first, so that one pass over the history fills in their numbers.
    let mut numbers: HashMap<u64, usize> = parts
        .iter()
        .flat_map(|part| &part.order)
        .map(|&index| (index, 0))
        .collect();
    for number in 0..history.len() {
        if let Some(known) = numbers.get_mut(&history.index(number)) {
            *known = number;
        }
    }
    numbers
}

impl ObjectOrder {
    /// Applies the operations of `history` to `object` in the given `order`, and keeps the steps to
    /// show, each with the state after it. Of more than `max_steps`, the middle is left out: three
    /// quarters of those shown are from the beginning, and a quarter from the end.
    fn replay(
        order: impl ExactSizeIterator<Item = usize>,
        history: &CompactHistory,
        mut object: Object,
        max_steps: usize,
    ) -> Self {
        let total = order.len();
        let (head, tail) = if total <= max_steps {
            (total, 0)
        } else {
            (max_steps - max_steps / 4, max_steps / 4)
        };

        let mut shown = Vec::with_capacity(head + tail);
        for (position, number) in order.enumerate() {
            // An update that is not shown still changes the state that later steps show.
            let is_shown = position < head || position >= total - tail;
            if !is_shown && !object::changes(history.rows()[number].action) {
                continue;
            }

            let mut operation = history.operation(number);
            // Show the client's own number: a history renames a process after an unknown outcome.
            if let Ok(number) = u32::try_from(number) {
                operation.process = history.client(number);
            }
            object.apply(&operation);

            if is_shown {
                // Only the user's program knows the states of its model.
                let state_after = if history.model() == Model::Own {
                    None
                } else {
                    object.describe_state_after(&operation)
                };
                shown.push(OrderStep {
                    number: position + 1,
                    state_after,
                    operation,
                });
            }
        }

        ObjectOrder {
            key: None,
            shown,
            omission: Omission {
                after: head,
                count: total - head - tail,
            },
        }
    }
}

impl OrderStep {
    fn shown(&self, events: &HashMap<u64, &Event>) -> Shown {
        let operation = &self.operation;
        let is_open = operation.outcome == Outcome::Unknown;
        let took_effect = is_open.then(|| "took effect, though no answer came".to_owned());
        let state_after = self
            .state_after
            .as_ref()
            .map(|state_after| format!("then {state_after}"));
        let notes: Vec<String> = took_effect.into_iter().chain(state_after).collect();
        Shown {
            number: self.number,
            route: crate::scene::Route::of(operation, |index| events.get(&index).copied()),
            note: (!notes.is_empty()).then(|| notes.join(", ")),
            ..Shown::of(operation)
        }
    }
}
