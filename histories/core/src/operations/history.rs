//! Events paired into operations: the thing that is judged.

use std::sync::Arc;

use crate::events::event::{Answer, Call};

/// A point in the order of a history. Positions are dense ranks of events: `a` ended before `b`
/// began exactly if `a.returned < b.called`. Where events of several processes carry the same time,
/// their calls rank before their returns, so that equal times never manufacture an order.
pub type Position = u32;

/// Whether an operation took effect, and its answer if it did.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Outcome<O> {
    /// The operation happened, with this answer.
    Completed(O),
    /// The operation did not happen and never will.
    Failed,
    /// The operation may have happened at any time after its call, or never.
    Unknown,
}

/// Where and when an event stood in its file; for people, not for judging.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Origin {
    /// The event's `index`.
    pub index: u64,
    /// The event's `time` in nanoseconds, if it had one.
    pub time: Option<u64>,
    /// The line of the file, counted from 1; 0 if there was no file.
    pub line: u32,
}

/// One call and what became of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation<I, O> {
    /// The process that called. A process that goes on after an unknown outcome is counted as a new
    /// one ([`History::client`] names the old one), except with a mutex or transactions.
    pub process: u64,
    /// The call.
    pub input: I,
    /// The outcome, with the answer if there is one.
    pub outcome: Outcome<O>,
    /// When the operation was called.
    pub called: Position,
    /// When the operation returned; `None` for an unknown outcome, which stays open to the end.
    pub returned: Option<Position>,
    /// The operation (an index into the history) that the same process completed last before, where
    /// the positions alone do not put it before this one: the clock is too coarse or wrong.
    pub after: Option<u32>,
    /// The call's place in the file.
    pub call: Origin,
    /// The return's place in the file, also of a failed or unknown outcome.
    pub end: Option<Origin>,
}

/// Operations in the order of their calls. Failed operations are kept for people to see; they say
/// only that they did not happen.
#[derive(Clone, Debug)]
pub struct History<I, O> {
    operations: Vec<Operation<I, O>>,
    pub(crate) clients: Clients,
}

/// Sorted pairs of a process that began after an unknown outcome, and the client it continues.
pub(crate) type Clients = Arc<[(u64, u64)]>;

impl<I: PartialEq, O: PartialEq> PartialEq for History<I, O> {
    fn eq(&self, other: &Self) -> bool {
        self.operations == other.operations
    }
}

impl<I: Eq, O: Eq> Eq for History<I, O> {}

/// A history as it was recorded, before a model gives it meaning.
pub type RecordedHistory = History<Call, Answer>;

impl<I, O> History<I, O> {
    /// A history of these operations.
    ///
    /// # Panics
    /// If they are not in the order of their calls, one returns before it is called, or `after`
    /// names no earlier operation.
    pub fn from_operations(operations: Vec<Operation<I, O>>) -> Self {
        for (index, operation) in operations.iter().enumerate() {
            let before = index == 0 || operations[index - 1].called <= operation.called;
            assert!(before, "operation {index} is not in the order of calls");
            let returns = operation
                .returned
                .is_none_or(|returned| operation.called < returned);
            assert!(returns, "operation {index} returns before it is called");
            let after = operation
                .after
                .is_none_or(|earlier| (earlier as usize) < index);
            assert!(after, "operation {index} is after a later one");
        }
        let clients = Clients::default();
        History {
            operations,
            clients,
        }
    }

    pub(crate) fn of_clients(self, clients: Clients) -> Self {
        History { clients, ..self }
    }

    /// The client that a process belongs to: itself, or the one that it goes on for after an
    /// unknown outcome. A client's completed calls keep their order.
    pub fn client(&self, process: u64) -> u64 {
        let place = self
            .clients
            .binary_search_by_key(&process, |&(successor, _)| successor);
        let Ok(place) = place else { return process };
        let (_, client) = self.clients[place];
        client
    }

    /// The operations in the order of their calls.
    pub fn operations(&self) -> &[Operation<I, O>] {
        &self.operations
    }

    /// The operations in the order of their calls.
    pub fn into_operations(self) -> Vec<Operation<I, O>> {
        self.operations
    }

    /// Converts the input and the answer of each operation.
    pub fn map<J, P>(
        self,
        mut input: impl FnMut(I) -> J,
        mut output: impl FnMut(O) -> P,
    ) -> History<J, P> {
        let operations = self.operations.into_iter();
        let operations = operations
            .map(|op| op.map(&mut input, &mut output))
            .collect();
        let clients = self.clients;
        History {
            operations,
            clients,
        }
    }
}

impl<I, O> Operation<I, O> {
    /// An operation of the same process at the same time, with another input and outcome.
    pub fn with<J, P>(&self, input: J, outcome: Outcome<P>) -> Operation<J, P> {
        let Operation {
            process,
            called,
            returned,
            after,
            call,
            end,
            ..
        } = *self;
        Operation {
            process,
            input,
            outcome,
            called,
            returned,
            after,
            call,
            end,
        }
    }

    fn map<J, P>(self, input: impl FnOnce(I) -> J, output: impl FnOnce(O) -> P) -> Operation<J, P> {
        let input = input(self.input);
        let outcome = match self.outcome {
            Outcome::Completed(told) => Outcome::Completed(output(told)),
            Outcome::Failed => Outcome::Failed,
            Outcome::Unknown => Outcome::Unknown,
        };
        Operation {
            process: self.process,
            input,
            outcome,
            called: self.called,
            returned: self.returned,
            after: self.after,
            call: self.call,
            end: self.end,
        }
    }
}
