//! The naive read of a majority, which is not linearizable: `log.rs` says why.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Paxos;
use super::message::LogBody;
use crate::machine::StateMachine;
use crate::paxos::Position;
use crate::replica::Reply;
use crate::replica::node_id::NodeId;

/// A node that has not answered after this many ticks is asked again.
const RETRY_TICKS: u64 = 10;

/// A read that waits for a majority.
pub(super) struct Poll<M: StateMachine> {
    query: M::Query,
    answers: BTreeMap<NodeId, (Position, M::Response)>,
    ask_at: u64,
}

impl<M: StateMachine> Paxos<M> {
    pub(super) fn start_quorum_read(&mut self, ticket: u64, query: M::Query) {
        let poll = Poll {
            query,
            answers: BTreeMap::new(),
            ask_at: self.now,
        };
        self.quorum_reads.insert(ticket, poll);
        self.tick_polls();
    }

    /// Sends each quorum read that is due to all acceptors.
    pub(super) fn tick_polls(&mut self) {
        let mut asked = Vec::new();
        for (ticket, poll) in self.quorum_reads.iter_mut() {
            if poll.ask_at <= self.now {
                poll.ask_at = self.now + RETRY_TICKS;
                asked.push((*ticket, poll.query.clone()));
            }
        }
        for (ticket, query) in asked {
            for &to in Arc::clone(&self.acceptors).iter() {
                let query = query.clone();
                self.send(to, LogBody::Query { ticket, query });
            }
        }
    }

    pub(super) fn on_poll(&mut self, from: NodeId, ticket: u64, query: &M::Query) {
        let said = LogBody::Answer {
            ticket,
            applied: self.applied,
            response: self.state.machine.query(query),
        };
        self.send(from, said);
    }

    pub(super) fn on_answer(
        &mut self,
        from: NodeId,
        ticket: u64,
        applied: Position,
        response: M::Response,
    ) {
        let majority = self.acceptors.len() / 2 + 1;
        let Some(poll) = self.quorum_reads.get_mut(&ticket) else {
            return;
        };
        poll.answers.insert(from, (applied, response));
        if poll.answers.len() < majority {
            return;
        }
        let answers = self.quorum_reads.remove(&ticket).map(|poll| poll.answers);
        let newest = answers
            .into_iter()
            .flat_map(BTreeMap::into_values)
            .max_by_key(|(applied, _)| *applied);
        if let Some((_, response)) = newest {
            self.reply(ticket, Reply::Answer(response));
        }
    }
}
