//! Handles the requests of clients and operators with the crate.

pub(super) mod members;
pub(super) mod reads;
pub(super) mod transfer;

use super::{TikvProposal, TikvRaft};
use crate::machine::StateMachine;
use crate::parts::ledger::{LedgerRequest, Update};
use crate::replica::{Reply, Request};

impl<M: StateMachine> TikvRaft<M> {
    pub(super) fn request(&mut self, ticket: u64, request: Request<M>) {
        let may_read = self.is_leader() || self.reads_anywhere;
        match request {
            Request::Snapshot => {
                self.take_snapshot();
                self.reply(ticket, Reply::Done);
            }
            Request::Query(query) if may_read => self.on_query(ticket, query),
            _ if !self.is_leader() => {
                let leader = self.leader();
                self.reply(ticket, Reply::NotLeader { leader });
            }
            request => self.serve_as_leader(ticket, request),
        }
    }

    /// Handles a request on the leader. The crate proposes nothing while leadership is handed over.
    fn serve_as_leader(&mut self, ticket: u64, request: Request<M>) {
        if let Some(handover) = &self.handover {
            let to = handover.to;
            let why = format!("leadership is being handed over to {to}: try again");
            return self.reply(ticket, Reply::Refused(why));
        }
        match request {
            Request::AddNode(id) => self.add_node(ticket, id),
            Request::RemoveNode(id) => self.remove_node(ticket, id),
            Request::Transfer(to) => self.transfer(ticket, to),
            // A session has the number of the entry that opens it.
            request => match LedgerRequest::of(request, self.node.raft.raft_log.last_index() + 1) {
                LedgerRequest::Update(update) => self.propose(ticket, &update),
                LedgerRequest::Query(_) | LedgerRequest::Snapshot | LedgerRequest::Reconfigure => {}
            },
        }
    }

    fn propose(&mut self, ticket: u64, update: &Update<M::Command>) {
        let data = serde_json::to_vec(update).expect("commands have plain keys");
        let proposed = self.node.propose(Vec::new(), data);
        self.wait_for_entry(ticket, proposed);
    }

    /// The ticket of a proposal is answered when it is applied, or when leadership is lost.
    pub(super) fn wait_for_entry(&mut self, ticket: u64, proposed: raft::Result<()>) {
        if let Err(error) = proposed {
            return self.reply(ticket, Reply::Refused(error.to_string()));
        }
        let raft = &self.node.raft;
        let index = raft.raft_log.last_index();
        let term = raft.term;
        self.proposals.insert(index, TikvProposal { term, ticket });
    }
}
