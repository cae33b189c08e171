//! Restarts the nodes that have outlived a failed write. Until then such a node answers from its
//! memory, and no answer can show what its files lack.
//!
//! A restart soon after the fault finds the updates that it has lost before others replace them. A
//! late one leaves time for the bugs of a process that goes on after an error. So a node is
//! restarted after every second fault, and at the end of the run.

use std::time::Duration;

use super::{Injection, Injections};
use crate::cluster::node::NodeName;
use crate::conductor::Conductor;
use crate::fault::action::Action;
use crate::fault::{Fault, FaultKind, PlannedInjection, Selector};

/// A node that has outlived so many faults is restarted at once.
const OUTLIVED_MAX: u32 = 2;

impl Conductor {
    /// Counts a fault that was healed just now against the nodes that have outlived it, or forgets
    /// the nodes that it has restarted.
    pub(in crate::conductor) fn follow_failed_writes(&mut self, id: u64) {
        let injections = &mut self.injections;
        let Some(healed) = injections.list.iter().find(|one| one.planned.id == id) else {
            return;
        };
        let (Some(action), true) = (healed.action.clone(), healed.verified) else {
            return;
        };
        if action.restarts() || healed.planned.kind.is_among(&injections.needs_restart) {
            let restarted = injections.taken_down(healed.planned.kind, &action);
            injections
                .outlived_writes
                .retain(|node, _| !restarted.contains(node));
            return;
        }
        let fails_writes = matches!(action, Action::FailWrites { .. } | Action::FillDisk { .. });
        if !fails_writes || !injections.has_real_servers() {
            return;
        }

        for node in action.lives() {
            let outlived = injections.outlived_writes.entry(node.clone()).or_default();
            *outlived += 1;
            // A restart would cure a node that no longer writes, before it is found to stall.
            let has_gone_on = self.monitor.has_gone_on_after_disk(node);
            if self.monitor.has_ended_since_broken_disk(node) {
                injections.outlived_writes.remove(node);
            } else if *outlived >= OUTLIVED_MAX && has_gone_on && !injections.closing {
                injections.add_restart(node.clone());
            }
        }
    }

    /// Once every node has served after the faults, restarts one that has outlived a failed write.
    /// Returns whether there was one.
    pub(in crate::conductor) fn restart_after_failed_writes(&mut self) -> bool {
        if self.summary.interrupted || self.monitor.is_decided() {
            return false;
        }
        while let Some((node, _)) = self.injections.outlived_writes.pop_first() {
            if !self.monitor.has_ended_since_broken_disk(&node) && !self.injections.is_lost(&node) {
                self.injections.add_restart(node);
                return true;
            }
        }
        false
    }
}

impl Injections {
    /// Adds a kill of the node to the schedule, which is due now and is healed at once.
    fn add_restart(&mut self, node: NodeName) {
        let Some(at) = self.schedule_position() else {
            return;
        };
        let planned = PlannedInjection {
            id: self.strikes.next_id(),
            at: Duration::ZERO,
            duration: Duration::ZERO,
            kind: FaultKind::KillOne,
            fault: Fault::Kill {
                nodes: vec![Selector::Node(node)],
            },
        };
        self.counts.entry(planned.kind).or_default().planned += 1;
        self.list.push(Injection::waiting(planned, at));
        self.allow_lag(self.verify_timeout);
    }
}
