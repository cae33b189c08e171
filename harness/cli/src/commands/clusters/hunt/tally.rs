//! What the runs of a hunt add up to: its findings by cause, what it covered, and its outcome.

use std::collections::BTreeMap;
use std::fmt::Write;

use serde::Serialize;
use testimony_engine::trigger::RareCounts;
use testimony_engine::{Plan, RunSpec};
use testimony_report::{RunOutcome, counted};

use super::trial::HuntedRun;
use crate::shell::failure::Failure;

/// A hunt passes only if at most one in so many runs is broken or undecided.
const TROUBLED_SHARE: u64 = 5;
/// A hunt gives up after so many runs if none has passed or found anything.
const HOPELESS_RUNS: u64 = 12;
/// So many reasons for broken runs, seeds of a cause, and unstruck events are shown.
const SHOWN: usize = 5;

/// The sum of a hunt's runs, and the object of `--json`.
#[derive(Default, Serialize)]
pub(super) struct Tally {
    target: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    bug: Option<String>,
    lab: String,
    pub(super) first_seed: u64,
    pub(super) failover: String,
    pub(super) seconds: f64,
    runs: u64,
    passed: u64,
    violations: u64,
    undecided: u64,
    broken: u64,
    #[serde(rename = "interrupted")]
    pub(super) is_interrupted: bool,
    /// Whether the system has answered a call in any run, a measuring one included.
    #[serde(skip)]
    pub(super) has_answered: bool,
    operations: u64,
    /// The injections that took effect, by kind. The strikes are among them.
    faults: BTreeMap<&'static str, u64>,
    strikes: u64,
    failovers: u64,
    workloads: BTreeMap<&'static str, u64>,
    rare_events: BTreeMap<String, RareCounts>,
    /// In the order in which they were found.
    #[serde(rename = "findings")]
    pub(super) causes: Vec<Cause>,
    /// Why runs were broken or undecided.
    troubles: Vec<Cause>,
}

/// The runs that ended for one reason.
#[derive(Serialize)]
pub(super) struct Cause {
    /// The word for the kind of finding, or `broken` or `undecided`.
    kind: &'static str,
    /// The words of its first run.
    what: String,
    seeds: Vec<u64>,
    /// The recording of its first run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) folder: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) shrunk: Option<String>,
    /// The plan of its first run, if that had one.
    #[serde(skip)]
    pub(super) plan: Option<Plan>,
    #[serde(skip)]
    pub(super) report: String,
    /// What all its runs have in common.
    #[serde(skip)]
    signature: String,
}

impl Tally {
    pub(super) fn new(usual: &RunSpec, first_seed: u64) -> Self {
        Tally {
            target: usual.system_name().to_owned(),
            bug: usual.bug.clone(),
            lab: usual.lab.clone(),
            first_seed,
            ..Tally::default()
        }
    }

    pub(super) fn add(&mut self, trial: HuntedRun) {
        self.operations += trial.summary.completed();
        self.has_answered |= self.operations > 0;
        self.failovers += trial.summary.leader_changes;
        self.strikes += trial.strikes.injections.len() as u64;
        self.is_interrupted |= trial.is_interrupted;
        *self
            .workloads
            .entry(trial.plan.workload.name.name())
            .or_default() += 1;
        for (kind, counts) in trial
            .summary
            .injections
            .iter()
            .filter(|it| it.1.verified > 0)
        {
            *self.faults.entry(kind.name()).or_default() += counts.verified;
        }
        for (event, counts) in trial.strikes.rare {
            let sum = self.rare_events.entry(event).or_default();
            sum.seen += counts.seen;
            sum.struck += counts.struck;
        }
        let (folder, report) = trial.recording.unzip();
        let cause = trial.assessed.cause.map(|(kind, what)| Cause {
            signature: trial.assessed.signature.unwrap_or_else(|| gist(&what)),
            folder,
            report: report.unwrap_or_default(),
            plan: Some(trial.plan.clone()),
            ..Cause::new(kind, what, trial.plan.seed)
        });
        self.count(trial.assessed.outcome, cause);
    }

    /// Counts a seed whose draws gave no possible plan.
    pub(super) fn add_unplanned(&mut self, seed: u64, failure: &Failure) {
        let (outcome, why) = (RunOutcome::Broken, failure.to_string());
        self.count(outcome, Some(Cause::new(outcome.name(), why, seed)));
    }

    fn count(&mut self, outcome: RunOutcome, cause: Option<Cause>) {
        let (count, causes) = match outcome {
            RunOutcome::Pass => (&mut self.passed, &mut self.troubles),
            RunOutcome::Violation => (&mut self.violations, &mut self.causes),
            RunOutcome::Undecided => (&mut self.undecided, &mut self.troubles),
            RunOutcome::Broken => (&mut self.broken, &mut self.troubles),
        };
        *count += 1;
        self.runs += 1;
        let Some(cause) = cause else { return };
        let is_same = |known: &&mut Cause| known.signature == cause.signature;
        match causes.iter_mut().find(is_same) {
            Some(known) => known.seeds.extend(cause.seeds),
            None => causes.push(cause),
        }
    }

    pub(super) fn has_passes(&self) -> bool {
        self.passed > 0
    }

    /// Why the system has not answered a single call in the runs that were made.
    pub(super) fn why_nothing_ran(&self) -> Option<&str> {
        let is_dead = !self.has_answered && self.causes.is_empty() && !self.is_interrupted;
        let trouble = self.troubles.iter().find(|it| is_dead && it.plan.is_some());
        trouble.map(|it| it.what.as_str())
    }

    /// Whether further runs would only be broken too.
    pub(super) fn is_hopeless(&self) -> bool {
        let all_broken = self.runs >= HOPELESS_RUNS && self.broken == self.runs;
        all_broken || self.why_nothing_ran().is_some()
    }

    pub(super) fn outcome(&self) -> RunOutcome {
        let has_too_many_troubles = (self.undecided + self.broken) * TROUBLED_SHARE > self.runs;
        if self.violations > 0 {
            RunOutcome::Violation
        } else if has_too_many_troubles && self.undecided >= self.broken {
            RunOutcome::Undecided
        } else if has_too_many_troubles || self.is_interrupted || self.passed == 0 {
            RunOutcome::Broken
        } else {
            RunOutcome::Pass
        }
    }

    /// One line for the progress.
    pub(super) fn in_brief(&self) -> String {
        let (runs, strikes) = (counted(self.runs, "run"), counted(self.strikes, "strike"));
        format!("{runs}, {strikes}, {}", counted(self.violations, "finding"))
    }

    pub(super) fn to_json(&self) -> String {
        #[derive(Serialize)]
        struct TallyJson<'a> {
            outcome: &'a str,
            #[serde(flatten)]
            tally: &'a Tally,
        }
        let (outcome, tally) = (self.outcome().name(), self);
        serde_json::to_string(&TallyJson { outcome, tally }).expect("it is words and numbers")
            + "\n"
    }

    pub(super) fn to_text(&self) -> String {
        let bug = self.bug.as_ref();
        let bug = bug.map_or_else(String::new, |bug| format!(" with the planted bug {bug}"));
        let mut text = format!(
            "{}  hunt of {}{bug} in the {} lab, for {:.1} s from seed {}\n",
            self.outcome().name().to_uppercase(),
            self.target,
            self.lab,
            self.seconds,
            self.first_seed,
        );
        for (label, words) in self.rows() {
            let _ = writeln!(text, "  {label:<12} {words}");
        }
        text
    }

    fn rows(&self) -> Vec<(&str, String)> {
        let mut rows = Vec::from_iter(self.causes.iter().map(|it| ("finding", it.in_words())));
        let Tally {
            passed,
            violations,
            undecided,
            broken,
            ..
        } = self;
        rows.push((
            "runs",
            format!(
                "{}: {passed} passed, {violations} with a finding, {undecided} undecided, \
                 {broken} broken",
                self.runs
            ),
        ));
        rows.push((
            "operations",
            format!(
                "{} completed; workloads {}",
                self.operations,
                names(&self.workloads)
            ),
        ));
        let faults: u64 = self.faults.values().sum();
        let kinds = counted(self.faults.len() as u64, "kind");
        rows.push((
            "faults",
            format!(
                "{faults} of {kinds}, {} of them strikes at events",
                self.strikes
            ),
        ));
        rows.push(("failovers", self.failovers.to_string()));
        if !self.rare_events.is_empty() {
            rows.extend(self.rare_rows());
        }
        rows.extend(
            self.troubles
                .iter()
                .take(SHOWN)
                .map(|it| ("untested", it.in_words())),
        );
        let reason = match self.outcome() {
            RunOutcome::Pass | RunOutcome::Violation => return rows,
            _ if self.is_interrupted => "the hunt was interrupted".to_owned(),
            _ => format!("more than one run in {TROUBLED_SHARE} was broken or undecided"),
        };
        rows.push(("no pass", reason));
        rows
    }

    fn rare_rows(&self) -> Vec<(&str, String)> {
        let events = || self.rare_events.iter();
        let (seen, struck) =
            events().fold((0, 0), |sum, (_, it)| (sum.0 + it.seen, sum.1 + it.struck));
        let spared = Vec::from_iter(
            events()
                .filter(|it| it.1.struck == 0)
                .map(|it| it.0.as_str()),
        );
        let (kinds, struck_kinds) = (events().len(), events().len() - spared.len());
        let all = counted(kinds as u64, "kind");
        let mut rows = vec![(
            "rare events",
            format!("{seen} of {all} seen, {struck} of {struck_kinds} struck"),
        )];
        if !spared.is_empty() && self.violations == 0 {
            rows.push(("never struck", some(&spared, "; ")));
        }
        rows
    }
}

impl Cause {
    fn new(kind: &'static str, what: String, seed: u64) -> Self {
        Cause {
            signature: gist(&what),
            kind,
            what,
            seeds: vec![seed],
            folder: None,
            shrunk: None,
            plan: None,
            report: String::new(),
        }
    }

    fn in_words(&self) -> String {
        let seeds = Vec::from_iter(self.seeds.iter().map(u64::to_string));
        let noun = if seeds.len() == 1 { "seed" } else { "seeds" };
        let what = self
            .what
            .lines()
            .next()
            .unwrap_or_default()
            .trim_end_matches('.');
        let mut words = format!("{}: {what} ({noun} {})", self.kind, some(&seeds, ", "));
        for (label, folder) in [("recorded in", &self.folder), ("shrunk in", &self.shrunk)] {
            words.extend(folder.as_ref().map(|it| format!("\n{:15}{label} {it}", "")));
        }
        words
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

fn names(counts: &BTreeMap<&str, u64>) -> String {
    Vec::from_iter(counts.keys().copied()).join(", ")
}

/// The first few items, and how many more there are.
fn some<T: std::borrow::Borrow<str>>(items: &[T], separator: &str) -> String {
    let shown = items[..items.len().min(SHOWN)].join(separator);
    match items.len().saturating_sub(SHOWN) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome_of(runs: &[(RunOutcome, u64)]) -> RunOutcome {
        let mut tally = Tally::default();
        for (outcome, count) in runs {
            (0..*count).for_each(|_| tally.count(*outcome, None));
        }
        tally.outcome()
    }

    #[test]
    fn a_few_troubled_runs_leave_a_pass_and_more_do_not() {
        use RunOutcome::{Broken, Pass, Undecided, Violation};
        assert_eq!(outcome_of(&[(Pass, 8), (Broken, 1), (Undecided, 1)]), Pass);
        assert_eq!(outcome_of(&[(Pass, 7), (Broken, 2)]), Broken);
        assert_eq!(outcome_of(&[(Pass, 7), (Undecided, 2)]), Undecided);
        assert_eq!(outcome_of(&[(Broken, 9), (Violation, 1)]), Violation);
        assert_eq!(outcome_of(&[]), Broken);
    }

    #[test]
    fn reasons_that_differ_in_names_and_numbers_only_have_one_cause() {
        let mut tally = Tally::default();
        let found = [
            "n1 and n2 both led term 7",
            "n3 and n1 both led term 12",
            "n1 panics: oops",
        ];
        for (seed, what) in (0..).zip(found) {
            let cause = Cause::new("invariant", what.to_owned(), seed);
            tally.count(RunOutcome::Violation, Some(cause));
        }
        let seeds = Vec::from_iter(tally.causes.iter().map(|it| it.seeds.clone()));
        assert_eq!(seeds, [vec![0, 1], vec![2]]);
    }
}
