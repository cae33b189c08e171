//! Leadership handed over on request.

use crate::machine::StateMachine;
use crate::parts::handover::Handover;
use crate::paxos::multi::message::MultiBody;
use crate::paxos::multi::{Ballot, MultiPaxos};
use crate::replica::Reply;
use crate::replica::node_id::NodeId;

impl<M: StateMachine> MultiPaxos<M> {
    pub(in crate::paxos::multi) fn transfer(&mut self, ticket: u64, to: NodeId) {
        if to == self.id {
            return self.reply(ticket, Reply::Done);
        }
        if !self.state.members.contains(&to) {
            return self.reply(ticket, Reply::Refused(format!("{to} is no member")));
        }
        let deadline = self.now + self.settings.election.end;
        self.handover = Some(Handover::new(to, ticket, deadline));
    }

    /// Tells the successor to campaign as soon as its log has caught up.
    pub(in crate::paxos::multi) fn advance_handover(&mut self) {
        let Some(handover) = self.handover.filter(|handover| !handover.told) else {
            return;
        };
        let Some(leadership) = self.leadership() else {
            return;
        };
        let ballot = leadership.ballot;
        let successor = leadership.followers.get(&handover.to);
        if successor.is_none_or(|successor| successor.matched < leadership.last) {
            return;
        }
        self.handover = Some(Handover {
            told: true,
            ..handover
        });
        self.send(handover.to, MultiBody::Campaign(ballot));
    }

    pub(in crate::paxos::multi) fn on_campaign(&mut self, from: NodeId, ballot: Ballot) {
        let is_current = ballot >= self.promised && self.leader == Some(from);
        if is_current && self.is_member() && !self.is_leader() {
            self.campaign(true);
        }
    }

    /// Answers a pending handover request, now that `leader` leads.
    pub(in crate::paxos::multi) fn conclude_handover(&mut self, leader: NodeId) {
        let Some(handover) = self.handover.take() else {
            return;
        };
        self.reply(handover.ticket, handover.concluded(leader));
    }

    pub(in crate::paxos::multi) fn tick_handover(&mut self) {
        let now = self.now;
        let Some(handover) = self.handover.take_if(|handover| handover.deadline <= now) else {
            return;
        };
        self.reply(handover.ticket, handover.late(self.is_leader()));
    }
}
