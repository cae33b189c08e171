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

/// Gives each transaction without a process a new process of its own. A completion is matched to
/// the call with the same micro-operations.
fn number_unnamed(recording: &mut Recording) {
    let unnamed = unnamed_process();
    let mut unused = unused_processes(&recording.events);
    let mut open: FxHashMap<Option<Value>, Vec<Process>> = FxHashMap::default();

    for event in &mut recording.events {
        if event.process != unnamed {
            continue;
        }

        let asked = event.value.as_ref().and_then(Micro::decode);
        let matching_calls = open
            .entry(asked.map(|micros| Micro::encode_call(&micros)))
            .or_default();
        if event.kind == Kind::Invoke {
            event.process = unused.next().unwrap_or_else(unnamed_process);
            matching_calls.push(event.process.clone());
            continue;
        }

        if matching_calls.len() > 1 {
            // A wrong guess between the calls would invent an order in time.
            recording.header.deny_real_time();
        }
        event.process = matching_calls
            .pop()
            .or_else(|| unused.next())
            .unwrap_or_else(unnamed_process);
    }
}

/// Sets the function of every operation that has micro-operations to `txn`, since Jepsen's long
/// fork test calls them `read` and `write`. A call without micro-operations gets those of its
/// completion.
fn rename_to_txn(events: &mut [Event]) {
    let mut open_calls: FxHashMap<Process, usize> = FxHashMap::default();
    for at in 0..events.len() {
        let (earlier_events, [event, ..]) = events.split_at_mut(at) else {
            break;
        };
        if is_nemesis(event) {
            continue;
        }

        split_key(event);
        if event.value.as_ref().is_some_and(is_transaction) {
            event.f = Function::Txn;
        }
        if event.kind == Kind::Invoke {
            open_calls.insert(event.process.clone(), at);
            continue;
        }

        // An operation is a transaction if either of its two events is one.
        let Some(called_at) = open_calls.remove(&event.process) else {
            continue;
        };
        let call = &mut earlier_events[called_at];
        if call.f != Function::Txn && event.f != Function::Txn {
            continue;
        }
        call.f = Function::Txn;
        event.f = Function::Txn;

        // An interactive client knows its transaction only at the end.
        if !has_items(call) {
            if has_items(event) {
                call.value = event.value.clone();
            } else if event.kind != Kind::Info {
                call.value = Some(Value::list([]));
            }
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
    // Such an excerpt has nothing but reads of registers.
    let micros: Vec<Micro> = recording
        .events
        .iter()
        .filter(|event| event.kind == Kind::Ok)
        .filter_map(|event| Micro::decode(event.value.as_ref()?))
        .flatten()
        .collect();
    if micros
        .iter()
        .any(|micro| micro.verb != Verb::Read || matches!(micro.value, Value::List(_)))
    {
        return;
    }

    // Each write is a call that never completes, with a process and an index of its own.
    let mut seen_keys = FxHashSet::default();
    let first_read_of_each_key = micros
        .into_iter()
        .filter(|read| read.value != Value::Null && seen_keys.insert(read.key.clone()));
    let used_indices: FxHashSet<u64> = recording.events.iter().map(|event| event.index).collect();
    let fresh_processes_and_indices = unused_processes(&recording.events)
        .zip((0..).filter(|index| !used_indices.contains(index)));
    let writes: Vec<Event> = first_read_of_each_key
        .zip(fresh_processes_and_indices)
        .map(|(read, (process, index))| Event {
            index,
            value: Some(Micro::encode(&[Micro {
                verb: Verb::Write,
                ..read
            }])),
            ..Event::new(process, Kind::Invoke, Function::Txn)
        })
        .collect();

    // The writes are not in the file, so their line is 0.
    recording.lines.splice(0..0, writes.iter().map(|_| 0));
    recording
        .columns
        .splice(0..0, writes.iter().map(|_| Columns::default()));
    recording.events.splice(0..0, writes);
}
