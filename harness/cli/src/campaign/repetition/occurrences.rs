//! Counts the runs that could have shown a finding.
//!
//! A shrunk fault lasts just long enough. After a longer timeout it causes no election, and the
//! plan passes although its bug is still there. So passes prove something only if enough of them
//! had what every red run had.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use testimony_report::counted;

use crate::campaign::run_result::RunResult;
use crate::judge::decided_run::DecidedRun;

/// Something that a plan brings about, and that a change of the system may prevent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Occurrence {
    Election,
    Restart,
    /// The run has judged bare majorities after its faults, and has no other finding.
    Majorities,
}

/// A number of runs for each occurrence.
pub(crate) type RunsWith = BTreeMap<Occurrence, u64>;

/// What has occurred in the judged runs of a repetition.
#[derive(Clone, Default)]
pub(crate) struct Occurrences {
    runs_with: RunsWith,
    /// The occurrences without which the finding has shown.
    pub(crate) needless: BTreeSet<Occurrence>,
}

impl Occurrence {
    const ALL: [Occurrence; 3] = [
        Occurrence::Election,
        Occurrence::Restart,
        Occurrence::Majorities,
    ];

    /// What has occurred in a recorded run.
    pub(crate) fn all_of(run: &DecidedRun) -> BTreeSet<Occurrence> {
        let report = run.report();
        let facts = report.run.as_ref();
        let elections = facts.map_or(0, |facts| facts.summary.leader_changes);
        Occurrence::counted(elections, report.restarts(), report.has_judged_majorities())
    }

    fn counted(elections: u64, restarts: u64, majorities: bool) -> BTreeSet<Occurrence> {
        let counts = Occurrence::ALL
            .into_iter()
            .zip([elections, restarts, majorities.into()]);
        let occurred = counts.filter(|(_, count)| *count > 0);
        occurred.map(|(occurrence, _)| occurrence).collect()
    }

    fn in_words(self) -> &'static str {
        match self {
            Occurrence::Election => "a change of the leader",
            Occurrence::Restart => "a restart",
            Occurrence::Majorities => "a check of each node in a majority",
        }
    }

    fn advice(self) -> &'static str {
        match self {
            Occurrence::Election | Occurrence::Restart => {
                "if you have raised a timeout, the faults of this plan are too short for it"
            }
            Occurrence::Majorities => "the row `unchecked` of a run's report says why it had none",
        }
    }
}

impl Occurrences {
    pub(super) fn add(&mut self, run: &RunResult, has_finding: bool) {
        let occurred = Occurrence::counted(
            run.summary.leader_changes,
            run.restarts,
            run.has_judged_majorities,
        );
        for occurrence in Occurrence::ALL {
            if occurred.contains(&occurrence) {
                *self.runs_with.entry(occurrence).or_default() += 1;
            } else if has_finding {
                self.needless.insert(occurrence);
            }
        }
    }

    pub(crate) fn runs_with(&self, occurrence: Occurrence) -> u64 {
        self.runs_with.get(&occurrence).copied().unwrap_or(0)
    }

    /// The fewest further runs that can give the `needed` numbers.
    pub(super) fn runs_missing(&self, needed: &RunsWith) -> u64 {
        let missing = needed.iter();
        let missing = missing.map(|(what, runs)| runs.saturating_sub(self.runs_with(*what)));
        missing.max().unwrap_or(0)
    }

    /// Says which occurrence was too rare in so many `runs`, if any was.
    pub(super) fn lack_in_words(&self, needed: &RunsWith, runs: u64) -> Option<String> {
        let mut needs = needed.iter();
        let (what, needed) = needs.find(|(what, needed)| self.runs_with(**what) < **needed)?;
        Some(format!(
            "the finding came with {}, which only {} of {} had, and not the {needed} needed; {}",
            what.in_words(),
            self.runs_with(*what),
            counted(runs, "run"),
            what.advice(),
        ))
    }
}
