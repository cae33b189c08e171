//! Proposes smaller plans for a run with strikes before syncs or renames.
//!
//! A fault at a listed time almost never lands just before such a call, so these plans keep a
//! trigger and leave out the faults around it.

use testimony_engine::trigger::{EventPattern, Trigger};
use testimony_engine::{Plan, RunSpec};

/// For each trigger before a system call, the plan with that trigger alone: first with one strike,
/// then with all.
pub(super) fn cuts(plan: &RunSpec) -> Vec<(&'static str, Plan)> {
    let alone = |trigger: Trigger| {
        let mut spec = plan.clone();
        spec.change_keys(|keys| keys.triggers = vec![trigger]);
        Plan {
            injections: Vec::new(),
            ..spec.into_plan()
        }
    };
    let holds = |trigger: &&Trigger| matches!(trigger.on, EventPattern::Before(_));
    let holding = plan.keys().triggers.iter().filter(holds).cloned();
    let once = holding.clone().map(|mut trigger| {
        trigger.times = Some(1);
        trigger.percent = 100;
        trigger
    });
    let smaller = once.chain(holding).map(alone).filter(|cut| *cut != **plan);
    smaller.map(|cut| ("injections", cut)).collect()
}
