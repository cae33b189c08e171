//! Linearizable reads without the log: `ReadIndex` (dissertation section 6.4), and leases.
//!
//! A read takes place after the entry that was committed when it came, and is answered when a
//! majority has confirmed, in a round of messages that began later, that the leader still leads.

use super::RaftRead;
use crate::bug::Bug;
use crate::machine::StateMachine;
use crate::raft::{Raft, Reply};
use crate::replica::node_id::NodeId;

impl<M: StateMachine> Raft<M> {
    /// Handles a client's read. `ticket` is the request's id, which the reply will carry.
    pub(in crate::raft) fn on_query(&mut self, ticket: u64, mut query: M::Query) {
        self.state
            .machine
            .prepare_query(&mut query, self.config.bug);

        // A query that accepts a stale answer needs no confirmation.
        if self.bug_skips_confirmation(&query) || M::may_lag(&query) {
            let response = self.state.machine.query(&query);
            self.reply(ticket, Reply::Answer(response));
        } else {
            self.queue_linearizable_read(ticket, query);
        }
    }

    /// Queues a read until the leader has applied all that is committed now, and a majority has
    /// confirmed in a round of heartbeats that it still leads (Raft's `ReadIndex` protocol).
    fn queue_linearizable_read(&mut self, ticket: u64, query: M::Query) {
        let has_lease = self.is_leased();
        let commit = self.commit;
        let leader = self.leader;
        let Some(leadership) = self.leadership_mut() else {
            return self.reply(ticket, Reply::NotLeader { leader });
        };

        // A new leader's commit index may lag, so wait at least for the first entry of its term.
        // All entries that earlier leaders committed come before that one.
        let index = commit.max(leadership.term_start_index);

        // Without a lease, a round that begins after this read must confirm the leadership.
        let round = if has_lease {
            leadership.rounds.confirmed
        } else {
            leadership.rounds.newest + 1
        };
        leadership.reads.push_back(RaftRead {
            ticket,
            query,
            index,
            round,
        });
    }

    /// Whether a planted bug makes this node answer `query` from its own state at once.
    fn bug_skips_confirmation(&self, query: &M::Query) -> bool {
        let is_stale_transaction = self.bug(Bug::TxnStaleRead) && M::is_transaction(query);
        let skips_as_leader = self.bug(Bug::StaleLeaderRead) || is_stale_transaction;
        self.bug(Bug::LocalReads) || (skips_as_leader && self.is_leader())
    }

    /// Answers the confirmed reads. Begins a round if others need one and none is under way.
    pub(in crate::raft) fn answer_reads(&mut self) {
        self.confirm_rounds();
        self.answer_confirmed();
        let Some(leadership) = self.leadership() else {
            return;
        };
        let is_under_way = leadership.rounds.newest > leadership.rounds.confirmed;
        let needs_round = leadership
            .reads
            .back()
            .is_some_and(|read| read.round > leadership.rounds.newest);
        if needs_round && !is_under_way {
            self.begin_round();
            self.confirm_rounds();
            self.answer_confirmed();
        }
    }

    /// Notes which rounds a quorum has answered.
    fn confirm_rounds(&mut self) {
        let Some(leadership) = self.leadership() else {
            return;
        };
        let newest = leadership.rounds.newest;
        if leadership.rounds.confirmed >= newest {
            return;
        }
        let answered = |id: &NodeId| match leadership.followers.get(id) {
            Some(follower) => follower.round,
            None => newest,
        };
        let answered = self.members.voters().iter().map(answered).collect();
        let Some(round) = self.reached_by_quorum(answered) else {
            return;
        };
        if let Some(leadership) = self.leadership_mut() {
            leadership.rounds.confirm(round);
        }
    }

    fn answer_confirmed(&mut self) {
        let applied = self.state.applied;
        while let Some(leadership) = self.leadership_mut() {
            let confirmed = leadership.rounds.confirmed;
            let is_ready =
                |read: &mut RaftRead<M>| read.round <= confirmed && read.index <= applied;
            let Some(read) = leadership.reads.pop_front_if(is_ready) else {
                return;
            };
            let response = self.state.machine.query(&read.query);
            self.reply(read.ticket, Reply::Answer(response));
        }
    }

    /// Whether a majority has promised, by an answer, to support no candidate yet (dissertation
    /// section 6.4.1). The promise is for the shortest election timeout since the answered round
    /// began, less a margin for ticks that fall between and for clocks that drift. A node that was
    /// told to campaign at once does not keep that promise.
    fn is_leased(&self) -> bool {
        let Some(leadership) = self.leadership() else {
            return false;
        };
        let promised = u64::from(self.config.election_ticks.start);
        let safe = promised.saturating_sub(2 + promised / 10);
        let is_fresh = |since: u64| self.now < since + safe;
        self.config.lease_reads
            && !leadership.handed_over
            && leadership.rounds.confirmed_at.is_some_and(is_fresh)
    }
}
