//! Shows the crate's log to the audit.

use std::collections::BTreeSet;

use raft::Storage;
use raft::prelude::{Message, MessageType};
use testimony::audit::{Promise, ShownEntry, ShowsLog, StoredLog, Vote};
use testimony::protocol::NodeId;

use crate::Node;
use crate::storage::Saved;

impl ShowsLog<Saved, Box<Message>> for Node {
    fn stored(disk: &Saved) -> StoredLog {
        let vote = vote(disk.hard.term, disk.hard.vote);
        let last_term = disk.term(disk.last()).unwrap_or(0);
        StoredLog::new(vote, disk.compacted() + 1..=disk.last(), last_term)
    }

    fn stored_entry(disk: &Saved, index: u64) -> Option<ShownEntry> {
        disk.entry(index).map(|entry| ShownEntry::new(entry.term, &entry.data))
    }

    fn entry(&self, index: u64) -> Option<ShownEntry> {
        let unstable = self.raw.raft.raft_log.unstable();
        if index < unstable.offset && unstable.snapshot.is_none() {
            return Self::stored_entry(self.raw.store(), index);
        }
        let entry = unstable.entries.get(index.checked_sub(unstable.offset)? as usize)?;
        Some(ShownEntry::new(entry.term, &entry.data))
    }

    fn promise(message: &Box<Message>) -> Promise {
        let Message { term, index, .. } = **message;
        match message.get_msg_type() {
            _ if message.reject => Promise::Nothing,
            MessageType::MsgRequestVote => Promise::Campaign { term },
            MessageType::MsgRequestVoteResponse => Promise::Vote { term },
            MessageType::MsgHeartbeatResponse => Promise::Follows { term },
            MessageType::MsgAppendResponse => Promise::Holds { term, index },
            _ => Promise::Nothing,
        }
    }

    fn vote(&self) -> Option<Vote> {
        Some(vote(self.raw.raft.term, self.raw.raft.vote))
    }

    fn voters(&self) -> Vec<BTreeSet<NodeId>> {
        let members = self.raw.raft.prs().conf().to_conf_state();
        let sets = [members.voters, members.voters_outgoing];
        sets.map(|set| set.into_iter().map(NodeId).collect()).into()
    }
}

fn vote(term: u64, candidate: u64) -> Vote {
    Vote::new(term, (candidate != raft::INVALID_ID).then_some(NodeId(candidate)))
}
