//! Changes of the members, one node at a time.

use raft::prelude::{ConfChange, ConfChangeType};

use crate::machine::StateMachine;
use crate::replica::Reply;
use crate::replica::node_id::NodeId;
use crate::tikv_raft::TikvRaft;

impl<M: StateMachine> TikvRaft<M> {
    pub(in crate::tikv_raft) fn add_node(&mut self, ticket: u64, id: NodeId) {
        if self.is_voter(id) {
            return self.reply(ticket, Reply::Done);
        }
        self.propose_change(ticket, ConfChangeType::AddNode, id);
    }

    pub(in crate::tikv_raft) fn remove_node(&mut self, ticket: u64, id: NodeId) {
        if !self.is_voter(id) {
            return self.reply(ticket, Reply::Done);
        }
        if self.voters().count() == 1 {
            let why = "the last member cannot be removed".to_owned();
            return self.reply(ticket, Reply::Refused(why));
        }
        self.propose_change(ticket, ConfChangeType::RemoveNode, id);
    }

    /// The crate would put an empty entry in the place of a change that comes too early.
    fn propose_change(&mut self, ticket: u64, kind: ConfChangeType, id: NodeId) {
        if self.node.raft.has_pending_conf() {
            let why = "the last change of the members may not be applied yet: try again".to_owned();
            return self.reply(ticket, Reply::Refused(why));
        }
        let mut change = ConfChange::default();
        change.set_change_type(kind);
        change.node_id = id.0;
        let proposed = self.node.propose_conf_change(Vec::new(), change);
        self.wait_for_entry(ticket, proposed);
    }

    /// The current voters.
    pub(in crate::tikv_raft) fn voters(&self) -> impl Iterator<Item = NodeId> {
        self.members.voters.iter().copied().map(NodeId)
    }

    pub(in crate::tikv_raft) fn is_voter(&self, id: NodeId) -> bool {
        self.members.voters.contains(&id.0)
    }
}
