//! Completions that do not repeat their call: they name only its id, or only its client.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::{Function, ReadError, ReadProblem, Value, excerpt};

use super::{EventWord, invokes};
use crate::parse::records::record::Record;
use crate::reading::fields::Part;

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
    process: Option<Value>,
    /// How many calls came before this one.
    number: u64,
}

/// The calls that wait for their completion.
#[derive(Clone)]
pub(in crate::parse::records) struct CallLinks {
    /// The field by which a completion names its call; that of the client if there is no other.
    field: u32,
    /// Whether completions name their client too, so that each client may count its own calls.
    names_client: bool,
    has_ids: bool,
    /// Whether another field pairs the events as well, so that this one may be the key.
    may_be_key: bool,

    open: FxHashMap<CallName, AwaitedCall>,
    calls: u64,
    /// Whether any call names no client.
    lacks_clients: bool,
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

impl CallLinks {
    /// Finds the field by which completions refer to their calls, as `id` in
    /// `{"type":"ok","id":7}`, from the first records. `needs_ids` says that a client has several
    /// open calls somewhere in the file. `None` if completions need no such field, or none pairs
    /// them.
    pub(in crate::parse::records) fn infer(records: &[Record], needs_ids: bool) -> Option<Self> {
        let completions = || records.iter().filter(|record| is_completion(record));
        let example = completions().find(|end| needs_link_to_call(end, needs_ids))?;
        let names_client = completions().all(|end| end.value(Part::Process).is_some());

        // Try the client first, because it identifies the call if it makes only one at a time.
        let client_field = if names_client && !needs_ids {
            example.cell(Part::Process).map(|cell| cell.field)
        } else {
            None
        };
        let mut candidates = client_field
            .into_iter()
            .chain(possible_id_fields(example))
            .map(|field| Self::by_field(field, client_field, names_client))
            .filter(|links| links.pairs_all_events(records))
            .filter(|links| !needs_ids || links.is_unique(records));

        // If the field repeats and another pairs the events too, this one may really be the key.
        let mut links = candidates.next()?;
        links.may_be_key = candidates.next().is_some() && !links.is_unique(records);
        Some(links)
    }

    /// Starts to pair events by `field`, which holds ids unless it is `client_field`.
    fn by_field(field: u32, client_field: Option<u32>, names_client: bool) -> Self {
        CallLinks {
            field,
            names_client,
            has_ids: client_field != Some(field),
            may_be_key: false,
            open: FxHashMap::default(),
            calls: 0,
            lacks_clients: false,
        }
    }

    /// Whether no two calls have the same name. While a client makes one call at a time, any field
    /// that a completion repeats seems to pair them.
    fn is_unique(&self, records: &[Record]) -> bool {
        let mut seen = FxHashSet::default();
        records
            .iter()
            .filter(|record| invokes(record).is_some())
            .filter_map(|call| self.name(call))
            .all(|name| seen.insert(name))
    }

    /// The field that pairs the events, if it may also be the one that names their clients.
    pub(in crate::parse::records) fn possible_client(&self) -> Option<u32> {
        self.lacks_clients.then_some(self.field)
    }

    /// Whether each completion names a call that is open, and no two open calls are alike.
    fn pairs_all_events(&self, records: &[Record]) -> bool {
        let mut open = FxHashSet::default();
        records
            .iter()
            .all(|record| match (invokes(record), self.name(record)) {
                (Some(_), Some(name)) => open.insert(name),
                (None, Some(name)) if is_completion(record) => open.remove(&name),
                (Some(_), None) => record.is_of_nemesis(),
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

    /// Links a completion to its call by the id field. A call is remembered, and a completion gets
    /// the function and the client of its call. Returns the number of the call, or `None` if no id
    /// pairs the two.
    pub(in crate::parse::records) fn assign_call_number(
        &mut self,
        record: &mut Record,
    ) -> Result<Option<u64>, ReadError> {
        let Some(call_id) = self.name(record) else {
            return Ok(None);
        };

        let is_call = invokes(record).is_some();
        let call_number = if is_call {
            // Leave an id that may also be the key on the call, so that the user is asked about it.
            if !self.may_be_key {
                self.remove_id(record);
            }
            Some(self.open_call(call_id, record))
        } else {
            self.remove_id(record);
            self.close_call(&call_id, record)?
        };
        Ok(if self.has_ids { call_number } else { None })
    }

    /// Removes the id field from a record, unless the field has another meaning too.
    fn remove_id(&self, record: &mut Record) {
        let position = record
            .cells
            .iter()
            .position(|cell| cell.field == self.field && cell.named.is_none());
        if let Some(position) = position {
            record.remove(position);
        }
    }

    /// Remembers a call until its completion arrives, and returns the call's number.
    fn open_call(&mut self, call_id: CallName, call: &Record) -> u64 {
        let number = self.calls;
        let process = call.value(Part::Process).cloned();
        let f = if call.value(Part::F).is_none() && call.holds_transaction() {
            Some(Function::Txn)
        } else {
            call.f.clone()
        };
        self.calls += 1;
        self.lacks_clients |= process.is_none();
        self.open
            .insert(call_id, AwaitedCall { f, process, number });
        number
    }

    /// Gives a completion the function and the client of its call, and returns the call's number.
    fn close_call(
        &mut self,
        call_id: &CallName,
        completion: &mut Record,
    ) -> Result<Option<u64>, ReadError> {
        let has_function = completion.value(Part::F).is_some();
        let Some(call) = self.open.remove(call_id) else {
            // A completion that names its own function can do without a remembered call.
            if has_function || completion.holds_transaction() {
                return Ok(None);
            }
            let expected = "the id or the client of a call that is open";
            let found = excerpt(&call_id.id.to_string());
            return Err(completion.error(Part::Process, ReadProblem::Expected { expected, found }));
        };

        if let Some(process) = call.process
            && completion.value(Part::Process) != Some(&process)
        {
            completion.take(Part::Process);
            completion.supply(Part::Process, self.field, process);
        }
        if !has_function {
            completion.f = call.f;
        }
        Ok(Some(call.number))
    }
}

/// The fields of a record that may hold a call's id: its index, and those of unknown meaning.
fn possible_id_fields(record: &Record) -> impl Iterator<Item = u32> {
    record
        .cells
        .iter()
        .filter(|cell| cell.named.is_none_or(|named| named.part == Part::Index))
        .map(|cell| cell.field)
}

/// Whether a completion cannot be paired by its client and function alone.
fn needs_link_to_call(completion: &Record, needs_ids: bool) -> bool {
    let has_function = completion.value(Part::F).is_some() || completion.holds_transaction();
    let has_client = completion.value(Part::Process).is_some();
    !has_function || !has_client || (needs_ids && !completion.is_of_nemesis())
}
