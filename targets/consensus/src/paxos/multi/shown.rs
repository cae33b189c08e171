//! Shows the log of Multi-Paxos to the audit.

use std::collections::BTreeSet;
use std::mem::discriminant;

use super::message::MultiBody;
use super::{Action, MultiDisk, MultiMessage, MultiPaxos, Slot};
use crate::audit::{Family, Promise, ShownEntry, ShowsLog, StoredLog, Vote};
use crate::machine::StateMachine;
use crate::replica::node_id::NodeId;

impl<M: StateMachine> ShowsLog<MultiDisk<M::Command>, MultiMessage<M::Command>> for MultiPaxos<M> {
    const FAMILY: Family = Family::MultiPaxos;

    fn stored(disk: &MultiDisk<M::Command>) -> StoredLog {
        let compacted = disk.snapshot.as_ref().map_or(0, |newest| newest.position);
        let last = disk.slots.last_key_value();
        let last_position = last.map_or(compacted, |(position, _)| *position);
        let last_ballot = last.map_or(0, |(_, slot)| slot.ballot.number());
        let vote = Vote::new(disk.promised.number(), None);
        StoredLog::new(vote, compacted + 1..=last_position, last_ballot)
    }

    fn stored_entry(disk: &MultiDisk<M::Command>, index: u64) -> Option<ShownEntry> {
        disk.slots.get(&index).map(shown)
    }

    /// Beyond its own proposals, a leader may still hold actions of earlier ballots.
    fn entry(&self, index: u64) -> Option<ShownEntry> {
        let last = self
            .leadership()
            .map_or(self.commit, |leadership| leadership.last);
        if index > last {
            return None;
        }
        self.slots.get(&index).map(shown)
    }

    /// A candidate promises its own ballot last, so its request for promises is none itself.
    fn promise(message: &MultiMessage<M::Command>) -> Promise {
        match &message.0 {
            MultiBody::Promise { ballot, .. } => Promise::Vote {
                term: ballot.number(),
            },
            MultiBody::Accepted(accepted) => Promise::Holds {
                term: accepted.ballot.number(),
                index: accepted.agreed,
            },
            _ => Promise::Nothing,
        }
    }

    fn vote(&self) -> Option<Vote> {
        Some(Vote::new(self.promised.number(), None))
    }

    fn voters(&self) -> Vec<BTreeSet<NodeId>> {
        vec![self.state.members.clone()]
    }
}

/// A session and a sequence number stand for their command, which has no hash.
fn shown<C>(slot: &Slot<C>) -> ShownEntry {
    let ballot = slot.ballot.number();
    let kind = discriminant(&slot.action);
    match &slot.action {
        Action::Nothing | Action::OpenSession => ShownEntry::new(ballot, &kind),
        Action::Apply {
            session, sequence, ..
        } => ShownEntry::new(ballot, &(kind, session, sequence)),
        Action::Members(members) => ShownEntry::new(ballot, members),
        Action::Change { after, members } => ShownEntry::new(ballot, &(after, members)),
    }
}
