//! Brief parts of a long plan, to be run with other seeds.
//!
//! A finding after a hundred faults seldom needs them all, and yet none can be left out: without it
//! other nodes lead, and the later faults miss. Triggers aim anew in every run, so one of many
//! brief runs shows the same after a few strikes.

use std::time::Duration;

use super::{SNAPSHOT_EVERY, is_valid};
use crate::chance::Chance;
use crate::plan::Plan;

/// No excerpt is meant to be shorter: a cluster needs about so long to elect a leader twice.
const SHORTEST: Duration = Duration::from_millis(600);

/// A part of a plan that does not list its calls, `length` at most, with another seed. It has the
/// plan's triggers, and the injections of one stretch of its time, moved to the beginning.
pub fn excerpt(plan: &Plan, length: Duration, chance: &mut Chance) -> Option<Plan> {
    let millis = |span: Duration| u64::try_from(span.as_millis()).unwrap_or(u64::MAX);
    let length = chance.log_uniform(millis(SHORTEST), millis(length.max(SHORTEST)));
    let from = chance.below(millis(plan.time).saturating_sub(length) + 1);
    let from = Duration::from_millis(from);
    let length = Duration::from_millis(length);
    let mut part = plan.clone();
    part.seed = chance.below(u64::from(u32::MAX));
    part.warm_up = plan.warm_up.min(SHORTEST);
    // Sometimes lower the snapshot interval, since a brief run writes too few entries to reach the
    // original one.
    let usual = plan
        .settings
        .get(SNAPSHOT_EVERY)
        .and_then(|text| text.parse().ok());
    if let Some(usual) = usual.filter(|usual| *usual > 1 && chance.percent(25)) {
        let lower = chance.log_uniform(1, usual);
        part.settings
            .insert(SNAPSHOT_EVERY.to_owned(), lower.to_string());
    }
    part.injections.retain(|injection| injection.at >= from);
    for injection in &mut part.injections {
        injection.at -= from;
    }
    Some(part.until(part.warm_up + length)).filter(|part| part.script.is_none() && is_valid(part))
}
