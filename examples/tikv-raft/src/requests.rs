//! Updates and changes of members go through the log, and queries through ReadIndex.
//!
//! Each function that takes a request returns its reply if that is known at once. A request that
//! the crate loses later gets none.

use raft::prelude::ConfChangeType::{AddLearnerNode, AddNode, RemoveNode};
use raft::prelude::{ConfChangeSingle, ConfChangeType, ConfChangeV2};
use testimony::audit::MemberChange;
use testimony::protocol::*;

use crate::{Node, Outputs};

type Early = Option<Reply<Store>>;

/// The crate changes its voters when an entry is applied. So if one of two voters leaves, the other
/// may never learn that the change is committed, and then no node can be elected.
const VOTERS_MIN: usize = 2;

/// The crate carries a context with each proposal and each read. Here it is the ticket.
fn context_of(ticket: u64) -> Vec<u8> {
    ticket.to_be_bytes().to_vec()
}

pub fn ticket_of(context: &[u8]) -> Option<u64> {
    context.try_into().ok().map(u64::from_be_bytes)
}

impl Node {
    pub(crate) fn serve(&mut self, ticket: u64, call: Request<Store>, out: &mut Outputs) -> Early {
        let View { role, leader, .. } = self.view();
        let forwards_reads = self.settings.follower_reads && leader.is_some();
        match call {
            Request::Snapshot => {
                self.compact(out);
                Some(Reply::Done)
            }
            Request::Query(query) if role == Role::Leader || forwards_reads => {
                self.queries.insert(ticket, query);
                self.raw.read_index(context_of(ticket));
                None
            }
            _ if role != Role::Leader => Some(Reply::NotLeader { leader }),
            Request::OpenSession => self.propose(ticket, &Update::Open { session: ticket }),
            Request::Apply { session, sequence, command } => {
                self.propose(ticket, &Update::Apply { session, sequence, command })
            }
            Request::AddNode(node) => self.propose_change(ticket, &[(AddNode, node)]),
            Request::RemoveNode(node) => self.propose_change(ticket, &[(RemoveNode, node)]),
            Request::Transfer(to) => {
                self.raw.transfer_leader(to.0);
                Some(Reply::Done)
            }
            Request::Query(_) => unreachable!("a leader has taken the query"),
        }
    }

    pub(crate) fn serve_change(&mut self, ticket: u64, change: MemberChange) -> Early {
        let View { role, leader, .. } = self.view();
        match change {
            _ if role != Role::Leader => Some(Reply::NotLeader { leader }),
            MemberChange::MakeLearner(node) => {
                self.propose_change(ticket, &[(AddLearnerNode, node)])
            }
            MemberChange::Swap { add, remove } => {
                self.propose_change(ticket, &[(AddNode, add), (RemoveNode, remove)])
            }
            _ => Some(Reply::Refused("the adapter has no such change".to_owned())),
        }
    }

    pub(crate) fn answer_reads(&mut self, outputs: &mut Outputs) {
        for read in self.reads.extract_if(.., |read| read.index <= self.applied) {
            let ticket = ticket_of(&read.request_ctx).expect("`serve` wrote it");
            if let Some(query) = self.queries.remove(&ticket) {
                outputs.push(Output::Reply { ticket, reply: self.ledger.query(&query) });
            }
        }
    }

    fn propose(&mut self, ticket: u64, update: &Update<store::Command>) -> Early {
        let data = serde_json::to_vec(update).expect("an update is plain data");
        let proposed = self.raw.propose(context_of(ticket), data);
        self.await_entry(ticket, proposed)
    }

    /// The crate makes several changes in one through a joint configuration, and leaves that
    /// itself.
    fn propose_change(&mut self, ticket: u64, changes: &[(ConfChangeType, NodeId)]) -> Early {
        let members = self.raw.raft.prs().conf().to_conf_state();
        if self.raw.raft.has_pending_conf() || !members.voters_outgoing.is_empty() {
            return Some(Reply::Refused("another change is under way".to_owned()));
        }

        let mut change = ConfChangeV2::default();
        for &(change_type, NodeId(node_id)) in changes {
            let takes_a_voter = change_type != AddNode && members.voters.contains(&node_id);
            if takes_a_voter && members.voters.len() <= VOTERS_MIN {
                return Some(Reply::Refused("the cluster has too few voters".to_owned()));
            }
            change.changes.push(ConfChangeSingle { change_type, node_id, ..Default::default() });
        }

        let proposed = self.raw.propose_conf_change(context_of(ticket), change);
        self.await_entry(ticket, proposed)
    }

    fn await_entry(&mut self, ticket: u64, proposed: raft::Result<()>) -> Early {
        if let Err(error) = proposed {
            return Some(Reply::Refused(error.to_string()));
        }
        self.proposed.insert(ticket);
        None
    }
}
