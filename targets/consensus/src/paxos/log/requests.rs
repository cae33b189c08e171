//! Handles the requests of clients and operators in the leaderless log.

use serde::{Deserialize, Serialize};

use super::Paxos;
use crate::machine::StateMachine;
use crate::paxos::Action;
use crate::replica::node_id::NodeId;
use crate::replica::{Reply, Request};

/// A request as the log stores it. The node and the ticket identify it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Entry<C> {
    /// The node that received the request.
    pub(crate) node: NodeId,
    /// The ticket of the client's request.
    pub(crate) ticket: u64,
    /// The action to apply.
    pub(crate) action: Action<C>,
}

impl<M: StateMachine> Paxos<M> {
    /// Handles a client's request. `ticket` is the request's id, which the reply will carry.
    pub(super) fn request(&mut self, ticket: u64, request: Request<M>) {
        match request {
            // All nodes must apply changes in the same order, so these go through the log.
            Request::OpenSession => self.queue_proposal(ticket, Action::OpenSession),
            Request::Apply {
                session,
                sequence,
                command,
            } => {
                let action = Action::Apply {
                    session,
                    sequence,
                    command,
                };
                self.queue_proposal(ticket, action);
            }

            Request::Query(query) => self.start_read(ticket, query),
            Request::Snapshot => {
                self.take_snapshot();
                self.reply(ticket, Reply::Done);
            }

            // This variant of Paxos has neither membership changes nor a leader.
            Request::AddNode(_) | Request::RemoveNode(_) => {
                self.refuse(ticket, "the acceptors are fixed");
            }
            Request::Transfer(_) => self.refuse(ticket, "nobody leads"),
        }
    }

    /// Starts a read, which either asks a majority or goes through the log.
    fn start_read(&mut self, ticket: u64, query: M::Query) {
        if self.reads_by_quorum {
            self.start_quorum_read(ticket, query);
        } else {
            // An empty entry gives the read its place in the log.
            self.reads_through_log.insert(ticket, query);
            self.queue_proposal(ticket, Action::Nothing);
        }
    }

    /// Queues a log entry until this node can propose it.
    fn queue_proposal(&mut self, ticket: u64, action: Action<M::Command>) {
        self.entries_to_propose.push(Entry {
            node: self.id,
            ticket,
            action,
        });
    }

    fn refuse(&mut self, ticket: u64, why: &str) {
        self.reply(ticket, Reply::Refused(why.to_owned()));
    }
}
