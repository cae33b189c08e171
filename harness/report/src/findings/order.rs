//! One order that explains a linearizable history, to be followed by a person: what happened one
//! after the other, and what the object was then.
//!
//! The checker has verified the order. Of a long history, only the beginning and the end are shown.

mod model_state;

use std::collections::HashMap;

use testimony_checker::{PartitionWitness, Witness};
use testimony_core::compact::Fate;
use testimony_core::{Answer, Call, CompactHistory, Event, Model, Operation, Outcome, Value};

use crate::scene::{Scene, Shown};
use crate::words::phrase;
use model_state::ModelState;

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
        let keys: Vec<&PartitionWitness> = witness
            .partitions
            .iter()
            .filter(|key| !key.order.is_empty())
            .collect();
        let (shown_keys, other_keys) = keys.split_at(keys.len().min(KEYS_MAX));

        // An operation that has not failed and has no place takes no effect in this order.
        let rows = history.rows();
        let not_failed = rows.iter().filter(|row| row.fate != Fate::Failed).count();
        let without_effect = not_failed.saturating_sub(count_operations(&keys));

        Order {
            objects: replay_keys(shown_keys, history, initial),
            other_keys: other_keys.len(),
            other_operations: count_operations(other_keys),
            without_effect,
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

/// Counts the ordered operations of all `keys`.
fn count_operations(keys: &[&PartitionWitness]) -> usize {
    keys.iter().map(|key| key.order.len()).sum()
}

/// Replays the operations of each key from `initial`. The keys share the room on display equally.
fn replay_keys(
    parts: &[&PartitionWitness],
    history: &CompactHistory,
    initial: Option<&Value>,
) -> Vec<ObjectOrder> {
    let numbers = operation_numbers_by_index(parts, history);
    let max_steps_per_key = SHOWN_MAX / parts.len().max(1);

    let mut objects = Vec::with_capacity(parts.len());
    for part in parts {
        let order = part.order.iter().map(|index| numbers[index]);
        let object = ModelState::starting_as(history.model(), initial);
        let key = part.key.clone();
        objects.push(ObjectOrder::replay(
            key,
            order,
            history,
            object,
            max_steps_per_key,
        ));
    }
    objects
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
    /// Applies the operations on one `key` to its `state` in the given `order`, and records each
    /// step for display. If there are more than `max_steps`, those in the middle are hidden.
    fn replay(
        key: Option<Value>,
        order: impl ExactSizeIterator<Item = usize>,
        history: &CompactHistory,
        mut state: ModelState,
        max_steps: usize,
    ) -> Self {
        let omission = omit_middle(order.len(), max_steps);
        let first_hidden = omission.after;
        let hidden_positions = first_hidden..first_hidden + omission.count;

        let mut shown = Vec::with_capacity(order.len() - omission.count);
        for (position, id) in order.enumerate() {
            if hidden_positions.contains(&position) {
                // Apply a hidden update too, because it changes the state that later steps show.
                apply_if_update(&mut state, history, id);
                continue;
            }

            let operation = operation_for_display(history, id);
            state.apply(&operation);
            shown.push(OrderStep {
                number: position + 1,
                state_after: describe_state(&state, &operation, history.model()),
                operation,
            });
        }

        ObjectOrder {
            key,
            shown,
            omission,
        }
    }
}

/// Chooses which of `total` steps to hide so that at most `max_steps` remain. Three quarters of
/// those are from the beginning, and a quarter from the end.
fn omit_middle(total: usize, max_steps: usize) -> Omission {
    let after = if total <= max_steps {
        total
    } else {
        max_steps - max_steps / 4
    };
    Omission {
        after,
        count: total.saturating_sub(max_steps),
    }
}

/// Applies operation `number` of `history` to `object`, unless it only reads.
fn apply_if_update(object: &mut ModelState, history: &CompactHistory, number: usize) {
    if model_state::changes(history.rows()[number].action) {
        object.apply(&history.operation(number));
    }
}

/// Returns an operation with its client's own number, since a history renames a process after an
/// unknown outcome.
fn operation_for_display(history: &CompactHistory, number: usize) -> Operation<Call, Answer> {
    let mut operation = history.operation(number);
    if let Ok(number) = u32::try_from(number) {
        operation.process = history.client(number);
    }
    operation
}

/// Describes the state in which `operation` has left `object`, if that is known and worth showing.
fn describe_state(
    object: &ModelState,
    operation: &Operation<Call, Answer>,
    model: Model,
) -> Option<String> {
    // Only the user's program knows the states of its model.
    if model == Model::Own {
        return None;
    }
    object.describe_state_after(operation)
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
