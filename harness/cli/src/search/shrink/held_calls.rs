//! Proposes smaller plans for a run whose faults were triggered just before a sync or a rename.
//!
//! A fault at a fixed time almost never lands just before a sync or a rename, so these plans keep
//! one trigger and drop the other faults.

use testimony_engine::Plan;
use testimony_engine::shrink::CutKind;
use testimony_engine::trigger::{EventPattern, Trigger};

/// Candidate plans that each keep only one trigger on a system call, and no other fault. First each
/// trigger fires once, and then as often as before.
pub(super) fn cuts(plan: &Plan) -> Vec<(CutKind, Plan)> {
    let alone = |trigger: Trigger| {
        let mut cut = plan.clone();
        cut.keys.triggers = vec![trigger];
        cut.injections.clear();
        cut
    };
    let holds = |trigger: &&Trigger| matches!(trigger.on, EventPattern::Before(_));
    let holding = plan.keys.triggers.iter().filter(holds).cloned();
    let once = holding.clone().map(|mut trigger| {
        trigger.times = Some(1);
        trigger.percent = 100;
        trigger
    });
    let smaller = once.chain(holding).map(alone).filter(|cut| cut != plan);
    smaller.map(|cut| (CutKind::Injections, cut)).collect()
}
