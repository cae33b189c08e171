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

    /// Steps down after a change of the members, because this leader's promises came from the old
    /// ones. It first tells all of those, also a removed one, that the change is chosen. If it is
    /// still a member, it then campaigns among the new ones.
    pub(in crate::paxos::multi) fn step_down_after_member_change(&mut self) {
        let names: Vec<String> = self.state.members.iter().map(NodeId::to_string).collect();
        let says = format!("counts as members {}", names.join(", "));
        self.emit_note(Note::Says(says));
        let Some(leadership) = self.leadership() else {
            return;
        };
        let ballot = leadership.ballot;
        let beat = leadership.beat;
        let followers: Vec<NodeId> = leadership.followers.keys().copied().collect();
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
