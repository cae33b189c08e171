//! Restarts the nodes that have outlived a failed write. Until then such a node answers from its
//! memory, and no answer can show what its files lack.
//!
//! The lab kills a node during every second such fault, before other updates replace the lost ones.
//! This restart comes last, so that it hides no stall and no late crash.

use std::time::Duration;

use super::{Injection, Injections};
use crate::cluster::node::NodeName;
use crate::conductor::Conductor;
use crate::fault::action::Action;
use crate::fault::{Fault, FaultKind, PlannedInjection, Selector};

impl Conductor {
    /// Notes the nodes whose writes a healed fault has failed, or forgets those that it restarted.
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
                .retain(|node| !restarted.contains(node));
            return;
        }
        let fails_writes = matches!(action, Action::FailWrites { .. } | Action::FillDisk { .. });
        if fails_writes && injections.has_real_servers() {
            injections
                .outlived_writes
                .extend(action.lives().into_iter().cloned());
        }
    }

    /// Once every node has served after the faults, restarts one that has outlived a failed write.
    /// Returns whether there was one.
    pub(in crate::conductor) fn restart_after_failed_writes(&mut self) -> bool {
        if self.summary.interrupted || self.monitor.is_decided() {
            return false;
        }
        while let Some(node) = self.injections.outlived_writes.pop_first() {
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
