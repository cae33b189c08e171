//! What a hunt's runs had: their settings, faults, workloads and log lines.
//!
//! These circumstances are counted separately for the passing runs and for each finding's runs. The
//! counts of shards can be added.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use testimony_engine::hunt::LogKinds;

use super::counts::{Counts, add_all, add_to};

/// With more kinds of log lines than this, the rarer half is forgotten.
const LINES_MAX: usize = 4_000;

/// The settings, faults, workload and kinds of log lines of one run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Circumstances {
    pub(crate) settings: BTreeMap<String, String>,
    /// The faults that took effect.
    pub(crate) faults: BTreeSet<String>,
    pub(crate) workload: String,
    pub(crate) log: LogKinds,
}

/// How many runs of a group had each setting, fault, workload and kind of log line.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct CircumstanceCounts {
    pub(crate) runs: u64,
    /// How many runs had each value of each setting, by name and then by value.
    pub(crate) settings: BTreeMap<String, Counts>,
    pub(crate) faults: Counts,
    pub(crate) workloads: Counts,
    pub(crate) lines: Counts,
    /// The most by which a count in `lines` may be too low, because some log lines were dropped.
    pub(crate) lines_uncounted: u64,
}

impl CircumstanceCounts {
    pub(crate) fn is_empty(&self) -> bool {
        self.runs == 0
    }

    pub(crate) fn add_run(&mut self, run: &Circumstances) {
        self.runs += 1;
        for (name, value) in &run.settings {
            add_to(self.settings.entry(name.clone()).or_default(), value, 1);
        }
        for fault in &run.faults {
            add_to(&mut self.faults, fault, 1);
        }
        add_to(&mut self.workloads, &run.workload, 1);
        for kind in &run.log.kinds {
            add_to(&mut self.lines, kind, 1);
        }
        self.lines_uncounted += u64::from(run.log.is_incomplete);
        self.forget_rare_lines();
    }

    pub(crate) fn add(&mut self, other: &CircumstanceCounts) {
        self.runs = self.runs.saturating_add(other.runs);
        for (name, values) in &other.settings {
            add_all(self.settings.entry(name.clone()).or_default(), values);
        }
        add_all(&mut self.faults, &other.faults);
        add_all(&mut self.workloads, &other.workloads);
        add_all(&mut self.lines, &other.lines);
        self.lines_uncounted = self.lines_uncounted.saturating_add(other.lines_uncounted);
        self.forget_rare_lines();
    }

    /// Drops the rarer half of the log lines if there are too many. Otherwise a log with random
    /// words would fill the memory.
    fn forget_rare_lines(&mut self) {
        if self.lines.len() <= LINES_MAX {
            return;
        }
        let mut counts = Vec::from_iter(self.lines.values().copied());
        counts.sort_unstable();
        let median = counts[counts.len() / 2];
        self.lines.retain(|_, count| *count > median);
        self.lines_uncounted = self.lines_uncounted.saturating_add(median);
    }
}

#[cfg(test)]
mod tests {
    use testimony_engine::Chance;

    use super::*;

    #[test]
    fn a_log_with_random_words_keeps_few_lines_and_bounds_each_count() {
        let mut chance = Chance::new(1, "lines");
        let mut counted = CircumstanceCounts::default();
        let mut exact = Counts::new();
        for _ in 0..30 {
            let mut run = Circumstances::default();
            let lines = (0..800).map(|_| chance.log_uniform(1, 10_000_000).to_string());
            run.log.kinds.extend(lines);
            counted.add_run(&run);
            for kind in &run.log.kinds {
                add_to(&mut exact, kind, 1);
            }
        }
        assert!(counted.lines.len() <= LINES_MAX && exact.len() > 2 * LINES_MAX);
        for (kind, runs) in exact {
            let least = counted.lines.get(&kind).copied().unwrap_or(0);
            assert!((least..=least + counted.lines_uncounted).contains(&runs));
        }
    }
}
