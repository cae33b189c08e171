//! The acceptor's part: it promises, and accepts.

use super::message::{Accept, Accepted, MultiBody};
use super::{Action, Ballot, MultiPaxos, MultiRecord, MultiRole, PaxosSnapshot, Position, Slot};
use crate::bug::Bug;
use crate::machine::StateMachine;
use crate::replica::Note;
use crate::replica::node_id::NodeId;

impl<M: StateMachine> MultiPaxos<M> {
    /// Handles a candidate's request for a vote (phase 1 of Paxos). The vote is a promise to accept
    /// no ballot below `ballot`.
    pub(super) fn on_prepare(
        &mut self,
        candidate: NodeId,
        ballot: Ballot,
        first_undecided: Position,
        is_handover: bool,
    ) {
        // Do not help to depose a working leader, unless it is handing over its leadership.
        // Ignoring a request is always safe.
        let would_disrupt_leader = !is_handover && self.has_live_leader();
        if ballot >= self.promised && would_disrupt_leader {
            return;
        }

        // Remember the highest round, so that a later campaign of this node can outbid it.
        self.round = self.round.max(ballot.round);
        if ballot < self.promised {
            return self.refuse(candidate, ballot);
        }
        if ballot > self.promised {
            self.yield_to_higher_ballot(ballot);
        }

        // Answer a repeated request too, because the first answer may have been lost.
        self.send_promise(candidate, ballot, first_undecided);
        self.emit_note(Note::Votes(ballot.number()));
    }

    /// Promises a candidate's ballot, stops leading, and gives the candidate time to win.
    fn yield_to_higher_ballot(&mut self, ballot: Ballot) {
        self.promised = ballot;
        if self.is_leader() {
            self.step_down(None);
        }
        if !self.bug(Bug::PaxosForgottenPromise) {
            self.save(MultiRecord::Promise(ballot));
        }
        self.reset_election_timer();
    }

    /// Sends a promise, with all that this node has accepted from position `first` on.
    fn send_promise(&mut self, candidate: NodeId, ballot: Ballot, first: Position) {
        // The snapshot is sent in place of the positions that were compacted.
        let snapshot = self.snapshots.snapshot_if_compacted(first).cloned();
        let first_from_log = match &snapshot {
            Some(snapshot) => snapshot.position + 1,
            None => first,
        };
        let accepted = self
            .slots
            .range(first_from_log..)
            .map(|(position, slot)| (*position, slot.clone()))
            .collect();
        let promise = MultiBody::Promise {
            ballot,
            snapshot,
            accepted,
        };
        self.send(candidate, promise);
    }

    /// Whether a leader was heard so recently that this node supports no candidate. Ignoring a
    /// prepare is always safe. A leader steps down by itself when it has lost its majority.
    fn has_live_leader(&self) -> bool {
        let election_timeout = self.settings.election.start;
        let is_recent = |heard: u64| self.now < heard + election_timeout;
        self.is_leader() || self.last_heard_at.is_some_and(is_recent)
    }

    /// Phase 2: accepts a leader's actions, applies those that are chosen, and acknowledges them.
    pub(super) fn on_accept(&mut self, from: NodeId, accept: Accept<M::Command>) {
        let Accept {
            ballot,
            first,
            actions,
            commit,
            beat,
        } = accept;
        if !self.try_follow(from, ballot) {
            return;
        }
        let sent = first + actions.len() as u64 - 1;
        self.accept(ballot, (first..).zip(actions));
        self.apply_up_to(commit.min(self.agreed(ballot)));
        self.confirm(from, ballot, sent, beat);
    }

    /// Whether the position removes the leader from a cluster of two. Both members have accepted it
    /// then, so it is chosen, although the leader may never say so.
    fn is_left_alone_by(&self, leader: NodeId, position: Position) -> bool {
        let action = self.slots.get(&position).map(|slot| &slot.action);
        let new = action.and_then(|action| self.state.members_after(action));
        self.state
            .members
            .iter()
            .all(|id| [leader, self.id].contains(id))
            && new.is_some_and(|new| new.iter().eq([&self.id]))
    }

    pub(super) fn on_install(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        snapshot: PaxosSnapshot,
        beat: u64,
    ) {
        if self.try_follow(from, ballot) {
            let sent = snapshot.position;
            self.install(snapshot);
            self.confirm(from, ballot, sent, beat);
        }
    }

    /// Follows the leader `from` and promises its ballot, or refuses it if a higher ballot is
    /// promised. Returns whether this node follows.
    fn try_follow(&mut self, from: NodeId, ballot: Ballot) -> bool {
        self.round = self.round.max(ballot.round);
        if ballot < self.promised && !self.bug(Bug::PaxosUncheckedAccept) {
            self.refuse(from, ballot);
            return false;
        }
        self.promise(ballot);
        match self.role {
            MultiRole::Leader(_) => self.step_down(Some(from)),
            MultiRole::Follower | MultiRole::Candidate(_) => self.role = MultiRole::Follower,
        }
        self.leader = Some(from);
        self.last_heard_at = Some(self.now);
        self.reset_election_timer();
        self.conclude_handover(from);
        true
    }

    /// Promises durably to accept nothing below `ballot`.
    pub(super) fn promise(&mut self, ballot: Ballot) {
        if self.promised < ballot {
            self.promised = ballot;
            self.save(MultiRecord::Promise(ballot));
        }
    }

    /// Accepts the actions at positions that are not known to be chosen. A ballot has only one
    /// action for a position, so an action that was already accepted in this ballot stays.
    fn accept(
        &mut self,
        ballot: Ballot,
        actions: impl Iterator<Item = (Position, Action<M::Command>)>,
    ) {
        let is_new = |position: &Position| {
            let slot = self.slots.get(position);
            *position > self.commit && slot.is_none_or(|slot| slot.ballot != ballot)
        };
        let actions: Vec<_> = actions.filter(|(position, _)| is_new(position)).collect();
        if actions.is_empty() {
            return;
        }
        for (position, action) in actions.iter().cloned() {
            self.slots.insert(position, Slot { ballot, action });
        }
        self.save(MultiRecord::Accepted { ballot, actions });
    }

    /// The position up to which every position is known to be chosen, or was accepted in `ballot`.
    fn agreed(&self, ballot: Ballot) -> Position {
        let behind = self.slots.range(self.commit + 1..);
        let expected = self.commit + 1..;
        let agreed = behind
            .zip(expected)
            .take_while(|((position, slot), next)| **position == *next && slot.ballot == ballot);
        self.commit + agreed.count() as u64
    }

    /// Tells the leader `to` up to which position this acceptor agrees with it.
    fn confirm(&mut self, to: NodeId, ballot: Ballot, sent: Position, beat: u64) {
        let agreed = self.agreed(ballot);
        if self.is_left_alone_by(to, agreed) {
            self.apply_up_to(agreed);
        }
        let accepted = Accepted {
            ballot,
            agreed,
            sent,
            beat,
        };
        self.send(to, MultiBody::Accepted(accepted));
    }

    fn refuse(&mut self, to: NodeId, ballot: Ballot) {
        let promised = self.promised;
        self.send(to, MultiBody::Refused { ballot, promised });
    }
}
