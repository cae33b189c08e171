//! Measures the time that a cluster takes to replace its leader, in a run before the others.

use std::cmp::Reverse;
use std::time::Duration;

use super::bounds::Bounds;
use super::schedule::end_of;
use crate::cluster::status::{ClusterStatus, StatusSample};
use crate::fault::{Fault, FaultKind, PlannedInjection};
use crate::plan::{Plan, Scenario};
use crate::recording::record::InjectionRecord;

/// How long the last of the measuring runs waits for another leader.
const WAIT_MAX: Duration = Duration::from_secs(30);
/// For each run that measures the failover: how often it deposes the leader, and for how long.
const ROUNDS: [(u32, Duration); 2] = [(2, Duration::from_secs(2)), (1, WAIT_MAX)];
/// The pause after each fault that deposes the leader.
const GAP: Duration = Duration::from_secs(1);
/// The status is polled ten times a second, so nothing shorter can be measured.
const FAILOVER_MIN: Duration = Duration::from_millis(100);

/// Builds the test scenarios that measure how long a cluster takes to replace its leader. Each
/// disables the leader for longer than the one before, within the user's `limits` on faults.
pub(super) fn runs(
    scenario: &Scenario,
    usual: &Plan,
    limits: &Bounds,
    faults: &[(FaultKind, Fault)],
) -> Vec<Scenario> {
    let Some((kind, fault)) = longest_allowed_fault(faults, limits) else {
        return Vec::new();
    };

    let mut runs = Vec::new();
    let mut previous_duration = Duration::ZERO;
    for (repetitions, wanted_duration) in ROUNDS {
        // A round whose fault may not last longer than the previous one would show nothing new.
        let duration = limits.nearest(*kind, wanted_duration);
        if duration <= previous_duration {
            break;
        }
        previous_duration = duration;

        let schedule = repeat_fault(*kind, fault, duration, repetitions, limits);
        runs.push(lightly_loaded_run(scenario, usual, schedule));
    }
    runs
}

/// The first of the `faults` that may last longest, up to `WAIT_MAX`.
fn longest_allowed_fault<'a>(
    faults: &'a [(FaultKind, Fault)],
    limits: &Bounds,
) -> Option<&'a (FaultKind, Fault)> {
    // Among equals, `min_by_key` takes the first, where `max_by_key` would take the last.
    faults
        .iter()
        .min_by_key(|(kind, _)| Reverse(limits.nearest(*kind, WAIT_MAX).min(WAIT_MAX)))
}

/// Schedules a fault up to `repetitions` times, with a pause before each.
fn repeat_fault(
    kind: FaultKind,
    fault: &Fault,
    duration: Duration,
    repetitions: u32,
    limits: &Bounds,
) -> Vec<PlannedInjection> {
    let period = duration + GAP.max(limits.gap());
    // A second measurement is not worth a long wait.
    let count = if period < WAIT_MAX { repetitions } else { 1 };
    (0..count)
        .map(|number| PlannedInjection {
            id: 0,
            at: GAP + period * number,
            duration,
            kind,
            fault: fault.clone(),
        })
        .collect()
}

/// A copy of `scenario` with the given faults and, by default, a quarter of the usual rate.
fn lightly_loaded_run(
    scenario: &Scenario,
    usual: &Plan,
    schedule: Vec<PlannedInjection>,
) -> Scenario {
    let mut run = scenario.clone();
    run.time = Some(end_of(&schedule) + GAP);
    run.rate.get_or_insert(usual.rate.div_ceil(4));
    run.injections = Some(schedule);
    run
}

/// The mean time from the start of an injection until another node led. `None` if no other node led
/// while an injection was in effect.
pub fn failover_in(injections: &[InjectionRecord], samples: &[StatusSample]) -> Option<Duration> {
    let status = |sample: &StatusSample| ClusterStatus {
        nodes: sample.nodes.clone(),
    };
    let failover = |record: &InjectionRecord| {
        let start = record.started_at?;
        let end = record.ended_at?;
        let before = samples
            .iter()
            .rfind(|sample| sample.time < record.requested_at)?;
        let deposed = status(before).leader()?.clone();
        let mut during = samples
            .iter()
            .filter(|sample| (start..end).contains(&sample.time));
        let led = during.find(|sample| {
            status(sample)
                .leader_among(|name| *name != deposed)
                .is_some()
        })?;
        Some(led.time.since(start))
    };
    let failovers = Vec::from_iter(injections.iter().filter_map(failover));
    let count = u32::try_from(failovers.len()).ok()?;
    let mean = failovers.into_iter().sum::<Duration>().checked_div(count)?;
    let millis = u64::try_from(mean.as_millis()).ok()?;
    Some(Duration::from_millis(millis).max(FAILOVER_MIN))
}

/// Converts thousandths of the `failover` time to a duration, rounded up to whole milliseconds.
pub(super) fn scaled(failover: Duration, thousandths: u64) -> Duration {
    let millis = (failover.as_millis() * u128::from(thousandths)).div_ceil(1_000);
    Duration::from_millis(u64::try_from(millis).unwrap_or(u64::MAX))
}
