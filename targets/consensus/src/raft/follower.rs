//! Handles a leader's entries and snapshots on a follower.

use super::{
    Body, Event, Index, Members, Position, Raft, RaftEntry, RaftOutput, RaftState, Snapshot, Term,
};
use crate::bug::Bug;
use crate::machine::StateMachine;
use crate::replica::node_id::NodeId;

/// Entries from a leader.
pub(super) struct Append<C> {
    pub(super) previous: Position,
    pub(super) entries: Vec<RaftEntry<C>>,
    pub(super) commit: Index,
    pub(super) round: u64,
}

/// A follower's answer to entries whose predecessor is not in its log.
#[derive(Clone, Copy)]
pub(super) struct Rejection {
    pub(super) previous: Index,
    pub(super) hint: Position,
    pub(super) round: u64,
}

impl<M: StateMachine> Raft<M> {
    pub(super) fn on_append(&mut self, from: NodeId, term: Term, append: Append<M::Command>) {
        let Append {
            previous,
            entries,
            commit,
            round,
        } = append;
        if term < self.term {
            if self.bug(Bug::StaleAppendTruncates) && !entries.is_empty() {
                let _ = self.store(previous, entries);
            }
            return self.reject_stale_leader(from, previous.index);
        }
        self.follow(from, term);
        let body = match self.store(previous, entries) {
            Ok(matched) => {
                self.commit = self.commit.max(commit.min(matched));
                Body::Accepted { matched, round }
            }
            Err(hint) => Body::Rejected {
                previous: previous.index,
                hint,
                round,
            },
        };
        self.send(from, body);
    }

    /// Rejects a leader of an earlier term, so that it steps down. The answer carries round 0,
    /// because the sender may lead again by now. Each term counts its rounds from 1, so an old
    /// round number could confirm rounds that have not begun, and an isolated leader would answer
    /// reads.
    fn reject_stale_leader(&mut self, from: NodeId, previous: Index) {
        let rejected = Body::Rejected {
            previous,
            hint: Position::default(),
            round: 0,
        };
        self.send(from, rejected);
    }

    /// Follows the leader of the present term, or of a later one.
    fn follow(&mut self, leader: NodeId, term: Term) {
        if term > self.term {
            self.adopt(term);
        }
        self.step_down(Some(leader));
        self.leader = Some(leader);
        self.last_heard_at = Some(self.now);
        self.reset_election_timer();
        self.conclude_handover(leader);
    }

    /// Appends entries after `previous`, and returns the index up to which the log now matches the
    /// sender's. If the log lacks `previous`, the error is the last position at which they may
    /// agree.
    fn store(
        &mut self,
        previous: Position,
        mut entries: Vec<RaftEntry<M::Command>>,
    ) -> Result<Index, Position> {
        let matched = entries.last().map_or(previous.index, |entry| entry.index);
        // A snapshot's entries are committed, so they agree with any leader's log.
        let fixed = self.snapshot_index().max(self.log.base().index);
        if previous.index >= fixed && !self.log.contains(previous) {
            return Err(self.log.agreement(previous));
        }
        entries.retain(|entry| entry.index > fixed);
        let is_new =
            |entry: &RaftEntry<M::Command>| self.log.term_at(entry.index) != Some(entry.term);
        let fresh = if self.bug(Bug::StaleAppendTruncates) {
            (!entries.is_empty()).then_some(0)
        } else {
            entries.iter().position(is_new)
        };
        if let Some(fresh) = fresh {
            self.replace(entries.split_off(fresh));
        }
        Ok(matched)
    }

    /// Replaces the log from the first of these entries on.
    fn replace(&mut self, entries: Vec<RaftEntry<M::Command>>) {
        let Some(first) = entries.first().map(|entry| entry.index) else {
            return;
        };
        if first <= self.commit {
            self.lose_committed(first);
        }
        self.log.truncate(first);
        self.members.truncate(first);
        self.extend(entries);
    }

    /// Adds entries at the end of the log.
    pub(super) fn extend(&mut self, entries: Vec<RaftEntry<M::Command>>) {
        self.members.record_changes(&entries);
        self.log.append(entries.iter().cloned());
        self.outputs.push(RaftOutput::AppendEntries { entries });
        if self.is_leader() {
            self.track_followers(self.log.last().index);
        }
    }

    pub(super) fn on_install_snapshot(
        &mut self,
        from: NodeId,
        term: Term,
        snapshot: Snapshot,
        round: u64,
    ) {
        let matched = snapshot.index;
        if term < self.term {
            return self.reject_stale_leader(from, matched);
        }
        self.follow(from, term);
        if self.install(snapshot) {
            self.send(from, Body::Accepted { matched, round });
        }
    }

    /// Installs a leader's snapshot, unless this node already has its entries. Returns false if the
    /// snapshot cannot be decoded.
    fn install(&mut self, snapshot: Snapshot) -> bool {
        let Snapshot { index, term, .. } = snapshot;
        let last = Position { term, index };
        if index <= self.commit || self.log.contains(last) {
            self.commit = self.commit.max(index);
            return true;
        }
        let Ok((state, voters)) = RaftState::decode(&snapshot.data, index) else {
            return false;
        };
        self.state = state;
        self.commit = index;
        self.log.reset(last);
        self.members = Members::new(index, voters);
        self.snapshot = Some(snapshot.clone());
        self.outputs.push(RaftOutput::SaveSnapshot(snapshot));
        self.tell(Event::SnapshotInstalled { index });
        true
    }
}
