//! Sends a leader's log to the followers, one batch at a time to each.

use super::{Flight, Follower};
use crate::bug::Bug;
use crate::machine::StateMachine;
use crate::raft::follower::Rejection;
use crate::raft::{Body, Index, Leader, Payload, Position, Raft, RaftEntry, RoleState, Term};
use crate::replica::node_id::NodeId;

/// Entries that are not answered within this many heartbeats are sent again.
const RESEND_HEARTBEATS: u64 = 2;

impl<M: StateMachine> Raft<M> {
    pub(in crate::raft) fn leadership(&self) -> Option<&Leader<M>> {
        match &self.role {
            RoleState::Leader(leadership) => Some(leadership),
            RoleState::Follower | RoleState::Candidate(_) => None,
        }
    }

    pub(in crate::raft) fn leadership_mut(&mut self) -> Option<&mut Leader<M>> {
        match &mut self.role {
            RoleState::Leader(leadership) => Some(leadership),
            RoleState::Follower | RoleState::Candidate(_) => None,
        }
    }

    fn follower_mut(&mut self, id: NodeId) -> Option<&mut Follower> {
        self.leadership_mut()?.followers.get_mut(&id)
    }

    pub(in crate::raft) fn tick_leader(&mut self) {
        let now = self.now;
        let election_timeout = u64::from(self.config.election_ticks.end);
        let Some(leadership) = self.leadership() else {
            return;
        };
        let is_heard = |id: NodeId| {
            let heard = leadership
                .followers
                .get(&id)
                .map(|follower| follower.last_heard_at);
            id == self.config.id || heard.is_some_and(|heard| now < heard + election_timeout)
        };
        if self.checks_quorum() && !self.is_quorum(is_heard) {
            if !self.bug(Bug::UnsafeMembership) {
                return self.step_down(None);
            }
            let heard = leadership
                .followers
                .keys()
                .copied()
                .filter(|id| is_heard(*id))
                .collect();
            self.remove_silent_members(heard);
        }
        let Some(leadership) = self.leadership() else {
            return;
        };
        if now >= leadership.heartbeat_at {
            self.begin_round();
        }
    }

    /// Whether a leader steps down when it does not hear a majority. The planted bugs that need a
    /// deposed leader turn this off, so that it leads until it hears of a later term, as in the
    /// paper.
    pub(in crate::raft) fn checks_quorum(&self) -> bool {
        let bug_needs_stale_leader = self.bug(Bug::StaleLeaderRead)
            || self.bug(Bug::StaleAppendTruncates)
            || self.bug(Bug::TxnStaleRead);
        self.config.check_quorum && !bug_needs_stale_leader
    }

    /// Sends to every follower: heartbeats, and entries where none are under way.
    pub(in crate::raft) fn begin_round(&mut self) {
        let now = self.now;
        let heartbeat = u64::from(self.config.heartbeat_ticks);
        let Some(leadership) = self.leadership_mut() else {
            return;
        };
        leadership.heartbeat_at = now + heartbeat;
        leadership.rounds.begin(now);
        let followers: Vec<NodeId> = leadership.followers.keys().copied().collect();
        followers.into_iter().for_each(|id| self.replicate_to(id));
    }

    /// Sends entries to the followers that lack some and have none under way.
    pub(in crate::raft) fn replicate(&mut self) {
        let last = self.log.last().index;
        let Some(leadership) = self.leadership() else {
            return;
        };
        let lacks = |follower: &Follower| follower.in_flight.is_none() && follower.next <= last;
        let idle = leadership
            .followers
            .iter()
            .filter(|(_, follower)| lacks(follower));
        let idle: Vec<NodeId> = idle.map(|(id, _)| *id).collect();
        idle.into_iter().for_each(|id| self.replicate_to(id));
    }

    /// Sends a follower its next entries or the snapshot, or a heartbeat if those are in flight.
    fn replicate_to(&mut self, id: NodeId) {
        let now = self.now;
        let entries_max = self.config.entries_per_message;
        let Some(leadership) = self.leadership() else {
            return;
        };
        let Some(follower) = leadership.followers.get(&id).copied() else {
            return;
        };
        let round = leadership.rounds.newest;

        // A follower has only one batch under way, until it answers or the batch is overdue.
        let awaits_answer = follower
            .in_flight
            .is_some_and(|flight| now < flight.sent + self.resend_timeout(flight));
        if awaits_answer {
            let heartbeat = Body::Append {
                previous: Position::default(),
                entries: Vec::new(),
                commit: 0,
                round,
            };
            self.send(id, heartbeat);
            return;
        }

        let (body, last_sent_index) = match self.log.position(follower.next - 1) {
            Some(previous) => {
                let entries = self.log.batch(follower.next, entries_max);
                let last_sent_index = entries.last().map(|entry| entry.index);
                let append = Body::Append {
                    previous,
                    entries,
                    commit: self.commit,
                    round,
                };
                (append, last_sent_index)
            }
            // The entries that the follower needs have been compacted.
            None => {
                let Some(snapshot) = self.snapshot.clone() else {
                    return;
                };
                let last_sent_index = Some(snapshot.index);
                (Body::InstallSnapshot { snapshot, round }, last_sent_index)
            }
        };

        self.send(id, body);
        if let Some(follower) = self.follower_mut(id) {
            follower.in_flight = last_sent_index.map(|last| Flight { last, sent: now });
        }
    }

    /// The ticks to wait for an answer before sending again. A snapshot gets a longer wait.
    fn resend_timeout(&self, flight: Flight) -> u64 {
        if flight.last <= self.log.base().index {
            u64::from(self.config.election_ticks.end)
        } else {
            RESEND_HEARTBEATS * u64::from(self.config.heartbeat_ticks)
        }
    }

    pub(in crate::raft) fn on_accepted(
        &mut self,
        from: NodeId,
        term: Term,
        matched: Index,
        round: u64,
    ) {
        if !self.observe_term(term) {
            return;
        }
        let now = self.now;
        let last = self.log.last().index;
        if let Some(follower) = self.follower_mut(from) {
            follower.last_heard_at = now;
            follower.round = follower.round.max(round);
            follower.accept(matched.min(last));
        }
    }

    pub(in crate::raft) fn on_rejected(&mut self, from: NodeId, term: Term, rejection: Rejection) {
        if !self.observe_term(term) {
            return;
        }
        let Rejection {
            previous,
            hint,
            round,
        } = rejection;
        let now = self.now;
        let next = self.next_after(hint);
        if let Some(follower) = self.follower_mut(from) {
            follower.last_heard_at = now;
            follower.round = follower.round.max(round);
            if follower.next == previous + 1 {
                follower.reject(next);
            }
        }
    }

    /// The next index to send to a follower that rejected entries with `hint`. If the hint lies in
    /// the compacted part of the log, the result is an index that makes the leader send a snapshot.
    fn next_after(&self, hint: Position) -> Index {
        let base = self.log.base();
        if hint.index < base.index || hint.term < base.term {
            return base.index;
        }
        self.log.agreement(hint).index + 1
    }

    /// Adds an entry of the present term.
    pub(in crate::raft) fn append(&mut self, payload: Payload<M::Command>) -> Index {
        let index = self.log.last().index + 1;
        self.extend(vec![RaftEntry {
            index,
            term: self.term,
            payload,
        }]);
        index
    }

    /// Adds and drops followers to match the voters. New followers get the log from `next` on.
    pub(in crate::raft) fn track_followers(&mut self, next: Index) {
        let voters = self.members.voters().clone();
        let own = self.config.id;
        let now = self.now;
        if let Some(leadership) = self.leadership_mut() {
            leadership.track_followers(&voters, own, next, now);
        }
    }
}
