//! What one shard or a whole campaign came to, its outcome, and how it is said.

mod file;
mod known;

use std::collections::BTreeMap;
use std::fmt::Write;

use crate::campaign::decision::{Ruling, RunCounts};
use testimony_report::{RunOutcome, counted};

use crate::campaign::account::{Account, Cause, Found};
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::{Part, RunId, Seeds};
use crate::campaign::subject::{Method, Subject};
use crate::judge::own_coverage::OwnCoverage;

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
        if let Some(name) = run.id.first_run {
            account.first_runs.insert(name, run.counts_as());
            // Every shard makes these runs, so their sums would depend on the number of shards.
            if run.counts_as() == RunOutcome::Pass && run.known_cause.is_none() {
                return None;
            }
        } else {
            account.runs += u64::from(!run.is_extra);
        }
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
            _ if found.first_run.is_some() => {}
            _ => self.list_trouble(found.seed, format!("{}: {}", found.finding, found.what)),
        }
        let mut cause = Cause::of(run.counts_as(), run.signature.clone(), found);
        cause.open = run.is_open();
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
            let text = text.trim_end_matches('.');
            known
                .entry(cause.clone())
                .or_insert(format!("{text} ({})", run.id));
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
        if run.counts_as() == RunOutcome::Pass {
            return None;
        }
        let unnamed = || (run.outcome.name().to_owned(), String::new());
        let (mut finding, mut what) = run.cause.clone().unwrap_or_else(unnamed);
        if let Some(settlement) = run.settlement {
            let (first, rest) = what.split_once('\n').unwrap_or((&what, ""));
            let settled = format!("{}. {settlement}\n{rest}", first.trim_end_matches('.'));
            what = settled.trim_end().to_owned();
            finding = settlement.outcome().name().to_owned();
        }
        let lab = run.plan.as_ref().map(|plan| plan.lab.clone());
        let mut found = Found {
            seed: run.id.seed,
            finding,
            what,
            command: String::new(),
            folder: run.folder().unwrap_or_default().to_owned(),
            interleaving: run.id.interleaving,
            first_run: run.id.first_run,
            lab: lab.filter(|lab| *lab != self.subject.lab),
            operations: Some(run.summary.completed()),
            shrunk: None,
        };
        found.command = self.subject.again(&found);
        Some(found)
    }

    /// Lists a violation. Of two with one seed, that with a recording stays.
    pub(crate) fn list(&mut self, found: Found) {
        let id = found.id();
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

    /// Changes what is kept of a run.
    pub(crate) fn change_run(&mut self, id: RunId, change: &dyn Fn(&mut Found)) {
        let causes = self
            .accounts
            .iter_mut()
            .flat_map(|account| &mut account.causes);
        let examples = causes.map(|cause| &mut cause.smallest);
        let listed = self.findings.get_mut(&id);
        for found in examples.filter(|found| found.id() == id).chain(listed) {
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

    /// What its runs come to. Runs that are missing are never a pass.
    pub(crate) fn ruling(&self) -> Ruling {
        let open = self.sum(Account::open_runs);
        Ruling::of(RunCounts {
            passed: self.count(RunOutcome::Pass),
            first_passed: self.sum(|account| account.first_runs_that(true)),
            violations: self.count(RunOutcome::Violation),
            undecided: self.count(RunOutcome::Undecided),
            open,
            thin: self.count(RunOutcome::Broken).saturating_sub(open),
            lacks_runs: !self.missing().is_empty(),
            forgives: self.subject.method == Method::Hunt,
        })
    }

    /// The same with the outcomes of shards that left no results.
    pub(crate) fn outcome(&self) -> RunOutcome {
        let doubts = self.doubts.iter().map(|(outcome, _)| *outcome);
        doubts.fold(self.ruling().outcome(), RunOutcome::worse)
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
        let mut runs = counted(self.runs(), unit);
        let first_runs = self.sum(|account| account.first_runs_that(false));
        if first_runs > 0 {
            runs += &format!(" and {}", counted(first_runs, "first run"));
        }
        format!(
            "{}  {}: {runs}, {} passed, {}, {} undecided, {} broken; {} {effort}",
            self.outcome().name().to_uppercase(),
            self.subject.system(),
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
    use super::*;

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
}
