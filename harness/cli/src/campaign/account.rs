//! What became of each run of one shard: passes are counted, and the others grouped by cause.

pub(crate) mod activity;
pub(crate) mod cause;
pub(crate) mod circumstances;
pub(crate) mod counts;
pub(crate) mod debts;
pub(crate) mod hunt_facts;
pub(crate) mod kinds;
pub(crate) mod record;
pub(crate) mod trials;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use testimony_report::RunOutcome;

use crate::campaign::schedule::{FirstRun, Part};
use crate::judge::own_coverage::OwnCoverage;
use crate::shell::console::warnings::WarningList;
use activity::Activity;
use cause::Cause;
use circumstances::CircumstanceCounts;
use counts::Counts;
use debts::Debts;
use hunt_facts::HuntFacts;
use kinds::RunsByKind;

/// The runs of one shard.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Account {
    pub(crate) part: Part,
    /// How many runs the shard is to make; `None` if only the time limits them.
    pub(crate) planned: Option<u64>,
    /// Whether the shard made all planned runs, or used up its time.
    pub(crate) finished: bool,
    /// How many of the shard's seeds were run. The first runs of a hunt are not counted here,
    /// although they may be in `causes`.
    pub(crate) runs: u64,
    pub(crate) passed: u64,
    pub(crate) operations: u64,
    pub(crate) faults: u64,
    pub(crate) virtual_micros: u64,
    /// The causes of the runs that did not pass, in the order in which they were found.
    pub(crate) causes: Vec<Cause>,
    /// For each panic that changed no run's outcome: its text and the first run that had it, by the
    /// panic's cause.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) panics: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "OwnCoverage::is_empty")]
    pub(crate) coverage: OwnCoverage,
    /// How many runs each entry of `hunt.known` has covered. They have not passed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) known: Counts,
    /// The runs that `hunt.known` covers, grouped by cause.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) known_causes: Vec<Cause>,
    /// `None` unless the runs are those of a hunt or a Rust test.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) debts: Option<Debts>,
    /// The outcomes of the first runs that a hunt makes before its seeds. The failed ones are also
    /// in `causes`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) first_runs: BTreeMap<FirstRun, RunOutcome>,
    /// The seeds whose runs the end of a hunt has cut short before they showed any symptom.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) unfinished: BTreeSet<u64>,
    /// Whether the user has interrupted the shard.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) interrupted: bool,
    /// For each failure signature, how many runs showed it but were grouped under another finding.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) further_signatures: Counts,
    /// How many runs of a repeated plan are broken only because too few of the plan's scripted
    /// calls completed.
    #[serde(skip)]
    pub(crate) unserved: u64,
    #[serde(default, skip_serializing_if = "Activity::is_empty")]
    pub(crate) activity: Activity,
    /// The activity of a hunt's first runs. Every shard repeats those runs, so it is not summed
    /// over shards.
    #[serde(default, skip_serializing_if = "Activity::is_empty")]
    pub(crate) first_activity: Activity,
    /// The settings, faults, workloads and log lines of a hunt's passing runs.
    #[serde(default, skip_serializing_if = "CircumstanceCounts::is_empty")]
    pub(crate) passing: CircumstanceCounts,
    #[serde(default, skip_serializing_if = "RunsByKind::is_empty")]
    pub(crate) kinds: RunsByKind,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) hunt: Option<HuntFacts>,
    /// The warnings that the shard has printed.
    #[serde(default, skip_serializing_if = "WarningList::is_empty")]
    pub(crate) warnings: WarningList,
}

impl Account {
    pub(crate) fn new(part: Part, planned: Option<u64>) -> Self {
        Account {
            part,
            planned,
            ..Account::default()
        }
    }

    /// How many runs had that outcome.
    pub(crate) fn count(&self, outcome: RunOutcome) -> u64 {
        let causes = self.causes.iter().filter(|cause| cause.outcome == outcome);
        let passed = u64::from(outcome == RunOutcome::Pass) * self.passed;
        causes.fold(passed, |sum, cause| sum.saturating_add(cause.count))
    }

    /// Whether every run is accounted for, as passed, known, or part of a cause.
    pub(crate) fn adds_up(&self) -> bool {
        let failed = self.causes.iter().map(|cause| cause.count);
        let known = self.known.values().copied();
        counts::total(failed.chain(known).chain([self.passed])) >= self.runs
    }

    /// The shard's causes, including those that `hunt.known` covers.
    pub(crate) fn all_causes(&self) -> impl Iterator<Item = &Cause> {
        self.causes.iter().chain(&self.known_causes)
    }

    pub(crate) fn all_causes_mut(&mut self) -> impl Iterator<Item = &mut Cause> {
        self.causes.iter_mut().chain(&mut self.known_causes)
    }

    /// Merges failed runs into the existing group with the same cause, or starts a new group.
    pub(crate) fn note(&mut self, cause: Cause) {
        let causes = match &cause.known {
            Some(known) => {
                counts::add_to(&mut self.known, &known.entry, cause.count);
                &mut self.known_causes
            }
            None => &mut self.causes,
        };
        match causes.iter_mut().find(|other| other.key() == cause.key()) {
            Some(same) => same.absorb(&cause),
            None => causes.push(cause),
        }
    }

    /// Drops the counts by which failing and passing runs are compared. They take most of the
    /// account's size.
    pub(crate) fn forget_circumstances(&mut self) {
        self.passing = CircumstanceCounts::default();
        for cause in self.all_causes_mut() {
            cause.circumstances = CircumstanceCounts::default();
        }
    }

    /// Merges the results of several attempts at the same shard, so that each seed counts once.
    ///
    /// A violation, an undecided run or an unexplained symptom of any attempt is kept. A run that
    /// only tested too little is replaced by a pass of the same seed.
    pub(crate) fn merge_attempts(mut attempts: Vec<Account>) -> Option<Account> {
        // Start from the attempt that got furthest, because it covers the most seeds.
        sort_by_progress(&mut attempts);
        let mut merged = attempts.pop()?;

        for other in attempts.iter().rev() {
            merged.clear_broken_runs(other);
            merged.merge_diagnostics(other);
        }
        merged.adopt_worst_outcomes(&attempts);

        merged.causes.retain(|cause| cause.count > 0);
        Some(merged)
    }

    /// Adds what another attempt saw besides the outcomes of its runs, such as warnings and panics.
    fn merge_diagnostics(&mut self, other: &Account) {
        for (signature, runs) in &other.further_signatures {
            self.further_signatures
                .entry(signature.clone())
                .or_insert(*runs);
        }
        if let (Some(own), Some(theirs)) = (&mut self.debts, &other.debts) {
            own.add(theirs);
        }
        if let (Some(own), Some(theirs)) = (&mut self.hunt, &other.hunt) {
            own.add_controls(theirs);
        }
        self.kinds.adopt_findings(&other.kinds);
        self.warnings.add_all(&other.warnings);
        self.panics.extend(other.panics.clone());
        self.coverage.assertions.extend(&other.coverage.assertions);
    }

    /// Gives each seed its worst outcome in any attempt, apart from failures that a retry clears.
    fn adopt_worst_outcomes(&mut self, attempts: &[Account]) {
        let worst_first = [
            RunOutcome::Violation,
            RunOutcome::Undecided,
            RunOutcome::Broken,
        ];
        for outcome in worst_first {
            for cause in attempts.iter().rev().flat_map(|attempt| &attempt.causes) {
                if cause.outcome == outcome && cause.survives_retry() {
                    self.adopt(cause);
                }
            }
        }
    }

    /// Counts a run that only tested too little as passed if `other`, a complete attempt, has
    /// passed the same seed.
    fn clear_broken_runs(&mut self, other: &Account) {
        let names_all =
            |cause: &Cause| (cause.seeds.len() + cause.first_runs.len()) as u64 == cause.count;
        if !other.finished || other.runs != self.runs || !other.causes.iter().all(names_all) {
            return;
        }
        let failed = BTreeSet::from_iter(other.causes.iter().flat_map(|cause| &cause.seeds));
        for cause in &mut self.causes {
            if !cause.survives_retry() {
                self.passed += cause.drop_seeds(|seed| !failed.contains(&seed));
            }
        }
    }

    /// Copies a group of failed runs from another attempt, except those that failed at least as
    /// badly in this attempt.
    fn adopt(&mut self, cause: &Cause) {
        // A hunt's first runs are identified by their names, and all others by their seeds.
        let seeds = self.seeds_worsened_by(cause);
        let first_runs = self.first_runs_worsened_by(cause);
        if seeds.is_empty() && first_runs.is_empty() {
            return;
        }

        // Each run counts once, so the new outcome replaces the old one.
        self.remove_outcomes_of(&seeds);
        for name in &first_runs {
            self.first_runs.insert(*name, cause.outcome);
        }

        // These statistics cannot be split by seed, so copy them only if all seeds are copied.
        let mut circumstances = CircumstanceCounts::default();
        if seeds.len() == cause.seeds.len() {
            circumstances.add(&cause.circumstances);
        }
        self.note(Cause {
            circumstances,
            count: (seeds.len() + first_runs.len()) as u64,
            seeds: seeds.into_iter().collect(),
            first_runs,
            ..cause.clone()
        });
    }

    /// The groups of failed runs with this outcome or a worse one, which no retry can clear.
    fn causes_at_least_as_bad(&self, outcome: RunOutcome) -> impl Iterator<Item = &Cause> {
        self.causes
            .iter()
            .filter(move |cause| cause.outcome >= outcome && cause.survives_retry())
    }

    /// The seeds of `cause` that have not failed as badly in this attempt.
    fn seeds_worsened_by(&self, cause: &Cause) -> BTreeSet<u64> {
        let already_failed: BTreeSet<&u64> = self
            .causes_at_least_as_bad(cause.outcome)
            .flat_map(|own| &own.seeds)
            .collect();
        cause
            .seeds
            .iter()
            .filter(|seed| !already_failed.contains(seed))
            .copied()
            .collect()
    }

    /// The first runs of `cause` that have not failed as badly in this attempt.
    fn first_runs_worsened_by(&self, cause: &Cause) -> BTreeSet<FirstRun> {
        let mut names = cause.first_runs.clone();
        for own in self.causes_at_least_as_bad(cause.outcome) {
            names.retain(|name| !own.first_runs.contains(name));
        }
        names
    }

    /// Removes each seed from its group of failed runs, or else from the count of passes.
    fn remove_outcomes_of(&mut self, seeds: &BTreeSet<u64>) {
        let mut removed_failures = 0;
        for cause in &mut self.causes {
            removed_failures += cause.drop_seeds(|seed| seeds.contains(&seed));
        }
        let removed_passes = (seeds.len() as u64).saturating_sub(removed_failures);
        self.passed = self.passed.saturating_sub(removed_passes);
    }
}

/// Sorts attempts so that the one that got furthest comes last.
fn sort_by_progress(attempts: &mut [Account]) {
    if attempts.len() > 1 {
        attempts.sort_by_cached_key(|attempt| {
            // Break ties by content, so that the order of the files changes nothing.
            let content = format!("{attempt:?}");
            (attempt.runs, attempt.finished, attempt.passed, content)
        });
    }
}

#[cfg(test)]
mod tests {
    use RunOutcome::{Broken, Pass, Undecided, Violation};
    use testimony_engine::Chance;

    use super::cause::Found;
    use super::*;

    const RUNS: usize = 6;

    /// An attempt whose first seeds had these outcomes.
    fn attempt(outcomes: &[RunOutcome]) -> Account {
        let end = RUNS as u64;
        let part = Part {
            first: 0,
            end,
            of: 1,
            part: 1,
        };
        let mut account = Account::new(part, Some(end));
        account.runs = outcomes.len() as u64;
        account.finished = outcomes.len() == RUNS;
        for (seed, outcome) in (0..).zip(outcomes) {
            let found = Found {
                seed,
                ..Found::default()
            };
            match outcome {
                Pass => account.passed += 1,
                _ => account.note(Cause::of(*outcome, None, found)),
            }
        }
        account
    }

    #[test]
    fn attempts_come_to_what_their_seeds_come_to_one_by_one() {
        for seed in 0..2_000 {
            let mut chance = Chance::new(seed, "attempts");
            let mut attempts = Vec::new();
            for _ in 0..=chance.index(3) {
                let length = RUNS.min(chance.index(2 * RUNS));
                let outcomes = [Pass, Pass, Pass, Broken, Broken, Undecided, Violation];
                attempts.push(Vec::from_iter(
                    (0..length).map(|_| outcomes[chance.index(7)]),
                ));
            }
            attempts.push(vec![[Pass, Broken][chance.index(2)]; RUNS]);
            let outcome_of = |seed: usize| {
                let worst = attempts
                    .iter()
                    .filter_map(|outcomes| outcomes.get(seed))
                    .max();
                let passes =
                    |outcomes: &Vec<RunOutcome>| outcomes.len() == RUNS && outcomes[seed] == Pass;
                match *worst.unwrap() {
                    Broken if attempts.iter().any(passes) => Pass,
                    worst => worst,
                }
            };
            let expected = attempt(&Vec::from_iter((0..RUNS).map(outcome_of)));
            let mut accounts = Vec::from_iter(attempts.iter().map(|outcomes| attempt(outcomes)));
            let account = Account::merge_attempts(accounts.clone()).unwrap();
            for outcome in [Pass, Broken, Undecided, Violation] {
                assert_eq!(account.count(outcome), expected.count(outcome), "{seed}");
            }
            accounts.reverse();
            assert_eq!(Account::merge_attempts(accounts), Some(account));
        }
    }
}
