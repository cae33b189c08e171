//! What went on in some runs: their faults, workloads, elections and availability.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use testimony_engine::proof::Unchecked;
use testimony_engine::trigger::RareCounts;
use testimony_report::RunProperties;

use super::counts::{Counts, add_all};

/// The activity of one run, or the sum over many.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Activity {
    pub(crate) operations: u64,
    /// The most updates that one run has completed.
    pub(crate) most_updates: u64,
    /// How many faults of each kind took effect, including those that a node's event triggered.
    pub(crate) faults: Counts,
    /// How many runs had each workload.
    pub(crate) workloads: Counts,
    /// The judged runs, by workload and then by each fault that took effect in them.
    pub(crate) pairs: BTreeMap<String, Counts>,
    /// How many runs had a fault in their plans.
    pub(crate) runs_with_faults: u64,
    /// How many runs of a hunt in virtual time were in real time.
    pub(crate) real_time_runs: u64,
    /// How many runs had a symptom that `findings.excuses` covers.
    pub(crate) excused_runs: u64,
    pub(crate) strikes: u64,
    pub(crate) failovers: u64,
    pub(crate) rare_events: BTreeMap<String, RareCounts>,
    /// The most updates that a node missed while a fault kept it away.
    pub(crate) backlog: u64,
    /// For how long the clients called, and for how much of that no call completed.
    pub(crate) called_micros: u64,
    pub(crate) outage_micros: u64,
    /// The settings that were the same in all runs. `None` until the system has answered in some
    /// run.
    pub(crate) fixed_settings: Option<BTreeMap<String, String>>,
    /// The checks that no simulated run which passed could make. `None` until one has passed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) unchecked: Option<BTreeSet<Unchecked>>,
    /// The rare states that no simulated run which passed was in. `None` until one has passed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) unreached: Option<BTreeSet<String>>,
    /// What the runs that passed have checked.
    #[serde(skip_serializing_if = "RunProperties::is_empty")]
    pub(crate) properties: RunProperties,
}

impl Activity {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Activity::default()
    }

    /// Merges the statistics of other runs into these.
    pub(crate) fn add(&mut self, other: &Activity) {
        self.add_totals(other);
        self.add_counts_by_name(other);
        self.backlog = self.backlog.max(other.backlog);
        self.most_updates = self.most_updates.max(other.most_updates);
        self.properties.add(&other.properties);

        // Fixed settings, missing checks and unreached states have to hold for all runs, so they
        // are intersected.
        if let Some(theirs) = &other.fixed_settings {
            let fixed = self.fixed_settings.get_or_insert_with(|| theirs.clone());
            fixed.retain(|name, value| theirs.get(name) == Some(value));
        }
        if let Some(theirs) = &other.unchecked {
            self.merge_missing_checks(theirs);
        }
        if let Some(theirs) = &other.unreached {
            let ours = self.unreached.get_or_insert_with(|| theirs.clone());
            ours.retain(|state| theirs.contains(state));
        }
    }

    /// Adds the plain counters and durations of `other`.
    fn add_totals(&mut self, other: &Activity) {
        self.operations = self.operations.saturating_add(other.operations);
        self.runs_with_faults = self.runs_with_faults.saturating_add(other.runs_with_faults);
        self.real_time_runs = self.real_time_runs.saturating_add(other.real_time_runs);
        self.excused_runs = self.excused_runs.saturating_add(other.excused_runs);
        self.strikes = self.strikes.saturating_add(other.strikes);
        self.failovers = self.failovers.saturating_add(other.failovers);
        self.called_micros = self.called_micros.saturating_add(other.called_micros);
        self.outage_micros = self.outage_micros.saturating_add(other.outage_micros);
    }

    /// Adds the counts that `other` has for each fault, workload and rare event.
    fn add_counts_by_name(&mut self, other: &Activity) {
        add_all(&mut self.faults, &other.faults);
        add_all(&mut self.workloads, &other.workloads);
        for (workload, faults) in &other.pairs {
            add_all(self.pairs.entry(workload.clone()).or_default(), faults);
        }
        for (event, counts) in &other.rare_events {
            let sum = self.rare_events.entry(event.clone()).or_default();
            sum.seen = sum.seen.saturating_add(counts.seen);
            sum.struck = sum.struck.saturating_add(counts.struck);
        }
    }

    /// Keeps the checks that both sides missed, and those for which one side is enough.
    fn merge_missing_checks(&mut self, theirs: &BTreeSet<Unchecked>) {
        let ours = self.unchecked.get_or_insert_with(|| theirs.clone());
        ours.retain(|check| theirs.contains(check) || check.holds_for_all_runs());
        ours.extend(
            theirs
                .iter()
                .filter(|check| check.holds_for_all_runs())
                .cloned(),
        );
    }

    /// The availability, if any client has called.
    pub(crate) fn served_percent(&self) -> Option<u64> {
        let served = self.called_micros.saturating_sub(self.outage_micros);
        served.saturating_mul(100).checked_div(self.called_micros)
    }
}
