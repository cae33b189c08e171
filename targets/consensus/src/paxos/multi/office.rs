//! The state that a leader keeps besides the log. Pure.

pub(super) mod members;
pub(super) mod reads;
pub(super) mod replication;
pub(super) mod transfer;

use std::collections::{BTreeMap, VecDeque};

use super::{Ballot, Position};
use crate::machine::StateMachine;
use crate::replica::node_id::NodeId;

/// A leader's view of its ballot.
pub(super) struct MultiLeader<M: StateMachine> {
    pub(super) ballot: Ballot,
    pub(super) followers: BTreeMap<NodeId, MultiFollower>,
    /// The last position that the leader has proposed, and accepted itself.
    pub(super) last: Position,
    /// The last position that the leader proposed again after its election. Reads wait for it.
    pub(super) last_reproposed: Position,
    /// Whether the last position changes the members: nothing may follow.
    pub(super) is_changing_members: bool,
    /// For each proposed position, the ticket of the request to answer once it is chosen.
    pub(super) waiting: BTreeMap<Position, u64>,
    pub(super) reads: VecDeque<MultiRead<M>>,
    /// Heartbeats are numbered, and this is the newest.
    pub(super) beat: u64,
    /// The newest heartbeat that a majority has answered.
    pub(super) confirmed: u64,
    /// When the next heartbeat is due.
    pub(super) heartbeat_at: u64,
}

/// A leader's replication state for another member.
#[derive(Clone, Copy, Debug)]
pub(super) struct MultiFollower {
    /// The next position to send.
    pub(super) next: Position,
    /// The follower's log agrees with the leader's up to this position.
    pub(super) matched: Position,
    /// The unanswered message: its last position, and when it was sent.
    pub(super) in_flight: Option<MultiFlight>,
    /// The tick of the follower's last answer.
    pub(super) last_heard_at: u64,
    /// The newest heartbeat that the follower has answered.
    pub(super) beat: u64,
}

/// Actions or a snapshot that a follower was sent and has not answered yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MultiFlight {
    /// The last position in the message.
    last: Position,
    /// The tick at which the message was sent.
    sent_at: u64,
}

/// A read that waits until the leader is confirmed and the state has caught up.
pub(super) struct MultiRead<M: StateMachine> {
    pub(super) ticket: u64,
    pub(super) query: M::Query,
    /// The read may be answered once this position is applied.
    pub(super) position: Position,
    /// A majority must have answered this heartbeat, which was sent after the read came.
    pub(super) beat: u64,
}

impl<M: StateMachine> MultiLeader<M> {
    /// The state of a new leader that knows every position up to `commit` to be chosen.
    pub(super) fn new(
        ballot: Ballot,
        commit: Position,
        others: impl Iterator<Item = NodeId>,
        now: u64,
    ) -> Self {
        let mut leadership = MultiLeader {
            ballot,
            followers: BTreeMap::new(),
            last: commit,
            last_reproposed: commit,
            is_changing_members: false,
            waiting: BTreeMap::new(),
            reads: VecDeque::new(),
            beat: 0,
            confirmed: 0,
            heartbeat_at: now,
        };
        leadership.track_followers(others, commit, now);
        leadership
    }

    fn track_followers(
        &mut self,
        others: impl Iterator<Item = NodeId>,
        commit: Position,
        now: u64,
    ) {
        for id in others {
            let follower = MultiFollower {
                next: commit + 1,
                matched: 0,
                in_flight: None,
                last_heard_at: now,
                beat: 0,
            };
            self.followers.insert(id, follower);
        }
    }
}

impl MultiFollower {
    /// Records that the follower agrees up to `agreed`, in answer to a message that ended at
    /// `sent`. `agreed` may be lower than before, because a restart forgets which positions are
    /// chosen.
    pub(super) fn accept(&mut self, agreed: Position, sent: Position) {
        self.matched = self.matched.max(agreed);
        let is_answered = |flight: MultiFlight| flight.last <= agreed || flight.last == sent;
        if self.in_flight.is_some_and(is_answered) {
            self.in_flight = None;
        }
        if self.in_flight.is_none() {
            self.next = agreed + 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_missing_is_sent_again_when_the_answer_says_so() {
        let flight = MultiFlight {
            last: 9,
            sent_at: 0,
        };
        let mut follower = MultiFollower {
            next: 8,
            matched: 0,
            in_flight: Some(flight),
            last_heard_at: 0,
            beat: 0,
        };
        follower.accept(4, 7);
        assert_eq!((follower.in_flight, follower.next), (Some(flight), 8));
        follower.accept(4, 9);
        assert_eq!((follower.in_flight, follower.next), (None, 5));
        follower.accept(9, 9);
        follower.accept(6, 6);
        assert_eq!((follower.matched, follower.next), (9, 7));
    }
}
