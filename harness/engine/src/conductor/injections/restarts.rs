//! The faults that restart nodes. They wait for a node that has stopped serving.

use std::collections::BTreeSet;

use super::{Injections, State};
use crate::cluster::node::NodeName;
use crate::fault::action::Action;
use crate::fault::{Fault, FaultKind, Lane, PlannedInjection};
use crate::finding::Restarts;
use crate::units::nanos::Nanos;

impl Injections {
    /// Whether the fault or its heal may give a node a new process. A user's command may.
    pub(super) fn may_restart(&self, planned: &PlannedInjection) -> bool {
        let only_stops = matches!(planned.fault, Fault::Pause { .. } | Fault::Starve { .. });
        let is_of_processes = matches!(planned.kind.row().lane, Lane::Life | Lane::Command);
        (is_of_processes && !only_stops) || planned.kind.is_among(&self.needs_restart)
    }

    /// Whether a planned restart is due, and has to wait for a node that has stopped serving.
    pub(in crate::conductor) fn holds_restart(&self, now: Nanos) -> bool {
        self.allowed_restarts != Restarts::Any
            && self.list.iter().any(|injection| {
                injection.state == State::Waiting
                    && injection.is_planned()
                    && self.is_due(injection, now)
                    && self.may_restart(&injection.planned)
            })
    }

    /// The nodes that a fault or its heal takes out of service.
    pub(super) fn taken_down<'a>(
        &self,
        kind: FaultKind,
        action: &'a Action,
    ) -> BTreeSet<&'a NodeName> {
        if self.has_real_servers() && kind.is_among(&self.needs_restart) {
            action.touched()
        } else {
            action.lives()
        }
    }
}
