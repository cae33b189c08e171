//! One order that explains a linearizable history, to be followed by a person: what happened one
//! after the other, and what the object was then.
//!
//! The checker has verified the order. Here it is told, of a long history its beginning and its
//! end.

mod object;

use std::collections::HashMap;

use testimony_checker::{PartitionWitness, Witness};
use testimony_history::compact::Fate;
use testimony_history::{Answer, Call, CompactHistory, Event, Model, Operation, Outcome, Value};

use crate::scene::{Scene, Shown};
use crate::words::phrase;
use object::Object;

/// Operations told at most, over all keys.
const TOLD_MAX: usize = 60;
/// Keys told at most.
const KEYS_MAX: usize = 6;

/// An order of operations, or as much of it as is told.
#[derive(Clone, Debug, Default)]
pub struct Order {
    objects: Vec<Turns>,
    /// Keys that are not told, and the operations on them.
    others: (usize, usize),
    /// Operations of unknown outcome that are in no order.
    idle: usize,
}

/// The ordered operations on one object.
#[derive(Clone, Debug)]
struct Turns {
    key: Option<Value>,
    told: Vec<OrderStep>,
    /// How many operations are left out, and behind how many of those that are told.
    left_out: (usize, usize),
}

/// An operation, and what is to be said of the object after it.
#[derive(Clone, Debug)]
struct OrderStep {
    number: usize,
    operation: Operation<Call, Answer>,
    then: Option<String>,
}

impl Order {
    /// The order that a witness gives the operations of `history`, where each object starts as
    /// `initial`. O(n) for n operations.
    pub fn of(witness: &Witness, history: &CompactHistory, initial: Option<&Value>) -> Self {
        let some = |part: &&PartitionWitness| !part.order.is_empty();
        let parts: Vec<&PartitionWitness> = witness.partitions.iter().filter(some).collect();
        let (told, others) = parts.split_at(parts.len().min(KEYS_MAX));
        let wanted = told.iter().flat_map(|part| &part.order);
        let mut numbers: HashMap<u64, usize> = wanted.map(|&index| (index, 0)).collect();
        for number in 0..history.len() {
            if let Some(known) = numbers.get_mut(&history.index(number)) {
                *known = number;
            }
        }
        let most = TOLD_MAX / told.len().max(1);
        let object = |part: &&PartitionWitness| {
            let order = part.order.iter().map(|index| numbers[index]);
            let object = Object::starting_as(history.model(), initial);
            Turns {
                key: part.key.clone(),
                ..Turns::of(order, history, object, most)
            }
        };
        let rows = history.rows().iter();
        let possible = rows.filter(|row| row.fate != Fate::Failed).count();
        let placed: usize = parts.iter().map(|part| part.order.len()).sum();
        Order {
            idle: possible.saturating_sub(placed),
            objects: told.iter().map(object).collect(),
            others: (
                others.len(),
                others.iter().map(|part| part.order.len()).sum(),
            ),
        }
    }

    /// The operations that are told.
    pub fn operations(&self) -> impl Iterator<Item = &Operation<Call, Answer>> {
        let turns = self.objects.iter().flat_map(|object| &object.told);
        turns.map(|turn| &turn.operation)
    }

    /// Describes the keys and operations that are left out entirely.
    pub(crate) fn others(&self) -> Vec<String> {
        let (keys, operations) = self.others;
        let operations = phrase::counted(operations as u64, "operation");
        let keys = (keys > 0).then(|| phrase::counted(keys as u64, "more key"));
        let keys = keys.map(|keys| format!("Left out: {keys} with {operations}."));
        let idle = (self.idle > 0).then(|| phrase::counted(self.idle as u64, "operation"));
        let idle = idle.map(|idle| {
            format!("No answer needs the effect of {idle} of unknown outcome: here they have none.")
        });
        keys.into_iter().chain(idle).collect()
    }

    /// Each object with its operations as they are shown, and what is left out behind how many of
    /// them. `events` are at least those of the [operations](Order::operations).
    pub(crate) fn scenes(&self, events: &[Event]) -> Vec<(Scene, Option<(usize, String)>)> {
        let events: HashMap<u64, &Event> = events.iter().map(|it| (it.index, it)).collect();
        let scene = |object: &Turns| {
            let key = object.key.as_ref().map(phrase::key_name);
            let shown = object.told.iter().map(|turn| turn.shown(&events));
            let scene = Scene {
                headline: key.unwrap_or_default(),
                operations: shown.collect(),
                ..Scene::default()
            };
            let (behind, number) = object.left_out;
            let left_out = phrase::counted(number as u64, "operation");
            let left_out = (number > 0).then(|| (behind, format!("... {left_out} left out ...")));
            (scene, left_out)
        };
        self.objects.iter().map(scene).collect()
    }
}

impl Turns {
    /// Lets operations happen in this order. `most` of them are told: of too many the end is as
    /// good to know as the beginning, but it is followed from there.
    fn of(
        order: impl ExactSizeIterator<Item = usize>,
        history: &CompactHistory,
        mut object: Object,
        most: usize,
    ) -> Self {
        let all = order.len();
        let (first, last) = if all <= most {
            (all, 0)
        } else {
            (most - most / 4, most / 4)
        };
        let mut told = Vec::with_capacity(first + last);
        for (place, number) in order.enumerate() {
            let is_told = place < first || place >= all - last;
            if !is_told && !object::changes(history.rows()[number].action) {
                continue;
            }
            let mut operation = history.operation(number);
            operation.process =
                u32::try_from(number).map_or(operation.process, |number| history.client(number));
            object.take(&operation);
            if is_told {
                told.push(OrderStep {
                    number: place + 1,
                    then: object
                        .after(&operation)
                        .filter(|_| history.model() != Model::Own),
                    operation,
                });
            }
        }
        Turns {
            key: None,
            told,
            left_out: (first, all - first - last),
        }
    }
}

impl OrderStep {
    fn shown(&self, events: &HashMap<u64, &Event>) -> Shown {
        let operation = &self.operation;
        let is_open = operation.outcome == Outcome::Unknown;
        let took_effect = is_open.then(|| "took effect, though no answer came".to_owned());
        let then = self.then.as_ref().map(|then| format!("then {then}"));
        let notes: Vec<String> = took_effect.into_iter().chain(then).collect();
        Shown {
            number: self.number,
            route: crate::scene::Route::of(operation, |index| events.get(&index).copied()),
            note: (!notes.is_empty()).then(|| notes.join(", ")),
            ..Shown::of(operation)
        }
    }
}
