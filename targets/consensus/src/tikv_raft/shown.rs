//! Shows the crate's log to the audit.

use std::collections::BTreeSet;

use raft::prelude::MessageType;

use super::{TikvDisk, TikvMessage, TikvRaft};
use crate::audit::{Promise, ShownEntry, ShowsLog, StoredLog, Vote};
use crate::machine::StateMachine;
use crate::replica::node_id::NodeId;

impl<M: StateMachine> ShowsLog<TikvDisk, TikvMessage> for TikvRaft<M> {
    fn stored(disk: &TikvDisk) -> StoredLog {
        let hard_state = disk.hard_state();
        let vote = vote(hard_state.term, hard_state.vote);
        let last_term = disk.term_at(disk.last()).unwrap_or(0);
        StoredLog::new(vote, disk.base() + 1..=disk.last(), last_term)
    }

    fn stored_entry(disk: &TikvDisk, index: u64) -> Option<ShownEntry> {
        let entry = disk.entry(index)?;
        Some(ShownEntry::new(entry.term, &entry.data))
    }

    /// After a step, the node's storage has all of its entries.
    fn entry(&self, index: u64) -> Option<ShownEntry> {
        Self::stored_entry(&self.node.store().disk, index)
    }

    fn promise(TikvMessage(message): &TikvMessage) -> Promise {
        let term = message.term;
        match message.get_msg_type() {
            _ if message.reject => Promise::Nothing,
            MessageType::MsgRequestVote => Promise::Campaign { term },
            MessageType::MsgRequestVoteResponse => Promise::Vote { term },
            MessageType::MsgHeartbeatResponse => Promise::Follows { term },
            MessageType::MsgAppendResponse => Promise::Holds {
                term,
                index: message.index,
            },
            _ => Promise::Nothing,
        }
    }

    fn vote(&self) -> Option<Vote> {
        Some(vote(self.node.raft.term, self.node.raft.vote))
    }

    fn voters(&self) -> Vec<BTreeSet<NodeId>> {
        vec![TikvRaft::voters(self).collect()]
    }
}

fn vote(term: u64, candidate: u64) -> Vote {
    let has_voted = candidate != raft::INVALID_ID;
    Vote::new(term, has_voted.then_some(NodeId(candidate)))
}
