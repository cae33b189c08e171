//! The keys that a plan has and its run does not use.
//!
//! They are not refused, because one scenario may serve several labs and workloads.

use super::RunSpec;
use super::keys::ScenarioKeys;
use crate::{Draft, NodeSource, WorkloadKind};

impl RunSpec {
    /// A sentence about each key of this plan's `draft` that has no effect in its lab.
    pub fn keys_of_other_labs(&self, draft: &Draft) -> Vec<String> {
        let lab = self.lab_kind();
        let keys = &self.keys;
        let usual = ScenarioKeys::default();
        let has_programs = !lab.is_simulated() && lab.row().nodes != NodeSource::Running;
        let found = &keys.findings;
        let usual_found = &usual.findings;
        let is_virtual = lab.row().has_interleavings;
        let is_unprivileged = self.description().is_some_and(|system| system.unprivileged);
        let unused = [
            ("system.unprivileged", !has_programs && is_unprivileged),
            (
                "value_size",
                keys.value_size.is_some() && !self.calls_servers(),
            ),
            (
                "kill_children",
                keys.kill_children == Some(false) && !self.can_spare_children(),
            ),
            ("[sim]", !lab.is_simulated() && keys.sim != usual.sim),
            (
                "[virtual]",
                !is_virtual && draft.virtual_lab() != self.virtual_lab,
            ),
            (
                "findings.patience",
                lab.is_simulated() && found.patience.is_some(),
            ),
            (
                "findings.panic",
                !has_programs && found.panic != usual_found.panic,
            ),
            (
                "findings.expected_exits",
                !has_programs && !found.expected_exits.is_empty(),
            ),
            ("findings.log", !has_programs && !found.log.is_empty()),
            (
                "[system.faults]",
                lab.is_simulated() && !keys.own_test.faults.is_empty(),
            ),
        ];
        sentences(&unused, &format!("in the {lab} lab"))
    }

    /// A sentence about each key that has no effect with this plan's workload.
    pub fn keys_of_other_workloads(&self) -> Vec<String> {
        let workload = &self.workload;
        let name = self.workload.name;
        let is_limited = self.keys.max_txn_length.is_some();
        let unused = [
            ("max_txn_length", is_limited && !name.is_transactional()),
            (
                "workload.offsets",
                workload.offsets > 0 && name != WorkloadKind::Log,
            ),
        ];
        let mut all = sentences(&unused, &format!("with the workload {}", name.name()));
        let is_unpadded = self.keys.value_size.is_some() && !self.writes_plain_values();
        let place = "without `write` or `cas` of a map or register, or with [system.check]";
        all.extend(sentences(&[("value_size", is_unpadded)], place));
        all
    }
}

fn sentences(keys: &[(&str, bool)], place: &str) -> Vec<String> {
    let unused = keys.iter().filter(|(_, is_unused)| *is_unused);
    Vec::from_iter(unused.map(|(key, _)| format!("{key} has no effect {place}")))
}
