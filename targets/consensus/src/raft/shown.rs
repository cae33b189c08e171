//! Shows Raft's log to the audit.

use std::collections::BTreeSet;
use std::mem::discriminant;

use super::{Body, Durable, Payload, Raft, RaftEntry, RaftMessage};
use crate::audit::{Promise, ShownEntry, ShowsLog, StoredLog, Vote};
use crate::machine::StateMachine;
use crate::replica::node_id::NodeId;

impl<M: StateMachine> ShowsLog<Durable<M::Command>, RaftMessage<M::Command>> for Raft<M> {
    fn stored(disk: &Durable<M::Command>) -> StoredLog {
        let base = disk.base();
        let last = disk.entries.last();
        let last_index = last.map_or(base.index, |entry| entry.index);
        let last_term = last.map_or(base.term, |entry| entry.term);
        let vote = Vote::new(disk.term, disk.vote);
        StoredLog::new(vote, base.index + 1..=last_index, last_term)
    }

    fn stored_entry(disk: &Durable<M::Command>, index: u64) -> Option<ShownEntry> {
        let offset = index.checked_sub(disk.entries.first()?.index)?;
        disk.entries.get(usize::try_from(offset).ok()?).map(shown)
    }

    fn entry(&self, index: u64) -> Option<ShownEntry> {
        self.log.get(index).map(shown)
    }

    fn promise(message: &RaftMessage<M::Command>) -> Promise {
        let term = message.term;
        match message.body {
            Body::RequestVote { pre: false, .. } => Promise::Campaign { term },
            Body::Vote {
                pre: false,
                granted: true,
            } => Promise::Vote { term },
            Body::Accepted { matched, .. } => Promise::Holds {
                term,
                index: matched,
            },
            Body::Rejected { .. } => Promise::Follows { term },
            _ => Promise::Nothing,
        }
    }

    fn vote(&self) -> Option<Vote> {
        Some(Vote::new(self.term, self.vote))
    }

    fn voters(&self) -> Vec<BTreeSet<NodeId>> {
        vec![self.members.voters().clone()]
    }
}

/// A session and a sequence number stand for their command, which has no hash.
fn shown<C>(entry: &RaftEntry<C>) -> ShownEntry {
    let kind = discriminant(&entry.payload);
    match &entry.payload {
        Payload::Members(voters) => ShownEntry::new(entry.term, voters),
        Payload::OpenSession => ShownEntry::new(entry.term, &kind),
        Payload::Apply {
            session, sequence, ..
        }
        | Payload::Compare {
            session, sequence, ..
        }
        | Payload::Set {
            session, sequence, ..
        } => ShownEntry::new(entry.term, &(kind, session, sequence)),
    }
}
