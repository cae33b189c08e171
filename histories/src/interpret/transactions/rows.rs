//! Transactions of which each step is a record of its own, with a field that names the transaction.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use testimony_core::{
    Event, Function, Kind, Micro, Process, ReadError, ReadProblem, Recording, Value, Verb,
};

use super::is_nemesis;

/// The steps of one transaction.
#[derive(Default)]
struct TransactionSteps {
    /// The indices of the transaction's first call and last completion among the events.
    first: usize,
    last: Option<usize>,
    micros: Vec<Micro>,
    /// The outcome given by the transaction's commit, abort or failed write.
    closed: Option<Kind>,
    /// How many steps have a call but no completion.
    open: u64,
    has_unsuccessful_step: bool,
}

/// The identity of a transaction. Each client may number its transactions separately.
pub(crate) fn name(
    call: &Event,
    field: &str,
    has_clients: bool,
) -> Option<(Option<Process>, Value)> {
    let mut extra = call.extra.iter().flatten();
    let (_, id) = extra.find(|(name, id)| **name == *field && *id != Value::Null)?;
    Some((has_clients.then(|| call.process.clone()), id.clone()))
}

/// Joins the steps of each transaction into one operation. O(n).
pub(crate) fn join(
    recording: &mut Recording,
    field: &Arc<str>,
    has_clients: bool,
) -> Result<(), ReadError> {
    let all = gather(recording, field, has_clients)?;
    let has_commits = all.iter().any(|rows| rows.closed == Some(Kind::Ok));
    let mut is_kept: Vec<bool> = recording.events.iter().map(is_nemesis).collect();
    for (number, rows) in (0..).zip(all) {
        let is_whole = !has_commits && !rows.has_unsuccessful_step && rows.open == 0;
        let unclosed = if is_whole { Kind::Ok } else { Kind::Info };
        let process = if has_clients {
            recording.events[rows.first].process.clone()
        } else {
            Process::Client(number)
        };
        let call = (rows.first, Kind::Invoke, Micro::encode_call(&rows.micros));
        let kind = rows.closed.unwrap_or(unclosed);
        let end = rows.last.map(|at| (at, kind, Micro::encode(&rows.micros)));
        for (at, kind, value) in [call].into_iter().chain(end) {
            let event = &mut recording.events[at];
            event.process = process.clone();
            event.kind = kind;
            event.f = Function::Txn;
            event.key = None;
            event.value = Some(value);
            event.result = None;
            is_kept[at] = !rows.micros.is_empty();
        }
    }
    keep_events(recording, &is_kept);
    Ok(())
}

pub(super) fn keep_events(recording: &mut Recording, is_kept: &[bool]) {
    keep(&mut recording.events, is_kept);
    keep(&mut recording.lines, is_kept);
    keep(&mut recording.columns, is_kept);
}

fn keep<T>(items: &mut Vec<T>, is_kept: &[bool]) {
    let mut is_kept = is_kept.iter();
    items.retain(|_| is_kept.next() == Some(&true));
}

fn gather(
    recording: &Recording,
    field: &str,
    has_clients: bool,
) -> Result<Vec<TransactionSteps>, ReadError> {
    let mut all = Vec::<TransactionSteps>::new();
    let mut numbers = FxHashMap::default();
    let mut open: FxHashMap<&Process, (usize, &Event)> = FxHashMap::default();
    let events = recording.events.iter().enumerate();
    for (at, event) in events.filter(|(_, event)| !is_nemesis(event)) {
        if event.kind == Kind::Invoke {
            // A step outside of any transaction is one by itself.
            let name = name(event, field, has_clients);
            let number = name.map_or(all.len(), |name| *numbers.entry(name).or_insert(all.len()));
            if number == all.len() {
                all.push(TransactionSteps::default());
                all[number].first = at;
            }
            all[number].open += 1;
            open.insert(&event.process, (number, event));
        } else if let Some((number, call)) = open.remove(&event.process) {
            all[number]
                .take(call, Some(event))
                .ok_or_else(|| ReadError {
                    place: recording.place(at, |columns| columns.f),
                    problem: ReadProblem::NoStep(call.f.name().into()),
                })?;
            all[number].last = Some(at);
            all[number].open -= 1;
        }
    }
    for (number, call) in open.into_values() {
        all[number].take(call, None);
    }
    Ok(all)
}

impl TransactionSteps {
    /// Adds a step. Returns `None` if the call's function cannot be part of a transaction.
    fn take(&mut self, call: &Event, end: Option<&Event>) -> Option<()> {
        let kind = end.map_or(Kind::Info, |end| end.kind);
        let verb = match call.f.name() {
            "begin" | "start" => return Some(()),
            "commit" => {
                self.closed = Some(kind);
                return Some(());
            }
            "abort" | "rollback" => {
                self.closed = Some(Kind::Fail);
                return Some(());
            }
            "get" => Verb::Read,
            "put" | "set" => Verb::Write,
            word => Verb::from_name(word).filter(|verb| *verb != Verb::Select)?,
        };
        self.has_unsuccessful_step |= kind != Kind::Ok;
        let value = match (verb.reads(), end) {
            (true, Some(end)) if kind == Kind::Ok => end.value.as_ref().or(end.result.as_ref()),
            (true, _) => return Some(()),
            (false, _) => call.value.as_ref(),
        };
        if kind == Kind::Fail {
            self.closed.get_or_insert(Kind::Fail);
        }
        let [key, value] = [call.key.as_ref(), value].map(|part| part.cloned().unwrap_or_default());
        self.micros.push(Micro::new(verb, key, value));
        Some(())
    }
}
