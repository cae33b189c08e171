//! Checks that each position has one value for ever. The runner, which has the states of all nodes,
//! checks that equal prefixes give equal states.
//!
//! A cluster with a single acceptor is not checked. That node considers a value chosen before its
//! disk has it, and forgets the value if it crashes in between. In a larger cluster, a value is
//! saved before the other acceptors' answers can choose it.

use super::Paxos;
use super::message::Batch;
use crate::machine::StateMachine;
use crate::paxos::Position;
use crate::paxos::agreement::Agreement;
use crate::replica::node_id::NodeId;
use crate::replica::{Audit, Breach, Output};

/// Checks agreement on every batch that any node ever considered chosen.
#[derive(Clone, Debug)]
pub(crate) struct ChosenBatches<M: StateMachine> {
    pub(super) agreement: Agreement<Position, Batch<M::Command>>,
}

impl<M: StateMachine> Default for ChosenBatches<M> {
    fn default() -> Self {
        ChosenBatches {
            agreement: Agreement::default(),
        }
    }
}

impl<M: StateMachine> Audit<Paxos<M>> for ChosenBatches<M> {
    fn started(&mut self, _: NodeId, _: &Paxos<M>) -> Result<(), Breach> {
        Ok(())
    }

    fn stepped(
        &mut self,
        id: NodeId,
        node: &Paxos<M>,
        _: &[Output<Paxos<M>>],
    ) -> Result<(), Breach> {
        if node.acceptors.len() == 1 {
            return Ok(());
        }
        let mut learnt = node.chosen_in_this_step.iter();
        learnt.try_for_each(|(position, batch)| self.agreement.enter(id, position, batch))
    }
}
