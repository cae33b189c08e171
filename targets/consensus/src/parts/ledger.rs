//! A state machine with client sessions, for protocols that keep none of their own.

use serde::{Deserialize, Serialize};

use super::sessions::Sessions;
use crate::machine::{MalformedSnapshot, StateMachine};
use crate::replica::{Reply, Request};

/// The maximum number of open sessions.
const SESSIONS_MAX: usize = 10_000;

/// A change to a [`Ledger`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Update<C> {
    /// Opens a session.
    Open {
        /// The session's number, which must be unique.
        session: u64,
    },
    /// Executes a command, at most once for each session and sequence number.
    Apply {
        /// The client's session.
        session: u64,
        /// The command's number within the session.
        sequence: u64,
        /// The command to execute.
        command: C,
    },
}

/// A state machine with its sessions. Equal updates in equal order give equal ledgers and replies.
#[derive(Debug)]
pub struct Ledger<M: StateMachine> {
    machine: M,
    sessions: Sessions<M::Response>,
    /// The number of updates that were executed.
    applied: u64,
}

/// A request, classified by its effect on the ledger.
pub(crate) enum LedgerRequest<M: StateMachine> {
    /// An update.
    Update(Update<M::Command>),
    /// A query.
    Query(M::Query),
    /// A request to replace the saved updates with a snapshot of the state.
    Snapshot,
    /// A change of the members or of the leader, which the ledger does not handle.
    Reconfigure,
}

impl<M: StateMachine> LedgerRequest<M> {
    /// Classifies a request. If it opens a session, that gets the number `session`.
    pub(crate) fn of(request: Request<M>, session: u64) -> Self {
        match request {
            Request::OpenSession => LedgerRequest::Update(Update::Open { session }),
            Request::Apply {
                session,
                sequence,
                command,
            } => LedgerRequest::Update(Update::Apply {
                session,
                sequence,
                command,
            }),
            Request::Query(query) => LedgerRequest::Query(query),
            Request::Snapshot => LedgerRequest::Snapshot,
            Request::AddNode(_) | Request::RemoveNode(_) | Request::Transfer(_) => {
                LedgerRequest::Reconfigure
            }
        }
    }
}

impl<M: StateMachine> Default for Ledger<M> {
    fn default() -> Self {
        Ledger {
            machine: M::default(),
            sessions: Sessions::default(),
            applied: 0,
        }
    }
}

impl<M: StateMachine> Ledger<M> {
    /// The number of updates that were executed.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// The state machine without the sessions.
    pub fn machine(&self) -> &M {
        &self.machine
    }

    /// Executes an update, and returns the reply for its client.
    pub fn execute(&mut self, update: &Update<M::Command>) -> Reply<M> {
        self.applied += 1;
        match update {
            Update::Open { session } => {
                self.sessions.open(*session, self.applied, SESSIONS_MAX);
                Reply::Session(*session)
            }
            Update::Apply {
                session,
                sequence,
                command,
            } => self.sessions.execute(
                &mut self.machine,
                *session,
                *sequence,
                command,
                self.applied,
            ),
        }
    }

    /// Answers a query, and changes nothing.
    pub fn query(&self, query: &M::Query) -> Reply<M> {
        Reply::Answer(self.machine.query(query))
    }

    /// Encodes the whole ledger as JSON.
    pub fn encode(&self) -> Vec<u8> {
        let parts = (&self.applied, &self.sessions, self.machine.snapshot());
        serde_json::to_vec(&parts).expect("sessions have plain keys")
    }

    /// The ledger that [`encode`](Self::encode) wrote.
    ///
    /// # Errors
    /// If the bytes are not an encoded ledger.
    pub fn decode(bytes: &[u8]) -> Result<Self, MalformedSnapshot> {
        let malformed = |error: serde_json::Error| MalformedSnapshot(error.to_string());
        let (applied, sessions, machine): (u64, _, Vec<u8>) =
            serde_json::from_slice(bytes).map_err(malformed)?;
        Ok(Ledger {
            machine: M::restore(&machine)?,
            sessions,
            applied,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::counter::{Counter, CounterCommand, CounterQuery};

    fn add(session: u64, sequence: u64) -> Update<CounterCommand> {
        Update::Apply {
            session,
            sequence,
            command: CounterCommand(5),
        }
    }

    #[test]
    fn an_update_that_comes_again_is_executed_once() {
        let mut ledger = Ledger::<Counter>::default();
        ledger.execute(&Update::Open { session: 3 });
        assert_eq!(ledger.execute(&add(3, 1)), Reply::Applied(5));
        assert_eq!(ledger.execute(&add(3, 1)), Reply::Applied(5));
        assert_eq!(ledger.execute(&add(3, 2)), Reply::Applied(10));
        assert_eq!(ledger.execute(&add(3, 1)), Reply::Uncertain);
        assert_eq!(ledger.execute(&add(4, 1)), Reply::SessionExpired);
        assert_eq!(ledger.query(&CounterQuery), Reply::Answer(10));
    }

    #[test]
    fn its_bytes_have_machine_sessions_and_number() {
        let mut ledger = Ledger::<Counter>::default();
        ledger.execute(&Update::Open { session: 3 });
        ledger.execute(&add(3, 1));
        let mut decoded = Ledger::<Counter>::decode(&ledger.encode()).unwrap();
        assert_eq!(decoded.applied(), 2);
        assert_eq!(decoded.execute(&add(3, 1)), Reply::Applied(5));
        assert_eq!(decoded.machine(), ledger.machine());
        assert!(Ledger::<Counter>::decode(b"[]").is_err());
    }
}
