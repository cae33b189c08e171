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

/// Deduces from the values that were read which writes must have happened, and by when, and updates
/// `ops` to say so. For example, if the only write of 5 timed out and a read returned 5, that write
/// succeeded before the read returned.
///
/// Returns the operations that wrote or read a value with a single source. Fails if no operation
/// can have written a value that was read.
pub(super) fn require_observed_writers(
    initial: &Value,
    ops: &mut [CellOp],
) -> Result<UniqueObservations, Unwritten> {
    let writers = Writers::new(initial, ops);
    let mut inference = WriteInference::new(&writers, ops);

    // Work through a queue, because each deduction can reveal an earlier value.
    while let Some(Reverse(read)) = inference.pending_reads.pop() {
        inference.trace_to_writer(read, &writers)?;
    }
    Ok(inference.observations)
}

/// Traces the values that were read back to the operations that wrote them.
struct WriteInference<'a> {
    ops: &'a mut [CellOp],
    /// The reads that are still to be traced, with the earliest deadline on top.
    pending_reads: BinaryHeap<Reverse<Seen>>,
    /// The value that each operation is known to have written.
    value_by_writer: Vec<Option<Value>>,
    observations: UniqueObservations,
}

impl<'a> WriteInference<'a> {
    /// Starts with the values that completed operations read.
    fn new(writers: &Writers<'_>, ops: &'a mut [CellOp]) -> Self {
        let mut observations = UniqueObservations::default();
        // The initial value is there only once if no operation can write it again.
        if writers.of_initial() == Writer::Missing {
            observations.initial = Some(writers.initial.clone());
        }
        WriteInference {
            pending_reads: sightings_by_deadline(ops),
            value_by_writer: vec![None; ops.len()],
            ops,
            observations,
        }
    }

    /// Records where the value of `read` came from, if there is just one possibility.
    fn trace_to_writer(&mut self, read: Seen, writers: &Writers<'_>) -> Result<(), Unwritten> {
        if self.observations.initial.as_ref() == Some(&read.value) {
            self.observations.record(read.reader, read.value);
            return Ok(());
        }

        match writers.of_value(&read.value) {
            Writer::Missing => Err(self.unwritten_error(&read)),
            Writer::Several => Ok(()),
            Writer::One(writer) => {
                self.require_write_before(writer, &read)?;
                self.observations.record(read.reader, read.value.clone());
                self.observations.record(writer, read.value);
                Ok(())
            }
        }
    }

    /// Records that `writer` succeeded, and did so before `read` saw its value.
    fn require_write_before(&mut self, writer: u32, read: &Seen) -> Result<(), Unwritten> {
        let write = &mut self.ops[writer as usize];
        mark_successful(write);
        let has_earlier_deadline = tighten_deadline(write, read.deadline);

        let known_value = &mut self.value_by_writer[writer as usize];
        let is_first_read = known_value.is_none();
        let written_value = known_value.get_or_insert_with(|| read.value.clone());
        if *written_value != read.value {
            // An append happens once, so it cannot have produced two different texts.
            return Err(self.unwritten_error(read));
        }

        if has_earlier_deadline || is_first_read {
            self.enqueue_replaced_value(writer, &read.value);
        }
        Ok(())
    }

    /// Treats a compare-and-set or an append as a read of the value that it replaced.
    fn enqueue_replaced_value(&mut self, writer: u32, new_value: &Value) {
        let write = &self.ops[writer as usize];
        if let Some(value) = replaced_value(write, new_value)
            && let Some(deadline) = write.returned
        {
            self.pending_reads.push(Reverse(Seen {
                deadline,
                value,
                reader: writer,
            }));
        }
    }

    /// The error for a read of a value that no operation can have written.
    fn unwritten_error(&self, read: &Seen) -> Unwritten {
        Unwritten {
            reader: self.ops[read.reader as usize].source,
        }
    }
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
