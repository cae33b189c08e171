//! The results of a system's hunts, which its folder keeps as `results.jsonl`.
//!
//! Each line is one *leg*: a call of `testimony hunt`. A leg ends at a finding, and the next goes
//! on with the next seed. So every failed run is kept, and a hunt can resume from its last finding.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::ErrorKind;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use super::table::System;

const FILE: &str = "results.jsonl";

/// One call of `testimony hunt`.
#[derive(Clone, Default, PartialEq, Deserialize, Serialize)]
pub(super) struct Leg {
    pub(super) version: String,
    pub(super) start: u64,
    /// The first seed of this call of `testimony hunt`. Absent in the results of hunts that did not
    /// draw their seeds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) seed: Option<u64>,
    /// The release of Testimony that has hunted, or that was being prepared.
    pub(super) release: String,
    pub(super) lab: String,
    pub(super) seconds: f64,
    /// The processor time, which only a comparison on one machine needs.
    #[serde(skip)]
    pub(super) cpu_seconds: f64,
    pub(super) runs: u64,
    /// The runs that were broken or undecided.
    pub(super) unjudged: u64,
    pub(super) operations: u64,
    pub(super) faults: u64,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) findings: Vec<Finding>,
}

/// A run with a violation.
#[derive(Clone, Default, PartialEq, Deserialize, Serialize)]
pub(super) struct Finding {
    pub(super) kind: String,
    pub(super) what: String,
    pub(super) seed: u64,
    /// The name of the run's folder in the cache.
    pub(super) run: String,
    /// The names of the table's bugs whose evidence this run shows.
    pub(super) bugs: Vec<String>,
}

#[derive(Clone, Default, PartialEq)]
pub(super) struct Results {
    pub(super) legs: Vec<Leg>,
}

/// One attempt at hunting in one version: its calls of `testimony hunt`, in order.
pub(super) struct Hunt<'a> {
    legs: Vec<&'a Leg>,
}

impl Results {
    pub(super) fn read(system: &System) -> Result<Results> {
        let path = system.folder().join(FILE);
        let text = match fs::read_to_string(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            text => text.with_context(|| path.display().to_string())?,
        };
        let legs = serde_json::Deserializer::from_str(&text).into_iter();
        let legs = legs.collect::<Result<_, _>>();
        Ok(Results {
            legs: legs.with_context(|| path.display().to_string())?,
        })
    }

    /// Changes the file under a lock, since other hunts of the system may run meanwhile. A kill
    /// leaves either the old file or the new one.
    pub(super) fn change(system: &System, change: impl FnOnce(&mut Results)) -> Result<()> {
        let folder = system.folder();
        let lock = File::open(&folder).with_context(|| folder.display().to_string())?;
        lock.lock()?;
        let before = Results::read(system)?;
        let mut after = before.clone();
        change(&mut after);
        if after == before {
            return Ok(());
        }
        after
            .legs
            .sort_by_key(|leg| (leg.version.clone(), leg.start));
        let mut text = String::new();
        for leg in &after.legs {
            text += &(serde_json::to_string(leg)? + "\n");
        }
        let new = folder.join("results.new");
        let path = folder.join(FILE);
        let written = fs::write(&new, text).and_then(|()| fs::rename(&new, &path));
        written.with_context(|| path.display().to_string())
    }

    pub(super) fn forget(&mut self, version: &str) {
        self.legs.retain(|leg| leg.version != version);
    }

    /// The first attempt at this version that has not yet taken so many seconds.
    pub(super) fn first_start_below(&self, version: &str, seconds: f64) -> u64 {
        let mut start = 1;
        while self.hunt(version, start).seconds() >= seconds {
            start += 1;
        }
        start
    }

    /// All attempts at this version, joined into one for each lab.
    pub(super) fn by_lab(&self, version: &str) -> Vec<Hunt<'_>> {
        let mut labs = BTreeMap::<&str, Vec<&Leg>>::new();
        for leg in self.legs.iter().filter(|leg| leg.version == version) {
            labs.entry(&leg.lab).or_default().push(leg);
        }
        labs.into_values().map(|legs| Hunt { legs }).collect()
    }

    pub(super) fn hunt(&self, version: &str, start: u64) -> Hunt<'_> {
        let is_of_it = |leg: &&Leg| leg.version == version && leg.start == start;
        Hunt {
            legs: self.legs.iter().filter(is_of_it).collect(),
        }
    }
}

impl Hunt<'_> {
    pub(super) fn seconds(&self) -> f64 {
        self.legs.iter().map(|leg| leg.seconds).sum()
    }

    pub(super) fn sum(&self, count: fn(&Leg) -> u64) -> u64 {
        self.legs.iter().copied().map(count).sum()
    }

    pub(super) fn judged_runs(&self) -> u64 {
        self.sum(|leg| leg.runs.saturating_sub(leg.unjudged))
    }

    /// The seed at which the hunt resumes, after those of its last call of `testimony hunt`. With
    /// `None`, that command draws one.
    pub(super) fn next_seed(&self) -> Option<u64> {
        let leg = self.legs.last()?;
        // A finding can cut off runs of earlier seeds, which `runs` does not count.
        let after_findings = leg.findings.iter().map(|finding| finding.seed + 1);
        after_findings.chain([leg.seed? + leg.runs]).max()
    }

    pub(super) fn lab(&self) -> &str {
        self.legs.last().map_or("", |leg| &leg.lab)
    }

    pub(super) fn releases(&self) -> BTreeSet<&str> {
        self.legs.iter().map(|leg| leg.release.as_str()).collect()
    }

    pub(super) fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.legs.iter().flat_map(|leg| &leg.findings)
    }

    /// The part of the hunt that it took to show this bug.
    pub(super) fn until(&self, bug: &str) -> Option<Self> {
        let shows = |finding: &Finding| finding.bugs.iter().any(|name| name == bug);
        let mut legs = self.legs.iter();
        let last = legs.position(|leg| leg.findings.iter().any(shows))?;
        let legs = self.legs[..=last].to_vec();
        Some(Hunt { legs })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_further_hunt_follows_the_finished_ones_and_counts_with_its_lab() {
        let leg = |start, lab: &str, seconds| Leg {
            version: "1".to_owned(),
            start,
            lab: lab.to_owned(),
            seconds,
            runs: 5,
            ..Leg::default()
        };
        let legs = vec![
            leg(1, "netns", 60.0),
            leg(2, "virtual", 60.0),
            leg(3, "virtual", 10.0),
        ];
        let results = Results { legs };
        assert_eq!(results.first_start_below("1", 60.0), 3);
        assert_eq!(results.first_start_below("2", 60.0), 1);
        let hunts = results.by_lab("1");
        let runs = Vec::from_iter(hunts.iter().map(|hunt| (hunt.lab(), hunt.judged_runs())));
        assert_eq!(runs, [("netns", 5), ("virtual", 10)]);
    }
}
