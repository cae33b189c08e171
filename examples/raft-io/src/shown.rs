//! Shows the crate's log to the audit.

use std::collections::BTreeSet;

use raft_io::{Message, RaftLog};
use testimony::audit::{Promise, ShownEntry, ShowsLog, StoredLog, Vote};
use testimony::protocol::NodeId;

use crate::Node;
use crate::storage::Saved;

impl ShowsLog<Saved, Message> for Node {
    fn stored(Saved { log }: &Saved) -> StoredLog {
        let hard = log.hard_state();
        let vote = Vote::new(hard.term, hard.voted_for.map(NodeId));
        StoredLog::new(vote, log.snapshot_index() + 1..=log.last_index(), log.last_term())
    }

    fn stored_entry(disk: &Saved, index: u64) -> Option<ShownEntry> {
        disk.log.entry(index).map(|entry| ShownEntry::new(entry.term, &entry.command))
    }

    fn entry(&self, index: u64) -> Option<ShownEntry> {
        self.raft.log().disk.read(|saved| Self::stored_entry(saved, index))
    }

    fn promise(message: &Message) -> Promise {
        let term = message.term();
        match message {
            Message::RequestVote(_) => Promise::Campaign { term },
            Message::RequestVoteReply(reply) if reply.vote_granted => Promise::Vote { term },
            Message::AppendEntriesReply(reply) if reply.success => {
                Promise::Holds { term, index: reply.match_index }
            }
            Message::InstallSnapshotReply(reply) => {
                Promise::Holds { term, index: reply.last_index }
            }
            Message::ReadProbeReply(_) => Promise::Follows { term },
            _ => Promise::Nothing,
        }
    }

    fn voters(&self) -> Vec<BTreeSet<NodeId>> {
        vec![self.raft.members().iter().copied().map(NodeId).collect()]
    }
}
