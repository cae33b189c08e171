//! Tracks the members, as the entries of the log name them. Pure.

use std::collections::BTreeSet;

use super::entry::{Index, Payload, RaftEntry};
use crate::replica::node_id::NodeId;

/// The members, and the earlier ones that a truncation brings back. They count from the moment an
/// entry that names them is in the log, committed or not (dissertation section 4.1).
#[derive(Clone, Debug)]
pub(in crate::raft) struct Members {
    /// The index and the voters of each log entry that sets the members, in order. Never empty.
    history: Vec<Membership>,
}

/// The voters that one entry of the log names.
#[derive(Clone, Debug)]
struct Membership {
    /// The index of the entry.
    since: Index,
    voters: BTreeSet<NodeId>,
}

impl Members {
    /// Starts with the voters as of the entry `index`.
    pub(in crate::raft) fn new(index: Index, voters: BTreeSet<NodeId>) -> Self {
        Members {
            history: vec![Membership {
                since: index,
                voters,
            }],
        }
    }

    /// The current voters.
    pub(in crate::raft) fn voters(&self) -> &BTreeSet<NodeId> {
        &self.latest().voters
    }

    /// The index of the entry that named the current voters.
    pub(in crate::raft) fn since(&self) -> Index {
        self.latest().since
    }

    /// The voters as of an entry.
    pub(in crate::raft) fn at(&self, index: Index) -> &BTreeSet<NodeId> {
        let after = self
            .history
            .partition_point(|membership| membership.since <= index);
        &self.history[after.saturating_sub(1)].voters
    }

    /// Records the changes of the members in new entries.
    pub(in crate::raft) fn record_changes<C>(&mut self, entries: &[RaftEntry<C>]) {
        for entry in entries {
            if let Payload::Members(voters) = &entry.payload {
                self.history.push(Membership {
                    since: entry.index,
                    voters: voters.clone(),
                });
            }
        }
    }

    /// Undoes the changes of the members at index `from` and later.
    pub(in crate::raft) fn truncate(&mut self, from: Index) {
        let kept = self
            .history
            .partition_point(|membership| membership.since < from);
        self.history.truncate(kept.max(1));
    }

    /// Drops the memberships that were already replaced at index `to`.
    pub(in crate::raft) fn compact(&mut self, to: Index) {
        let after = self
            .history
            .partition_point(|membership| membership.since <= to);
        self.history.drain(..after.saturating_sub(1));
    }

    fn latest(&self) -> &Membership {
        self.history.last().expect("never empty")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn voters(ids: &[u64]) -> BTreeSet<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    fn entry(index: Index, ids: &[u64]) -> RaftEntry<()> {
        RaftEntry {
            index,
            term: 1,
            payload: Payload::Members(voters(ids)),
        }
    }

    #[test]
    fn a_truncation_brings_the_earlier_members_back() {
        let mut members = Members::new(0, voters(&[1]));
        members.record_changes(&[entry(3, &[1, 2]), entry(5, &[1, 2, 3])]);
        assert_eq!(
            (members.since(), members.voters()),
            (5, &voters(&[1, 2, 3]))
        );
        members.truncate(5);
        assert_eq!((members.since(), members.voters()), (3, &voters(&[1, 2])));
        members.truncate(1);
        assert_eq!((members.since(), members.voters()), (0, &voters(&[1])));
    }

    #[test]
    fn a_compaction_keeps_those_who_count_as_of_it() {
        let mut members = Members::new(0, voters(&[1]));
        members.record_changes(&[entry(3, &[1, 2]), entry(5, &[1, 2, 3])]);
        members.compact(4);
        assert_eq!(members.at(4), &voters(&[1, 2]));
        assert_eq!(members.at(5), &voters(&[1, 2, 3]));
        members.truncate(5);
        assert_eq!(members.voters(), &voters(&[1, 2]));
    }
}
