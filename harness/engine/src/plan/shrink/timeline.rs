//! The times of a plan that lists its operations, made shorter and rounder.
//!
//! All that is planned stands on one line of time: calls, beginnings and ends of injections. Their
//! order is kept; only the gaps between them change, and with them how long injections last.

use std::time::Duration;

use crate::plan::Plan;

/// The times of all that is planned, in ascending order, without repetition.
pub(super) fn marks(plan: &Plan) -> Vec<Duration> {
    let calls = plan.script.iter().flat_map(|script| &script.calls);
    let begins = plan.injections.iter().map(|injection| injection.at);
    let ends = plan
        .injections
        .iter()
        .map(|injection| injection.at + injection.duration);
    let mut marks: Vec<Duration> = calls
        .map(|call| call.at)
        .chain(begins)
        .chain(ends)
        .collect();
    marks.sort_unstable();
    marks.dedup();
    marks
}

/// Shortens the gap before the `number`-th of the [`marks`], counted from 0, to at most `gap`.
/// Everything later moves up.
pub(super) fn with_gap(plan: &Plan, number: usize, gap: Duration) -> Plan {
    let marks = marks(plan);
    let Some(mark) = marks.get(number).copied() else {
        return plan.clone();
    };
    let before = number.checked_sub(1).map_or(Duration::ZERO, |n| marks[n]);
    let moved = (mark - before).saturating_sub(gap);
    moved_by(plan, |at| if at >= mark { at - moved } else { at })
}

/// Shortens every gap between the [`marks`] to at most `gap`.
pub(super) fn with_gaps(plan: &Plan, gap: Duration) -> Plan {
    let numbers = 0..marks(plan).len();
    numbers.fold(plan.clone(), |plan, number| with_gap(&plan, number, gap))
}

/// Rounds all times to `unit`. An injection that had a duration keeps at least one unit.
pub(super) fn rounded(plan: &Plan, unit: Duration) -> Plan {
    let unit = unit.as_nanos().max(1);
    let round = |at: Duration| {
        let units = (at.as_nanos() + unit / 2) / unit;
        Duration::from_nanos(u64::try_from(units * unit).unwrap_or(u64::MAX))
    };
    let mut rounded = moved_by(plan, round);
    for (to, from) in rounded.injections.iter_mut().zip(&plan.injections) {
        if to.duration.is_zero() && !from.duration.is_zero() {
            to.duration = Duration::from_nanos(u64::try_from(unit).unwrap_or(u64::MAX));
        }
    }
    rounded
}

/// The plan without what begins at that time or later; its faults are over then or soon after.
pub(super) fn until(plan: &Plan, time: Duration) -> Plan {
    let mut part = kept(plan, |at| at < time);
    part.time = plan.time.min(time.max(end_of_injections(&part)));
    part
}

/// The plan without what begins before that time.
pub(super) fn since(plan: &Plan, time: Duration) -> Plan {
    kept(plan, |at| at >= time)
}

fn kept(plan: &Plan, holds: impl Fn(Duration) -> bool) -> Plan {
    let mut part = plan.clone();
    if let Some(script) = &mut part.script {
        script.calls.retain(|call| holds(call.at));
    }
    part.injections.retain(|injection| holds(injection.at));
    part
}

/// The plan whose time of faults is over so long after the last injection.
pub(super) fn ending(plan: &Plan, after: Duration) -> Plan {
    Plan {
        time: end_of_injections(plan) + after,
        ..plan.clone()
    }
}

fn end_of_injections(plan: &Plan) -> Duration {
    let ends = plan
        .injections
        .iter()
        .map(|injection| injection.at + injection.duration);
    ends.max().unwrap_or_default()
}

fn moved_by(plan: &Plan, place: impl Fn(Duration) -> Duration) -> Plan {
    let mut moved = plan.clone();
    for call in moved.script.iter_mut().flat_map(|script| &mut script.calls) {
        call.at = place(call.at);
    }
    for injection in &mut moved.injections {
        let end = place(injection.at + injection.duration);
        injection.at = place(injection.at);
        injection.duration = end - injection.at;
    }
    let slack = plan.time.saturating_sub(end_of_injections(plan));
    moved.time = end_of_injections(&moved) + slack;
    moved
}
