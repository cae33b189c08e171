//! Advances the commit index, and applies the committed entries.

use crate::bug::Bug;
use crate::machine::StateMachine;
use crate::raft::state::Effect;
use crate::raft::{Body, Event, Index, Raft, RaftEntry, RaftProposal, Reply, RoleState};

impl<M: StateMachine> Raft<M> {
    /// A leader commits what a majority has, if it is of the leader's own term (Raft paper section
    /// 5.4.2).
    pub(in crate::raft) fn advance_commit(&mut self) {
        let Some(index) = self.held_by_quorum() else {
            return;
        };
        let is_own = self.log.term_at(index) == Some(self.term);
        if index > self.commit && (is_own || self.bug(Bug::CommitEarlierTerm)) {
            self.commit = index;
        }
    }

    /// The last entry that a quorum has. `None` if this node does not lead, or its whole log is
    /// committed.
    fn held_by_quorum(&self) -> Option<Index> {
        let leadership = self.leadership()?;
        let last = self.log.last().index;
        if self.commit >= last {
            return None;
        }
        if self.bug(Bug::AckBeforeMajority) {
            return Some(last);
        }
        let held = self
            .members
            .voters()
            .iter()
            .map(|id| match leadership.followers.get(id) {
                Some(follower) => follower.matched,
                None => last,
            });
        self.reached_by_quorum(held.collect())
    }

    /// The largest number that a quorum has reached, given one number for each member.
    pub(in crate::raft) fn reached_by_quorum(&self, mut numbers: Vec<u64>) -> Option<u64> {
        numbers.sort_unstable();
        numbers.into_iter().nth_back(self.quorum() - 1)
    }

    /// Applies what is committed. Returns whether that appended new entries.
    pub(in crate::raft) fn apply_committed(&mut self) -> bool {
        let last = self.log.last();
        while let Some((entry, effect)) = self.apply_next() {
            if let Some(proposal) = self.proposals.remove(&entry.index) {
                self.conclude(proposal, entry, effect);
            }
        }
        self.retire_if_removed();
        self.log.last() != last
    }

    fn apply_next(&mut self) -> Option<(AppliedUpTo, Effect<M>)> {
        let rules = self.rules();
        let next = self.state.applied + 1;
        if next > self.commit {
            return None;
        }
        let entry = self.log.get(next)?;
        let RaftEntry { index, term, .. } = *entry;
        Some((AppliedUpTo { index, term }, self.state.apply(entry, rules)))
    }

    /// Answers the request that waits for an entry.
    fn conclude(&mut self, proposal: RaftProposal, entry: AppliedUpTo, effect: Effect<M>) {
        let reply = match effect {
            _ if proposal.term != entry.term => Reply::Uncertain,
            Effect::Reply(reply) => reply,
            Effect::SecondHalf(payload) => {
                let index = self.append(payload);
                self.proposals.insert(
                    index,
                    RaftProposal {
                        term: self.term,
                        ..proposal
                    },
                );
                return;
            }
        };
        self.reply(proposal.ticket, reply);
    }

    /// A leader that is no member any more leads until that is committed (dissertation section
    /// 4.2.2). It then asks the follower with the longest log to campaign at once.
    fn retire_if_removed(&mut self) {
        if !self.is_leader() || self.is_voter() || self.members.since() > self.commit {
            return;
        }
        self.begin_round();
        let RoleState::Leader(leadership) = &self.role else {
            return;
        };
        let successor = leadership
            .followers
            .iter()
            .max_by_key(|(_, follower)| follower.matched);
        if let Some(successor) = successor.map(|(id, _)| *id) {
            self.send(successor, Body::TimeoutNow);
        }
        self.step_down(None);
    }

    /// Committed entries from an index on are about to be overwritten, which only a planted bug
    /// does. The node goes on as if it had been started again: with the state that its log gives.
    pub(in crate::raft) fn lose_committed(&mut self, first: Index) {
        let kept = first - 1;
        if kept < self.state.applied {
            self.state = self.state_at(kept);
        }
        self.commit = kept;
        if let Some(leadership) = self.leadership_mut() {
            leadership.truncate_after(kept);
        }
        for proposal in self.proposals.split_off(&first).into_values() {
            self.reply(proposal.ticket, Reply::Uncertain);
        }
        self.tell(Event::CommittedLost { index: first });
    }
}

/// An entry that was applied.
#[derive(Clone, Copy)]
struct AppliedUpTo {
    index: Index,
    term: crate::raft::Term,
}
