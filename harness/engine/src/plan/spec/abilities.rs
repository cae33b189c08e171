//! Says which of the keys for real servers a plan's lab, system and workload can obey.

use testimony_core::Model;

use super::RunSpec;
use crate::fault::FaultKind;
use crate::labs::{Capability, NodeSource};

impl RunSpec {
    /// Whether `value_size` has an effect. A user's server may still refuse such values, which its
    /// run finds out before the first call.
    pub fn takes_large_values(&self) -> bool {
        self.calls_servers() && self.writes_plain_values()
    }

    /// Whether `kill_children = false` has an effect. A container ends with its main process.
    pub fn can_spare_children(&self) -> bool {
        self.lab_kind().row().nodes == NodeSource::Started
    }

    /// Whether the lab can hold a node's disk calls back, as triggers on `before` and the fault
    /// `fail-call` need.
    pub fn can_hold_calls(&self) -> bool {
        self.lab_kind().can(Capability::Disks) && !self.lab_kind().is_simulated()
    }

    /// Whether a trigger can wait for a sync. The lab sees syncs in the same way as it slows them.
    pub(crate) fn sees_syncs(&self) -> bool {
        self.lab_kind().can(Capability::Disks) && !self.keys.left_out.contains(&FaultKind::SlowDisk)
    }

    /// Whether the lab starts the nodes as programs, and so sees their output and their exits.
    pub(in crate::plan) fn starts_programs(&self) -> bool {
        !matches!(
            self.lab_kind().row().nodes,
            NodeSource::Simulated | NodeSource::Running
        )
    }

    pub(in crate::plan) fn calls_servers(&self) -> bool {
        !matches!(
            self.lab_kind().row().nodes,
            NodeSource::Simulated | NodeSource::Stdio
        )
    }

    /// Whether the workload writes values that can be padded. The user's own workload or check
    /// rules that out, because it would see values that the history does not have.
    pub(in crate::plan) fn writes_plain_values(&self) -> bool {
        let mix = &self.workload.mix;
        let own = &self.keys.own_test;
        matches!(
            self.model(),
            Model::Kv | Model::Register | Model::CasRegister
        ) && (mix.write > 0 || mix.cas > 0)
            && own.workload.is_none()
            && own.check.is_none()
    }
}
