//! A hunt's metadata: the commit that it tested, the faults and workloads that it could draw, and
//! why it ended.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The facts about a hunt, from one shard or summed over all.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct HuntFacts {
    /// When the hunt began, in RFC 3339 and UTC, so that the texts sort by time.
    pub(crate) started: String,
    /// The commit that was checked out. Shards should agree on it, but need not.
    pub(crate) commits: BTreeSet<String>,
    /// The time that the cluster needs to replace a leader. The hunt timed its faults by it.
    pub(crate) failover: String,
    /// Present if the scenario names a leader, and no node replaced one that a fault had deposed.
    pub(crate) no_failover: Option<NoFailover>,
    /// For each stronger lab that the hunt could not use, a sentence with the reason, the lost
    /// coverage and the remedy.
    pub(crate) weaker_lab: Vec<String>,
    /// The kinds of faults and the workloads that the hunt may draw.
    pub(crate) faults: Vec<String>,
    pub(crate) workloads: Vec<String>,
    /// The kinds of faults that could not take effect.
    pub(crate) dropped: BTreeSet<String>,
    /// A fingerprint of each scenario key and option that affects what the hunt tests.
    pub(crate) scope: BTreeMap<String, String>,
    /// The entries of `hunt.known`.
    pub(crate) known_entries: BTreeSet<String>,
    /// Whether `--for` has ended a run, or left no time for one.
    pub(crate) is_out_of_time: bool,
}

/// The run in which a hunt has waited for a failover in vain.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct NoFailover {
    pub(crate) within: String,
    pub(crate) folder: Option<String>,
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
        for sentence in &other.weaker_lab {
            if !self.weaker_lab.contains(sentence) {
                self.weaker_lab.push(sentence.clone());
            }
        }
        self.dropped.extend(other.dropped.iter().cloned());
        self.is_out_of_time |= other.is_out_of_time;
    }

    pub(crate) fn commit(&self) -> Option<String> {
        let commits = Vec::from_iter(self.commits.iter().map(String::as_str));
        (!commits.is_empty()).then(|| commits.join(" "))
    }
}
