//! The controls of a stall. The nodes are accused only if they have kept up with the run's load,
//! and if the services that they need still answer.

use std::time::Duration;

use super::Monitor;
use crate::finding::record::Finding;
use crate::proof::Excuse;
use crate::units::nanos::Nanos;

/// The services are asked once the run has waited this long after the last heal.
const ASK_AFTER: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Default)]
pub(super) struct Controls {
    is_overloaded: bool,
    /// When a service last failed to answer.
    service_failed_at: Option<Nanos>,
}

impl Monitor {
    /// Notes whether the run's own calls may be what keeps the nodes from answering.
    pub(crate) fn set_overloaded(&mut self, is_overloaded: bool) {
        self.controls.is_overloaded = is_overloaded;
    }

    /// Whether the run waits for its nodes, so that the lab has to ask their services too.
    pub fn asks_services(&self, now: Nanos) -> bool {
        let is_late = self
            .healed_at()
            .is_some_and(|heal| now.since(heal) >= ASK_AFTER);
        let is_waiting = is_late
            || !self.suspects().is_empty()
            || self
                .outage
                .as_ref()
                .is_some_and(|outage| outage.is_long(now));
        is_waiting && !self.was_service_disturbed(now)
    }

    /// A service that was asked at `asked_at` has not answered.
    pub fn service_failed(&mut self, asked_at: Nanos, now: Nanos) {
        if !self.was_service_disturbed(asked_at) {
            self.controls.service_failed_at = Some(now);
            self.end.observations.has_silent_service |= self.recovery.is_some();
        }
    }

    pub(super) fn was_service_disturbed(&self, since: Nanos) -> bool {
        self.faults
            .since(since)
            .any(|action| self.faults.declared.hits_service(action))
    }

    /// Names the control that a stall lacks, or else what its scenario may lack.
    pub(super) fn controlled(&self, mut stall: Finding) -> Finding {
        let failed_at = self.controls.service_failed_at;
        if failed_at.is_some_and(|time| stall.time.since(time) <= self.limit() / 2) {
            return stall.with_excuse(Excuse::SilentService);
        }
        if self.controls.is_overloaded {
            return stall.with_excuse(Excuse::Overloaded);
        }

        let broken = &self.faults.disks_broken_at;
        let has_met_broken_disk = broken
            .keys()
            .any(|node| stall.nodes.is_empty() || stall.nodes.contains(node));
        if has_met_broken_disk && self.rules.needs_restart.is_empty() {
            let hint =
                "a disk had failed; if a node needs a restart then, set `findings.needs_restart`";
            stall.lines.push(hint.to_owned());
        }
        stall
    }
}
