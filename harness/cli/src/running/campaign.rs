//! What a campaign of simulated runs came to, and how it is said.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use testimony_report::{RunOutcome, counted};

use crate::shell::failure::Failure;
use crate::shell::terminal;

/// What a campaign came to: the object of `--json`, and what `testimony merge` adds up.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Campaign {
    pub(crate) target: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) bug: Option<String>,
    /// What else was asked for, as it was typed: all parts of a campaign have the same.
    #[serde(default)]
    pub(crate) with: String,
    /// The seeds that were asked for.
    pub(crate) parts: Vec<Part>,
    /// How many seeds ran.
    pub(crate) seeds: u64,
    pub(crate) operations: u64,
    pub(crate) virtual_seconds: f64,
    /// Of the wall clock.
    pub(crate) seconds: f64,
    pub(crate) passed: u64,
    pub(crate) undecided: u64,
    pub(crate) broken: u64,
    pub(crate) findings: Vec<Found>,
    /// Why runs were undecided or broken, by seed; the first few.
    #[serde(default)]
    pub(crate) troubles: BTreeMap<u64, String>,
}

/// Of the seeds from `first` up to but not including `end`, every so-many-th.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Part {
    pub(crate) first: u64,
    pub(crate) end: u64,
    /// Of how many parts this is one.
    pub(crate) of: u64,
    /// Which, counted from 1.
    pub(crate) part: u64,
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "part {}/{} ", self.part, self.of)?;
        write!(f, "of the seeds {}..{}", self.first, self.end)
    }
}

/// A seed that found something.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Found {
    pub(crate) seed: u64,
    /// `linearizability`, `invariant` or `unavailable`.
    pub(crate) finding: String,
    pub(crate) what: String,
    /// The command that does it again.
    pub(crate) command: String,
    /// Where the recording is; empty if only the command is left.
    pub(crate) folder: String,
}

impl fmt::Display for Found {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Found {
            seed,
            finding,
            what,
            command,
            folder,
        } = self;
        let what = what.trim_end_matches('.');
        write!(f, "seed {seed}: {finding}: {what}; again: {command}")?;
        if !folder.is_empty() {
            write!(f, " (recorded in {folder})")?;
        }
        Ok(())
    }
}

impl Campaign {
    /// What it came to as a whole.
    pub(crate) fn outcome(&self) -> RunOutcome {
        if !self.findings.is_empty() {
            RunOutcome::Violation
        } else if self.undecided > 0 {
            RunOutcome::Undecided
        } else if self.broken > 0 || self.seeds == 0 {
            RunOutcome::Broken
        } else {
            RunOutcome::Pass
        }
    }

    /// Says it: in words, or as one JSON object.
    pub(crate) fn tell(&self, json: bool) -> Result<(), Failure> {
        if !json {
            return terminal::answer(&text(self));
        }
        let object = serde_json::to_string(self).map_err(|error| Failure::Broken(error.into()))?;
        terminal::answer(&format!("{object}\n"))
    }
}

/// A campaign in words: a line for each finding, then the sum.
fn text(campaign: &Campaign) -> String {
    let mut text = String::new();
    for found in &campaign.findings {
        text.push_str(&format!("{found}\n"));
    }
    for (seed, why) in &campaign.troubles {
        text.push_str(&format!("seed {seed}: {why}\n"));
    }
    let bug = campaign
        .bug
        .as_ref()
        .map(|bug| format!(" with the planted bug {bug}"));
    let seconds = campaign.seconds.max(f64::MIN_POSITIVE);
    text.push_str(&format!(
        "{}  {}{}: {}, {} passed, {}, {} undecided, {} broken; {} in {:.0} s of virtual time, \
         {:.1} s of real time ({:.0} times as fast)\n",
        campaign.outcome().name().to_uppercase(),
        campaign.target,
        bug.unwrap_or_default(),
        counted(campaign.seeds, "seed"),
        campaign.passed,
        counted(campaign.findings.len() as u64, "finding"),
        campaign.undecided,
        campaign.broken,
        counted(campaign.operations, "operation"),
        campaign.virtual_seconds,
        campaign.seconds,
        campaign.virtual_seconds / seconds,
    ));
    text
}
