//! A plan's `[tempo]`: how the lengths of its faults follow the system in a real-time run.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use testimony_core::Function;

use crate::fault::{Fault, FaultKind, PlannedInjection};
use crate::plan::Plan;
use crate::plan::PlanError;
use crate::scenario::Description;

/// The table `[tempo]`. Without it, every fault lasts as long as it was planned.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Tempo {
    /// Whether cuts, kills and pauses are made long enough for the system's failover.
    pub measured: bool,
    /// The condition that each kind of fault awaits before it ends.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub until: BTreeMap<FaultKind, Until>,
}

/// The condition that a fault awaits after its planned duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Until {
    /// Another node leads, if the fault took the leader away from a majority.
    NewLeader,
    /// The nodes that overlapping faults took down are back.
    NodeBack,
    /// A connected majority completes an update, or has broken the plan's `require_progress`.
    Progress,
}

impl Tempo {
    /// Whether the length of this injection follows the measured failover.
    pub(crate) fn measures(&self, injection: &PlannedInjection) -> bool {
        self.measured && Tempo::can_prolong(injection)
    }

    /// Whether this injection is a cut, a kill or a pause that may last longer than planned.
    pub(crate) fn can_prolong(injection: &PlannedInjection) -> bool {
        use FaultKind::{Flapping, KillNewLeader, KillVoter, RollingRestart, RollingUpgrade};
        // Series are never prolonged: they test faults that come faster than elections.
        let is_series = matches!(
            injection.kind,
            Flapping | RollingRestart | RollingUpgrade | KillVoter | KillNewLeader
        );
        let interrupts = matches!(
            injection.fault,
            Fault::Partition { .. }
                | Fault::OneWay { .. }
                | Fault::Ring { .. }
                | Fault::Kill { .. }
                | Fault::Pause { .. }
        );
        interrupts && !is_series
    }
}

impl Plan {
    /// Lets drawn faults of the default lengths follow the failover of a user's system. The other
    /// targets have profiles whose lengths fit their time-outs.
    pub(in crate::plan) fn measure_tempo(&mut self) {
        let tempo = Tempo {
            measured: true,
            ..Tempo::default()
        };
        let is_led = self.system.as_ref().is_some_and(Description::is_led);
        if is_led
            && self
                .injections
                .iter()
                .any(|injection| tempo.measures(injection))
        {
            self.keys.tempo = self.keys.tempo.take().or(Some(tempo));
        }
    }

    /// Whether the clients can stop updating, and still show that the nodes serve.
    pub(crate) fn can_only_read(&self) -> bool {
        let workload = &self.workload;
        let has_reads = workload.name.watch() == Function::Read && workload.mix.read > 0;
        has_reads
            && !workload.name.is_transactional()
            && self.script.is_none()
            && self.keys.own_test.workload.is_none()
    }

    /// Refuses an `updates_until` that would leave the clients nothing to call.
    pub(in crate::plan) fn check_updates_until(&self) -> Result<(), PlanError> {
        if self.keys.updates_until.is_none() || self.can_only_read() {
            Ok(())
        } else {
            Err(PlanError::Own(
                "`updates_until` needs a drawn workload with the operation `read`: remove it, or \
                 choose a workload such as `kv`"
                    .to_owned(),
            ))
        }
    }

    /// Refuses a `[tempo]` that could have no effect.
    pub(in crate::plan) fn check_tempo(&self, is_leaderless: bool) -> Result<(), PlanError> {
        let Some(tempo) = self
            .keys
            .tempo
            .as_ref()
            .filter(|tempo| **tempo != Tempo::default())
        else {
            return Ok(());
        };
        let needs_leader =
            tempo.measured || tempo.until.values().any(|until| *until == Until::NewLeader);
        let needs_progress = tempo.until.values().any(|until| *until == Until::Progress);
        let problem = if self.lab_kind().is_simulated() {
            "a simulation keeps the times of its plan: remove [tempo], or use another lab"
        } else if needs_leader && is_leaderless {
            "[tempo] waits for a new leader, but no node says that it leads: describe \
             [system.leader], or set `nemesis.duration` instead"
        } else if needs_progress && self.keys.require_progress.is_none() {
            "[tempo] waits for progress, but the scenario does not say for how long: set \
             `require_progress`"
        } else {
            return Ok(());
        };
        Err(PlanError::Own(problem.to_owned()))
    }
}
