//! A history of transactions in columns.
//!
//! Every element of a list and every value of a register is a [`Version`] of its key. An element
//! links to the one that reads showed before it, so that an answer is one number, whatever its
//! length: that of its last element.

use rustc_hash::FxHashMap;

use super::absences::Absences;
use super::origins::Origins;
use super::{Fate, NEVER, ValueId, Values};
use crate::events::event::{Answer, Call};
use crate::events::place::index32;
use crate::models::function::Function;
use crate::models::micro::{FirstValues, Micro, Verb};
use crate::operations::history::{Operation, Outcome, Position};
use crate::value::Value;

/// No transaction, or no version.
pub const NONE: u32 = u32::MAX;

/// A transaction as values: its micro-operations hold the answers.
pub type Transaction = Operation<Vec<Micro>, ()>;

impl Transaction {
    /// Converts the transaction to an operation of the model `txn`.
    pub fn as_recorded(&self) -> Operation<Call, Answer> {
        let call = Call {
            f: Function::Txn,
            key: None,
            value: Some(Micro::encode_call(&self.input)),
        };
        let outcome = match self.outcome {
            Outcome::Completed(()) => Outcome::Completed(Answer {
                value: Some(Micro::encode(&self.input)),
                ..Answer::default()
            }),
            Outcome::Failed => Outcome::Failed,
            Outcome::Unknown => Outcome::Unknown,
        };
        self.with(call, outcome)
    }
}

/// When a transaction ran, and in which process.
#[derive(Clone, Copy, Debug)]
pub struct Span {
    /// When the transaction was called.
    pub called: Position,
    /// When the transaction returned; [`NEVER`] for an unknown outcome.
    pub returned: Position,
    /// The transaction's session, numbered from 0. A process starts a new session after each
    /// unknown outcome; see [`Transactions::client`].
    pub session: u32,
    pub(crate) first_step: u32,
    pub(crate) steps: u32,
}

/// A micro-operation in eight bytes. Only completed transactions have reads. A predicate read is
/// one step for each row that it found or left out, unless the latter are
/// [deferred](Transactions::deferred_rows). A read that several versions could explain is no step,
/// but an [`Absence`](super::absences::Absence).
#[derive(Clone, Copy, Debug)]
pub struct Step {
    /// The key, above a bit that changes from one query to the next and three bits for the verb.
    packed: u32,
    /// The version that the step wrote or read. A list read that contradicts the order of elements
    /// in other reads gets a number beyond all versions, which [`Transactions::elements`] resolves.
    pub version: u32,
}

impl Step {
    pub(crate) const MOST_KEYS: usize = 1 << 28;
    const LEFT_OUT: u32 = 6;

    pub(crate) fn new(verb: Verb, key: u32, version: u32) -> Self {
        let packed = key << 4 | verb as u32;
        Step { packed, version }
    }

    /// Marks the step as a row of a predicate read. `is_odd` alternates between such reads.
    pub(crate) fn in_query(mut self, is_odd: bool, is_left_out: bool) -> Self {
        self.packed |= u32::from(is_odd) << 3 | if is_left_out { Step::LEFT_OUT } else { 0 };
        self
    }

    pub(crate) fn renumbered(self, key: u32, version: u32) -> Self {
        let packed = key << 4 | self.packed & 15;
        Step { packed, version }
    }

    /// Whether the step is a row that a predicate read left out.
    #[inline]
    pub fn is_left_out(self) -> bool {
        self.packed & 7 == Step::LEFT_OUT
    }

    /// Whether two neighbouring steps are rows of one predicate read.
    pub fn shares_a_query(self, next: Step) -> bool {
        [self, next].iter().all(|step| step.verb() == Verb::Select)
            && (self.packed ^ next.packed) & 8 == 0
    }

    /// The number of the step's key.
    #[inline]
    pub fn key(self) -> usize {
        (self.packed >> 4) as usize
    }

    /// The kind of access.
    #[inline]
    pub fn verb(self) -> Verb {
        match self.packed & 7 {
            0 => Verb::Read,
            1 => Verb::Append,
            2 => Verb::Write,
            3 => Verb::Insert,
            5 => Verb::Delete,
            _ => Verb::Select,
        }
    }

    /// Whether the step reads.
    #[inline]
    pub fn reads(self) -> bool {
        self.verb().reads()
    }
}

/// An element of a list, a value of a register, or the initial state of either.
#[derive(Clone, Copy, Debug)]
pub struct Version {
    /// The element or value; null for a delete, and for an initial state without a first value.
    pub value: ValueId,
    /// The transaction that wrote this version, or [`NONE`].
    pub writer: u32,
    /// The version that an answer showed before this element, or [`NONE`].
    pub previous: u32,
}

/// A list or a register.
#[derive(Clone, Copy, Debug)]
pub struct Key {
    /// The key's name.
    pub name: ValueId,
    /// The key's initial version.
    pub initial: u32,
    /// Whether the key holds a list, and not a register.
    pub is_list: bool,
}

/// Transactions in the order of their calls, in columns of numbers.
#[derive(Clone, Debug, Default)]
pub struct Transactions {
    /// The session and the positions of each transaction.
    pub spans: Vec<Span>,
    pub(crate) fates: Vec<Fate>,
    pub(crate) steps: Vec<Step>,
    pub(crate) versions: Vec<Version>,
    pub(crate) keys: Vec<Key>,
    pub(crate) values: Values,
    /// The list reads that contradict the order of elements in other reads, numbered down from
    /// `NONE - 1`.
    pub(crate) odd: Vec<Vec<u32>>,
    /// The micro-operations of each transaction with a predicate read, which its steps cannot
    /// restore.
    pub(crate) selecting: FxHashMap<u32, Vec<Micro>>,
    pub(crate) has_predicates: bool,
    pub(crate) absences: Absences,
    pub(crate) first_values: FirstValues,
    pub(crate) stand_ins: usize,
    pub(crate) audits: Option<Vec<Operation<Call, Answer>>>,
    /// The number of each session's process.
    pub processes: Vec<u64>,
    /// For each session, the first session of the same process.
    pub(crate) clients: Vec<u32>,
    /// Where the events of each transaction stand in the file.
    pub origins: Origins,
}

impl Transactions {
    /// The numbers of all transactions, failed ones included.
    #[inline]
    pub fn numbers(&self) -> std::ops::Range<u32> {
        0..index32(self.spans.len())
    }

    /// When each transaction ran.
    #[inline]
    pub fn spans(&self) -> &[Span] {
        &self.spans
    }

    /// The outcome of a transaction.
    #[inline]
    pub fn fate(&self, transaction: u32) -> Fate {
        self.fates[transaction as usize]
    }

    /// How many recorded transactions have this outcome. O(n).
    pub fn count(&self, fate: Fate) -> u64 {
        let recorded = self.fates[self.stand_ins..].iter();
        recorded.filter(|other| **other == fate).count() as u64
    }

    /// How many transactions at the start were not recorded, but stand for writes from before an
    /// excerpt.
    pub fn stand_ins(&self) -> usize {
        self.stand_ins
    }

    /// The steps of a transaction.
    #[inline]
    pub fn steps(&self, transaction: u32) -> &[Step] {
        let span = &self.spans[transaction as usize];
        &self.steps[span.first_step as usize..][..span.steps as usize]
    }

    /// The steps of all transactions, in no particular order.
    pub fn all_steps(&self) -> &[Step] {
        &self.steps
    }

    /// The versions of all keys.
    #[inline]
    pub fn versions(&self) -> &[Version] {
        &self.versions
    }

    /// The transaction that wrote a version, or [`NONE`].
    #[inline]
    pub fn writer(&self, version: u32) -> u32 {
        self.versions[version as usize].writer
    }

    /// The version that an answer showed before an element, or [`NONE`].
    #[inline]
    pub fn previous(&self, version: u32) -> u32 {
        self.versions[version as usize].previous
    }

    /// The keys.
    #[inline]
    pub fn keys(&self) -> &[Key] {
        &self.keys
    }

    /// The name of a key.
    pub fn name(&self, key: usize) -> Value {
        self.values.get(self.keys[key].name)
    }

    /// The element or value of a version.
    pub fn value(&self, version: u32) -> Value {
        self.values.get(self.versions[version as usize].value)
    }

    /// How many [sessions](Span::session) there are.
    pub fn sessions(&self) -> usize {
        self.processes.len()
    }

    /// The process of a transaction, as a number below [`sessions`](Transactions::sessions). A
    /// transaction comes after the completed ones that its process called before.
    #[inline]
    pub fn client(&self, transaction: u32) -> usize {
        self.clients[self.spans[transaction as usize].session as usize] as usize
    }

    /// The `index` of a transaction's invocation.
    pub fn index(&self, transaction: u32) -> u64 {
        self.origins.index(transaction as usize)
    }

    /// Whether any list read contradicts the order of elements in another read.
    pub fn has_odd_answers(&self) -> bool {
        !self.odd.is_empty()
    }

    /// Whether a completed transaction read by a predicate.
    pub fn has_predicates(&self) -> bool {
        self.has_predicates
    }

    /// The initial values that were stated for keys.
    pub fn first_values(&self) -> &FirstValues {
        &self.first_values
    }

    /// Whether a version stands for a list read that lacks the key's stated initial elements.
    pub fn lacks_first_elements(&self, key: usize, version: u32) -> bool {
        let key = self.keys[key];
        let known = self.versions.get(version as usize);
        known.is_some_and(|known| known.writer == NONE && known.previous == NONE)
            && key.is_list
            && version != key.initial
            && self.value(key.initial) != Value::Null
            && matches!(self.value(version), Value::Null | Value::List(_))
    }

    /// The completed reads of all balances, if this is a bank.
    pub fn audits(&self) -> Option<&[Operation<Call, Answer>]> {
        self.audits.as_deref()
    }

    /// Whether any answer shows a write. A database that drops every write is serializable, and
    /// its bank keeps the total. O(n).
    pub fn tells_anything(&self) -> bool {
        match &self.audits {
            Some(audits) => audits
                .windows(2)
                .any(|pair| pair[0].outcome != pair[1].outcome),
            None => self
                .steps
                .iter()
                .any(|step| step.reads() && step.version != self.keys[step.key()].initial),
        }
    }

    /// The versions that a read showed, oldest first: a list's elements, or a register's value.
    pub fn elements(&self, read: Step) -> Vec<u32> {
        if let Some(odd) = self.odd.get((NONE - 1 - read.version) as usize) {
            return odd.clone();
        }
        let mut elements = Vec::new();
        let mut version = read.version;
        while version != NONE && version != self.keys[read.key()].initial {
            elements.push(version);
            version = self.previous(version);
        }
        elements.reverse();
        elements
    }

    /// Expands a step into a micro-operation with its key and value.
    pub fn micro(&self, step: Step) -> Micro {
        let key = self.keys[step.key()];
        let is_list = key.is_list && !self.lacks_first_elements(step.key(), step.version);
        let value = if step.reads() && is_list {
            let mut list = match self.value(key.initial) {
                Value::List(first) => first.to_vec(),
                _ => Vec::new(),
            };
            list.extend(
                self.elements(step)
                    .into_iter()
                    .map(|element| self.value(element)),
            );
            Value::list(list)
        } else {
            self.value(step.version)
        };
        Micro::new(step.verb(), self.name(step.key()), value)
    }

    /// Rebuilds a transaction from the columns, as an operation with its reads and writes.
    pub fn transaction(&self, number: u32) -> Transaction {
        let span = self.spans[number as usize];
        Operation {
            process: self.processes[span.session as usize],
            input: self.restore_micros(number),
            outcome: match self.fate(number) {
                Fate::Failed => Outcome::Failed,
                Fate::Unknown => Outcome::Unknown,
                _ => Outcome::Completed(()),
            },
            called: span.called,
            returned: (span.returned != NEVER).then_some(span.returned),
            after: None,
            call: self.origins.of_call(number as usize),
            end: self.origins.of_end(number as usize),
        }
    }

    /// Rebuilds the micro-operations of a transaction, in their order.
    fn restore_micros(&self, number: u32) -> Vec<Micro> {
        // Steps cannot restore a predicate read, so such a transaction is kept as it was recorded.
        if let Some(recorded) = self.selecting.get(&number) {
            return recorded.clone();
        }

        let mut micros: Vec<_> = self
            .steps(number)
            .iter()
            .map(|step| self.micro(*step))
            .collect();

        // A read of null that several versions could explain has no step. Inserting the last
        // one first keeps the places of the others valid.
        for (_, open) in self.open_reads(number).rev() {
            let read = Micro::new(Verb::Read, self.name(open.step.key()), Value::Null);
            micros.insert(open.place as usize, read);
        }
        micros
    }

    /// The least time of all events; 0 if one has none. O(n).
    pub fn earliest(&self) -> u64 {
        self.origins.earliest()
    }

    /// Takes `zero` off every time. O(n).
    pub fn count_time_from(&mut self, zero: u64) {
        self.origins.count_time_from(zero);
        for audit in self.audits.iter_mut().flatten() {
            for origin in audit.end.iter_mut().chain([&mut audit.call]) {
                origin.time = origin.time.map(|time| time.saturating_sub(zero));
            }
        }
    }
}
