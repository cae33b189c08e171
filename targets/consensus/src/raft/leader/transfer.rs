//! Leadership handed over on request (dissertation section 3.10).

use crate::machine::StateMachine;
use crate::parts::handover::Handover;
use crate::raft::{Body, Raft, Reply, Term};
use crate::replica::node_id::NodeId;

impl<M: StateMachine> Raft<M> {
    pub(in crate::raft) fn transfer(&mut self, ticket: u64, to: NodeId) {
        if to == self.config.id {
            return self.reply(ticket, Reply::Done);
        }
        if !self.members.voters().contains(&to) {
            return self.reply(ticket, Reply::Refused(format!("{to} is no member")));
        }
        let deadline = self.now + u64::from(self.config.election_ticks.end);
        self.handover = Some(Handover::new(to, ticket, deadline));
    }

    /// Tells the successor to campaign as soon as its log has caught up.
    pub(in crate::raft) fn advance_handover(&mut self) {
        let last = self.log.last().index;
        let Some(Handover {
            to, told: false, ..
        }) = self.handover
        else {
            return;
        };
        let Some(leadership) = self.leadership_mut() else {
            return;
        };
        let has_all = leadership
            .followers
            .get(&to)
            .is_some_and(|follower| follower.matched == last);
        if !has_all {
            return;
        }
        leadership.handed_over = true;
        if let Some(handover) = &mut self.handover {
            handover.told = true;
        }
        self.send(to, Body::TimeoutNow);
    }

    pub(in crate::raft) fn on_timeout_now(&mut self, from: NodeId, term: Term) {
        let is_leader = self.leader.is_none_or(|leader| leader == from);
        if self.observe_term(term) && is_leader && self.is_voter() && !self.is_leader() {
            self.campaign(false, true);
        }
    }

    /// Answers a pending handover request, now that `leader` leads.
    pub(in crate::raft) fn conclude_handover(&mut self, leader: NodeId) {
        let Some(handover) = self.handover.take() else {
            return;
        };
        self.reply(handover.ticket, handover.concluded(leader));
    }

    pub(in crate::raft) fn tick_handover(&mut self) {
        let now = self.now;
        let Some(handover) = self.handover.take_if(|handover| handover.deadline <= now) else {
            return;
        };
        self.reply(handover.ticket, handover.late(self.is_leader()));
    }
}
