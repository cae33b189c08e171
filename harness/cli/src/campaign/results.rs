//! What one shard or a whole campaign came to, its outcome, and how it is said.

mod file;
mod known;

use std::collections::BTreeMap;
use std::fmt::Write;

use testimony_report::{RunOutcome, counted};

use crate::campaign::account::{Account, Cause, Found};
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::{Part, RunId, Seeds};
use crate::campaign::subject::{Method, Subject};
use crate::judge::own_coverage::OwnCoverage;

/// A hunt passes only if at most one in so many runs is broken or undecided.
pub(crate) const TROUBLED_SHARE: u64 = 5;
/// So many violations are listed one by one. The causes count all, and have all their seeds.
const LISTED: usize = 100_000;
/// So many runs that were broken or undecided are told one by one.
const TROUBLES_TOLD: usize = 10;
/// So many different panics are told.
const PANICS_KEPT: usize = 10;

/// The runs of some shards.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Results {
    pub(crate) subject: Subject,
    /// Of the wall clock.
    pub(crate) seconds: f64,
    /// One for each shard, in their order.
    pub(crate) accounts: Vec<Account>,
    /// The first violations.
    pub(crate) findings: BTreeMap<RunId, Found>,
    /// Why the first other runs did not pass, by seed.
    pub(crate) troubles: BTreeMap<u64, String>,
    /// Whether it stands for the whole campaign, so that a shard which it lacks is missing.
    pub(crate) is_whole: bool,
    /// What else keeps it from passing, each with the outcome that it forces.
    pub(crate) doubts: Vec<(RunOutcome, String)>,
    /// What happened to shards and changes no outcome, such as an attempt that was killed.
    pub(crate) notes: Vec<String>,
}

impl Results {
    /// Those of a shard that has not begun.
    pub(crate) fn new(subject: Subject, seeds: &Seeds) -> Self {
        Results {
            subject,
            accounts: vec![Account::new(seeds.part(), seeds.planned())],
            ..Results::default()
        }
    }

    /// The account of the shard that this process runs.
    pub(crate) fn own(&mut self) -> &mut Account {
        self.accounts.first_mut().expect("`new` has made one")
    }

    /// Counts a run of that shard. Returns its cause, unless it passed.
    pub(crate) fn add(&mut self, run: &RunResult) -> Option<&Cause> {
        self.note(run);
        let account = self.own();
        account.runs += u64::from(!run.is_extra);
        account.operations += run.summary.completed();
        account.faults += run.summary.all_injections().verified;
        account.virtual_micros += run.virtual_micros;
        let Some(found) = self.found(run) else {
            match &run.known_cause {
                Some(cause) => *self.own().known.entry(cause.clone()).or_default() += 1,
                None => self.own().passed += 1,
            }
            return None;
        };
        match run.outcome {
            RunOutcome::Violation => self.list(found.clone()),
            _ => self.list_trouble(found.seed, format!("{}: {}", found.finding, found.what)),
        }
        let cause = Cause::of(run.outcome, run.signature.clone(), found);
        Some(self.own().note(cause))
    }

    /// Keeps the panics and the coverage of a run, also of one that is not counted.
    pub(crate) fn note(&mut self, run: &RunResult) {
        self.own().coverage.extend(&run.coverage);
        let known = &mut self.own().panics;
        for (cause, text) in run
            .panics
            .iter()
            .take(PANICS_KEPT.saturating_sub(known.len()))
        {
            let (text, seed) = (text.trim_end_matches('.'), run.id.seed);
            known
                .entry(cause.clone())
                .or_insert(format!("{text} (seed {seed})"));
        }
    }

    pub(crate) fn coverage(&self) -> OwnCoverage {
        let mut all = OwnCoverage::default();
        self.accounts.iter().for_each(|it| all.extend(&it.coverage));
        all
    }

    /// Why the coverage of a hunt is too small for a pass. One shard of several cannot tell.
    pub(crate) fn gaps(&self) -> Vec<String> {
        let is_whole = self.is_whole || self.accounts.iter().all(|it| it.part.of == 1);
        match is_whole && self.subject.method == Method::Hunt {
            true => self
                .coverage()
                .gaps()
                .into_iter()
                .chain(self.hidden_by_known())
                .chain(self.lack_of_faults())
                .collect(),
            false => Vec::new(),
        }
    }

    /// A few seeds have no faults, and a short hunt may have had no other.
    fn lack_of_faults(&self) -> Option<String> {
        let accounts = || self.accounts.iter();
        let had_none = accounts().any(|it| it.lacks_faults)
            && accounts().all(|it| it.lacks_faults || it.runs == 0);
        had_none.then(|| "no run had a fault; hunt with more seeds or more time".to_owned())
    }

    /// A sentence for each different panic of all shards.
    pub(crate) fn panics(&self) -> Vec<String> {
        let all = self.accounts.iter().rev().flat_map(|it| &it.panics);
        BTreeMap::from_iter(all)
            .into_values()
            .take(PANICS_KEPT)
            .cloned()
            .collect()
    }

    /// What is kept of a run, unless it passed.
    pub(crate) fn found(&self, run: &RunResult) -> Option<Found> {
        if run.outcome == RunOutcome::Pass {
            return None;
        }
        let unnamed = || (run.outcome.name().to_owned(), String::new());
        let (finding, what) = run.cause.clone().unwrap_or_else(unnamed);
        let mut found = Found {
            seed: run.id.seed,
            finding,
            what,
            command: String::new(),
            folder: run.folder().unwrap_or_default().to_owned(),
            interleaving: run.id.interleaving,
            operations: Some(run.summary.completed()),
            shrunk: None,
        };
        found.command = self.subject.again(&found);
        Some(found)
    }

    /// Lists a violation. Of two with one seed, that with a recording stays.
    pub(crate) fn list(&mut self, found: Found) {
        let (seed, interleaving) = (found.seed, found.interleaving);
        let id = RunId { seed, interleaving };
        let is_late = |(last, _): (&RunId, _)| id > *last;
        if self.findings.len() >= LISTED && self.findings.last_key_value().is_some_and(is_late) {
            return;
        }
        let known = self.findings.get(&id);
        if known.is_none_or(|it| (&it.folder, &it.what) < (&found.folder, &found.what)) {
            self.findings.insert(id, found);
        }
        if self.findings.len() > LISTED {
            self.findings.pop_last();
        }
    }

    pub(crate) fn list_trouble(&mut self, seed: u64, why: String) {
        let known = self.troubles.entry(seed).or_default();
        *known = why.max(std::mem::take(known));
        if self.troubles.len() > TROUBLES_TOLD {
            self.troubles.pop_last();
        }
    }

    /// Changes what is kept of the run of a seed.
    pub(crate) fn change_run(&mut self, seed: u64, change: &dyn Fn(&mut Found)) {
        let causes = self.accounts.iter_mut().flat_map(|it| &mut it.causes);
        let examples = causes.map(|it| &mut it.smallest);
        let listed = self.findings.get_mut(&RunId {
            seed,
            interleaving: None,
        });
        for found in examples.filter(|it| it.seed == seed).chain(listed) {
            change(found);
            found.command = self.subject.again(found);
        }
    }

    /// Points to where the recordings are now. `find` returns nothing for one that is gone.
    pub(crate) fn relocate(&mut self, find: &dyn Fn(&str) -> Option<String>) {
        let causes = self.accounts.iter_mut().flat_map(|it| &mut it.causes);
        let examples = causes.map(|it| &mut it.smallest);
        let runs = examples.chain(self.findings.values_mut());
        for found in runs.filter(|it| !it.folder.is_empty()) {
            found.shrunk = found.shrunk.as_deref().and_then(find);
            found.folder = find(&found.folder).unwrap_or_default();
            found.command = self.subject.again(found);
        }
    }

    /// Changes what was typed, also in the commands that repeat its runs.
    pub(crate) fn rename(&mut self, with: String) {
        self.subject.with = with;
        let causes = self.accounts.iter_mut().flat_map(|it| &mut it.causes);
        for found in causes
            .map(|it| &mut it.smallest)
            .chain(self.findings.values_mut())
        {
            found.command = self.subject.again(found);
        }
    }

    pub(crate) fn sum(&self, of: impl Fn(&Account) -> u64) -> u64 {
        self.accounts.iter().map(of).fold(0, u64::saturating_add)
    }

    pub(crate) fn runs(&self) -> u64 {
        self.sum(|it| it.runs)
    }

    pub(crate) fn count(&self, outcome: RunOutcome) -> u64 {
        self.sum(|it| it.count(outcome))
    }

    /// The causes of all shards, the worst first.
    pub(crate) fn causes(&self) -> Vec<Cause> {
        Cause::grouped(self.accounts.iter().flat_map(|it| it.causes.clone()))
    }

    /// What it came to as a whole. Runs that are missing are never a pass.
    pub(crate) fn outcome(&self) -> RunOutcome {
        let [undecided, broken] =
            [RunOutcome::Undecided, RunOutcome::Broken].map(|it| self.count(it));
        let (is_troubled, is_undecided) = match self.subject.method {
            // Harsh faults leave some runs with too little to judge.
            Method::Hunt => (
                undecided.saturating_add(broken) > self.runs() / TROUBLED_SHARE,
                undecided >= broken,
            ),
            Method::Run | Method::Simulate => (undecided > 0 || broken > 0, undecided > 0),
        };
        let outcome = if self.count(RunOutcome::Violation) > 0 {
            RunOutcome::Violation
        } else if is_troubled && is_undecided {
            RunOutcome::Undecided
        } else if is_troubled || self.count(RunOutcome::Pass) == 0 || !self.missing().is_empty() {
            RunOutcome::Broken
        } else {
            RunOutcome::Pass
        };
        self.doubts.iter().fold(outcome, |all, it| all.worse(it.0))
    }

    /// The shards that are absent or unfinished, in sentences.
    pub(crate) fn missing(&self) -> Vec<String> {
        let mut missing = Vec::new();
        let campaigns = self.accounts.chunk_by(|a, b| a.part.is_sibling_of(b.part));
        for siblings in campaigns.filter(|_| self.is_whole) {
            let (any, mut before) = (siblings[0].part, 0);
            let present = siblings.iter().map(|it| (it.part.part - 1, it.part.part));
            for (last_absent, next) in present.chain([(any.of, any.of)]) {
                missing.extend(absence(any, before, last_absent));
                before = next;
            }
        }
        for account in self.accounts.iter().filter(|it| !it.finished) {
            let (part, runs) = (account.part, counted(account.runs, "run"));
            let name = if part.of == 1 {
                part.seeds()
            } else {
                part.to_string()
            };
            missing.push(match account.planned {
                Some(planned) => format!("{name}: ended after {runs} of {planned}"),
                None => format!("{name}: ended after {runs}, before the time was up"),
            });
        }
        missing.extend(self.gaps());
        missing.extend(self.doubts.iter().map(|it| it.1.clone()));
        missing
    }

    /// A line for each violation, then the sum.
    pub(crate) fn to_list(&self) -> String {
        let mut text = String::new();
        for found in self.findings.values() {
            let _ = writeln!(text, "{found}");
        }
        for (seed, why) in &self.troubles {
            let _ = writeln!(text, "seed {seed}: {why}");
        }
        text + &self.headline() + "\n"
    }

    /// A line for each cause and for what is missing, then the sum.
    pub(crate) fn to_text(&self) -> String {
        let mut text = String::new();
        for cause in self.causes() {
            let _ = match cause.count {
                1 => writeln!(text, "{}", cause.smallest),
                count => writeln!(text, "{count} runs, the smallest is {}", cause.smallest),
            };
        }
        text.extend(self.known_in_words().map(|it| format!("known: {it}\n")));
        for assertion in self.coverage().assertions.unmet() {
            let _ = writeln!(text, "never met: {assertion}");
        }
        for sentence in self
            .notes
            .iter()
            .chain(&self.panics())
            .chain(&self.missing())
        {
            let _ = writeln!(text, "{sentence}");
        }
        text + &self.headline() + "\n"
    }

    fn headline(&self) -> String {
        let (seconds, virtual_seconds) = (self.seconds, self.virtual_seconds());
        let (unit, effort) = match self.subject.method {
            Method::Simulate => (
                "seed",
                format!(
                    "in {virtual_seconds:.0} s of virtual time, {seconds:.1} s of real time ({:.0} \
                     times as fast)",
                    virtual_seconds / seconds.max(f64::MIN_POSITIVE)
                ),
            ),
            Method::Run | Method::Hunt => {
                let (faults, lab) = (
                    counted(self.sum(|it| it.faults), "fault"),
                    &self.subject.lab,
                );
                (
                    "run",
                    format!("and {faults} in the {lab} lab, {seconds:.1} s"),
                )
            }
        };
        format!(
            "{}  {}: {}, {} passed, {}, {} undecided, {} broken; {} {effort}",
            self.outcome().name().to_uppercase(),
            self.subject.system(),
            counted(self.runs(), unit),
            self.count(RunOutcome::Pass),
            counted(self.count(RunOutcome::Violation), "finding"),
            self.count(RunOutcome::Undecided),
            self.count(RunOutcome::Broken),
            counted(self.sum(|it| it.operations), "operation"),
        )
    }

    fn virtual_seconds(&self) -> f64 {
        self.sum(|it| it.virtual_micros) as f64 / 1e6
    }
}

/// Says that the siblings of `any` after the part `before`, up to the part `last`, are missing.
fn absence(any: Part, before: u64, last: u64) -> Option<String> {
    let (of, seeds) = (any.of, any.seeds());
    match last.checked_sub(before)? {
        0 => None,
        1 => Some(format!("part {last}/{of} of {seeds} is missing")),
        _ => Some(format!(
            "the parts {}/{of} to {last}/{of} of {seeds} are missing",
            before + 1
        )),
    }
}

#[cfg(test)]
mod tests {
    use RunOutcome::{Broken, Pass, Undecided, Violation};

    use super::*;

    fn outcome_of(method: Method, runs: &[(RunOutcome, u64)]) -> RunOutcome {
        let subject = Subject {
            method,
            ..Subject::default()
        };
        let mut results = Results::new(subject, &Seeds::of(&(0..10), None));
        results.own().finished = true;
        for (outcome, count) in runs {
            let mut run = RunResult::lost(RunId::default(), String::new());
            run.outcome = *outcome;
            for _ in 0..*count {
                results.add(&run);
            }
        }
        results.outcome()
    }

    #[test]
    fn merged_shards_of_a_hunt_pass_only_if_one_had_a_fault() {
        let shard = |runs, lacks_faults| Account {
            runs,
            lacks_faults,
            ..Account::new(Seeds::of(&(0..2), None).part(), None)
        };
        let has_gap = |accounts| {
            let mut merged = Results {
                accounts,
                is_whole: true,
                ..Results::default()
            };
            merged.subject.method = Method::Hunt;
            !merged.gaps().is_empty()
        };
        assert!(has_gap(vec![shard(1, true), shard(0, false)]));
        assert!(!has_gap(vec![shard(1, true), shard(1, false)]));
    }

    #[test]
    fn a_few_troubled_runs_leave_a_pass_to_a_hunt_only() {
        let few = [(Pass, 8), (Broken, 1), (Undecided, 1)];
        assert_eq!(outcome_of(Method::Run, &few), Undecided);
        let hunted = |runs: &[(RunOutcome, u64)]| outcome_of(Method::Hunt, runs);
        assert_eq!(hunted(&few), Pass);
        assert_eq!(hunted(&[(Pass, 7), (Broken, 2)]), Broken);
        assert_eq!(hunted(&[(Pass, 7), (Undecided, 2)]), Undecided);
        assert_eq!(hunted(&[(Broken, 9), (Violation, 1)]), Violation);
        assert_eq!(hunted(&[]), Broken);
    }
}
