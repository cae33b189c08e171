//! Linearizable reads without the log; `multi.rs` argues for them.

use super::MultiRead;
use crate::machine::StateMachine;
use crate::paxos::multi::MultiPaxos;
use crate::replica::Reply;

impl<M: StateMachine> MultiPaxos<M> {
    pub(in crate::paxos::multi) fn on_query(&mut self, ticket: u64, query: M::Query) {
        let commit = self.commit;
        let leader = self.leader;
        let Some(leadership) = self.leadership_mut() else {
            return self.reply(ticket, Reply::NotLeader { leader });
        };
        let position = commit.max(leadership.last_reproposed);
        let beat = leadership.beat + 1;
        leadership.reads.push_back(MultiRead {
            ticket,
            query,
            position,
            beat,
        });
    }

    /// Answers the confirmed reads. Begins a round of messages if others need one and none is under
    /// way.
    pub(in crate::paxos::multi) fn answer_reads(&mut self) {
        self.answer_confirmed();
        let Some(leadership) = self.leadership() else {
            return;
        };
        let needs_beat = |read: &MultiRead<M>| read.beat > leadership.beat;
        if leadership.beat <= leadership.confirmed
            && leadership.reads.back().is_some_and(needs_beat)
        {
            self.begin_beat();
            self.answer_confirmed();
        }
    }

    fn answer_confirmed(&mut self) {
        let quorum = self.quorum(self.state.members.len());
        let commit = self.commit;
        while let Some(leadership) = self.leadership_mut() {
            let answered = leadership.followers.values().map(|follower| follower.beat);
            let mut answered: Vec<u64> = answered.chain([leadership.beat]).collect();
            answered.sort_unstable_by(|left, right| right.cmp(left));
            let confirmed = answered.get(quorum - 1).copied().unwrap_or(0);
            leadership.confirmed = confirmed;
            let is_ready =
                |read: &mut MultiRead<M>| read.beat <= confirmed && read.position <= commit;
            let Some(read) = leadership.reads.pop_front_if(is_ready) else {
                return;
            };
            let response = self.state.machine.query(&read.query);
            self.reply(read.ticket, Reply::Answer(response));
        }
    }
}
