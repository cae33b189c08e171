//! The least Δ by which reads would have to be called earlier for the zones of no two versions to
//! conflict.
//!
//! The operations that made or saw a version stand together in every order, so of two versions A
//! and B everything of A comes first, or everything of B. A cannot come first if an operation of A
//! was called after one of B had ended. If neither can come first there is no order, and if no two
//! versions conflict so, there is one (Gibbons and Korach 1997, section 4). Calling reads earlier
//! only takes conflicts away, so the least Δ is found by bisection.

use super::versions::{KeyVersions, RegisterEffect, VersionObservation};
use crate::consistency::delta::LeastDelta;
use crate::consistency::examination::Answers;
use crate::consistency::time::{Moment, NEVER};

/// When the operations of one version were under way.
#[derive(Clone, Copy, Debug)]
struct VersionZone {
    /// When the update that wrote the version was called.
    made: Moment,
    /// When the last operation that saw the version was called.
    last_read: Moment,
    /// The earliest return among the version's update and the operations that saw the version.
    first_end: Moment,
}

impl VersionZone {
    fn last_call(&self, delta: Moment) -> Moment {
        self.made.max(self.last_read.saturating_sub(delta))
    }
}

impl LeastDelta {
    /// Raises Δ until the zones of this key do not conflict. O(n log n), and the same for the
    /// conflicting zones in each step of the bisection.
    pub(super) fn add(&mut self, key: &KeyVersions, answers: &Answers) {
        self.hopeless |= answers.unexplained > 0;
        self.inexact |= answers.ambiguous + answers.partial + key.unattributed() > 0 || key.grows;
        let mut zones = zones(key);
        zones.sort_unstable_by_key(|zone| zone.first_end);
        let zones = conflicting(&zones, self.least);
        let (Some(first), Some(last)) = (
            zones
                .iter()
                .map(|zone| zone.first_end)
                .filter(|&end| end > Moment::MIN)
                .min(),
            zones.iter().map(|zone| zone.last_read).max(),
        ) else {
            return;
        };
        // The upper bound moves every read's call before the first end, which leaves no conflict.
        let mut too_little = self.least;
        let mut enough = last.saturating_sub(first).max(self.least);
        while enough - too_little > 1 {
            let middle = too_little + (enough - too_little) / 2;
            if conflicting(&zones, middle).is_empty() {
                enough = middle;
            } else {
                too_little = middle;
            }
        }
        self.least = enough;
    }
}

/// The zones of all versions that were surely there.
fn zones(key: &KeyVersions) -> Vec<VersionZone> {
    let versions = key.versions.iter();
    let mut zones: Vec<VersionZone> = versions
        .map(|version| VersionZone {
            made: version.start,
            last_read: Moment::MIN,
            first_end: version.known_written_at,
        })
        .collect();
    for access in &key.accesses {
        if let Some(version) = key.seen(access).or_else(|| seen_unnoticed(key, access)) {
            let zone = &mut zones[version as usize];
            zone.last_read = zone.last_read.max(access.start);
        }
    }
    zones.retain(|zone| zone.first_end < NEVER);
    zones
}

/// The version that a compare-and-set of unknown outcome replaced, if its new value was observed.
fn seen_unnoticed(key: &KeyVersions, access: &RegisterEffect) -> Option<u32> {
    match (access.end, access.made, access.observation) {
        (None, Some(made), VersionObservation::Version(version)) => {
            let made = &key.versions[made as usize];
            let known = made.known_written_at < NEVER
                && key.versions[version as usize].known_written_at < NEVER;
            (made.happened && known).then_some(version)
        }
        _ => None,
    }
}

/// The last call in a zone, and the zone's index.
#[derive(Clone, Copy)]
struct LastCall {
    moment: Moment,
    zone: usize,
}

/// Finds the zones that still conflict with another one if reads are called `delta` earlier. A zone
/// holds the times of the operations that wrote or saw one version. Two conflict if neither version
/// can come first. `zones` and the result are sorted by `first_end`.
fn conflicting(zones: &[VersionZone], delta: Moment) -> Vec<VersionZone> {
    // For each prefix, keep the two latest calls, since a zone is not compared with itself.
    let latest_two = two_latest_calls_by_prefix(zones, delta);

    // Two zones conflict if each has a call after the other's first end.
    let mut conflicting = Vec::new();
    for (index, zone) in zones.iter().enumerate() {
        let call = zone.last_call(delta);
        let ended_before_call = zones.partition_point(|other| other.first_end < call);
        let [latest_call, runner_up] = latest_two[ended_before_call];
        let other = if latest_call.zone == index {
            runner_up
        } else {
            latest_call
        };
        if other.moment > zone.first_end {
            conflicting.push(*zone);
        }
    }
    conflicting
}

/// For each prefix of `zones`, from the empty one on, finds the latest call and the second latest.
fn two_latest_calls_by_prefix(zones: &[VersionZone], delta: Moment) -> Vec<[LastCall; 2]> {
    let no_call = LastCall {
        moment: Moment::MIN,
        zone: usize::MAX,
    };
    let mut latest_two = Vec::with_capacity(zones.len() + 1);
    latest_two.push([no_call; 2]);
    for (index, zone) in zones.iter().enumerate() {
        let [latest_call, runner_up] = latest_two[index];
        let call = LastCall {
            moment: zone.last_call(delta),
            zone: index,
        };
        latest_two.push(if call.moment > latest_call.moment {
            [call, latest_call]
        } else if call.moment > runner_up.moment {
            [latest_call, call]
        } else {
            [latest_call, runner_up]
        });
    }
    latest_two
}
