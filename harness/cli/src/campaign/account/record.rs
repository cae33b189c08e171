//! The summary of a hunt that later hunts are compared with.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::counts::Counts;
use super::kinds::{RunsByKind, Sighting};

/// The most earlier hunts that are remembered: more than a year of nightly ones.
const HUNTS_KEPT: usize = 400;

/// One hunt, with all its shards.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct HuntRecord {
    /// When the hunt began. Empty if its results do not say, as those of `run` do not.
    pub(crate) started: String,
    pub(crate) commit: Option<String>,
    pub(crate) seeds: Range<u64>,
    /// A fingerprint of each scenario key and option that affected what the hunt tested.
    pub(crate) scope: BTreeMap<String, String>,
    /// The scenario and the options as one text, for results that have no `scope`.
    pub(crate) subject: String,
    /// How many runs passed or had a finding.
    pub(crate) judged: u64,
    pub(crate) passed: u64,
    /// How many runs had an unexplained symptom or an undecided verdict.
    pub(crate) open: u64,
    /// The hunt's findings, by signature.
    pub(crate) findings: BTreeMap<String, Sighting>,
    /// For each failure signature, how many runs showed it but were grouped under another finding.
    pub(crate) further_signatures: Counts,
    pub(crate) kinds: RunsByKind,
}

impl HuntRecord {
    /// Sorts hunts from oldest to newest, drops duplicates and those that judged no run, and keeps
    /// the last [`HUNTS_KEPT`].
    pub(crate) fn in_order(mut hunts: Vec<HuntRecord>) -> Vec<HuntRecord> {
        hunts.retain(|hunt| hunt.judged > 0);
        hunts.sort_by(|left, right| left.started.cmp(&right.started));
        let mut distinct: Vec<HuntRecord> = Vec::new();
        for hunt in hunts {
            match distinct.last_mut() {
                // A hunt's file is also written while it runs, so keep the version with the most
                // runs.
                Some(last) if last.is_same_hunt_as(&hunt) => {
                    if hunt.judged > last.judged {
                        *last = hunt;
                    }
                }
                _ => distinct.push(hunt),
            }
        }
        distinct.split_off(distinct.len().saturating_sub(HUNTS_KEPT))
    }

    fn is_same_hunt_as(&self, other: &HuntRecord) -> bool {
        if self.started.is_empty() {
            return self == other;
        }
        self.started == other.started && self.seeds.start == other.seeds.start
    }

    /// The keys and options by which the two hunts may have tested differently.
    pub(crate) fn differences_from(&self, other: &HuntRecord) -> Vec<String> {
        if self.scope.is_empty() || other.scope.is_empty() {
            let differs = self.subject != other.subject;
            return Vec::from_iter(differs.then(|| "its scenario or options".to_owned()));
        }
        let mut keys = BTreeSet::from_iter(self.scope.keys().chain(other.scope.keys()));
        keys.retain(|key| self.scope.get(*key) != other.scope.get(*key));
        keys.into_iter().cloned().collect()
    }

    pub(crate) fn shares_seeds_with(&self, other: &HuntRecord) -> bool {
        self.seeds.start.max(other.seeds.start) < self.seeds.end.min(other.seeds.end)
    }
}
