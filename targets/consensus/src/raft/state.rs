//! The state that results from applying the committed entries. Pure: nodes that apply the same
//! entries have the same state.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::Reply;
use super::log::entry::{Index, Payload, RaftEntry};
use crate::bug::Bug;
use crate::machine::{Comparison, MalformedSnapshot, StateMachine};
use crate::parts::sessions::{Known, Sessions};
use crate::replica::node_id::NodeId;

/// The machine and the sessions, as of an entry.
#[derive(Clone, Debug)]
pub(super) struct RaftState<M: StateMachine> {
    pub(super) machine: M,
    pub(super) sessions: Sessions<M::Response>,
    /// The index of the last entry that was applied.
    pub(super) applied: Index,
}

/// How entries are applied; equal on all nodes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rules {
    pub(super) sessions_max: usize,
    pub(super) bug: Option<Bug>,
}

/// The result of applying an entry.
pub(super) enum Effect<M: StateMachine> {
    /// The reply to the request that proposed the entry.
    Reply(Reply<M>),
    /// With the planted bug `TornCas`: the comparison held, and this write is to be logged as an
    /// entry of its own.
    SecondHalf(Payload<M::Command>),
}

/// The part of a snapshot that is not the machine's.
#[derive(Serialize, Deserialize)]
#[serde(bound(deserialize = "R: Deserialize<'de>"))]
struct RaftHeader<R> {
    voters: BTreeSet<NodeId>,
    sessions: Sessions<R>,
}

/// A snapshot's data begins with the length of its header in this many bytes.
const LENGTH_BYTES: usize = 8;

impl<M: StateMachine> Default for RaftState<M> {
    fn default() -> Self {
        RaftState {
            machine: M::default(),
            sessions: Sessions::default(),
            applied: 0,
        }
    }
}

impl<M: StateMachine> RaftState<M> {
    /// Applies the next committed log entry to the replicated state.
    pub(super) fn apply(&mut self, entry: &RaftEntry<M::Command>, rules: Rules) -> Effect<M> {
        self.applied = entry.index;

        match &entry.payload {
            // A membership change took effect when it was appended, so only the reply is left.
            Payload::Members(_) => Effect::Reply(Reply::Done),
            Payload::OpenSession => Effect::Reply(self.open_session(entry.index, rules)),
            Payload::Apply {
                session,
                sequence,
                command,
            }
            | Payload::Compare {
                session,
                sequence,
                command,
            }
            | Payload::Set {
                session,
                sequence,
                command,
            } => self.execute_at_most_once(&entry.payload, *session, *sequence, command, rules),
        }
    }

    /// Opens a client's session. The entry's index is the same on all nodes, so it is the id.
    fn open_session(&mut self, index: Index, rules: Rules) -> Reply<M> {
        self.sessions.open(index, index, rules.sessions_max);
        Reply::Session(index)
    }

    /// Executes a command only if its session shows that it is new, because clients may retry.
    fn execute_at_most_once(
        &mut self,
        payload: &Payload<M::Command>,
        session: u64,
        sequence: u64,
        command: &M::Command,
        rules: Rules,
    ) -> Effect<M> {
        match self.look_up(session, sequence, rules) {
            Known::New => self.execute(payload, session, sequence, command),
            Known::Done(response) => Effect::Reply(Reply::Applied(response)),
            Known::Superseded => Effect::Reply(Reply::Uncertain),
            Known::NoSession => Effect::Reply(Reply::SessionExpired),
        }
    }

    fn look_up(&mut self, session: u64, sequence: u64, rules: Rules) -> Known<M::Response> {
        match self.sessions.look_up(session, sequence, self.applied) {
            Known::Done(_) | Known::Superseded if rules.bug == Some(Bug::RetryAppliedTwice) => {
                Known::New
            }
            known => known,
        }
    }

    fn execute(
        &mut self,
        payload: &Payload<M::Command>,
        session: u64,
        sequence: u64,
        command: &M::Command,
    ) -> Effect<M> {
        let response = match payload {
            Payload::Compare { .. } => match self.machine.compare(command) {
                Comparison::Fails(response) => response,
                Comparison::Holds | Comparison::None => {
                    let command = command.clone();
                    return Effect::SecondHalf(Payload::Set {
                        session,
                        sequence,
                        command,
                    });
                }
            },
            Payload::Set { .. } => self.machine.set(command),
            _ => self.machine.apply(command),
        };
        self.sessions.done(session, sequence, response.clone());
        Effect::Reply(Reply::Applied(response))
    }

    /// Encodes the state, together with the voters as of its last entry.
    pub(super) fn encode(&self, voters: &BTreeSet<NodeId>) -> Vec<u8> {
        let header = RaftHeader {
            voters: voters.clone(),
            sessions: self.sessions.clone(),
        };
        let header = serde_json::to_vec(&header).expect("the header has only plain keys");
        let mut data = (header.len() as u64).to_be_bytes().to_vec();
        data.extend(header);
        data.extend(self.machine.snapshot());
        data
    }

    /// The state that [`encode`](Self::encode) wrote, and the members.
    pub(super) fn decode(
        data: &[u8],
        applied: Index,
    ) -> Result<(Self, BTreeSet<NodeId>), MalformedSnapshot> {
        let (header, machine) =
            split(data).ok_or_else(|| MalformedSnapshot("it is cut off".to_owned()))?;
        let RaftHeader { voters, sessions } =
            serde_json::from_slice(header).map_err(|error| MalformedSnapshot(error.to_string()))?;
        Ok((
            RaftState {
                machine: M::restore(machine)?,
                sessions,
                applied,
            },
            voters,
        ))
    }
}

fn split(data: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = data.split_first_chunk::<LENGTH_BYTES>()?;
    rest.split_at_checked(usize::try_from(u64::from_be_bytes(*length)).ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::counter::{Counter, CounterCommand, CounterQuery};

    const RULES: Rules = Rules {
        sessions_max: 2,
        bug: None,
    };

    fn applied(
        state: &mut RaftState<Counter>,
        payload: Payload<CounterCommand>,
        bug: Option<Bug>,
    ) -> Option<Reply<Counter>> {
        let entry = RaftEntry {
            index: state.applied + 1,
            term: 1,
            payload,
        };
        match state.apply(&entry, Rules { bug, ..RULES }) {
            Effect::Reply(reply) => Some(reply),
            Effect::SecondHalf(_) => None,
        }
    }

    fn add(session: u64, sequence: u64) -> Payload<CounterCommand> {
        Payload::Apply {
            session,
            sequence,
            command: CounterCommand(5),
        }
    }

    #[test]
    fn a_retried_command_is_executed_once_unless_the_bug_is_on() {
        for (bug, sum) in [(None, 5), (Some(Bug::RetryAppliedTwice), 10)] {
            let mut state = RaftState::default();
            applied(&mut state, Payload::OpenSession, bug);
            assert_eq!(applied(&mut state, add(1, 1), bug), Some(Reply::Applied(5)));
            assert_eq!(
                applied(&mut state, add(1, 1), bug),
                Some(Reply::Applied(sum))
            );
            assert_eq!(state.machine.query(&CounterQuery), sum);
        }
    }

    #[test]
    fn a_snapshot_has_machine_sessions_and_members() {
        let mut state = RaftState::default();
        applied(&mut state, Payload::OpenSession, None);
        applied(&mut state, add(1, 1), None);
        let voters = [NodeId(1), NodeId(4)].into();
        let (mut restored, members) = RaftState::decode(&state.encode(&voters), 2).unwrap();
        assert_eq!(members, voters);
        assert_eq!(
            applied(&mut restored, add(1, 1), None),
            Some(Reply::Applied(5))
        );
        assert_eq!(
            applied(&mut restored, add(9, 1), None),
            Some(Reply::SessionExpired)
        );
        assert_eq!(restored.machine.query(&CounterQuery), 5);
    }

    #[test]
    fn a_snapshot_that_is_cut_off_is_refused() {
        let data = RaftState::<Counter>::default().encode(&BTreeSet::new());
        for length in 0..data.len() {
            assert!(
                RaftState::<Counter>::decode(&data[..length], 0).is_err(),
                "{length}"
            );
        }
    }
}
