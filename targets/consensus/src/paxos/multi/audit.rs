//! Checks that each position has one action for ever, for a runner that shows its audit no disks.
//!
//! The choices of a cluster of one or two are left out. A sole member chooses in the step in which
//! it proposes, even a second member, and forgets the choice if it crashes before the save.

use std::collections::BTreeMap;

use super::MultiPaxos;
use crate::machine::StateMachine;
use crate::paxos::agreement::Agreement;
use crate::paxos::{Action, Position};
use crate::replica::node_id::NodeId;
use crate::replica::{Audit, Breach, Output};

/// Checks agreement on every action that any node ever considered chosen. The simulator uses the
/// stricter [`LogAudit`](crate::audit::LogAudit).
#[derive(Clone, Debug)]
pub struct MultiAudit<M: StateMachine> {
    agreement: Agreement<Position, Action<M::Command>>,
    /// The last chosen position of each node after its previous step.
    commits: BTreeMap<NodeId, Position>,
}

impl<M: StateMachine> Default for MultiAudit<M> {
    fn default() -> Self {
        MultiAudit {
            agreement: Agreement::default(),
            commits: BTreeMap::new(),
        }
    }
}

impl<M: StateMachine> Audit<MultiPaxos<M>> for MultiAudit<M> {
    fn started(&mut self, id: NodeId, node: &MultiPaxos<M>) -> Result<(), Breach> {
        self.commits.insert(id, node.commit);
        Ok(())
    }

    fn stepped(
        &mut self,
        id: NodeId,
        node: &MultiPaxos<M>,
        _: &[Output<MultiPaxos<M>>],
    ) -> Result<(), Breach> {
        let before = self.commits.insert(id, node.commit).unwrap_or(0);
        if node.state.members.len() <= 2 || node.commit <= before {
            return Ok(());
        }

        for (position, slot) in node.slots.range(before + 1..=node.commit) {
            self.agreement.enter(id, position, &slot.action)?;
        }
        Ok(())
    }
}
