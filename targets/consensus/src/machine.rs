//! The state machines that the protocols replicate. Only commands change their state.

use std::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::bug::Bug;

pub mod counter;
#[cfg(test)]
pub(crate) mod register;
pub mod revisions;
pub mod store;
pub mod transaction;

/// A deterministic state machine: equal commands in equal order give equal states and responses on
/// every node. Its default is the state in which every node begins.
///
/// A machine of your own implements the four required methods. Only the bundled Raft calls the
/// others.
pub trait StateMachine: Default + Debug + PartialEq {
    /// Changes the state; kept in the log.
    type Command: Clone + Eq + Debug + Serialize + DeserializeOwned;
    /// Asks about the state without changing it; never in the log.
    type Query: Clone + PartialEq + Debug + Serialize + DeserializeOwned;
    /// The answer to a command or a query.
    type Response: Clone + Eq + Debug + Serialize + DeserializeOwned;

    /// Executes a command.
    fn apply(&mut self, command: &Self::Command) -> Self::Response;

    /// Answers a query.
    fn query(&self, query: &Self::Query) -> Self::Response;

    /// The whole state as bytes.
    fn snapshot(&self) -> Vec<u8>;

    /// The state that [`snapshot`](Self::snapshot) wrote.
    ///
    /// # Errors
    /// If the bytes are not a snapshot.
    fn restore(bytes: &[u8]) -> Result<Self, MalformedSnapshot>;

    /// Raft's leader calls this before it logs a command, so that the command can note the state
    /// in which it began.
    fn prepare(&self, _command: &mut Self::Command, _bug: Option<Bug>) {}

    /// Raft calls this when a query arrives, before the state is known to be current. Only planted
    /// bugs read it then.
    fn prepare_query(&self, _query: &mut Self::Query, _bug: Option<Bug>) {}

    /// Whether the planted bug [`TxnStaleRead`](Bug::TxnStaleRead) applies to a query.
    fn is_transaction(_query: &Self::Query) -> bool {
        false
    }

    /// Whether a query promises nothing about real time, so that any node of Raft answers it.
    fn may_lag(_query: &Self::Query) -> bool {
        false
    }

    /// Evaluates only the comparison of a command. The planted bug
    /// [`TornCas`](crate::bug::Bug::TornCas) calls this and [`set`](Self::set) for two separate log
    /// entries. A machine whose commands compare nothing keeps the default.
    fn compare(&self, _command: &Self::Command) -> Comparison<Self::Response> {
        Comparison::None
    }

    /// Executes a command as if its comparison held. The planted bug `TornCas` calls this one log
    /// entry or more after the comparison.
    fn set(&mut self, command: &Self::Command) -> Self::Response {
        self.apply(command)
    }
}

/// The result of the comparison in a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Comparison<R> {
    /// The command compares nothing.
    None,
    /// The comparison holds, so the command will take effect.
    Holds,
    /// The comparison fails, and the command gets this response.
    Fails(R),
}

/// The error for bytes that are not a snapshot of the state machine.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no snapshot of this state machine: {0}")]
pub struct MalformedSnapshot(pub String);

/// A snapshot of a machine whose state is plain data.
fn to_bytes<T: Serialize>(state: &T) -> Vec<u8> {
    serde_json::to_vec(state).expect("the state has only string keys")
}

fn from_bytes<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, MalformedSnapshot> {
    serde_json::from_slice(bytes).map_err(|error| MalformedSnapshot(error.to_string()))
}
