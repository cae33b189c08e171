//! Handles the requests of clients and operators in the leaderless log.

use serde::{Deserialize, Serialize};

use super::Paxos;
use crate::machine::StateMachine;
use crate::paxos::Action;
use crate::replica::node_id::NodeId;
use crate::replica::{Reply, Request};

/// A request as the log stores it. The node and the ticket identify it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Entry<C> {
    /// The node that received the request.
    pub node: NodeId,
    /// The ticket of the client's request.
    pub ticket: u64,
    /// The action to apply.
    pub action: Action<C>,
}

impl<M: StateMachine> Paxos<M> {
    /// Handles a client's request, whose reply will carry `ticket`. Most requests become log
    /// entries, which wait in a queue until this node proposes them.
    pub(super) fn request(&mut self, ticket: u64, request: Request<M>) {
        let action = match request {
            Request::OpenSession => Action::OpenSession,
            Request::Apply {
                session,
                sequence,
                command,
            } => Action::Apply {
                session,
                sequence,
                command,
            },
            Request::Query(query) if self.reads_by_quorum => {
                return self.start_quorum_read(ticket, query);
            }
            Request::Query(query) => {
                // An empty entry gives the read its place in the log.
                self.queries.insert(ticket, query);
                Action::Nothing
            }
            Request::AddNode(_) | Request::RemoveNode(_) => {
                return self.refuse(ticket, "the acceptors are fixed");
            }
            Request::Transfer(_) => return self.refuse(ticket, "nobody leads"),
            Request::Snapshot => {
                self.take_snapshot();
                return self.reply(ticket, Reply::Done);
            }
        };

        self.queue.push(Entry {
            node: self.id,
            ticket,
            action,
        });
    }

    fn refuse(&mut self, ticket: u64, why: &str) {
        self.reply(ticket, Reply::Refused(why.to_owned()));
    }
}
