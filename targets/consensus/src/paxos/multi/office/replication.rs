//! Sends a leader's proposals to the acceptors, one batch at a time to each.

use super::{MultiFlight, MultiFollower, MultiLeader};
use crate::bug::Bug;
use crate::machine::StateMachine;
use crate::paxos::multi::message::{Accept, Accepted, MultiBody};
use crate::paxos::multi::{Action, MultiPaxos, MultiRecord, Position, Slot};
use crate::replica::node_id::NodeId;

/// A message carries this many actions at most.
const BATCH_MAX: u64 = 256;
/// A message is resent after this many heartbeats without an answer.
const RESEND_HEARTBEATS: u64 = 2;

impl<M: StateMachine> MultiPaxos<M> {
    /// Proposes an action for the next position, and accepts it.
    pub(in crate::paxos::multi) fn propose(&mut self, action: Action<M::Command>) -> Position {
        let Some(leadership) = self.leadership_mut() else {
            return self.commit;
        };
        leadership.last += 1;
        leadership.is_changing_members = action.may_change_members();
        let position = leadership.last;
        let ballot = leadership.ballot;
        self.unsaved_proposals.push((position, action.clone()));
        self.slots.insert(position, Slot { ballot, action });
        position
    }

    /// Saves this step's proposals in one record, before they are sent.
    pub(in crate::paxos::multi) fn save_proposals(&mut self) {
        let actions = std::mem::take(&mut self.unsaved_proposals);
        if actions.is_empty() {
            return;
        }
        // Save the proposals only if the node still leads. One that stepped down in this step has
        // promised a higher ballot, and accepts nothing lower.
        if let Some(leadership) = self.leadership() {
            let ballot = leadership.ballot;
            self.save(MultiRecord::Accepted { ballot, actions });
        }
    }

    /// Steps down when it no longer hears a majority, and sends heartbeats.
    pub(in crate::paxos::multi) fn tick_leader(&mut self) {
        let now = self.now;
        let election_timeout = self.settings.election.end;
        let Some(leadership) = self.leadership() else {
            return;
        };
        let heard = leadership.followers.values();
        let heard = heard.filter(|follower| now < follower.last_heard_at + election_timeout);
        let is_alone = heard.count() + 1 < self.quorum(self.state.members.len());
        // The planted bug shows only if a deposed leader goes on until it hears of another.
        if is_alone && !self.bug(Bug::PaxosUncheckedAccept) {
            return self.step_down(None);
        }
        if now >= leadership.heartbeat_at {
            self.begin_beat();
        }
    }

    /// Sends a heartbeat to every follower.
    pub(in crate::paxos::multi) fn begin_beat(&mut self) {
        let heartbeat_at = self.now + self.settings.heartbeat;
        let Some(leadership) = self.leadership_mut() else {
            return;
        };
        leadership.heartbeat_at = heartbeat_at;
        leadership.beat += 1;
        let followers: Vec<NodeId> = leadership.followers.keys().copied().collect();
        followers.into_iter().for_each(|id| self.replicate_to(id));
    }

    /// Sends proposals to the followers that lack some and have none under way.
    pub(in crate::paxos::multi) fn replicate(&mut self) {
        let Some(leadership) = self.leadership() else {
            return;
        };
        let lacking = leadership.followers.iter().filter(|(_, follower)| {
            follower.in_flight.is_none() && follower.next <= leadership.last
        });
        let lacking: Vec<NodeId> = lacking.map(|(id, _)| *id).collect();
        lacking.into_iter().for_each(|id| self.replicate_to(id));
    }

    /// Sends a follower the next part of the leader's log, or else a heartbeat.
    fn replicate_to(&mut self, id: NodeId) {
        let Some(leadership) = self.leadership() else {
            return;
        };
        let Some(follower) = leadership.followers.get(&id).copied() else {
            return;
        };

        let message = if self.awaits_answer(follower) {
            // Only one batch may be in flight, so send an empty message as a heartbeat.
            self.accept_message(leadership, follower.next, Vec::new())
        } else if let Some(snapshot) = self.snapshots.snapshot_if_compacted(follower.next) {
            // The log no longer has what the follower needs, so send the snapshot instead.
            let install = MultiBody::Install {
                ballot: leadership.ballot,
                snapshot: snapshot.clone(),
                beat: leadership.beat,
            };
            let snapshot_end = snapshot.position;
            self.record_in_flight(id, snapshot_end);
            install
        } else {
            return self.send_batch(id, follower.next);
        };
        self.send(id, message);
    }

    /// Whether a follower has a batch in flight whose answer is not overdue yet.
    fn awaits_answer(&self, follower: MultiFollower) -> bool {
        follower
            .in_flight
            .is_some_and(|flight| self.now < flight.sent_at + self.resend_timeout(flight.last))
    }

    /// Sends a follower a batch of actions from `first` on. An empty batch is a heartbeat.
    fn send_batch(&mut self, id: NodeId, first: Position) {
        let Some(leadership) = self.leadership() else {
            return;
        };
        let batch_end = leadership.last.min(first + BATCH_MAX - 1);
        let actions = if first > self.snapshots.base() {
            self.actions_between(first, batch_end)
        } else {
            Vec::new()
        };

        let has_actions = !actions.is_empty();
        let message = self.accept_message(leadership, first, actions);
        if has_actions {
            self.record_in_flight(id, batch_end);
        }
        self.send(id, message);
    }

    /// Builds the request to accept `actions` at the positions from `first` on.
    fn accept_message(
        &self,
        leadership: &MultiLeader<M>,
        first: Position,
        actions: Vec<Action<M::Command>>,
    ) -> MultiBody<M::Command> {
        MultiBody::Accept(Accept {
            ballot: leadership.ballot,
            first,
            actions,
            commit: self.commit,
            beat: leadership.beat,
        })
    }

    /// The actions at the positions from `first` to `last`, inclusive. There are none if `last` is
    /// before `first`.
    fn actions_between(&self, first: Position, last: Position) -> Vec<Action<M::Command>> {
        self.slots
            .range(first..)
            .take_while(|(position, _)| **position <= last)
            .map(|(_, slot)| slot.action.clone())
            .collect()
    }

    fn record_in_flight(&mut self, id: NodeId, last: Position) {
        let now = self.now;
        let follower = self
            .leadership_mut()
            .and_then(|leadership| leadership.followers.get_mut(&id));
        if let Some(follower) = follower {
            follower.in_flight = Some(MultiFlight { last, sent_at: now });
        }
    }

    /// The ticks to wait for an answer before sending again. A snapshot gets a longer wait.
    fn resend_timeout(&self, last: Position) -> u64 {
        if last <= self.snapshots.base() {
            self.settings.election.end
        } else {
            RESEND_HEARTBEATS * self.settings.heartbeat
        }
    }

    pub(in crate::paxos::multi) fn on_accepted(&mut self, from: NodeId, accepted: Accepted) {
        let now = self.now;
        let Some(leadership) = self.leadership_mut() else {
            return;
        };
        let last = leadership.last;
        if leadership.ballot != accepted.ballot {
            return;
        }
        if let Some(follower) = leadership.followers.get_mut(&from) {
            follower.last_heard_at = now;
            follower.beat = follower.beat.max(accepted.beat);
            follower.accept(accepted.agreed.min(last), accepted.sent);
        }
    }

    /// Applies the positions that a majority agrees to, since they are chosen.
    pub(in crate::paxos::multi) fn advance_commit(&mut self) {
        let Some(leadership) = self.leadership() else {
            return;
        };
        let agreed = leadership
            .followers
            .values()
            .map(|follower| follower.matched);
        let mut agreed: Vec<Position> = agreed.chain([leadership.last]).collect();
        agreed.sort_unstable_by(|left, right| right.cmp(left));
        let quorum = self.quorum(self.state.members.len());
        let Some(chosen) = agreed.get(quorum - 1).copied() else {
            return;
        };
        if self.apply_up_to(chosen) {
            self.step_down_after_member_change();
        }
    }
}
