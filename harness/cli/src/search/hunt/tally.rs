//! What the runs of a hunt have covered, and its summary in words and in JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use serde::Serialize;
use testimony_engine::trigger::RareCounts;
use testimony_engine::{FaultKind, LabKind};
use testimony_report::{RunOutcome, counted};

use super::reach::Reach;
use crate::campaign::account::Cause;
use crate::campaign::decision::{FORGIVEN_SHARE, Ruling};
use crate::campaign::results::Results;
use crate::campaign::run_result::RunResult;
use crate::campaign::schedule::FirstRun;
use crate::campaign::subject::Method;
use crate::judge::own_coverage::OwnCoverage;

/// A hunt gives up after so many runs if none has passed or found anything.
const HOPELESS_RUNS: u64 = 12;
/// So many reasons for broken runs, and seeds of a cause, are shown.
const SHOWN: usize = 5;
/// So many assertions that no run has met are shown.
const UNMET_SHOWN: usize = 30;

/// What a hunt knows of its runs beside their [`Results`].
#[derive(Default, Serialize)]
pub(crate) struct Tally {
    pub(crate) first_seed: u64,
    pub(crate) failover: String,
    #[serde(rename = "interrupted")]
    pub(crate) is_interrupted: bool,
    /// Whether `--for` has ended a run, or left no time for one.
    #[serde(skip)]
    pub(crate) is_out_of_time: bool,
    /// Present if the scenario names a leader, and no node replaced one that a fault had deposed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) no_failover: Option<NoFailover>,
    /// How many runs of a hunt in virtual time were in real time.
    pub(super) real_time_runs: u64,
    /// For each stronger lab that the hunt has passed over: why, what is lost, and what helps.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) weaker_lab: Vec<String>,
    /// The kinds of faults that could not take effect.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) dropped: BTreeSet<FaultKind>,
    /// The injections that took effect, by kind. The strikes are among them.
    faults: BTreeMap<&'static str, u64>,
    strikes: u64,
    failovers: u64,
    workloads: BTreeMap<&'static str, u64>,
    rare_events: BTreeMap<String, RareCounts>,
    #[serde(flatten)]
    pub(super) reach: Reach,
    /// Whether the system has answered a call in any run, a measuring one included.
    #[serde(skip)]
    pub(crate) has_answered: bool,
    /// Why the first run that had a plan was broken or undecided.
    #[serde(skip)]
    first_trouble: Option<String>,
    /// Of each violation's cause, by its kind and signature.
    #[serde(skip)]
    smallest_runs: BTreeMap<(String, String), RunResult>,
}

/// The run in which a hunt has waited for a failover in vain.
#[derive(Serialize)]
pub(super) struct NoFailover {
    pub(super) within: String,
    pub(super) folder: Option<String>,
}

/// The object of `--json`.
#[derive(Serialize)]
struct TallyJson<'a> {
    outcome: RunOutcome,
    target: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    bug: Option<&'a str>,
    lab: &'a str,
    seconds: f64,
    runs: u64,
    passed: u64,
    violations: u64,
    undecided: u64,
    broken: u64,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    known: BTreeMap<&'a str, u64>,
    first_runs: BTreeMap<FirstRun, RunOutcome>,
    unfinished: BTreeSet<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    unexplored: Option<&'static str>,
    operations: u64,
    #[serde(flatten)]
    tally: &'a Tally,
    findings: Vec<CauseJson<'a>>,
    troubles: Vec<CauseJson<'a>>,
    panics: Vec<String>,
    #[serde(skip_serializing_if = "OwnCoverage::is_empty")]
    coverage: OwnCoverage,
}

#[derive(Serialize)]
struct CauseJson<'a> {
    kind: &'a str,
    what: &'a str,
    seeds: &'a [u64],
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    first_runs: &'a BTreeSet<FirstRun>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    open: bool,
    #[serde(skip_serializing_if = "str::is_empty")]
    folder: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    shrunk: Option<&'a str>,
}

impl Tally {
    /// Counts a run here and in the results. Returns whether it is a violation of a new cause.
    pub(crate) fn add(&mut self, results: &mut Results, run: RunResult) -> bool {
        self.note_answers(&run);
        self.failovers += run.summary.leader_changes;
        self.strikes += run.strikes.injections.len() as u64 + run.unlogged_strikes;
        self.is_interrupted |= run.is_interrupted;
        if let Some(plan) = &run.plan {
            let name = plan
                .workload_program()
                .map_or(plan.workload.name.name(), |_| "program");
            *self.workloads.entry(name).or_default() += 1;
        }
        let injections = run.summary.injections.iter();
        for (kind, counts) in injections.filter(|it| it.1.verified > 0) {
            *self.faults.entry(kind.name()).or_default() += counts.verified;
        }
        for (event, counts) in &run.strikes.rare {
            let sum = self.rare_events.entry(event.clone()).or_default();
            sum.seen += counts.seen;
            sum.struck += counts.struck;
        }
        let Some(cause) = results.add(&run) else {
            return false;
        };
        if cause.outcome != RunOutcome::Violation {
            if run.plan.is_some() && self.first_trouble.is_none() {
                self.first_trouble = run.cause.map(|it| it.1);
            }
            return false;
        }
        if cause.smallest.id() == run.id {
            self.smallest_runs.insert(key(cause), run);
        }
        cause.count == 1
    }

    /// Notes a run that the end of the hunt has cut short.
    pub(super) fn add_unfinished(&mut self, results: &mut Results, run: &RunResult) {
        self.note_answers(run);
        results.note(run);
        if run.id.first_run.is_none() {
            results.own().unfinished.insert(run.id.seed);
        }
        self.is_out_of_time = true;
    }

    fn note_answers(&mut self, run: &RunResult) {
        self.has_answered |= run.has_answered();
    }

    pub(crate) fn take_smallest_run(&mut self, cause: &Cause) -> Option<RunResult> {
        self.smallest_runs.remove(&key(cause))
    }

    /// Why the system has not answered a single call in the runs that were made.
    pub(crate) fn why_nothing_ran(&self, results: &Results) -> Option<&str> {
        let has_found = results.count(RunOutcome::Violation) > 0;
        let is_dead = !self.has_answered && !has_found && !self.is_interrupted;
        self.first_trouble.as_deref().filter(|_| is_dead)
    }

    /// Whether further runs would only be broken too.
    pub(crate) fn is_hopeless(&self, results: &Results) -> bool {
        let broken = results.count(RunOutcome::Broken) + results.count(RunOutcome::Undecided);
        let all_broken = broken >= HOPELESS_RUNS && broken == counts(results).iter().sum::<u64>();
        all_broken || self.why_nothing_ran(results).is_some()
    }

    pub(crate) fn to_json(&self, results: &Results) -> String {
        let listed = |are_violations| {
            Vec::from_iter(causes(results, are_violations).map(|it| CauseJson {
                kind: &it.smallest.finding,
                what: &it.smallest.what,
                seeds: &it.seeds,
                first_runs: &it.first_runs,
                open: it.open,
                folder: &it.smallest.folder,
                shrunk: it.smallest.shrunk.as_deref(),
            }))
        };
        let [passed, violations, undecided, broken, known] = counts(results);
        let json = TallyJson {
            outcome: results.outcome(),
            target: &results.subject.target,
            bug: results.subject.bug.as_deref(),
            lab: &results.subject.lab,
            seconds: results.seconds,
            runs: passed + violations + undecided + broken + known,
            known: results.known(),
            passed,
            violations,
            undecided,
            broken,
            first_runs: first_runs(results),
            unfinished: unfinished(results),
            unexplored: self.unexplored(results),
            operations: results.sum(|it| it.operations),
            tally: self,
            findings: listed(true),
            troubles: listed(false),
            panics: results.panics(),
            coverage: results.coverage(),
        };
        serde_json::to_string(&json).expect("it is words and numbers") + "\n"
    }

    pub(crate) fn to_text(&self, results: &Results) -> String {
        let mut text = format!(
            "{}  {} of {} in the {} lab, for {:.1} s from seed {}\n",
            results.outcome().name().to_uppercase(),
            results.subject.method.name(),
            results.subject.system(),
            results.subject.lab,
            results.seconds,
            self.first_seed,
        );
        for (label, words) in self.rows(results) {
            let _ = writeln!(text, "  {label:<12} {words}");
        }
        text
    }

    fn rows(&self, results: &Results) -> Vec<(&str, String)> {
        let finding = |it: &Cause| {
            (
                "finding",
                in_words(it, self.reach.drawn_for(it.smallest.id())),
            )
        };
        let mut rows = Vec::from_iter(causes(results, true).map(finding));
        rows.extend(results.known_in_words().map(|it| ("known", it)));
        rows.extend(results.panics().into_iter().map(|it| ("panic", it)));
        let [passed, violations, undecided, broken, known] = counts(results);
        let runs = passed + violations + undecided + broken + known;
        let known = match known {
            0 => String::new(),
            _ => format!(", {known} with a known cause"),
        };
        let parts = results.accounts.iter().map(|it| it.part);
        rows.extend(
            parts
                .filter(|it| it.of > 1)
                .map(|it| ("shard", it.to_string())),
        );
        rows.push((
            "runs",
            format!(
                "{runs}: {passed} passed, {violations} with a finding, {undecided} undecided, \
                 {broken} broken{known}"
            ),
        ));
        rows.extend(first_runs_row(results));
        if violations == 0 {
            rows.extend(unfinished_row(results));
        }
        rows.extend(self.no_failover_row());
        let mut operations = format!("{} completed", results.sum(|it| it.operations));
        if !self.workloads.is_empty() {
            operations += &format!("; workloads {}", names(&self.workloads));
        }
        rows.push(("operations", operations));
        rows.extend(self.fault_rows());
        rows.extend(coverage_rows(&results.coverage()));
        rows.push(("elections", format!("{} won", self.failovers)));
        if !self.rare_events.is_empty() {
            rows.push(("rare events", self.rare_in_words()));
        }
        rows.extend(self.reach.rows(violations > 0));
        rows.extend(self.lab_rows(results));
        let mut troubles = Vec::from_iter(causes(results, false));
        troubles.sort_by_key(|cause| std::cmp::Reverse((cause.outcome, cause.open)));
        for cause in troubles.into_iter().take(SHOWN) {
            let label = if cause.open { "open" } else { "untested" };
            rows.push((label, in_words(cause, None)));
        }
        rows.extend(self.why_no_pass(results).map(|reason| ("no pass", reason)));
        rows
    }

    /// Why a hunt without a finding has not passed.
    pub(crate) fn why_no_pass(&self, results: &Results) -> Option<String> {
        let runs: u64 = counts(results).iter().sum();
        let is_hunt = results.subject.method == Method::Hunt;
        Some(match results.ruling() {
            Ruling::Pass | Ruling::Violation => return None,
            _ if self.is_interrupted => "the hunt was interrupted".to_owned(),
            _ if runs == 0 && self.is_out_of_time => {
                "no run came to its end in the time of --for; give more time".to_owned()
            }
            _ if runs == 0 => "it had no seed to run".to_owned(),
            Ruling::Undecided | Ruling::Open if is_hunt => {
                "a run is open or undecided, and may hide a bug".to_owned()
            }
            _ if let Some((_, why)) = results.doubts.first() => why.clone(),
            _ if !results.gaps().is_empty() => results.gaps().join("; "),
            _ if !is_hunt => "a run was broken or undecided".to_owned(),
            _ => format!("more than one run in {FORGIVEN_SHARE} had too few calls or faults"),
        })
    }

    fn no_failover_row(&self) -> Option<(&str, String)> {
        let NoFailover { within, folder } = self.no_failover.as_ref()?;
        let mut words = format!(
            "no node took over from a deposed leader within {within}, so the hunt assumed {}; \
             if one has to, set `require_progress`",
            self.failover
        );
        if let Some(folder) = folder {
            words += &format!("\n{:15}recorded in {folder}", "");
        }
        Some(("failover", words))
    }

    fn lab_rows(&self, results: &Results) -> Vec<(&str, String)> {
        let weaker = self.weaker_lab.iter();
        let mut rows = Vec::from_iter(weaker.map(|sentence| ("weaker lab", sentence.clone())));
        if self.real_time_runs > 0 {
            let runs = counted(self.real_time_runs, "run");
            rows.push((
                "real time",
                format!("{runs}, for races between system calls"),
            ));
        }
        if results.count(RunOutcome::Violation) == 0 {
            let unexplored = self.unexplored(results);
            rows.extend(unexplored.map(|words| ("unexplored", words.to_owned())));
        }
        rows
    }

    /// What no run of the hunt could show, because of its lab.
    fn unexplored(&self, results: &Results) -> Option<&'static str> {
        let lab = LabKind::of(&results.subject.lab);
        if lab.is_simulated() {
            Some("the simulator runs no server, so its threads, sockets and files are not tested")
        } else if lab.row().has_interleavings && self.real_time_runs == 0 {
            Some(
                "the virtual lab does not interleave the code between two system calls, and no run \
                 was in real time; hunt with --lab process too",
            )
        } else {
            None
        }
    }

    fn fault_rows(&self) -> Vec<(&str, String)> {
        let kinds = counted(self.faults.len() as u64, "kind");
        let faults = match self.faults.values().sum::<u64>() {
            0 => "none was injected".to_owned(),
            all => format!(
                "{all} took effect, of {kinds}; {} strikes at events were tried",
                self.strikes
            ),
        };
        let dropped = self
            .dropped
            .iter()
            .map(|it| ("dropped", format!("{it}, which took no effect")));
        [("faults", faults)].into_iter().chain(dropped).collect()
    }

    fn rare_in_words(&self) -> String {
        let struck = self.rare_events.values().filter(|it| it.struck > 0).count();
        let kinds = counted(self.rare_events.len() as u64, "kind");
        format!("the nodes showed {kinds}, and a fault was aimed at {struck}; --json lists them")
    }
}

fn first_runs(results: &Results) -> BTreeMap<FirstRun, RunOutcome> {
    let accounts = results.accounts.iter();
    accounts
        .flat_map(|account| account.first_runs.clone())
        .collect()
}

fn first_runs_row(results: &Results) -> Option<(&'static str, String)> {
    let in_words = |(name, outcome): (FirstRun, RunOutcome)| format!("{name}: {outcome}");
    let runs = Vec::from_iter(first_runs(results).into_iter().map(in_words));
    (!runs.is_empty()).then(|| ("first runs", runs.join("; ")))
}

fn unfinished(results: &Results) -> BTreeSet<u64> {
    let accounts = results.accounts.iter();
    accounts
        .flat_map(|account| account.unfinished.clone())
        .collect()
}

fn unfinished_row(results: &Results) -> Option<(&'static str, String)> {
    let seeds = unfinished(results);
    let first = *seeds.first()?;
    let words = format!(
        "--for left no time to judge {}; replace it by --seeds {first}..{} to repeat seed {first}",
        seeds_in_words(&seeds),
        first.saturating_add(1)
    );
    Some(("unfinished", words))
}

fn coverage_rows(coverage: &OwnCoverage) -> Vec<(&'static str, String)> {
    let OwnCoverage {
        assertions, faults, ..
    } = coverage;
    let faults = Vec::from_iter(faults.iter().map(|(name, count)| format!("{count} {name}")));
    let mut rows = Vec::from_iter((!faults.is_empty()).then(|| ("your faults", faults.join(", "))));
    rows.extend(
        coverage
            .untried
            .iter()
            .map(|it| ("never tried", it.clone())),
    );
    rows.extend((!assertions.is_empty()).then(|| ("assertions", assertions.to_string())));
    let mut unmet = assertions.unmet();
    if unmet.len() > UNMET_SHOWN {
        let more = unmet.split_off(UNMET_SHOWN).len();
        unmet.push(format!("and {more} more, which --json lists"));
    }
    rows.extend(unmet.into_iter().map(|it| ("never met", it)));
    rows
}

fn key(cause: &Cause) -> (String, String) {
    (cause.smallest.finding.clone(), cause.signature.clone())
}

/// How many runs passed, had a finding, were undecided, were broken, and had a known cause.
fn counts(results: &Results) -> [u64; 5] {
    use RunOutcome::{Broken, Pass, Undecided, Violation};
    let [passed, violations, undecided, broken] =
        [Pass, Violation, Undecided, Broken].map(|it| results.count(it));
    [
        passed,
        violations,
        undecided,
        broken,
        results.known().values().sum(),
    ]
}

/// The causes of violations, or all others, in the order in which they were found.
fn causes(results: &Results, are_violations: bool) -> impl Iterator<Item = &Cause> {
    let all = results.accounts.iter().flat_map(|it| &it.causes);
    all.filter(move |it| (it.outcome == RunOutcome::Violation) == are_violations)
}

fn in_words(cause: &Cause, settings: Option<&String>) -> String {
    let run = &cause.smallest;
    let mut names = Vec::from_iter(cause.first_runs.iter().map(FirstRun::to_string));
    if !cause.seeds.is_empty() {
        names.push(seeds_in_words(&cause.seeds));
    }
    let mut words = format!("{}: {} ({})", run.finding, run.brief(), names.join(", "));
    let folder = Some(&run.folder).filter(|it| !it.is_empty());
    for (label, more) in [
        ("drawn with", settings),
        ("recorded in", folder),
        (
            "shrunk in",
            run.shrunk.as_ref().filter(|it| **it != run.folder),
        ),
    ] {
        words.extend(more.map(|it| format!("\n{:15}{label} {it}", "")));
    }
    words
}

fn names(counts: &BTreeMap<&str, u64>) -> String {
    Vec::from_iter(counts.keys().copied()).join(", ")
}

/// The first few seeds, and how many more there are.
fn seeds_in_words<'a>(seeds: impl IntoIterator<Item = &'a u64>) -> String {
    let seeds = Vec::from_iter(seeds.into_iter().map(u64::to_string));
    let shown = seeds[..seeds.len().min(SHOWN)].join(", ");
    match seeds.len() {
        1 => format!("seed {shown}"),
        all if all <= SHOWN => format!("seeds {shown}"),
        all => format!("seeds {shown} and {} more", all - SHOWN),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::schedule::{RunId, Seeds};
    use crate::campaign::subject::Subject;

    #[test]
    fn the_summary_names_the_runs_that_were_cut_short_and_does_not_count_them() {
        let mut results = Results::new(Subject::default(), &Seeds::of(&(7..10), None));
        let mut tally = Tally::default();
        assert!(!tally.to_text(&results).contains("no time to judge"));
        for seed in [9, 7] {
            let mut run = RunResult::lost(RunId::default(), String::new());
            run.id.seed = seed;
            tally.add_unfinished(&mut results, &run);
        }
        let text = tally.to_text(&results);
        for words in ["no time to judge seeds 7, 9;", "--seeds 7..8", "0 broken"] {
            assert!(text.contains(words), "{text}");
        }
        assert!(text.contains(" 0 completed\n"), "{text}");
    }
}
