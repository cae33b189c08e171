//! Leadership handed over on request.

use crate::machine::StateMachine;
use crate::parts::handover::Handover;
use crate::replica::Reply;
use crate::replica::node_id::NodeId;
use crate::tikv_raft::TikvRaft;

impl<M: StateMachine> TikvRaft<M> {
    pub(in crate::tikv_raft) fn transfer(&mut self, ticket: u64, to: NodeId) {
        if to == self.id {
            return self.reply(ticket, Reply::Done);
        }
        if !self.is_voter(to) {
            return self.reply(ticket, Reply::Refused(format!("{to} is no member")));
        }
        let deadline = self.elapsed_ticks + self.node.raft.election_timeout() as u64;
        self.handover = Some(Handover::new(to, ticket, deadline));
        self.node.transfer_leader(to.0);
    }

    pub(in crate::tikv_raft) fn note_successor_told(&mut self) {
        if let Some(handover) = &mut self.handover {
            handover.told = true;
        }
    }

    /// Answers the request for a transfer once another node leads.
    pub(in crate::tikv_raft) fn conclude_handover(&mut self) {
        let own = self.id;
        let Some(leader) = self.leader().filter(|leader| *leader != own) else {
            return;
        };
        if let Some(handover) = self.handover.take() {
            self.reply(handover.ticket, handover.concluded(leader));
        }
    }

    pub(in crate::tikv_raft) fn tick_handover(&mut self) {
        let now = self.elapsed_ticks;
        let Some(handover) = self.handover.take_if(|handover| handover.deadline <= now) else {
            return;
        };
        self.reply(handover.ticket, handover.late(self.is_leader()));
    }
}
