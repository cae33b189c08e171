//! Measures the time that a cluster takes to replace its leader, in a run before the others.

use std::time::Duration;

use crate::cluster::status::{ClusterStatus, StatusSample};
use crate::fault::{Fault, FaultKind, PlannedInjection};
use crate::plan::Plan;
use crate::plan::draft::Draft;
use crate::recording::record::InjectionRecord;

/// How often each run deposes the leader, and for how many seconds.
const ROUNDS: [(u32, u64); 2] = [(2, 2), (1, 30)];
/// The time after each of these faults.
const GAP: Duration = Duration::from_secs(1);
/// The status is polled ten times a second, so nothing shorter can be measured.
const FAILOVER_MIN: Duration = Duration::from_millis(100);

/// The scenario under a light load, and with no other faults than this one.
pub(super) fn runs(scenario: &Draft, usual: &Plan, fault: &(FaultKind, Fault)) -> Vec<Draft> {
    let run = |(times, seconds): (u32, u64)| {
        let duration = Duration::from_secs(seconds);
        let injection = |number| PlannedInjection {
            id: 0,
            at: GAP + (duration + GAP) * number,
            duration,
            kind: fault.0,
            fault: fault.1.clone(),
        };
        Draft {
            time: Some(GAP + (duration + GAP) * times),
            rate: scenario.rate.or(Some(usual.rate.div_ceil(4))),
            injections: Some((0..times).map(injection).collect()),
            ..scenario.clone()
        }
    };
    ROUNDS.map(run).into()
}

/// The mean time from the start of an injection until another node led. `None` if no other node led
/// while an injection was in effect.
pub fn failover_in(injections: &[InjectionRecord], samples: &[StatusSample]) -> Option<Duration> {
    let status = |sample: &StatusSample| ClusterStatus {
        nodes: sample.nodes.clone(),
    };
    let failover = |record: &InjectionRecord| {
        let (start, end) = (record.started_at?, record.ended_at?);
        let before = samples.iter().rfind(|it| it.time < record.requested_at)?;
        let deposed = status(before).leader()?.clone();
        let mut during = samples.iter().filter(|it| (start..end).contains(&it.time));
        let led = during.find(|it| status(it).leader_among(|name| *name != deposed).is_some())?;
        Some(led.time.since(start))
    };
    let failovers = Vec::from_iter(injections.iter().filter_map(failover));
    let count = u32::try_from(failovers.len()).ok()?;
    let mean = failovers.into_iter().sum::<Duration>().checked_div(count)?;
    let millis = u64::try_from(mean.as_millis()).ok()?;
    Some(Duration::from_millis(millis).max(FAILOVER_MIN))
}

/// So many thousandths of a failover, in whole milliseconds.
pub(super) fn scaled(failover: Duration, thousandths: u64) -> Duration {
    let millis = (failover.as_millis() * u128::from(thousandths)).div_ceil(1_000);
    Duration::from_millis(u64::try_from(millis).unwrap_or(u64::MAX))
}
