//! The state that results from applying a log. Pure: nodes that apply the same positions have the
//! same state.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::Action;
use crate::machine::{MalformedSnapshot, StateMachine};
use crate::parts::sessions::Sessions;
use crate::replica::Reply;
use crate::replica::node_id::NodeId;

/// This many sessions are kept; the one that was used least recently goes first.
const SESSIONS_MAX: usize = 10_000;

/// The machine, the sessions and the members, as of a position.
#[derive(Clone, Debug)]
pub(super) struct PaxosState<M: StateMachine> {
    pub(super) machine: M,
    /// The nodes that choose the next position.
    pub(super) members: BTreeSet<NodeId>,
    /// How often the members have changed.
    pub(super) changes: u64,
    sessions: Sessions<M::Response>,
    /// The number of actions applied. It gives sessions their ids, since one position may open
    /// several.
    actions: u64,
}

/// The part of a snapshot that is not the machine's: one line of JSON before it.
#[derive(Serialize, Deserialize)]
#[serde(bound(deserialize = "R: Deserialize<'de>"))]
struct PaxosHeader<R> {
    members: BTreeSet<NodeId>,
    #[serde(default)]
    changes: u64,
    sessions: Sessions<R>,
    actions: u64,
}

impl<M: StateMachine> PaxosState<M> {
    pub(super) fn new(members: BTreeSet<NodeId>) -> Self {
        PaxosState {
            machine: M::default(),
            members,
            changes: 0,
            sessions: Sessions::default(),
            actions: 0,
        }
    }

    /// Applies the next action, and returns the reply to it.
    pub(super) fn apply(&mut self, action: &Action<M::Command>) -> Reply<M> {
        self.actions += 1;
        match action {
            Action::Nothing => Reply::Done,
            Action::OpenSession => {
                self.sessions.open(self.actions, self.actions, SESSIONS_MAX);
                Reply::Session(self.actions)
            }
            Action::Apply {
                session,
                sequence,
                command,
            } => self.sessions.execute(
                &mut self.machine,
                *session,
                *sequence,
                command,
                self.actions,
            ),
            Action::Members(_) | Action::Change { .. } => {
                let Some(members) = self.members_after(action) else {
                    return Reply::Refused("the members have changed: try again".to_owned());
                };
                self.members = members.clone();
                self.changes += 1;
                Reply::Done
            }
        }
    }

    /// The new members, if this action comes next and changes them.
    pub(super) fn members_after<'a>(
        &self,
        action: &'a Action<M::Command>,
    ) -> Option<&'a BTreeSet<NodeId>> {
        match action {
            Action::Members(members) => Some(members),
            Action::Change { after, members } if *after == self.changes => Some(members),
            _ => None,
        }
    }

    /// The state as bytes. Linear in its size.
    pub(super) fn encode(&self) -> Vec<u8> {
        let header = PaxosHeader {
            members: self.members.clone(),
            changes: self.changes,
            sessions: self.sessions.clone(),
            actions: self.actions,
        };
        let mut data = serde_json::to_vec(&header).expect("the header has only plain keys");
        data.push(b'\n');
        data.extend(self.machine.snapshot());
        data
    }

    /// The state that [`encode`](Self::encode) wrote.
    pub(super) fn decode(data: &[u8]) -> Result<Self, MalformedSnapshot> {
        let cut = data.iter().position(|byte| *byte == b'\n');
        let cut = cut.ok_or_else(|| MalformedSnapshot("it is cut off".to_owned()))?;
        let PaxosHeader {
            members,
            changes,
            sessions,
            actions,
        } = serde_json::from_slice(&data[..cut])
            .map_err(|error| MalformedSnapshot(error.to_string()))?;
        Ok(PaxosState {
            machine: M::restore(&data[cut + 1..])?,
            members,
            changes,
            sessions,
            actions,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::counter::{Counter, CounterCommand, CounterQuery};

    fn add(session: u64, sequence: u64) -> Action<CounterCommand> {
        Action::Apply {
            session,
            sequence,
            command: CounterCommand(5),
        }
    }

    #[test]
    fn a_repeated_command_is_executed_once() {
        let mut state = PaxosState::<Counter>::new(BTreeSet::new());
        assert_eq!(state.apply(&Action::OpenSession), Reply::Session(1));
        assert_eq!(state.apply(&add(1, 1)), Reply::Applied(5));
        assert_eq!(state.apply(&Action::Nothing), Reply::Done);
        assert_eq!(state.apply(&add(1, 1)), Reply::Applied(5));
        assert_eq!(state.machine.query(&CounterQuery), 5);
        assert_eq!(state.apply(&add(9, 1)), Reply::SessionExpired);
    }

    #[test]
    fn a_change_that_another_has_overtaken_brings_no_removed_node_back() {
        let change = |after, members: [u64; 2]| Action::Change {
            after,
            members: members.map(NodeId).into(),
        };
        let mut state = PaxosState::<Counter>::new([2, 3, 4].map(NodeId).into());
        assert_eq!(state.apply(&change(0, [2, 4])), Reply::Done);
        let mut state = PaxosState::<Counter>::decode(&state.encode()).unwrap();
        assert!(matches!(state.apply(&change(0, [2, 3])), Reply::Refused(_)));
        assert_eq!(state.members, [2, 4].map(NodeId).into());
        assert_eq!(state.apply(&change(1, [4, 5])), Reply::Done);
    }

    #[test]
    fn a_snapshot_has_machine_sessions_and_members() {
        let mut state = PaxosState::<Counter>::new([NodeId(1)].into());
        state.apply(&Action::OpenSession);
        state.apply(&add(1, 1));
        state.apply(&Action::Members([NodeId(1), NodeId(4)].into()));
        let mut restored = PaxosState::<Counter>::decode(&state.encode()).unwrap();
        assert_eq!(restored.members, [NodeId(1), NodeId(4)].into());
        assert_eq!(restored.apply(&add(1, 1)), Reply::Applied(5));
        assert_eq!(restored.apply(&Action::OpenSession), Reply::Session(5));
        assert!(PaxosState::<Counter>::decode(b"{}").is_err());
    }
}
