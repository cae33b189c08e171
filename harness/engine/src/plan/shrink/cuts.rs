//! The smaller plans that are worth trying first when every try starts real servers.
//!
//! Most contradictions come from the last few faults before them. A plan with only those is also
//! brief, so it costs little whether it shows the finding or not.

use std::time::Duration;

use super::{fewer, is_valid};
use crate::fault::PlannedInjection;
use crate::plan::{Plan, RunSpec};

/// Removing faults shortens the pauses between the rest to this, or to the plan's longest pause if
/// that is longer.
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// Lists smaller plans for shrinking to try, those most likely to keep the finding first. Each has
/// a label for what was reduced. `plan` should end soon after its finding.
pub fn likely_cuts(plan: &Plan) -> Vec<(&'static str, Plan)> {
    let spec = &RunSpec::of(plan);
    let count = plan.injections.len();
    let sizes: Vec<usize> = (0..usize::BITS)
        .map(|power| 1 << power)
        .take_while(|size| *size < count)
        .collect();

    // Keep only the last faults: none, then one, two, four, and so on.
    let mut cuts = vec![("injections", with_only(spec, &|_| false))];
    for &size in &sizes {
        let last_faults = with_only(spec, &|index| index + size >= count);
        cuts.push(("injections", last_faults));
    }

    // Even with all faults kept, the time before the first and after the last may shrink.
    cuts.push(("time", with_only(spec, &|_| true)));

    let has_clients = spec.workload_program().is_none();
    if plan.script.is_none() && has_clients {
        let mut one_key = plan.clone();
        one_key.workload.keys = 1;
        cuts.push(("keys", one_key));
    }

    // Leave out each half of the faults, then each quarter, and so on. Early faults go first.
    for &size in sizes.iter().rev() {
        for part in 0..count.div_ceil(size) {
            let other_parts = with_only(spec, &|index| index / size != part);
            cuts.push(("injections", other_parts));
        }
    }

    if let Some(one_fewer) = fewer::without_node(plan, plan.nodes)
        && let Some(two_fewer) = fewer::without_node(&one_fewer, one_fewer.nodes)
    {
        cuts.push(("nodes", two_fewer));
    }

    if plan.script.is_none() {
        if has_clients {
            let mut fewer_clients = plan.clone();
            fewer_clients.clients /= 2;
            cuts.push(("processes", fewer_clients));
        }

        // Halve the time after the last fault.
        let faults_end = plan
            .injections
            .iter()
            .map(|injection| injection.at + injection.duration)
            .max()
            .unwrap_or_default();
        let end = plan.warm_up + (plan.time + faults_end) / 2;
        if end + PAUSE_MIN < plan.warm_up + plan.time {
            cuts.push(("time", plan.until(end)));
        }
    }

    let mut distinct: Vec<(&str, Plan)> = Vec::new();
    for (what, cut) in cuts {
        if cut != *plan && is_valid(&cut) && distinct.iter().all(|(_, known)| *known != cut) {
            distinct.push((what, cut));
        }
    }
    distinct
}

/// The plan with only the injections that have these numbers. `None` if it has none of them, or
/// no others.
#[doc(hidden)]
pub fn with_only_injections(plan: &Plan, numbers: &[u64]) -> Option<Plan> {
    let mut all = Vec::from_iter(&plan.injections);
    all.sort_by_key(|injection| injection.at);
    let cut = with_only(&RunSpec::of(plan), &|index| {
        numbers.contains(&all[index].id)
    });
    let is_smaller = (1..all.len()).contains(&cut.injections.len());
    (is_smaller && is_valid(&cut)).then_some(cut)
}

/// The plan with the injections at some places only, and without the time that the others took.
fn with_only(spec: &RunSpec, is_kept: &dyn Fn(usize) -> bool) -> Plan {
    let plan: &Plan = spec;
    let mut all = plan.injections.clone();
    all.sort_by_key(|injection| injection.at);
    let longest = pauses(&all, plan.time).into_iter().skip(1).max();
    let longest = longest.unwrap_or_default().max(PAUSE_MIN);
    let kept = all
        .into_iter()
        .enumerate()
        .filter(|(index, _)| is_kept(*index));
    let mut cut = Plan {
        injections: kept.map(|(_, injection)| injection).collect(),
        ..plan.clone()
    };
    // Listed calls and `updates_until` have fixed times, so the injections must not move.
    if plan.script.is_some() || spec.keys().updates_until.is_some() {
        return cut;
    }
    let mut saved = Duration::ZERO;
    for (place, pause) in pauses(&cut.injections, plan.time).into_iter().enumerate() {
        let is_first = place == 0 && !cut.injections.is_empty();
        saved += pause.saturating_sub(if is_first { PAUSE_MIN } else { longest });
        match cut.injections.get_mut(place) {
            Some(injection) => injection.at -= saved,
            None => cut.time -= saved,
        }
    }
    cut
}

/// How long no fault is in effect before each injection, and before the end.
fn pauses(injections: &[PlannedInjection], end: Duration) -> Vec<Duration> {
    let spans = injections
        .iter()
        .map(|injection| (injection.at, injection.duration));
    let spans = spans.chain([(end, Duration::ZERO)]);
    let pauses = spans.scan(Duration::ZERO, |healed, (at, duration)| {
        let pause = at.saturating_sub(*healed);
        *healed = (at + duration).max(*healed);
        Some(pause)
    });
    pauses.collect()
}
