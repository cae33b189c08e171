//! Checks that each position has one action for ever. The runner, which has the states of all
//! nodes, checks that equal prefixes give equal states.
//!
//! The choices of a sole member are left out, even one that adds another member. It chooses in the
//! step in which it proposes, and forgets the choice, which no other node has seen, if it crashes
//! before the save.

use super::MultiPaxos;
use crate::machine::StateMachine;
use crate::paxos::agreement::Agreement;
use crate::paxos::{Action, Position};
use crate::replica::node_id::NodeId;
use crate::replica::{Audit, Breach, Output};

/// Checks agreement on every action that any node ever considered chosen.
#[derive(Clone, Debug)]
pub struct MultiAudit<M: StateMachine> {
    pub(super) agreement: Agreement<Position, Action<M::Command>>,
}

impl<M: StateMachine> Default for MultiAudit<M> {
    fn default() -> Self {
        MultiAudit {
            agreement: Agreement::default(),
        }
    }
}

impl<M: StateMachine> Audit<MultiPaxos<M>> for MultiAudit<M> {
    fn started(&mut self, _: NodeId, _: &MultiPaxos<M>) -> Result<(), Breach> {
        Ok(())
    }

    fn stepped(
        &mut self,
        id: NodeId,
        node: &MultiPaxos<M>,
        _: &[Output<MultiPaxos<M>>],
    ) -> Result<(), Breach> {
        let mut learnt = node.learnt.iter();
        learnt.try_for_each(|(position, action)| self.agreement.enter(id, position, action))
    }
}
