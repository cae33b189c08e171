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

/// Merges the separately logged steps of each transaction (begin, read, write, commit) into one
/// operation. `field` holds the id of a step's transaction. O(n).
pub(crate) fn join(
    recording: &mut Recording,
    field: &Arc<str>,
    has_clients: bool,
) -> Result<(), ReadError> {
    let transactions = gather(recording, field, has_clients)?;
    let file_has_commits = transactions.iter().any(TransactionSteps::has_commit);
    let mut is_kept: Vec<bool> = recording.events.iter().map(is_nemesis).collect();

    for (number, steps) in (0..).zip(transactions) {
        let process = if has_clients {
            recording.events[steps.first_call].process.clone()
        } else {
            Process::Client(number)
        };
        let outcome = steps.outcome(file_has_commits);
        steps.merge_into_outer_events(&mut recording.events, &process, outcome);
        steps.keep_outer_events(&mut is_kept);
    }

    keep_events(recording, &is_kept);
    Ok(())
}

/// Turns the event of one step into an event of its whole transaction.
fn rewrite_as_transaction(event: &mut Event, process: &Process, kind: Kind, micros: Value) {
    event.process = process.clone();
    event.kind = kind;
    event.f = Function::Txn;
    event.key = None;
    event.value = Some(micros);
    event.result = None;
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

/// Groups separately logged steps (begin, read, write, commit) by the transaction id in
/// `id_field`. Returns the transactions in the order in which they began.
fn gather(
    recording: &Recording,
    id_field: &str,
    has_clients: bool,
) -> Result<Vec<TransactionSteps>, ReadError> {
    let mut grouper = StepGrouper::default();
    for (position, event) in recording.events.iter().enumerate() {
        if is_nemesis(event) {
            continue;
        }

        if event.kind == Kind::Invoke {
            grouper.begin_step(position, event, name(event, id_field, has_clients));
        } else if let Err(problem) = grouper.complete_step(position, event) {
            let place = recording.place(position, |columns| columns.f);
            return Err(ReadError { place, problem });
        }
    }
    Ok(grouper.finish())
}

/// A transaction's client, if the file names clients, and its id.
type RecordedId = (Option<Process>, Value);

/// Groups the steps of a file by transaction, one event at a time.
#[derive(Default)]
struct StepGrouper<'a> {
    transactions: Vec<TransactionSteps>,
    indices_by_id: FxHashMap<RecordedId, usize>,
    /// The pending call of each process, with the index of its transaction.
    open_calls: FxHashMap<&'a Process, (usize, &'a Event)>,
}

impl<'a> StepGrouper<'a> {
    /// Notes the call of a step, which begins a transaction if its id is new.
    fn begin_step(&mut self, position: usize, call: &'a Event, id: Option<RecordedId>) {
        let new_index = self.transactions.len();
        let index = match id {
            Some(id) => *self.indices_by_id.entry(id).or_insert(new_index),
            // A step outside of any transaction is one by itself.
            None => new_index,
        };
        if index == new_index {
            self.transactions.push(TransactionSteps {
                first_call: position,
                ..TransactionSteps::default()
            });
        }
        self.transactions[index].pending_steps += 1;
        self.open_calls.insert(&call.process, (index, call));
    }

    /// Adds a completed step to its transaction. Fails if no transaction can have such a step.
    fn complete_step(&mut self, position: usize, end: &'a Event) -> Result<(), ReadProblem> {
        let Some((index, call)) = self.open_calls.remove(&end.process) else {
            return Ok(());
        };
        let steps = &mut self.transactions[index];
        if steps.add_step(call, Some(end)).is_none() {
            return Err(ReadProblem::NoStep(call.f.name().into()));
        }
        steps.last_completion = Some(position);
        steps.pending_steps -= 1;
        Ok(())
    }

    /// Returns the transactions. A step that never completed still belongs to its transaction.
    fn finish(mut self) -> Vec<TransactionSteps> {
        for (index, call) in self.open_calls.into_values() {
            self.transactions[index].add_step(call, None);
        }
        self.transactions
    }
}

impl TransactionSteps {
    /// Whether the file records a successful commit of this transaction.
    fn has_commit(&self) -> bool {
        self.explicit_outcome == Some(Kind::Ok)
    }

    /// Returns the outcome. In a file without commits, a transaction completed if all steps did.
    fn outcome(&self, file_has_commits: bool) -> Kind {
        let all_steps_succeeded = !self.has_unsuccessful_step && self.pending_steps == 0;
        match self.explicit_outcome {
            Some(outcome) => outcome,
            None if all_steps_succeeded && !file_has_commits => Kind::Ok,
            None => Kind::Info,
        }
    }

    /// Makes the first call and the last completion the two events of the whole transaction.
    fn merge_into_outer_events(&self, events: &mut [Event], process: &Process, outcome: Kind) {
        let request = Micro::encode_call(&self.micros);
        rewrite_as_transaction(&mut events[self.first_call], process, Kind::Invoke, request);
        if let Some(position) = self.last_completion {
            let response = Micro::encode(&self.micros);
            rewrite_as_transaction(&mut events[position], process, outcome, response);
        }
    }

    /// Marks the first call and the last completion as kept, unless the transaction is empty.
    fn keep_outer_events(&self, is_kept: &mut [bool]) {
        let has_micros = !self.micros.is_empty();
        is_kept[self.first_call] = has_micros;
        if let Some(position) = self.last_completion {
            is_kept[position] = has_micros;
        }
    }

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
