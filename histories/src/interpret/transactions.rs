//! Transactions as Jepsen, Elle and elle-cli write them.
//!
//! They are recognised by their shape: to judge `[[:r 1 nil] [:w 2 3]]` as what a register holds
//! would accuse every database.

pub(super) mod rows;
pub(super) mod start;

use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::{
    Columns, Event, Function, Kind, Micro, Model, Order, Process, Recording, Value, Verb,
};

use super::rules::clients::{self, ClientNumbers};
use crate::interpret::packed::Pair;

/// The process of a transaction that names none, until [`normalize`] numbers it.
pub(crate) fn unnamed_process() -> Process {
    Process::Named(Arc::from(""))
}

pub(super) fn is_unnamed(process: &Process) -> bool {
    matches!(process, Process::Named(name) if name.is_empty())
}

/// Whether an event calls, or completes, a transaction.
pub(super) fn is_transaction_event(event: &Event) -> bool {
    // A nemesis's events are never judged, so they may hold anything.
    let calls = event.kind != Kind::Info || event.is_of_client();
    let names_one = matches!(event.f, Function::Txn | Function::Transfer);
    let has_steps = |value: &Value| match value {
        Value::List(pair) if pair.len() == 2 && is_transaction(&pair[1]) => true,
        whole => is_transaction(whole),
    };
    calls && (names_one || event.value.as_ref().is_some_and(has_steps)) && !is_nemesis(event)
}

/// Whether an operation already has our format, so that [`normalize`] would only number its client.
pub(super) fn is_usual(pair: &Pair) -> bool {
    let is_usual = |event: &Event| {
        let has_steps = match (&event.value, event.kind) {
            (None | Some(Value::Null), Kind::Fail | Kind::Info) => true,
            (value, _) => value.as_ref().is_some_and(is_transaction),
        };
        event.f == Function::Txn && event.key.is_none() && has_steps && !is_unnamed(&event.process)
    };
    let mut events = pair.events().map(|placed| &placed.event);
    events.all(|event| is_nemesis(event) || (pair.call.is_some() && is_usual(event)))
}

fn is_nemesis(event: &Event) -> bool {
    matches!(&event.process, Process::Named(name) if &**name == clients::NEMESIS)
}

/// Whether a value is a list of micro-operations such as `[:append 4 1]` or `["r", 1, null]`.
pub(crate) fn is_transaction(value: &Value) -> bool {
    let is_micro = |part: &Value| Micro::of(part).is_some();
    matches!(value, Value::List(parts) if !parts.is_empty() && parts.iter().all(is_micro))
}

/// Detects a file whose clients only read changing balances. It is an excerpt of a bank test, and
/// not the history of a register.
#[derive(Default)]
pub(super) struct Audits {
    has_others: bool,
    first: Option<Value>,
    change: bool,
}

impl Audits {
    pub(super) fn observe(&mut self, event: &Event) {
        if self.has_others || !event.is_of_client() {
            return;
        }
        self.has_others = !match (&event.f, &event.key, &event.value) {
            (Function::Read, None, Some(Value::Map(accounts))) => {
                accounts.len() > 1
                    && accounts
                        .iter()
                        .all(|(_, balance)| matches!(balance, Value::Int(_)))
            }
            (f, ..) => *f == Function::Read && event.kind != Kind::Ok,
        };
        if let (Kind::Ok, Some(value)) = (event.kind, &event.value) {
            self.change |= self.first.get_or_insert_with(|| value.clone()) != value;
        }
    }

    pub(super) fn is_bank(&self) -> bool {
        !self.has_others && self.change
    }
}

/// Brings the events into the form of our own format. O(n).
pub(super) fn normalize(recording: &mut Recording, not_clients: &[Arc<str>]) {
    recording.header.model = Some(Model::Txn);
    let of_clients = || recording.events.iter().filter(|event| !is_nemesis(event));
    let only_reads = of_clients().all(|event| event.f == Function::Read);
    if of_clients().all(|event| event.kind != Kind::Invoke) {
        add_calls(recording);
    }
    number_unnamed(recording);
    start::take_first_rows(recording);
    rename_to_txn(&mut recording.events);
    number_named(recording, not_clients);
    if only_reads {
        add_writers(recording);
    }
}

fn number_named(recording: &mut Recording, not_clients: &[Arc<str>]) {
    let mut seen = FxHashSet::default();
    let calls = recording
        .events
        .iter()
        .filter(|event| event.kind == Kind::Invoke);
    let calls = calls.filter(|call| clients::is_client(call, Some(Model::Txn), not_clients));
    let names = calls.filter_map(|call| match &call.process {
        Process::Named(name) if seen.insert(name) => Some(Arc::clone(name)),
        _ => None,
    });
    let processes = recording.events.iter().map(|event| &event.process);
    let (numbers, warning) = ClientNumbers::assign(names.collect(), processes);
    for event in &mut recording.events {
        numbers.apply(event, true);
    }
    recording.warnings.extend(warning);
}

/// Adds a call before each completion, for Elle's histories that have only completions. Their order
/// is then not real time.
fn add_calls(recording: &mut Recording) {
    let events = std::mem::take(&mut recording.events);
    let places = std::mem::take(&mut recording.lines)
        .into_iter()
        .zip(std::mem::take(&mut recording.columns));
    for (event, (line, columns)) in events.into_iter().zip(places) {
        let is_end =
            event.is_of_client() || event.f == Function::Txn || is_transaction_event(&event);
        let call = is_end.then(|| Event {
            kind: Kind::Invoke,
            error: None,
            ..event.clone()
        });
        for event in call.into_iter().chain([event]) {
            let index = recording.events.len() as u64;
            recording.events.push(Event { index, ..event });
            recording.lines.push(line);
            recording.columns.push(columns);
        }
    }
    recording.order = Order::Lines;
    recording.header.deny_real_time();
}

/// Numbers that no process has.
fn unused_processes(events: &[Event]) -> impl Iterator<Item = Process> + use<> {
    let used: FxHashSet<Process> = events.iter().map(|event| event.process.clone()).collect();
    (0..)
        .map(Process::Client)
        .filter(move |process| !used.contains(process))
}

/// Gives each transaction without a process a new process of its own. A completion gets that of
/// the latest pending call that requested the same reads and writes.
fn number_unnamed(recording: &mut Recording) {
    let unnamed = unnamed_process();
    let mut new_processes = unused_processes(&recording.events);
    let mut callers_by_request: FxHashMap<Option<Value>, Vec<Process>> = FxHashMap::default();

    for event in &mut recording.events {
        if event.process != unnamed {
            continue;
        }

        let request = event.value.as_ref().and_then(without_answers);
        let callers = callers_by_request.entry(request).or_default();
        if event.kind == Kind::Invoke {
            event.process = new_processes.next().unwrap_or_else(unnamed_process);
            callers.push(event.process.clone());
        } else {
            if callers.len() > 1 {
                // A wrong guess between the calls would invent an order in time.
                recording.header.deny_real_time();
            }
            let caller = callers.pop().or_else(|| new_processes.next());
            event.process = caller.unwrap_or_else(unnamed_process);
        }
    }
}

/// Returns a transaction as it was called, or `None` if the value is no transaction.
fn without_answers(transaction: &Value) -> Option<Value> {
    Micro::decode(transaction).map(|micros| Micro::encode_call(&micros))
}

/// Renames every operation that has the shape of a transaction to `txn`, since Jepsen's long fork
/// test calls them `read` and `write`.
fn rename_to_txn(events: &mut [Event]) {
    let mut open_calls: FxHashMap<Process, usize> = FxHashMap::default();
    for position in 0..events.len() {
        let (earlier_events, remaining_events) = events.split_at_mut(position);
        let event = &mut remaining_events[0];
        if is_nemesis(event) {
            continue;
        }

        split_key(event);
        if event.value.as_ref().is_some_and(is_transaction) {
            event.f = Function::Txn;
        }
        if event.kind == Kind::Invoke {
            open_calls.insert(event.process.clone(), position);
        } else if let Some(call_position) = open_calls.remove(&event.process) {
            reconcile_call_and_completion(&mut earlier_events[call_position], event);
        }
    }
}

/// Marks both events of an operation as a transaction if either is one, and fills in an empty call.
fn reconcile_call_and_completion(call: &mut Event, completion: &mut Event) {
    if call.f != Function::Txn && completion.f != Function::Txn {
        return;
    }
    call.f = Function::Txn;
    completion.f = Function::Txn;

    // An interactive client knows its transaction only at the end.
    if !has_items(call) {
        if has_items(completion) {
            call.value = completion.value.clone();
        } else if completion.kind != Kind::Info {
            call.value = Some(Value::list([]));
        }
    }
}

fn has_items(event: &Event) -> bool {
    matches!(&event.value, Some(Value::List(items)) if !items.is_empty())
}

/// Moves the key out of `[key value]`, or out of an independent test's `[key transaction]`.
fn split_key(event: &mut Event) {
    let (None, Some(whole @ Value::List(pair))) = (&event.key, &event.value) else {
        return;
    };
    let [key, value] = &pair[..] else { return };
    let is_plain = Verb::from_name(event.f.name()).is_some() && !is_transaction(whole);
    if is_plain || is_transaction(value) {
        event.key = Some(key.clone());
        event.value = Some(value.clone());
    }
}

/// Adds the writes that an excerpt of Jepsen's long fork test lacks, since it has only the reads.
/// That workload writes each key once, in a transaction of its own, at an unknown time.
fn add_writers(recording: &mut Recording) {
    /// The line of an event that is not in the file.
    const NO_LINE: u32 = 0;

    let micros = committed_micros(&recording.events);
    if !micros.iter().all(is_register_read) {
        return;
    }

    let writes = writes_implied_by(micros, &recording.events);
    let lines = writes.iter().map(|_| NO_LINE);
    let columns = writes.iter().map(|_| Columns::default());
    recording.lines.splice(0..0, lines);
    recording.columns.splice(0..0, columns);
    recording.events.splice(0..0, writes);
}

/// Collects the micro-operations of all committed transactions.
fn committed_micros(events: &[Event]) -> Vec<Micro> {
    events
        .iter()
        .filter(|event| event.kind == Kind::Ok)
        .filter_map(|event| Micro::decode(event.value.as_ref()?))
        .flatten()
        .collect()
}

/// Whether a micro-operation reads a single value, and not a list.
fn is_register_read(micro: &Micro) -> bool {
    micro.verb == Verb::Read && !matches!(micro.value, Value::List(_))
}

/// Builds a write of the first value that was read from each key. Each is a call that never
/// completes, with a process and an index that none of `events` has.
fn writes_implied_by(reads: Vec<Micro>, events: &[Event]) -> Vec<Event> {
    let mut new_processes = unused_processes(events);
    let mut new_indices = unused_event_indices(events);
    let mut written_keys = FxHashSet::default();
    let mut writes = Vec::new();
    for read in reads {
        if read.value != Value::Null && written_keys.insert(read.key.clone()) {
            let process = new_processes.next().unwrap_or_else(unnamed_process);
            let write = Micro {
                verb: Verb::Write,
                ..read
            };
            writes.push(Event {
                index: new_indices.next().unwrap_or_default(),
                value: Some(Micro::encode(&[write])),
                ..Event::new(process, Kind::Invoke, Function::Txn)
            });
        }
    }
    writes
}

/// Returns the indices that no event has, in rising order.
fn unused_event_indices(events: &[Event]) -> impl Iterator<Item = u64> + use<> {
    let used: FxHashSet<u64> = events.iter().map(|event| event.index).collect();
    (0..).filter(move |index| !used.contains(index))
}
