//! Completions that do not repeat their call: they name only its id, or only its client.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::place::excerpt;
use testimony_core::{Function, ReadError, ReadProblem, Value};

use super::{EventWord, invokes};
use crate::parse::records::record::Record;
use crate::reading::fields::Part;
use crate::reading::outcomes::word_of;

/// The id by which a completion refers to its call, with the client if completions name it.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct CallName {
    id: Value,
    client: Option<Value>,
}

/// The parts that a completion takes over from its call.
#[derive(Clone)]
struct AwaitedCall {
    f: Option<Function>,
    process: Value,
}

/// The calls that wait for their completion.
#[derive(Clone)]
pub(in crate::parse::records) struct Returns {
    /// The field by which a completion names its call; that of the client if there is no other.
    pub(in crate::parse::records) field: u32,
    /// Whether completions name their client too, so that each client may count its own calls.
    names_client: bool,
    has_ids: bool,

    open: FxHashMap<CallName, AwaitedCall>,
    /// The processes that have an open call.
    busy: FxHashSet<Value>,
    /// Whether any call names no client.
    pub(in crate::parse::records) lacks_clients: bool,
}

fn is_completion(record: &Record) -> bool {
    record
        .value(Part::Type)
        .and_then(EventWord::of)
        .is_some_and(|word| word != EventWord::Call)
}

fn id(record: &Record, field: u32) -> Option<&Value> {
    let cell = record.cells.iter().find(|cell| cell.field == field);
    cell.map(|cell| &cell.value)
        .filter(|value| **value != Value::Null)
}

impl Returns {
    /// How the completions among the first records name their calls, if they do not repeat them.
    pub(in crate::parse::records) fn of(records: &[Record]) -> Option<Self> {
        let lacks = |record: &&Record| {
            record.value(Part::F).is_none() || record.value(Part::Process).is_none()
        };
        let ends = || {
            records
                .iter()
                .filter(|record| is_completion(record) && !record.has_micros())
        };
        let first = ends().find(lacks)?;
        let names_client = ends().all(|record| record.value(Part::Process).is_some());
        let ids = first
            .cells
            .iter()
            .filter(|cell| cell.named.is_none_or(|named| named.part == Part::Index));
        let client = if names_client {
            first.cell(Part::Process)
        } else {
            None
        };
        let by = |field| Returns {
            field,
            names_client,
            has_ids: client.is_none_or(|cell| cell.field != field),
            open: FxHashMap::default(),
            busy: FxHashSet::default(),
            lacks_clients: false,
        };
        client
            .into_iter()
            .chain(ids)
            .map(|cell| by(cell.field))
            .find(|returns| returns.pairs(records))
    }

    /// Whether each completion names a call that is open, and no two open calls are alike.
    fn pairs(&self, records: &[Record]) -> bool {
        let mut open = FxHashSet::default();
        records
            .iter()
            .all(|record| match (invokes(record), self.name(record)) {
                (Some(_), Some(name)) => open.insert(name),
                (None, Some(name)) if is_completion(record) => open.remove(&name),
                (Some(_), None) => false,
                (None, _) => !is_completion(record) || record.value(Part::F).is_some(),
            })
    }

    pub(super) fn name(&self, record: &Record) -> Option<CallName> {
        let client = if self.names_client {
            record.value(Part::Process)
        } else {
            None
        };
        Some(CallName {
            id: id(record, self.field)?.clone(),
            client: client.cloned(),
        })
    }

    /// Remembers a call, or gives a completion the function and the client of its call.
    pub(in crate::parse::records) fn link(&mut self, record: &mut Record) -> Result<(), ReadError> {
        let Some(name) = self.name(record) else {
            return Ok(());
        };
        if let Some(at) = record
            .cells
            .iter()
            .position(|cell| cell.field == self.field && cell.named.is_none())
        {
            record.remove(at);
        }
        if invokes(record).is_some() {
            let process = self.idle_process(record.value(Part::Process));
            set_process(record, self.field, &process);
            self.open.insert(
                name,
                AwaitedCall {
                    f: record.f.clone(),
                    process,
                },
            );
        } else if let Some(AwaitedCall { f, process }) = self.open.remove(&name) {
            set_process(record, self.field, &process);
            self.busy.remove(&process);
            if record.value(Part::F).is_none() {
                record.f = f;
            }
        } else if record.value(Part::F).is_none() {
            let expected = "the id or the client of a call that is open";
            let found = excerpt(&name.id.to_string());
            return Err(record.error(Part::Process, ReadProblem::Expected { expected, found }));
        }
        Ok(())
    }

    /// A process of the client that has no open call. Calls with ids may overlap in one client.
    fn idle_process(&mut self, client: Option<&Value>) -> Value {
        self.lacks_clients |= client.is_none();
        let process = |number: i64| match (client, number) {
            (None, _) => Value::Int(number),
            (Some(client), 0) => client.clone(),
            (Some(client), _) => Value::str(&format!("{}/{}", word_of(client), number + 1)),
        };
        // Without ids a client gets only one process, so its overlapping calls cause an error
        // later.
        let mut processes = (0..if self.has_ids { i64::MAX } else { 1 }).map(process);
        processes
            .find(|process| self.busy.insert(process.clone()))
            .unwrap_or_else(|| process(0))
    }
}

fn set_process(record: &mut Record, field: u32, process: &Value) {
    if record.value(Part::Process) != Some(process) {
        record.take(Part::Process);
        record.supply(Part::Process, field, process.clone());
    }
}
