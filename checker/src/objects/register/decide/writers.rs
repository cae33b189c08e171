//! Which operations can have made a value that was seen.
//!
//! If a value was seen, is not the initial one, and only one operation can have made it, then that
//! operation happened, took effect, and did so before the value was first seen. An unknown
//! operation thereby becomes one that must have happened by then, and a completed one gets an
//! earlier deadline. What it was applied to was there before it, and so on backwards.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use rustc_hash::FxHashMap;
use testimony_core::{Position, Value};

use super::CellOp;
use crate::decide::hints::tighten_deadline;
use crate::objects::register::model::{CellInput, CellOutput};
use crate::spec::partition::narrow;

/// An operation (by number in the history) saw a value that no operation can have made.
pub(super) struct Unwritten {
    pub(super) reader: u32,
}

/// A value that was there at some moment not later than `deadline`, when the reader (by number in
/// the partition) took effect.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Seen {
    deadline: Position,
    value: Value,
    reader: u32,
}

/// Which operations can make which values.
struct Writers<'a> {
    initial: &'a Value,
    /// The writer of each value. A remove counts as a write of null.
    direct: FxHashMap<Value, Writer>,
    /// The append of each text.
    appended: FxHashMap<String, Writer>,
    /// The lengths of the texts appended, in bytes.
    lengths: Vec<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Writer {
    Missing,
    One(u32),
    Several,
}

/// An operation that made a value that only it can have made, or saw such a value.
pub(super) struct UniqueObservation {
    /// The operation's number in the partition.
    pub(super) op: u32,
    pub(super) value: Value,
}

/// The operations that made and saw values that were made once.
#[derive(Default)]
pub(super) struct UniqueObservations {
    pub(super) all: Vec<UniqueObservation>,
    /// The initial value, if nothing can make it again.
    pub(super) initial: Option<Value>,
}

/// Makes the only writer of each observed value required, with the first observation as its
/// deadline. Fails if no operation can have written an observed value.
///
/// If a write of 5 timed out and a read returned 5, the write happened before that read returned.
/// The result lists the operations that wrote or saw such values.
pub(super) fn require_observed_writers(
    initial: &Value,
    ops: &mut [CellOp],
) -> Result<UniqueObservations, Unwritten> {
    let writers = Writers::new(initial, ops);
    let mut observations = UniqueObservations::default();
    // The initial value is there only once if no operation can write it again.
    if writers.of_initial() == Writer::Missing {
        observations.initial = Some(initial.clone());
    }

    let mut pending = sightings_by_deadline(ops);

    let mut value_by_writer: Vec<Option<Value>> = vec![None; ops.len()];
    while let Some(Reverse(sighting)) = pending.pop() {
        if observations.initial.as_ref() == Some(&sighting.value) {
            observations.record(sighting.reader, sighting.value);
            continue;
        }

        let reader = ops[sighting.reader as usize].source;
        let writer = match writers.of_value(&sighting.value) {
            Writer::Missing => return Err(Unwritten { reader }),
            Writer::Several => continue,
            Writer::One(writer) => writer,
        };

        // The only writer of the value took effect, and did so before the value was seen.
        let op = &mut ops[writer as usize];
        mark_successful(op);
        let has_earlier_deadline = tighten_deadline(op, sighting.deadline);
        let is_first_sighting = value_by_writer[writer as usize].is_none();
        let written_value =
            value_by_writer[writer as usize].get_or_insert_with(|| sighting.value.clone());
        if *written_value != sighting.value {
            // An append happens once, so it cannot have produced two different texts.
            return Err(Unwritten { reader });
        }

        // The value that the writer replaced was there by the writer's deadline too.
        if (has_earlier_deadline || is_first_sighting)
            && let Some(value) = replaced_value(op, &sighting.value)
            && let Some(deadline) = op.returned
        {
            pending.push(Reverse(Seen {
                deadline,
                value,
                reader: writer,
            }));
        }

        observations.record(sighting.reader, sighting.value.clone());
        observations.record(writer, sighting.value);
    }
    Ok(observations)
}

/// Collects the values that completed operations saw, with the earliest return on top.
fn sightings_by_deadline(ops: &[CellOp]) -> BinaryHeap<Reverse<Seen>> {
    let mut pending: BinaryHeap<Reverse<Seen>> = BinaryHeap::new();
    for (number, op) in ops.iter().enumerate() {
        if let (Some(deadline), Some(value)) = (op.returned, observed_value(op)) {
            pending.push(Reverse(Seen {
                deadline,
                value,
                reader: narrow(number),
            }));
        }
    }
    pending
}

impl UniqueObservations {
    fn record(&mut self, op: u32, value: Value) {
        self.all.push(UniqueObservation { op, value });
    }
}

/// The value that must be there for a completed operation to be legal.
fn observed_value(op: &CellOp) -> Option<Value> {
    match (&op.input, &op.seen) {
        (CellInput::Read, Some(CellOutput::Value(value))) => Some(value.clone()),
        (CellInput::Cas(old, _), Some(CellOutput::Swapped)) => Some(old.clone()),
        (CellInput::Cas(..), Some(CellOutput::NotSwapped(Some(actual)))) => Some(actual.clone()),
        (_, Some(CellOutput::Was(false))) => Some(Value::Null),
        _ => None,
    }
}

/// The value that must have been there for an operation to make another one.
fn replaced_value(op: &CellOp, made: &Value) -> Option<Value> {
    match (&op.input, made) {
        (CellInput::Cas(old, _), _) => Some(old.clone()),
        (CellInput::Append(text), Value::Str(made)) => {
            let start = made.strip_suffix(&**text)?;
            // An empty start may also be the absence of a value.
            (!start.is_empty()).then(|| Value::str(start))
        }
        _ => None,
    }
}

/// Gives an operation that must have taken effect the answer of a successful one.
fn mark_successful(op: &mut CellOp) {
    match op.input {
        CellInput::Cas(..) => op.seen = Some(CellOutput::Swapped),
        CellInput::Append(_) => op.seen = Some(CellOutput::Done),
        CellInput::Read
        | CellInput::Write(_)
        | CellInput::Contains
        | CellInput::Remove
        | CellInput::Add(_) => {}
    }
}

impl<'a> Writers<'a> {
    fn new(initial: &'a Value, ops: &[CellOp]) -> Self {
        let mut direct = FxHashMap::default();
        let mut appended = FxHashMap::default();
        let mut lengths = Vec::new();
        for (number, op) in ops.iter().enumerate() {
            let number = narrow(number);
            match (&op.input, &op.seen) {
                (CellInput::Cas(..), Some(CellOutput::NotSwapped(_))) => {}
                (CellInput::Write(value) | CellInput::Cas(_, value), _) => {
                    add(&mut direct, value.clone(), number);
                }
                (CellInput::Append(text), _) => {
                    add(&mut appended, text.to_string(), number);
                    lengths.push(text.len());
                }
                (CellInput::Remove, Some(CellOutput::Was(false))) => {}
                (CellInput::Remove, _) => add(&mut direct, Value::Null, number),
                (CellInput::Read | CellInput::Contains | CellInput::Add(_), _) => {}
            }
        }
        lengths.sort_unstable();
        lengths.dedup();
        Writers {
            initial,
            direct,
            appended,
            lengths,
        }
    }

    /// The operation that can have written `value`. The initial value counts as having several
    /// writers, because seeing it proves no write.
    fn of_value(&self, value: &Value) -> Writer {
        if value == self.initial {
            Writer::Several
        } else {
            self.of_any(value)
        }
    }

    fn of_initial(&self) -> Writer {
        self.of_any(self.initial)
    }

    fn of_any(&self, value: &Value) -> Writer {
        let mut writers = self
            .direct
            .get(value)
            .copied()
            .into_iter()
            .chain(self.appenders(value));
        match (writers.next(), writers.next()) {
            (None, _) => Writer::Missing,
            (Some(writer), None) => writer,
            (Some(_), _) => Writer::Several,
        }
    }

    /// The appends whose text the value ends with.
    fn appenders<'v>(&'v self, value: &'v Value) -> impl Iterator<Item = Writer> + 'v {
        let text = if let Value::Str(text) = value {
            Some(&**text)
        } else {
            None
        };
        self.lengths.iter().filter_map(move |length| {
            let text = text?;
            let end = text.get(text.len().checked_sub(*length)?..)?;
            self.appended.get(end).copied()
        })
    }
}

fn add<K: std::hash::Hash + Eq>(writers: &mut FxHashMap<K, Writer>, key: K, writer: u32) {
    writers
        .entry(key)
        .and_modify(|known| *known = Writer::Several)
        .or_insert(Writer::One(writer));
}
