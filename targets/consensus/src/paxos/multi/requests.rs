//! Handles the requests of clients and operators in Multi-Paxos.

use super::{Action, MultiPaxos};
use crate::machine::StateMachine;
use crate::replica::{Reply, Request};

impl<M: StateMachine> MultiPaxos<M> {
    pub(super) fn request(&mut self, ticket: u64, request: Request<M>) {
        let leader = self.leader;
        match request {
            Request::Query(query) => self.on_query(ticket, query),
            Request::Snapshot => {
                self.take_snapshot();
                self.reply(ticket, Reply::Done);
            }
            _ if !self.is_leader() => self.reply(ticket, Reply::NotLeader { leader }),
            request => self.serve_as_leader(ticket, request),
        }
    }

    /// Handles a request that only the leader can serve. `ticket` is the request's id.
    fn serve_as_leader(&mut self, ticket: u64, request: Request<M>) {
        if let Some(reason) = self.reason_to_refuse_requests() {
            return self.reply(ticket, Reply::Refused(reason));
        }

        match request {
            Request::OpenSession => self.order_action(ticket, Action::OpenSession),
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
                self.order_action(ticket, action);
            }
            Request::AddNode(id) => self.add_node(ticket, id),
            Request::RemoveNode(id) => self.remove_node(ticket, id),
            Request::Transfer(successor) => self.transfer(ticket, successor),
            // Any node takes these, so the caller has already handled them.
            Request::Query(_) | Request::Snapshot => {}
        }
    }

    /// Why the leader cannot take requests at the moment, or `None` if it can.
    fn reason_to_refuse_requests(&self) -> Option<String> {
        // The log must stop growing during a handover, so that the successor can catch up.
        if let Some(handover) = &self.handover {
            let successor = handover.to;
            return Some(format!(
                "leadership is being handed over to {successor}: try again"
            ));
        }
        if self.leadership()?.is_changing_members {
            return Some("the members are changing: try again".to_owned());
        }
        None
    }

    /// Proposes an action. Its ticket is answered when it is chosen, or when leadership is lost.
    pub(super) fn order_action(&mut self, ticket: u64, action: Action<M::Command>) {
        let position = self.propose(action);
        if let Some(leadership) = self.leadership_mut() {
            leadership.waiting.insert(position, ticket);
        }
    }
}
