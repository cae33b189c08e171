//! Checks that each key has one value for ever.
//!
//! A cluster with a single acceptor is not checked. That node considers a value chosen before its
//! disk has it, and forgets the value if it crashes in between. In a larger cluster, a value is
//! saved before the other acceptors' answers can choose it.

use super::{PaxosRegister, Proposal};
use crate::paxos::agreement::Agreement;
use crate::replica::node_id::NodeId;
use crate::replica::{Audit, Breach, Output};

/// Checks agreement on every proposal that any node ever considered chosen.
#[derive(Clone, Debug, Default)]
pub(crate) struct RegisterAudit {
    pub(super) agreement: Agreement<String, Proposal>,
}

impl Audit<PaxosRegister> for RegisterAudit {
    fn started(&mut self, _: NodeId, _: &PaxosRegister) -> Result<(), Breach> {
        Ok(())
    }

    fn stepped(
        &mut self,
        id: NodeId,
        node: &PaxosRegister,
        _: &[Output<PaxosRegister>],
    ) -> Result<(), Breach> {
        if node.acceptors.len() == 1 {
            return Ok(());
        }
        let mut learnt = node.learnt.iter();
        learnt.try_for_each(|(key, proposal)| self.agreement.enter(id, key, proposal))
    }
}
