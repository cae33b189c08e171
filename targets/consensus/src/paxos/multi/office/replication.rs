//! Sends a leader's proposals to the acceptors, one batch at a time to each.

use super::MultiFlight;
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
        let Some(office) = self.leadership_mut() else {
            return self.commit;
        };
        office.last += 1;
        office.is_closed = action.may_change_members();
        let position = office.last;
        let ballot = office.ballot;
        self.fresh.push((position, action.clone()));
        self.slots.insert(position, Slot { ballot, action });
        position
    }

    /// Saves this step's proposals in one record, before they are sent.
    pub(in crate::paxos::multi) fn save_proposals(&mut self) {
        let actions = std::mem::take(&mut self.fresh);
        if actions.is_empty() {
            return;
        }
        // Save the proposals only if the node still leads. One that stepped down in this step has
        // promised a higher ballot, and accepts nothing lower.
        if let Some(office) = self.leadership() {
            let ballot = office.ballot;
            self.save(MultiRecord::Accepted { ballot, actions });
        }
    }

    /// Steps down when it no longer hears a majority, and sends heartbeats.
    pub(in crate::paxos::multi) fn tick_leader(&mut self) {
        let now = self.now;
        let election_timeout = self.settings.election.end;
        let Some(office) = self.leadership() else {
            return;
        };
        let heard = office.followers.values();
        let heard = heard.filter(|follower| now < follower.heard + election_timeout);
        let is_alone = heard.count() + 1 < self.quorum(self.state.members.len());
        // The planted bug shows only if a deposed leader goes on until it hears of another.
        if is_alone && !self.bug(Bug::PaxosUncheckedAccept) {
            return self.step_down(None);
        }
        if now >= office.heartbeat_at {
            self.begin_beat();
        }
    }

    /// Sends a heartbeat to every follower.
    pub(in crate::paxos::multi) fn begin_beat(&mut self) {
        let heartbeat_at = self.now + self.settings.heartbeat;
        let Some(office) = self.leadership_mut() else {
            return;
        };
        office.heartbeat_at = heartbeat_at;
        office.beat += 1;
        let followers: Vec<NodeId> = office.followers.keys().copied().collect();
        followers.into_iter().for_each(|id| self.replicate_to(id));
    }

    /// Sends proposals to the followers that lack some and have none under way.
    pub(in crate::paxos::multi) fn replicate(&mut self) {
        let Some(office) = self.leadership() else {
            return;
        };
        let lacking = office
            .followers
            .iter()
            .filter(|(_, follower)| follower.flight.is_none() && follower.next <= office.last);
        let lacking: Vec<NodeId> = lacking.map(|(id, _)| *id).collect();
        lacking.into_iter().for_each(|id| self.replicate_to(id));
    }

    /// Sends a follower its next actions or the snapshot, or a heartbeat if those are in flight.
    fn replicate_to(&mut self, id: NodeId) {
        let now = self.now;
        let Some(office) = self.leadership() else {
            return;
        };
        let Some(follower) = office.followers.get(&id).copied() else {
            return;
        };
        let ballot = office.ballot;
        let beat = office.beat;
        let is_waiting = follower
            .flight
            .is_some_and(|flight| now < flight.sent_at + self.resend_timeout(flight.last));

        // The snapshot stands for the actions that are no longer kept.
        if !is_waiting && let Some(snapshot) = self.snapshots.in_place_of(follower.next).cloned() {
            self.record_flight(id, snapshot.position);
            let install = MultiBody::Install {
                ballot,
                snapshot,
                beat,
            };
            return self.send(id, install);
        }

        // A batch that ends before `follower.next` is empty, and serves as a heartbeat.
        let last = if is_waiting || follower.next <= self.snapshots.base() {
            follower.next - 1
        } else {
            office.last.min(follower.next - 1 + BATCH_MAX)
        };
        let actions: Vec<_> = self
            .slots
            .range(follower.next..)
            .take_while(|(position, _)| **position <= last)
            .map(|(_, slot)| slot.action.clone())
            .collect();
        if !actions.is_empty() {
            self.record_flight(id, last);
        }

        let accept = Accept {
            ballot,
            first: follower.next,
            actions,
            commit: self.commit,
            beat,
        };
        self.send(id, MultiBody::Accept(accept));
    }

    fn record_flight(&mut self, id: NodeId, last: Position) {
        let now = self.now;
        let follower = self
            .leadership_mut()
            .and_then(|office| office.followers.get_mut(&id));
        if let Some(follower) = follower {
            follower.flight = Some(MultiFlight { last, sent_at: now });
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
        let Some(office) = self.leadership_mut() else {
            return;
        };
        let last = office.last;
        if office.ballot != accepted.ballot {
            return;
        }
        if let Some(follower) = office.followers.get_mut(&from) {
            follower.heard = now;
            follower.beat = follower.beat.max(accepted.beat);
            follower.accept(accepted.agreed.min(last), accepted.sent);
        }
    }

    /// Applies the positions that a majority agrees to, since they are chosen.
    pub(in crate::paxos::multi) fn advance_commit(&mut self) {
        let Some(office) = self.leadership() else {
            return;
        };
        let agreed = office.followers.values().map(|follower| follower.matched);
        let mut agreed: Vec<Position> = agreed.chain([office.last]).collect();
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
