//! The keys that a plan has and its run does not use.
//!
//! They are not refused, because one scenario may serve several labs and workloads.

use super::row::KeyRow;
use super::rows;
use crate::plan::Plan;
use crate::plan::Scenario;

impl Plan {
    /// A sentence about each key of this plan's `scenario` that has no effect in its lab.
    pub fn keys_of_other_labs(&self, scenario: &Scenario) -> Vec<String> {
        let written = scenario.virtual_lab.clone().unwrap_or_default();
        let place = format!("in the {} lab", self.lab_kind());
        let ignored = rows().filter(|row| (row.ignored_by_lab)(self, &written));
        ignored.map(|row| sentence(row, &place)).collect()
    }

    /// A sentence about each key that has no effect with this plan's workload.
    pub fn keys_of_other_workloads(&self) -> Vec<String> {
        let about = |row: &KeyRow| Some(sentence(row, &(row.ignored_by_workload)(self)?));
        rows().filter_map(about).collect()
    }
}

pub(super) fn workload(plan: &Plan) -> String {
    format!("with the workload {}", plan.workload.name.name())
}

pub(super) fn value_size(plan: &Plan) -> Option<String> {
    let place = "without `write` or `cas` of a map or register, or with [system.check]";
    (plan.keys.value_size > Some(0) && !plan.writes_plain_values()).then(|| place.to_owned())
}

pub(super) fn take_away(plan: &Plan) -> Option<String> {
    let way = plan.keys.findings.take_away?;
    let is_ignored = way.kind().is_some() && !plan.can_take_away();
    let place = "with fewer than 3 or more than 7 nodes, listed calls, a workload program, \
                 `updates_until` or `findings.stall = false`";
    (is_ignored && !plan.lab_kind().is_simulated()).then(|| place.to_owned())
}

fn sentence(row: &KeyRow, place: &str) -> String {
    let name = row.name;
    let prefix = format!("{name}.");
    if rows().any(|other| other.name.starts_with(&prefix)) {
        format!("[{name}] has no effect {place}")
    } else {
        format!("{name} has no effect {place}")
    }
}
