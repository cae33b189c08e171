//! Aims the faults of disks at nodes that write. On a node that keeps no files, such as the front
//! of a store, they would wait in vain for a call to fail.

use std::collections::BTreeSet;

use super::Injections;
use crate::cluster::node::NodeName;
use crate::fault::action::Action;

impl Injections {
    /// Takes the nodes that have never saved anything out of the `action` of the injection at
    /// `index`. If none is left, one that has takes their place.
    pub(super) fn aim_at_saving_nodes(&self, index: usize, action: &mut Action) {
        let (Action::SlowDisk { nodes, .. }
        | Action::FailDisk { nodes }
        | Action::FailWrites { nodes, .. }
        | Action::FillDisk { nodes }
        | Action::LockDisk { nodes }) = action
        else {
            return;
        };
        // A trigger has chosen its node for a reason.
        let injection = &self.list[index];
        if self.saving_nodes.is_empty() || !injection.is_planned() {
            return;
        }

        nodes.retain(|node| self.saving_nodes.contains(node));
        if nodes.is_empty() {
            let turn = usize::try_from(injection.planned.id).unwrap_or(0) % self.saving_nodes.len();
            nodes.extend(self.saving_nodes.iter().nth(turn).cloned());
        }
    }

    pub(in crate::conductor) fn note_saving_nodes(&mut self, nodes: BTreeSet<NodeName>) {
        self.saving_nodes = nodes;
    }
}
