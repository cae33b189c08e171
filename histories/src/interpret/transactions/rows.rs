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
    first_call: usize,
    last_completion: Option<usize>,
    micros: Vec<Micro>,
    /// The outcome given by the transaction's commit, abort or failed write.
    explicit_outcome: Option<Kind>,
    /// How many steps have a call but no completion.
    pending_steps: u64,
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

/// For a file with one record for each step of a transaction, joins the steps into one operation.
/// `field` says to which transaction a step belongs. O(n).
pub(crate) fn join(
    recording: &mut Recording,
    field: &Arc<str>,
    has_clients: bool,
) -> Result<(), ReadError> {
    let transactions = gather(recording, field, has_clients)?;
    let has_commits = transactions
        .iter()
        .any(|steps| steps.explicit_outcome == Some(Kind::Ok));
    let mut is_kept: Vec<bool> = recording.events.iter().map(is_nemesis).collect();

    for (number, steps) in (0..).zip(transactions) {
        // In a file that records no commits, a transaction completed if all its steps did.
        let is_implicitly_committed =
            !has_commits && !steps.has_unsuccessful_step && steps.pending_steps == 0;
        let implied_kind = if is_implicitly_committed {
            Kind::Ok
        } else {
            Kind::Info
        };
        let kind = steps.explicit_outcome.unwrap_or(implied_kind);
        let process = if has_clients {
            recording.events[steps.first_call].process.clone()
        } else {
            Process::Client(number)
        };

        // The first call and the last completion become the two events of the transaction.
        let call = (
            steps.first_call,
            Kind::Invoke,
            Micro::encode_call(&steps.micros),
        );
        let end = steps
            .last_completion
            .map(|at| (at, kind, Micro::encode(&steps.micros)));
        for (at, kind, value) in [call].into_iter().chain(end) {
            let event = &mut recording.events[at];
            event.process = process.clone();
            event.kind = kind;
            event.f = Function::Txn;
            event.key = None;
            event.value = Some(value);
            event.result = None;
            is_kept[at] = !steps.micros.is_empty();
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

/// Groups the steps by the transaction that `field` names, in the order of the first calls.
fn gather(
    recording: &Recording,
    field: &str,
    has_clients: bool,
) -> Result<Vec<TransactionSteps>, ReadError> {
    let mut transactions = Vec::<TransactionSteps>::new();
    let mut numbers_by_id = FxHashMap::default();
    let mut open_calls: FxHashMap<&Process, (usize, &Event)> = FxHashMap::default();

    for (at, event) in recording.events.iter().enumerate() {
        if is_nemesis(event) {
            continue;
        }

        if event.kind == Kind::Invoke {
            let number = match name(event, field, has_clients) {
                Some(name) => *numbers_by_id.entry(name).or_insert(transactions.len()),
                // A step outside of any transaction is one by itself.
                None => transactions.len(),
            };
            if number == transactions.len() {
                transactions.push(TransactionSteps::default());
                transactions[number].first_call = at;
            }
            transactions[number].pending_steps += 1;
            open_calls.insert(&event.process, (number, event));
        } else if let Some((number, call)) = open_calls.remove(&event.process) {
            let steps = &mut transactions[number];
            let added = steps.add_step(call, Some(event));
            if added.is_none() {
                return Err(ReadError {
                    place: recording.place(at, |columns| columns.f),
                    problem: ReadProblem::NoStep(call.f.name().into()),
                });
            }
            steps.last_completion = Some(at);
            steps.pending_steps -= 1;
        }
    }

    // A step that never completed still belongs to its transaction.
    for (number, call) in open_calls.into_values() {
        transactions[number].add_step(call, None);
    }
    Ok(transactions)
}

impl TransactionSteps {
    /// Adds a step. Returns `None` if the call's function cannot be part of a transaction.
    fn add_step(&mut self, call: &Event, end: Option<&Event>) -> Option<()> {
        let kind = end.map_or(Kind::Info, |end| end.kind);
        let verb = match call.f.name() {
            "begin" | "start" => return Some(()),
            "commit" => {
                self.explicit_outcome = Some(kind);
                return Some(());
            }
            "abort" | "rollback" => {
                self.explicit_outcome = Some(Kind::Fail);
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
            self.explicit_outcome.get_or_insert(Kind::Fail);
        }
        let [key, value] = [call.key.as_ref(), value].map(|part| part.cloned().unwrap_or_default());
        self.micros.push(Micro::new(verb, key, value));
        Some(())
    }
}
