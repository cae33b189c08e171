//! A hunt's metadata: the commit that it tested, the faults and workloads that it could draw, and
//! why it ended.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use testimony_engine::hunt::{Control, ControlOutcome};

use super::trials::Trials;

/// The facts about a hunt, from one shard or summed over all.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct HuntFacts {
    /// When the hunt began, in RFC 3339 and UTC, so that the texts sort by time.
    pub(crate) started: String,
    /// The scenario's file name, if it describes a system and gives that no name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) unnamed_scenario: Option<String>,
    /// The commit that was checked out. Shards should agree on it, but need not.
    pub(crate) commits: BTreeSet<String>,
    /// The time that the cluster needs to replace a leader. The hunt timed its faults by it.
    pub(crate) failover: String,
    /// Present if the scenario names a leader, and no node replaced one that a fault had deposed.
    pub(crate) no_failover: Option<NoFailover>,
    /// What has come of each control, which shows whether a group of faults reaches the system.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) controls: BTreeMap<Control, ControlOutcome>,
    /// For each stronger lab that the hunt could not use, a sentence with the reason, the lost
    /// coverage and the remedy.
    pub(crate) weaker_lab: Vec<String>,
    /// Present if the hunt has looked for places for breakpoints.
    pub(crate) races: Option<RaceFacts>,
    /// The kinds of faults and the workloads that the hunt may draw.
    pub(crate) faults: Vec<String>,
    pub(crate) workloads: Vec<String>,
    /// The operations that the user's client offers, and that none of those workloads calls.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) uncalled: BTreeSet<String>,
    /// The kinds of faults that could not take effect.
    pub(crate) dropped: BTreeSet<String>,
    /// The system calls for whose sake the power losses were dropped.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) refused_calls: BTreeSet<String>,
    /// The kinds of faults that a machine could not inject.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) left_out: BTreeSet<String>,
    /// A fingerprint of each scenario key and option that affects what the hunt tests.
    pub(crate) scope: BTreeMap<String, String>,
    /// The entries of `hunt.known`.
    pub(crate) known_entries: BTreeSet<String>,
    /// Whether `--for` has ended a run, or left no time for one.
    pub(crate) is_out_of_time: bool,
    #[serde(skip_serializing_if = "Trials::is_empty")]
    pub(crate) trials: Trials,
    /// Whether first runs were left out, because their share of `--for` was used up.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) lacks_first_runs: bool,
    /// The processor time of the first runs and the seeds, if the hunt has started their servers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) processor_seconds: Option<f64>,
}

/// The run in which a hunt has waited for a failover in vain.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct NoFailover {
    pub(crate) within: String,
    pub(crate) folder: Option<String>,
}

/// What a hunt's sample has shown of the nodes' code.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RaceFacts {
    /// At how many instructions the hunt could hold threads.
    pub(crate) instructions: u64,
    pub(crate) has_generated_code: bool,
    pub(crate) lacks_debug_registers: bool,
}

impl RaceFacts {
    /// Which races the hunt cannot show in the virtual lab, if its sample has met an obstacle.
    pub(crate) fn obstacle(self) -> Option<&'static str> {
        if self.lacks_debug_registers {
            Some(
                "this machine has no debug registers, so the virtual lab shows no race between two \
                 system calls; only runs in real time can",
            )
        } else if self.has_generated_code {
            Some(
                "the virtual lab holds no thread in code that is compiled at run time, as on the \
                 JVM; only runs in real time can show a race between two system calls there",
            )
        } else {
            None
        }
    }
}

impl HuntFacts {
    /// Merges the facts of another shard. The fields that follow from the scenario are equal in
    /// both, and stay as they are.
    pub(crate) fn add(&mut self, other: &HuntFacts) {
        if other.started < self.started {
            self.started.clone_from(&other.started);
        }
        self.commits.extend(other.commits.iter().cloned());
        if self.no_failover.is_none() && other.no_failover.is_some() {
            self.no_failover.clone_from(&other.no_failover);
            self.failover.clone_from(&other.failover);
        }
        self.add_controls(other);
        for sentence in &other.weaker_lab {
            if !self.weaker_lab.contains(sentence) {
                self.weaker_lab.push(sentence.clone());
            }
        }
        // The shard that could search least decides what the whole hunt may claim.
        if self.races.is_none() || other.races.and_then(RaceFacts::obstacle).is_some() {
            self.races = other.races;
        }
        self.dropped.extend(other.dropped.iter().cloned());
        self.refused_calls
            .extend(other.refused_calls.iter().cloned());
        self.left_out.extend(other.left_out.iter().cloned());
        self.uncalled.extend(other.uncalled.iter().cloned());
        self.is_out_of_time |= other.is_out_of_time;
        self.trials.add(&other.trials);
        self.lacks_first_runs |= other.lacks_first_runs;
        self.processor_seconds = match (self.processor_seconds, other.processor_seconds) {
            (Some(own), Some(theirs)) => Some(own + theirs),
            _ => None,
        };
    }

    /// Merges the controls of another shard, or of another attempt at this one.
    pub(crate) fn add_controls(&mut self, other: &HuntFacts) {
        for (control, theirs) in &other.controls {
            if self.controls.get(control).is_none_or(|own| own < theirs) {
                self.controls.insert(*control, theirs.clone());
            }
        }
    }

    pub(crate) fn commit(&self) -> Option<String> {
        let commits = Vec::from_iter(self.commits.iter().map(String::as_str));
        (!commits.is_empty()).then(|| commits.join(" "))
    }
}
