//! The faults that restart nodes. They wait for a node that has stopped serving, and the run waits
//! for a restart that takes far longer than the first start, as one with a long log does.

use std::collections::BTreeSet;

use super::{Injection, Injections, State};
use crate::cluster::node::NodeName;
use crate::fault::action::Action;
use crate::fault::{Fault, FaultKind, Lane, PlannedInjection};
use crate::finding::Restarts;
use crate::plan::CALL_GRACE;
use crate::units::nanos::Nanos;

impl Injection {
    /// The number of attempts to heal the fault, except those that only waited for a slow restart.
    pub(super) fn failed_heals(&self) -> u32 {
        self.heals - self.excused_heals
    }
}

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
                    && injection.struck.is_none()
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

    /// An attempt to heal has failed. It does not count if it only ran out of time while it waited
    /// for a restart, and the patience is not used up.
    pub(super) fn excuse_slow_restart(&mut self, index: usize, now: Nanos) {
        let injection = &mut self.list[index];
        let timed_out =
            matches!(injection.state, State::Healing(until) if until <= now + CALL_GRACE);
        let restarts = injection.action.as_ref().is_some_and(Action::restarts)
            || injection.planned.kind.is_among(&self.needs_restart);
        let waited = self.verify_timeout.saturating_mul(injection.heals);
        if timed_out && injection.verified && restarts && waited <= self.restart_patience {
            injection.excused_heals += 1;
            self.allow_lag(self.verify_timeout + CALL_GRACE);
        }
    }

    /// Whether the heal of a fault still waits for a slow restart.
    pub(in crate::conductor) fn awaits_restart(&self) -> bool {
        let awaits =
            |injection: &Injection| injection.excused_heals > 0 && injection.state != State::Over;
        !self.restart_patience.is_zero() && self.list.iter().any(awaits)
    }
}
