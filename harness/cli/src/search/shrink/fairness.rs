//! Restricts shrinking to plans that the system would pass once its bug is fixed.
//!
//! Each candidate plan is checked twice. Before its run, it must demand no more of the system than
//! the original did. After its run, it must meet every other condition for a pass.

use testimony_engine::Plan;
use testimony_engine::finding::{Finding, FindingKind, Symptom};
use testimony_engine::plan::Until;

use crate::judge::decided_run::proofs::Proofs;

/// A scenario's demand for availability, progress or recovery. It only makes sense under the
/// scenario's own load: if the only call meets a dead node, no system is available.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Requirement {
    Availability,
    Progress,
    Recovery,
}

/// The plan that is being shrunk.
#[derive(Clone)]
pub(super) struct Original {
    plan: Plan,
    /// The requirement that the original run's finding violates, if any.
    violated: Option<Requirement>,
}

impl Original {
    pub(super) fn new(plan: &Plan, finding: Option<&Finding>) -> Self {
        let stall = finding.filter(|finding| finding.kind == FindingKind::Stall);
        let violated = match stall.map(Finding::symptom) {
            Some(Some(Symptom::LowAvailability)) => Some(Requirement::Availability),
            Some(Some(Symptom::NoProgress)) => Some(Requirement::Progress),
            Some(None | Some(Symptom::SlowRecovery | Symptom::IdleWorkload))
                if plan.keys.require_recovery.is_some() =>
            {
                Some(Requirement::Recovery)
            }
            _ => None,
        };
        Original {
            plan: plan.clone(),
            violated,
        }
    }

    /// Prepares a candidate plan: marks it as shrunk, and drops the requirements, such as
    /// availability, that make no sense under its smaller load. `None` if the finding depends on
    /// such a requirement.
    pub(super) fn fit(&self, smaller: &Plan) -> Option<Plan> {
        let mut fitted = smaller.clone();
        fitted.keys.shrunk = true;
        for requirement in [
            Requirement::Availability,
            Requirement::Progress,
            Requirement::Recovery,
        ] {
            let applies = self.is_meant_for(requirement, smaller);
            if self.violated == Some(requirement) {
                if !applies {
                    return None;
                }
            } else if !applies || smaller.script.is_some() {
                // Also drop the requirement if the calls are scripted, since the probe calls after
                // them are not the original load either.
                fitted = without(requirement, fitted);
            }
        }
        Some(fitted)
    }

    /// Whether `smaller` keeps enough of the original's load and duration for `requirement` to be a
    /// fair demand.
    fn is_meant_for(&self, requirement: Requirement, smaller: &Plan) -> bool {
        let original = &self.plan;
        let has_same_load = smaller.script == original.script
            && smaller.clients == original.clients
            && smaller.rate == original.rate;
        let has_same_time = smaller.time == original.time && smaller.warm_up == original.warm_up;
        if requirement == Requirement::Availability {
            // Availability also depends on the time without faults, the nodes and the keys: with
            // less of any, a greater share of the calls fails.
            let has_same_keys = smaller.workload == original.workload;
            has_same_load && has_same_time && has_same_keys && smaller.nodes == original.nodes
        } else {
            has_same_load && (has_same_time || smaller.script.is_none())
        }
    }
}

fn without(requirement: Requirement, mut plan: Plan) -> Plan {
    match requirement {
        Requirement::Availability => plan.keys.require_availability = None,
        Requirement::Progress => {
            plan.keys.require_progress = None;
            if let Some(tempo) = &mut plan.keys.tempo {
                tempo.until.retain(|_, until| *until != Until::Progress);
            }
        }
        Requirement::Recovery => {
            // Drop the requirement, but keep waiting for recovery at least as long as it allowed.
            if let Some(limit) = plan.keys.require_recovery.take() {
                plan.recovery = plan.recovery.max(limit);
            }
        }
    }
    plan
}

/// Whether a fixed system could pass a smaller plan: its run met every other condition for a pass,
/// and made no probe calls that the plan leaves out. If such a run counted, the shrinker would
/// remove every listed call and let the probes find the bug.
pub(super) fn could_pass(proofs: &Proofs, has_unlisted_probes: bool) -> bool {
    proofs.missed.is_empty() && !has_unlisted_probes
}

#[cfg(test)]
#[cfg(feature = "cli")]
mod tests {
    use std::time::Duration;

    use testimony_engine::{Nanos, Scenario, Script};

    use super::*;
    use crate::running::planning;

    fn demanding() -> Plan {
        let scenario = "seed = 1
            lab = 'sim'
            require_availability = 0.5
            require_progress = '3s'
            require_recovery = '40s'";
        let draft = Scenario::from_toml(scenario).unwrap();
        let info = planning::targets::info(&draft).unwrap();
        planning::resolved(draft, &info, None).unwrap()
    }

    /// The plan without its faults, with half of its time, and with listed calls.
    fn smaller_plans(plan: &Plan) -> [Plan; 3] {
        let mut calm = plan.clone();
        calm.injections.clear();
        let mut listed = plan.clone();
        listed.script = Some(Script::default());
        [calm, plan.until(plan.time / 2), listed]
    }

    #[test]
    fn a_smaller_plan_keeps_only_the_requirements_that_were_meant_for_its_load() {
        let original = Original::new(&demanding(), None);
        let fitted = smaller_plans(&demanding()).map(|plan| original.fit(&plan).unwrap());
        let requirements = fitted.each_ref().map(|plan| {
            let keys = &plan.keys;
            assert!(keys.shrunk);
            [
                keys.require_availability.is_some(),
                keys.require_progress.is_some(),
                keys.require_recovery.is_some(),
            ]
        });
        assert_eq!(requirements, [[true; 3], [false, true, true], [false; 3]]);
        assert_eq!(fitted[2].recovery, Duration::from_secs(40));
    }

    #[test]
    fn a_finding_against_a_requirement_keeps_the_load_that_it_was_meant_for() {
        for (symptom, expected) in [
            (Symptom::LowAvailability, [true, false, false]),
            (Symptom::NoProgress, [true, true, false]),
            (Symptom::SlowRecovery, [true, true, false]),
            (Symptom::Outage, [true; 3]),
        ] {
            let stall = Finding::new(FindingKind::Stall, Nanos::ZERO, Vec::new(), String::new());
            let original = Original::new(&demanding(), Some(&stall.showing(symptom)));
            let are_tried = smaller_plans(&demanding()).map(|plan| original.fit(&plan).is_some());
            assert_eq!(are_tried, expected);
        }
    }
}
