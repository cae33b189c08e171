//! A recorded history in columns, which holds millions of operations without an allocation each.
//!
//! A [`RecordedHistory`] spends some three hundred bytes on an operation, which is fine for a
//! thousand and too much for ten million. Here an operation is a [`Row`] of numbers, some fifty
//! bytes with its place in the file, and every value is kept once and named by a [`ValueId`]. Ids
//! are dense and given in the order of first appearance, so that a judge may use them as indices.
//! Any part can be had as ordinary operations again.

pub mod absences;
mod clients;
mod first_values;
pub(crate) mod origins;
mod row;
pub(crate) mod runs;
pub mod transactions;
mod values;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::events::event::{Answer, Call};
use crate::events::place::index32;
use crate::models::function::Function;
use crate::models::table::Model;
use crate::operations::history::{Clients, Operation, Origin, Outcome, Position, RecordedHistory};
use crate::value::Value;
use origins::Origins;
pub use row::Row;
pub use values::{ValueId, Values};

/// The function of an operation, synonyms resolved, in a byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Action {
    /// [`Function::Read`].
    Read,
    /// [`Function::Write`].
    Write,
    /// [`Function::Cas`].
    Cas,
    /// [`Function::Contains`].
    Contains,
    /// [`Function::Remove`].
    Remove,
    /// [`Function::Append`].
    Append,
    /// [`Function::Add`]; increments and decrements are adds.
    Add,
    /// [`Function::Enqueue`].
    Enqueue,
    /// [`Function::Dequeue`].
    Dequeue,
    /// [`Function::Acquire`].
    Acquire,
    /// [`Function::Release`].
    Release,
    /// [`Function::Txn`].
    Txn,
    /// [`Function::Transfer`].
    Transfer,
    /// Any function of [`Model::Own`]; its name stands in the row's `replacement`.
    Own,
    /// [`Function::Generate`].
    Generate,
    /// [`Function::Echo`].
    Echo,
    /// [`Function::Renew`].
    Renew,
    /// [`Function::Send`].
    Send,
    /// [`Function::Poll`].
    Poll,
    /// [`Function::Assign`].
    Assign,
    /// [`Function::Subscribe`].
    Subscribe,
    /// [`Function::CommitOffset`].
    CommitOffset,
    /// [`Function::CommittedOffset`].
    CommittedOffset,
    /// [`Function::Batch`].
    Batch,
    /// [`Function::Watch`].
    Watch,
}

/// The outcome of an operation, in a byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Fate {
    /// The operation took effect. A compare-and-set is `Swapped` or `NotSwapped` instead.
    Completed,
    /// A compare-and-set that matched.
    Swapped,
    /// A compare-and-set that did not match.
    NotSwapped,
    /// The operation did not happen and never will.
    Failed,
    /// The operation may have happened at any time after its call, or never.
    Unknown,
}

impl Fate {
    /// Whether the operation is known to have happened.
    pub fn happened(self) -> bool {
        matches!(self, Fate::Completed | Fate::Swapped | Fate::NotSwapped)
    }
}

/// A call, with its values as ids.
#[derive(Clone, Copy, Debug)]
pub struct Placement {
    /// The function, with synonyms resolved.
    pub action: Action,
    /// The key that is called.
    pub key: ValueId,
    /// The argument, or the value that a compare-and-set expects.
    pub argument: ValueId,
    /// The value that a compare-and-set writes.
    pub replacement: ValueId,
}

/// The return of an operation that never returned.
pub const NEVER: Position = Position::MAX;

/// Operations in the order of their calls, in columns of numbers. Row `n` is about operation `n`.
#[derive(Clone, Debug)]
pub struct CompactHistory {
    pub(crate) model: Model,
    /// The values that the rows name by id.
    pub values: Values,
    /// One row for each operation.
    pub rows: Vec<Row>,
    /// The number of each process that the rows name.
    pub processes: Vec<u64>,
    /// The client for which each process stands.
    pub clients: Clients,
    /// Where the events of each operation stand in the file.
    pub origins: Origins,
    /// The [links](CompactHistory::links), as pairs of a later and an earlier operation.
    pub after: Vec<(u32, u32)>,
}

impl CompactHistory {
    /// Converts a history to columns. Calls and answers must be those of the model, as
    /// [`Recording::history`](crate::Recording::history) makes them. O(n log n).
    pub fn of(model: Model, history: &RecordedHistory) -> Self {
        let mut compact = CompactHistory::new(model);
        let mut codes = FxHashMap::default();
        for operation in history.operations() {
            let fresh = index32(codes.len());
            let code = *codes.entry(operation.process).or_insert(fresh);
            if code == fresh {
                compact.processes.push(operation.process);
            }
            compact.push(operation, code);
        }
        compact.clients = history.clients.clone();
        compact.number_events(history);
        compact
    }

    /// A history without operations.
    pub fn new(model: Model) -> Self {
        CompactHistory {
            model,
            values: Values::default(),
            rows: Vec::new(),
            processes: Vec::new(),
            clients: Clients::default(),
            origins: Origins::default(),
            after: Vec::new(),
        }
    }

    /// How many operations there are.
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// Whether there is no operation.
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// The model of the object that the clients called, such as a register or a queue.
    pub fn model(&self) -> Model {
        self.model
    }

    /// Every value of the history, once.
    pub fn values(&self) -> &Values {
        &self.values
    }

    /// One row per operation, in the order of their calls.
    #[inline]
    pub fn rows(&self) -> &[Row] {
        &self.rows
    }

    /// Ordering constraints that the positions do not imply, as pairs of a later and an earlier
    /// operation, sorted by the later one. See [`Operation::after`].
    pub fn links(&self) -> &[(u32, u32)] {
        &self.after
    }

    /// The `index` of an operation's invocation.
    pub fn index(&self, operation: usize) -> u64 {
        self.origins.index(operation)
    }

    /// Whether any operation has this action. O(n).
    pub fn calls(&self, action: Action) -> bool {
        self.rows.iter().any(|row| row.action == action)
    }

    /// The times of an operation's invocation and of its completion, where the file has them.
    pub fn times(&self, operation: usize) -> (Option<u64>, Option<u64>) {
        let end = self.origins.of_end(operation);
        (
            self.origins.of_call(operation).time,
            end.and_then(|end| end.time),
        )
    }

    /// The operations whose invocations have these indices, by their numbers. O(n).
    pub fn called_at(&self, indices: &[u64]) -> Vec<usize> {
        let indices: FxHashSet<u64> = indices.iter().copied().collect();
        (0..self.len())
            .filter(|&number| indices.contains(&self.index(number)))
            .collect()
    }

    /// The operations on a key, or those without any, by their numbers. O(n).
    pub fn on_key(&self, key: Option<&Value>) -> Vec<u32> {
        let id = key.map_or(Some(ValueId::ABSENT), |key| self.values.find(key));
        let rows = (0..).zip(&self.rows).filter(|(_, row)| Some(row.key) == id);
        rows.map(|(number, _)| number).collect()
    }

    /// Each key with the numbers of its operations, in the order of the keys' first calls. O(n).
    pub fn by_key(&self) -> Vec<(Value, Vec<u32>)> {
        let mut places = FxHashMap::default();
        let mut keys = Vec::new();
        for (number, row) in (0..)
            .zip(&self.rows)
            .filter(|(_, row)| row.key != ValueId::ABSENT)
        {
            let place = *places.entry(row.key).or_insert_with(|| {
                keys.push((self.values.get(row.key), Vec::new()));
                keys.len() - 1
            });
            let (_, operations) = &mut keys[place];
            operations.push(number);
        }
        keys
    }

    /// The least time of all events; 0 if one has none. O(n).
    pub fn earliest(&self) -> u64 {
        self.origins.earliest()
    }

    /// Takes `zero` off every time. The order of events stays as it is. O(n).
    pub fn count_time_from(&mut self, zero: u64) {
        self.origins.count_time_from(zero);
    }

    /// The process that called an operation.
    #[inline]
    pub fn process(&self, number: usize) -> u64 {
        self.processes[self.rows[number].caller as usize]
    }

    /// Expands one row into an operation, whose `after` is a number in the whole history.
    pub fn operation(&self, number: usize) -> Operation<Call, Answer> {
        let row = &self.rows[number];
        Operation {
            process: self.process(number),
            input: self.call(number),
            outcome: self.outcome(number),
            called: row.called,
            returned: (row.returned != NEVER).then_some(row.returned),
            after: self.link(number),
            call: self.origins.of_call(number),
            end: self.origins.of_end(number),
        }
    }

    /// Copies the operations with the ascending `numbers` into a history of their own. An `after`
    /// link to an operation that is left out is replaced by that operation's own link. O(k) for k
    /// operations.
    pub fn select(&self, numbers: &[u32]) -> RecordedHistory {
        let operations = numbers.iter().map(|&number| {
            let mut operation = self.operation(number as usize);
            operation.after = self.linked_among(number, numbers);
            operation
        });
        RecordedHistory::from_operations(operations.collect()).of_clients(self.clients.clone())
    }

    /// All operations. O(n).
    pub fn expand(&self) -> RecordedHistory {
        let operations = (0..self.len()).map(|number| self.operation(number));
        RecordedHistory::from_operations(operations.collect()).of_clients(self.clients.clone())
    }

    /// The earlier operation that this one must follow although their positions do not say so, if
    /// any.
    fn link(&self, number: usize) -> Option<u32> {
        let at = self
            .after
            .binary_search_by_key(&number, |&(later, _)| later as usize);
        let (_, earlier) = self.after[at.ok()?];
        Some(earlier)
    }

    /// Follows the [links](CompactHistory::links) back from an operation until one of the ascending
    /// `numbers` is reached, and returns its index in `numbers`.
    pub fn linked_among(&self, number: u32, numbers: &[u32]) -> Option<u32> {
        let mut link = self.link(number as usize);
        let called = self.rows[number as usize].called;
        // With a clock error, links go back to the client's first call. Stop as soon as the
        // positions imply the order.
        while let Some(before) =
            link.filter(|&before| self.rows[before as usize].returned >= called)
        {
            if let Ok(place) = numbers.binary_search(&before) {
                return u32::try_from(place).ok();
            }
            if self.rows[before as usize].fate == Fate::Unknown {
                return None;
            }
            link = self.link(before as usize);
        }
        None
    }

    /// The call of an operation.
    pub fn call(&self, number: usize) -> Call {
        let row = &self.rows[number];
        let argument = self.value(row.argument);
        let value = match row.action {
            Action::Cas => {
                let pair = [argument, self.value(row.replacement)];
                Some(Value::list(pair.map(Option::unwrap_or_default)))
            }
            _ => argument,
        };
        Call {
            f: match row.action {
                Action::Own if let Some(Value::Str(name)) = self.value(row.replacement) => {
                    Function::from_name(&name)
                }
                action => action.function(),
            },
            key: self.value(row.key),
            value,
        }
    }

    /// The outcome of an operation.
    pub fn outcome(&self, number: usize) -> Outcome<Answer> {
        let row = &self.rows[number];
        let told = self.value(row.answer);
        let compared = |swapped, actual| {
            Outcome::Completed(Answer {
                swapped: Some(swapped),
                actual,
                ..Answer::default()
            })
        };
        match row.fate {
            Fate::Failed => Outcome::Failed,
            Fate::Unknown => Outcome::Unknown,
            Fate::Swapped => compared(true, None),
            Fate::NotSwapped => compared(false, told),
            Fate::Completed if row.tells_value() => Outcome::Completed(Answer {
                value: told,
                ..Answer::default()
            }),
            Fate::Completed => Outcome::Completed(Answer {
                result: told,
                ..Answer::default()
            }),
        }
    }

    fn value(&self, id: ValueId) -> Option<Value> {
        (id != ValueId::ABSENT).then(|| self.values.get(id))
    }

    fn push(&mut self, operation: &Operation<Call, Answer>, caller: u32) {
        let number = index32(self.len());
        let placement = self.place(&operation.input);
        let (fate, answer) = fate(&operation.outcome);
        let answer = self.values.intern_some(answer);
        self.rows.push(Row {
            called: operation.called,
            returned: operation.returned.unwrap_or(NEVER),
            fate,
            answer,
            ..Row::begun(placement, caller)
        });
        self.after
            .extend(operation.after.map(|before| (number, before)));
    }

    /// Interns the key and the arguments of a call.
    pub fn place(&mut self, call: &Call) -> Placement {
        let name = (self.model == Model::Own).then(|| Value::str(call.f.name()));
        let action = match name {
            Some(_) => Action::Own,
            None => Action::of(&call.f).expect("the functions of a history are resolved"),
        };
        let (argument, replacement) = match (&call.value, action) {
            (Some(Value::List(pair)), Action::Cas) => (pair.first(), pair.get(1)),
            (argument, _) => (argument.as_ref(), name.as_ref()),
        };
        Placement {
            action,
            key: self.values.intern_some(call.key.as_ref()),
            argument: self.values.intern_some(argument),
            replacement: self.values.intern_some(replacement),
        }
    }

    /// Sorts all calls and completions by line and index, and records their origins in that order.
    fn number_events(&mut self, history: &RecordedHistory) {
        let operations = history.operations();
        let calls = (0..)
            .zip(operations)
            .map(|(at, operation)| (operation.call, at, false));
        let ends = (0..).zip(operations);
        let ends = ends.filter_map(|(at, operation)| Some((operation.end?, at, true)));
        let mut events: Vec<(Origin, usize, bool)> = calls.chain(ends).collect();
        events.sort_by_key(|(origin, ..)| (origin.line, origin.index));
        let mut numbers = vec![0; operations.len()];
        for (number, &(origin, operation, is_end)) in (0..).zip(&events) {
            self.origins.event(number, origin);
            if !is_end {
                numbers[operation] = number;
            }
        }
        for (operation, number) in operations.iter().zip(numbers) {
            self.origins.call(number, operation.call.time);
        }
        for (number, &(origin, operation, is_end)) in (0..).zip(&events) {
            if is_end {
                self.origins.end(operation, number, origin.time);
            }
        }
    }
}

fn fate(outcome: &Outcome<Answer>) -> (Fate, Option<&Value>) {
    match outcome {
        Outcome::Completed(answer) => completed(answer),
        Outcome::Failed => (Fate::Failed, None),
        Outcome::Unknown => (Fate::Unknown, None),
    }
}

/// The outcome of a completed operation with this answer, and the value that it returned.
pub fn completed(answer: &Answer) -> (Fate, Option<&Value>) {
    match answer.swapped {
        Some(true) => (Fate::Swapped, None),
        Some(false) => (Fate::NotSwapped, answer.actual.as_ref()),
        None => {
            let told = answer.value.as_ref().or(answer.result.as_ref());
            (Fate::Completed, told)
        }
    }
}

impl Action {
    /// Every action, in the order of its bytes.
    pub const ALL: [Action; 25] = [
        Action::Read,
        Action::Write,
        Action::Cas,
        Action::Contains,
        Action::Remove,
        Action::Append,
        Action::Add,
        Action::Enqueue,
        Action::Dequeue,
        Action::Acquire,
        Action::Release,
        Action::Txn,
        Action::Transfer,
        Action::Own,
        Action::Generate,
        Action::Echo,
        Action::Renew,
        Action::Send,
        Action::Poll,
        Action::Assign,
        Action::Subscribe,
        Action::CommitOffset,
        Action::CommittedOffset,
        Action::Batch,
        Action::Watch,
    ];

    /// The action that a call of a function is; increments and decrements are adds.
    pub fn of_call(function: &Function) -> Option<Self> {
        match function {
            Function::Increment | Function::Decrement => Some(Action::Add),
            other => Action::of(other),
        }
    }

    /// The action for a function; `None` for an increment, a decrement or an unknown name.
    pub fn of(function: &Function) -> Option<Self> {
        Some(match function {
            Function::Read => Action::Read,
            Function::Write => Action::Write,
            Function::Cas => Action::Cas,
            Function::Contains => Action::Contains,
            Function::Remove => Action::Remove,
            Function::Append => Action::Append,
            Function::Add => Action::Add,
            Function::Enqueue => Action::Enqueue,
            Function::Dequeue => Action::Dequeue,
            Function::Acquire => Action::Acquire,
            Function::Release => Action::Release,
            Function::Txn => Action::Txn,
            Function::Transfer => Action::Transfer,
            Function::Generate => Action::Generate,
            Function::Echo => Action::Echo,
            Function::Renew => Action::Renew,
            Function::Send => Action::Send,
            Function::Poll => Action::Poll,
            Function::Assign => Action::Assign,
            Function::Subscribe => Action::Subscribe,
            Function::CommitOffset => Action::CommitOffset,
            Function::CommittedOffset => Action::CommittedOffset,
            Function::Batch => Action::Batch,
            Function::Watch => Action::Watch,
            Function::Increment | Function::Decrement | Function::Other(_) => return None,
        })
    }

    /// The function that this action stands for.
    pub fn function(self) -> Function {
        match self {
            Action::Read => Function::Read,
            Action::Write => Function::Write,
            Action::Cas => Function::Cas,
            Action::Contains => Function::Contains,
            Action::Remove => Function::Remove,
            Action::Append => Function::Append,
            Action::Add => Function::Add,
            Action::Enqueue => Function::Enqueue,
            Action::Dequeue => Function::Dequeue,
            Action::Acquire => Function::Acquire,
            Action::Release => Function::Release,
            Action::Txn => Function::Txn,
            Action::Transfer => Function::Transfer,
            Action::Generate => Function::Generate,
            Action::Echo => Function::Echo,
            Action::Renew => Function::Renew,
            Action::Send => Function::Send,
            Action::Poll => Function::Poll,
            Action::Assign => Function::Assign,
            Action::Subscribe => Function::Subscribe,
            Action::CommitOffset => Function::CommitOffset,
            Action::CommittedOffset => Function::CommittedOffset,
            Action::Batch => Function::Batch,
            Action::Watch => Function::Watch,
            Action::Own => Function::from_name("own"),
        }
    }
}
