//! Changes of the members; `multi.rs` says why they are safe.

use std::collections::BTreeSet;

use crate::machine::StateMachine;
use crate::paxos::multi::message::{Accept, MultiBody};
use crate::paxos::multi::{Action, MultiPaxos};
use crate::replica::node_id::NodeId;
use crate::replica::{Note, Reply};

impl<M: StateMachine> MultiPaxos<M> {
    pub(in crate::paxos::multi) fn add_node(&mut self, ticket: u64, id: NodeId) {
        let mut members = self.state.members.clone();
        members.insert(id);
        self.change_members(ticket, members);
    }

    pub(in crate::paxos::multi) fn remove_node(&mut self, ticket: u64, id: NodeId) {
        let mut members = self.state.members.clone();
        members.remove(&id);
        self.change_members(ticket, members);
    }

    fn change_members(&mut self, ticket: u64, members: BTreeSet<NodeId>) {
        if members.is_empty() {
            let why = "the last member cannot be removed".to_owned();
            return self.reply(ticket, Reply::Refused(why));
        }
        if members == self.state.members {
            return self.reply(ticket, Reply::Done);
        }
        let after = self.state.changes;
        self.order_action(ticket, Action::Change { after, members });
    }

    /// The members have changed, so the promises that this node has are of the wrong ones for what
    /// comes. All former members, a removed one too, hear that the change is chosen. Then the new
    /// ones are asked.
    pub(in crate::paxos::multi) fn go_on_among_new_members(&mut self) {
        let names: Vec<String> = self.state.members.iter().map(NodeId::to_string).collect();
        let says = format!("counts as members {}", names.join(", "));
        self.tell(Note::Says(says));
        let Some(office) = self.office() else { return };
        let (ballot, beat) = (office.ballot, office.beat);
        let followers: Vec<NodeId> = office.followers.keys().copied().collect();
        for to in followers {
            let accept = Accept {
                ballot,
                first: self.commit + 1,
                actions: Vec::new(),
                commit: self.commit,
                beat,
            };
            self.send(to, MultiBody::Accept(accept));
        }
        self.step_down(None);
        if self.is_member() {
            self.campaign(true);
        }
    }
}
