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

    /// Does a leader's periodic work: steps down if it has lost its majority, and sends heartbeats.
    pub(in crate::raft) fn tick_leader(&mut self) {
        let Some(leadership) = self.leadership() else {
            return;
        };

        let is_reachable = |id: NodeId| self.has_heard_recently(leadership, id);
        if self.checks_quorum() && !self.is_quorum(is_reachable) {
            if !self.bug(Bug::UnsafeMembership) {
                return self.step_down(None);
            }
            // The planted bug regains a majority by shrinking the cluster instead.
            let followers = leadership.followers.keys().copied();
            let reachable = followers.filter(|id| is_reachable(*id)).collect();
            self.remove_silent_members(reachable);
        }

        if self.is_heartbeat_due() {
            self.begin_round();
        }
    }

    /// Whether node `id` has answered within the longest election timeout, or is the leader itself.
    fn has_heard_recently(&self, leadership: &Leader<M>, id: NodeId) -> bool {
        let timeout = u64::from(self.config.election_ticks.end);
        let is_recent = |follower: &Follower| self.now < follower.last_heard_at + timeout;
        id == self.config.id || leadership.followers.get(&id).is_some_and(is_recent)
    }

    /// Whether this node leads, and the time for its next heartbeat has come.
    fn is_heartbeat_due(&self) -> bool {
        self.leadership()
            .is_some_and(|leadership| self.now >= leadership.heartbeat_at)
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

    /// Sends a follower the next part of the leader's log, or else a heartbeat.
    fn replicate_to(&mut self, id: NodeId) {
        let Some(leadership) = self.leadership() else {
            return;
        };
        let Some(follower) = leadership.followers.get(&id).copied() else {
            return;
        };
        let round = leadership.rounds.newest;

        if self.awaits_answer(follower) {
            // Only one batch may be in flight, so send no entries.
            self.send_heartbeat(id, round);
        } else if let Some(previous) = self.log.position(follower.next - 1) {
            self.send_entries_after(id, previous, round);
        } else {
            // The entries that the follower needs have been compacted.
            self.send_snapshot(id, round);
        }
    }

    /// Whether a follower has a batch in flight whose answer is not overdue yet.
    fn awaits_answer(&self, follower: Follower) -> bool {
        follower
            .in_flight
            .is_some_and(|flight| self.now < flight.sent + self.resend_timeout(flight))
    }

    /// Sends a follower an empty append, which only shows that the leader is alive.
    fn send_heartbeat(&mut self, id: NodeId, round: u64) {
        let heartbeat = Body::Append {
            previous: Position::default(),
            entries: Vec::new(),
            commit: 0,
            round,
        };
        self.send(id, heartbeat);
    }

    /// Sends a follower a batch of the entries after `previous`.
    fn send_entries_after(&mut self, id: NodeId, previous: Position, round: u64) {
        let entries_max = self.config.entries_per_message;
        let entries = self.log.batch(previous.index + 1, entries_max);
        let last_sent = entries.last().map(|entry| entry.index);
        let append = Body::Append {
            previous,
            entries,
            commit: self.commit,
            round,
        };
        self.send(id, append);
        self.record_in_flight(id, last_sent);
    }

    /// Sends a follower the newest snapshot, if there is one.
    fn send_snapshot(&mut self, id: NodeId, round: u64) {
        if let Some(snapshot) = self.snapshot.clone() {
            let last_sent = snapshot.index;
            self.send(id, Body::InstallSnapshot { snapshot, round });
            self.record_in_flight(id, Some(last_sent));
        }
    }

    /// Records the last entry of the batch just sent to a follower, or `None` if it was empty.
    fn record_in_flight(&mut self, id: NodeId, last_sent: Option<Index>) {
        let now = self.now;
        if let Some(follower) = self.follower_mut(id) {
            follower.in_flight = last_sent.map(|last| Flight { last, sent: now });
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
