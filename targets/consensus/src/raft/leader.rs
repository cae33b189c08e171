//! The state that a leader keeps besides the log. Pure.

pub(super) mod commit;
pub(super) mod membership;
pub(super) mod reads;
pub(super) mod replication;
pub(super) mod transfer;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::log::entry::Index;
use crate::machine::StateMachine;
use crate::replica::node_id::NodeId;

/// A leader's view of its term.
#[derive(Clone, Debug)]
pub(super) struct Leader<M: StateMachine> {
    pub(super) followers: BTreeMap<NodeId, Follower>,
    /// The index of the entry with which the leader began its term. Reads wait until it is applied.
    pub(super) term_start_index: Index,
    pub(super) rounds: Rounds,
    pub(super) reads: VecDeque<RaftRead<M>>,
    /// When the next heartbeat is due.
    pub(super) heartbeat_at: u64,
    /// Whether a follower was asked to campaign at once, which ends the lease.
    pub(super) handed_over: bool,
}

/// A leader's replication state for another member.
#[derive(Clone, Copy, Debug)]
pub(super) struct Follower {
    /// The next entry to send.
    pub(super) next: Index,
    /// The follower's log matches the leader's up to this index.
    pub(super) matched: Index,
    /// The message that awaits an answer.
    pub(super) in_flight: Option<Flight>,
    /// The tick of the follower's last answer.
    pub(super) last_heard_at: u64,
    /// The newest round that the follower has answered.
    pub(super) round: u64,
}

/// Entries, or a snapshot, on their way.
#[derive(Clone, Copy, Debug)]
pub(super) struct Flight {
    /// The index of the last entry in the message.
    pub(super) last: Index,
    /// The tick at which the message was sent.
    pub(super) sent: u64,
}

/// A read that waits until the leader is confirmed and the state has caught up.
#[derive(Clone, Debug)]
pub(super) struct RaftRead<M: StateMachine> {
    pub(super) ticket: u64,
    pub(super) query: M::Query,
    /// The read may be answered once this entry is applied.
    pub(super) index: Index,
    /// A majority must have answered this round, which began after the read came.
    pub(super) round: u64,
}

/// Rounds of messages: a majority that answers one confirms that the leader led when it began.
#[derive(Clone, Debug, Default)]
pub(super) struct Rounds {
    /// The newest round that has begun.
    pub(super) newest: u64,
    /// The newest round that a majority has answered.
    pub(super) confirmed: u64,
    /// The tick at which the confirmed round began.
    pub(super) confirmed_at: Option<u64>,
    /// The unconfirmed rounds, oldest first.
    begun: VecDeque<BegunRound>,
}

/// A round that no majority has answered yet.
#[derive(Clone, Copy, Debug)]
struct BegunRound {
    round: u64,
    began_at: u64,
}

impl Rounds {
    /// Begins a new round.
    pub(super) fn begin(&mut self, now: u64) {
        self.newest += 1;
        self.begun.push_back(BegunRound {
            round: self.newest,
            began_at: now,
        });
    }

    /// Records that a majority has answered `round`, which also confirms all earlier rounds.
    pub(super) fn confirm(&mut self, round: u64) {
        while let Some(begun) = self.begun.pop_front_if(|begun| begun.round <= round) {
            self.confirmed = begun.round;
            self.confirmed_at = Some(begun.began_at);
        }
    }
}

impl Follower {
    pub(super) fn new(next: Index, now: u64) -> Self {
        Follower {
            next,
            matched: 0,
            in_flight: None,
            last_heard_at: now,
            round: 0,
        }
    }

    /// Records that the follower's log matches the leader's up to `matched`.
    pub(super) fn accept(&mut self, matched: Index) {
        self.matched = self.matched.max(matched);
        if self.in_flight.is_some_and(|flight| flight.last <= matched) {
            self.in_flight = None;
        }
        if self.in_flight.is_none() {
            self.next = self.next.max(matched + 1);
        }
    }

    /// Records that the follower rejected the entries in flight, and resumes at index `next`.
    pub(super) fn reject(&mut self, next: Index) {
        self.next = next.max(1);
        self.in_flight = None;
    }
}

impl<M: StateMachine> Leader<M> {
    pub(super) fn new(term_start_index: Index, now: u64) -> Self {
        Leader {
            followers: BTreeMap::new(),
            term_start_index,
            rounds: Rounds::default(),
            reads: VecDeque::new(),
            heartbeat_at: now,
            handed_over: false,
        }
    }

    /// Adds and drops followers to match the voters.
    pub(super) fn track_followers(
        &mut self,
        voters: &BTreeSet<NodeId>,
        own: NodeId,
        next: Index,
        now: u64,
    ) {
        self.followers.retain(|id, _| voters.contains(id));
        for id in voters.iter().filter(|id| **id != own) {
            self.followers
                .entry(*id)
                .or_insert_with(|| Follower::new(next, now));
        }
    }

    /// Moves all indexes back after the leader's own log was truncated to `last`. Only planted bugs
    /// need this.
    pub(super) fn truncate_after(&mut self, last: Index) {
        self.term_start_index = self.term_start_index.min(last);
        for follower in self.followers.values_mut() {
            follower.matched = follower.matched.min(last);
            follower.reject(follower.next.min(last + 1));
        }
        self.reads
            .iter_mut()
            .for_each(|read| read.index = read.index.min(last));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_to_a_heartbeat_does_not_end_the_flight_of_entries() {
        let mut follower = Follower::new(5, 0);
        follower.in_flight = Some(Flight { last: 8, sent: 0 });
        follower.accept(0);
        assert!(follower.in_flight.is_some() && follower.next == 5);
        follower.accept(8);
        assert!(follower.in_flight.is_none() && follower.next == 9 && follower.matched == 8);
        follower.accept(6);
        assert_eq!((follower.matched, follower.next), (8, 9));
    }

    #[test]
    fn a_round_confirms_those_before_it() {
        let mut rounds = Rounds::default();
        (10..13).for_each(|now| rounds.begin(now));
        rounds.confirm(2);
        assert_eq!((rounds.confirmed, rounds.confirmed_at), (2, Some(11)));
        rounds.confirm(1);
        assert_eq!((rounds.confirmed, rounds.confirmed_at), (2, Some(11)));
        rounds.confirm(3);
        assert_eq!((rounds.confirmed, rounds.confirmed_at), (3, Some(12)));
    }
}
