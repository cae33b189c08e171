//! What became of each run of one shard: passes are counted, and the others grouped by cause.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use testimony_report::RunOutcome;

use crate::campaign::schedule::{FirstRun, Part, RunId};
use crate::judge::own_coverage::OwnCoverage;

/// The runs of one shard.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Account {
    pub(crate) part: Part,
    /// How many runs it has; `None` if only the time limits them.
    pub(crate) planned: Option<u64>,
    /// Whether all of them were made, or its time was up.
    pub(crate) finished: bool,
    /// How many of them were made. The run with which a hunt measures the failover is none of them,
    /// although it may have a cause.
    pub(crate) runs: u64,
    pub(crate) passed: u64,
    pub(crate) operations: u64,
    pub(crate) faults: u64,
    pub(crate) virtual_micros: u64,
    /// In the order in which they were found.
    pub(crate) causes: Vec<Cause>,
    /// The first run with each panic that changed no outcome, by the panic's cause.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) panics: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "OwnCoverage::is_empty")]
    pub(crate) coverage: OwnCoverage,
    /// How many runs had each of the causes that the scenario knows. They have not passed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) known: BTreeMap<String, u64>,
    /// Whether its hunt may use faults, but has only made runs that were to have none.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) lacks_faults: bool,
    /// What became of a hunt's first runs. Those that did not pass have a cause too.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) first_runs: BTreeMap<FirstRun, RunOutcome>,
    /// The seeds whose runs the end of a hunt has cut short before they showed any symptom.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) unfinished: BTreeSet<u64>,
}

/// The runs that did not pass for one reason.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Cause {
    pub(crate) outcome: RunOutcome,
    /// What its runs have in common beside their kind.
    #[serde(rename = "cause")]
    pub(crate) signature: String,
    pub(crate) count: u64,
    /// The seed of each run. Older files name only their first broken and undecided ones.
    pub(crate) seeds: Vec<u64>,
    /// The first runs of a hunt that are among them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) first_runs: BTreeSet<FirstRun>,
    /// Whether its runs had a symptom that nothing has explained. A hunt forgives none of those.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) open: bool,
    /// The run with the fewest operations.
    pub(crate) smallest: Found,
}

/// A run that did not pass.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Found {
    pub(crate) seed: u64,
    /// Its kind, such as `linearizability`, `invariant`, `unavailable` or `broken`.
    pub(crate) finding: String,
    pub(crate) what: String,
    /// The command that does it again.
    pub(crate) command: String,
    /// Where the recording is; empty if only the command is left.
    pub(crate) folder: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) interleaving: Option<u64>,
    /// Present if it is none of the campaign's seeds, but comes before them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) first_run: Option<FirstRun>,
    /// Its lab, if that is not the campaign's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) lab: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) operations: Option<u64>,
    /// Where the recording of its shrunk plan is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) shrunk: Option<String>,
}

impl Account {
    pub(crate) fn new(part: Part, planned: Option<u64>) -> Self {
        Account {
            part,
            planned,
            finished: false,
            runs: 0,
            passed: 0,
            operations: 0,
            faults: 0,
            virtual_micros: 0,
            causes: Vec::new(),
            panics: BTreeMap::new(),
            known: BTreeMap::new(),
            lacks_faults: false,
            first_runs: BTreeMap::new(),
            unfinished: BTreeSet::new(),
            coverage: OwnCoverage::default(),
        }
    }

    /// How many runs had that outcome.
    pub(crate) fn count(&self, outcome: RunOutcome) -> u64 {
        let causes = self.causes.iter().filter(|it| it.outcome == outcome);
        let passed = u64::from(outcome == RunOutcome::Pass) * self.passed;
        causes.fold(passed, |sum, it| sum.saturating_add(it.count))
    }

    /// How many broken runs have an open proof.
    pub(crate) fn open_runs(&self) -> u64 {
        let is_open = |cause: &&Cause| cause.open && cause.outcome == RunOutcome::Broken;
        let open = self.causes.iter().filter(is_open);
        open.fold(0, |sum, cause| sum.saturating_add(cause.count))
    }

    /// How many of a hunt's first runs passed, or else did not.
    pub(crate) fn first_runs_that(&self, have_passed: bool) -> u64 {
        let counts = |outcome: &&RunOutcome| (**outcome == RunOutcome::Pass) == have_passed;
        self.first_runs.values().filter(counts).count() as u64
    }

    /// Adds runs to the cause that they belong to, and returns that.
    pub(crate) fn note(&mut self, cause: Cause) -> &Cause {
        let known = self.causes.iter().position(|it| it.key() == cause.key());
        match known {
            Some(known) => self.causes[known].absorb(cause),
            None => self.causes.push(cause),
        }
        &self.causes[known.unwrap_or(self.causes.len() - 1)]
    }

    /// One account of several attempts at a shard, in which each seed counts once. A violation,
    /// an undecided or an open run of any attempt stands. A thin run gives way to a pass of the
    /// same seed.
    pub(crate) fn of_attempts(mut attempts: Vec<Account>) -> Option<Account> {
        if attempts.len() > 1 {
            // The text only settles ties, so that the order of the files changes nothing.
            attempts.sort_by_cached_key(|it| (it.runs, it.finished, it.passed, format!("{it:?}")));
        }
        let mut best = attempts.pop()?;
        for other in attempts.iter().rev() {
            best.clear_broken_runs(other);
            best.panics.extend(other.panics.clone());
            best.coverage.assertions.extend(&other.coverage.assertions);
        }
        for outcome in [
            RunOutcome::Violation,
            RunOutcome::Undecided,
            RunOutcome::Broken,
        ] {
            let causes = attempts.iter().rev().flat_map(|it| &it.causes);
            for cause in causes.filter(|cause| cause.outcome == outcome && cause.stands()) {
                best.adopt(cause);
            }
        }
        best.causes.retain(|it| it.count > 0);
        Some(best)
    }

    fn clear_broken_runs(&mut self, other: &Account) {
        let names_all = |it: &Cause| (it.seeds.len() + it.first_runs.len()) as u64 == it.count;
        if !other.finished || other.runs != self.runs || !other.causes.iter().all(names_all) {
            return;
        }
        let failed = BTreeSet::from_iter(other.causes.iter().flat_map(|it| &it.seeds));
        for cause in &mut self.causes {
            if !cause.stands() {
                self.passed += cause.drop_seeds(|seed| !failed.contains(&seed));
            }
        }
    }

    /// Gives the seeds of another attempt's cause that outcome, unless theirs is as bad.
    fn adopt(&mut self, cause: &Cause) {
        let is_as_bad = |known: &&Cause| known.outcome >= cause.outcome && known.stands();
        let as_bad = self.causes.iter().filter(is_as_bad);
        let known = BTreeSet::from_iter(as_bad.clone().flat_map(|known| &known.seeds));
        let new = cause.seeds.iter().filter(|seed| !known.contains(seed));
        let new = BTreeSet::from_iter(new.copied());
        let mut first_runs = cause.first_runs.clone();
        first_runs.retain(|name| !as_bad.clone().any(|known| known.first_runs.contains(name)));
        if new.is_empty() && first_runs.is_empty() {
            return;
        }
        self.first_runs
            .extend(first_runs.iter().map(|name| (*name, cause.outcome)));
        let milder = self.causes.iter_mut();
        let moved: u64 = milder.map(|it| it.drop_seeds(|it| new.contains(&it))).sum();
        let count = new.len() as u64;
        self.passed = self.passed.saturating_sub(count.saturating_sub(moved));
        self.note(Cause {
            count: count + first_runs.len() as u64,
            seeds: Vec::from_iter(new),
            first_runs,
            ..cause.clone()
        });
    }
}

impl Cause {
    /// The cause of one run. Without a `signature`, the words of the run stand for it.
    pub(crate) fn of(outcome: RunOutcome, signature: Option<String>, found: Found) -> Self {
        Cause {
            outcome,
            signature: signature.unwrap_or_else(|| gist(&found.what)),
            count: 1,
            seeds: Vec::from_iter(found.first_run.is_none().then_some(found.seed)),
            first_runs: BTreeSet::from_iter(found.first_run),
            open: false,
            smallest: found,
        }
    }

    pub(crate) fn key(&self) -> (RunOutcome, bool, &str, &str) {
        (
            self.outcome,
            self.open,
            &self.smallest.finding,
            &self.signature,
        )
    }

    /// Whether no pass of another attempt outweighs its runs.
    fn stands(&self) -> bool {
        self.outcome > RunOutcome::Broken || self.open
    }

    /// Joins those with the same key. The worst come first, and of them the most frequent.
    pub(crate) fn grouped(causes: impl IntoIterator<Item = Cause>) -> Vec<Cause> {
        let mut groups: BTreeMap<_, Cause> = BTreeMap::new();
        for cause in causes {
            let (outcome, open, kind, signature) = cause.key();
            let key = (outcome, open, kind.to_owned(), signature.to_owned());
            match groups.get_mut(&key) {
                Some(known) => known.absorb(cause),
                None => drop(groups.insert(key, cause)),
            }
        }
        let mut groups = Vec::from_iter(groups.into_values());
        groups.iter_mut().for_each(|it| it.seeds.sort_unstable());
        groups.sort_by_key(|it| std::cmp::Reverse((it.outcome, it.open, it.count)));
        groups
    }

    fn absorb(&mut self, other: Cause) {
        self.count = self.count.saturating_add(other.count);
        self.seeds.extend(other.seeds);
        self.first_runs.extend(other.first_runs);
        if other.smallest.size() < self.smallest.size() {
            self.smallest = other.smallest;
        }
    }

    /// Returns how many it has dropped.
    fn drop_seeds(&mut self, goes: impl Fn(u64) -> bool) -> u64 {
        let before = self.seeds.len();
        self.seeds.retain(|seed| !goes(*seed));
        let dropped = (before - self.seeds.len()) as u64;
        self.count = self.count.saturating_sub(dropped);
        dropped
    }
}

impl Found {
    pub(crate) fn id(&self) -> RunId {
        RunId {
            seed: self.seed,
            interleaving: self.interleaving,
            first_run: self.first_run,
        }
    }

    /// Older files have no sizes, and of their runs one with a recording is the best example.
    fn size(&self) -> (u64, bool, u64) {
        let operations = self.operations.unwrap_or(u64::MAX);
        (operations, self.folder.is_empty(), self.seed)
    }

    /// The first line of its words, without a full stop.
    pub(crate) fn brief(&self) -> &str {
        let line = self.what.lines().next().unwrap_or_default();
        line.trim_end_matches('.')
    }
}

impl fmt::Display for Found {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = &self.finding;
        let what = self.what.trim_end_matches('.');
        write!(f, "{}: {kind}: {what}; again: {}", self.id(), self.command)?;
        if !self.folder.is_empty() {
            write!(f, " (recorded in {})", self.folder)?;
        }
        let shrunk = self.shrunk.as_ref();
        shrunk.map_or(Ok(()), |it| write!(f, " (shrunk in {it})"))
    }
}

/// The first words of a reason, without its numbers, names of nodes and keys, and values.
fn gist(what: &str) -> String {
    const WORDS: usize = 8;
    let is_word = |word: &&str| !word.is_empty() && word.chars().all(char::is_alphabetic);
    let words = what
        .split_whitespace()
        .map(|word| word.trim_end_matches([',', '.', ':', ';']));
    Vec::from_iter(words.filter(is_word).take(WORDS)).join(" ")
}

#[cfg(test)]
mod tests {
    use RunOutcome::{Broken, Pass, Undecided, Violation};
    use testimony_engine::Chance;

    use super::*;

    const RUNS: usize = 6;

    /// An attempt whose first seeds had these outcomes.
    fn attempt(outcomes: &[RunOutcome]) -> Account {
        let (first, end, of, part) = (0, RUNS as u64, 1, 1);
        let part = Part {
            first,
            end,
            of,
            part,
        };
        let mut account = Account::new(part, Some(end));
        (account.runs, account.finished) = (outcomes.len() as u64, outcomes.len() == RUNS);
        for (seed, outcome) in (0..).zip(outcomes) {
            let found = Found {
                seed,
                ..Found::default()
            };
            match outcome {
                Pass => account.passed += 1,
                _ => drop(account.note(Cause::of(*outcome, None, found))),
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
                let worst = attempts.iter().filter_map(|it| it.get(seed)).max();
                let passes = |it: &Vec<RunOutcome>| it.len() == RUNS && it[seed] == Pass;
                match *worst.unwrap() {
                    Broken if attempts.iter().any(passes) => Pass,
                    worst => worst,
                }
            };
            let expected = attempt(&Vec::from_iter((0..RUNS).map(outcome_of)));
            let mut accounts = Vec::from_iter(attempts.iter().map(|it| attempt(it)));
            let account = Account::of_attempts(accounts.clone()).unwrap();
            for outcome in [Pass, Broken, Undecided, Violation] {
                assert_eq!(account.count(outcome), expected.count(outcome), "{seed}");
            }
            accounts.reverse();
            assert_eq!(Account::of_attempts(accounts), Some(account));
        }
    }

    #[test]
    fn reasons_that_differ_in_names_and_numbers_only_have_one_cause_and_its_smallest_run() {
        let runs = [
            (90, "n1 and n2 both led term 7"),
            (40, "n3 and n1 both led term 12"),
            (10, "n1 panics: oops"),
        ];
        let causes = (0..).zip(runs).map(|(seed, (operations, what))| {
            let found = Found {
                seed,
                what: what.to_owned(),
                operations: Some(operations),
                ..Found::default()
            };
            Cause::of(Violation, None, found)
        });
        let groups = Cause::grouped(causes).into_iter();
        let groups = Vec::from_iter(groups.map(|it| (it.seeds, it.smallest.seed)));
        assert_eq!(groups, [(vec![0, 1], 1), (vec![2], 2)]);
    }
}
