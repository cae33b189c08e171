//! Results as JSON. `cargo xtask json` makes the manual's reference from these types.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::Serialize;
use testimony_engine::hunt::{Control, ControlOutcome};
use testimony_engine::trigger::RareCounts;
use testimony_report::RunOutcome;

use super::files::ResultFiles;
use crate::answer::{Answer, NextStep, ShrinkEnding};
use crate::campaign::account::Account;
use crate::campaign::account::cause::{Found, KnownAs};
use crate::campaign::account::counts::Counts;
use crate::campaign::account::hunt_facts::NoFailover;
use crate::campaign::account::record::HuntRecord;
use crate::campaign::results::Results;
use crate::campaign::review::reach::Reach;
use crate::campaign::review::shared::{Circumstance, SharedCircumstance};
use crate::campaign::review::suggestion::Suggestion;
use crate::campaign::review::trend::Trend;
use crate::campaign::review::{EarlierFinding, Group, Review};
use crate::campaign::schedule::{FirstRun, Part};
use crate::campaign::subject::Method;
use crate::files::run_folder::RunFolder;
use crate::judge::own_coverage::OwnCoverage;
use crate::judge::rate::Rate;

/// Whether the JSON fields `findings` and `troubles` list runs or causes.
#[derive(Clone, Copy)]
pub(crate) enum ListFormat {
    OfRuns,
    /// One entry for each cause. Only a hunt without `--shard` prints this form.
    OfCauses,
}

#[derive(Serialize)]
struct ResultsJson<'a> {
    /// `hunt` or `run`.
    command: Method,
    /// The name of the system.
    target: &'a str,
    /// The planted bug.
    #[serde(skip_serializing_if = "Option::is_none")]
    bug: Option<&'a str>,
    /// The lab.
    lab: &'a str,
    /// The options that all runs have in common.
    with: &'a str,
    /// A hash of the scenario and its variables.
    #[serde(skip_serializing_if = "Option::is_none")]
    scenario: Option<&'a str>,
    /// The path of the HTML report.
    page: Option<String>,
    /// The path of the file with this object.
    file: Option<String>,
    /// The seeds of each shard: every `of`-th from `first` up to `end`, from the `part`-th.
    parts: Vec<Part>,
    /// The first seed.
    first_seed: u64,
    /// How many seeds were run.
    seeds: u64,
    /// The number of seeds, plus the first runs and regressions that did not pass.
    runs: u64,
    /// How many seeds passed.
    passed: u64,
    /// How many runs had a finding that `hunt.known` does not cover.
    violations: u64,
    /// How many runs were undecided.
    undecided: u64,
    /// How many runs were broken.
    broken: u64,
    /// How many runs each entry of `hunt.known` covered.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    known: Counts,
    /// How many operations completed.
    operations: u64,
    /// The total virtual time of the simulated runs.
    virtual_seconds: f64,
    /// The wall-clock time without shrinking; with several shards, that of the slowest.
    seconds: f64,
    /// Whether a signal interrupted the command.
    interrupted: bool,
    /// The shards, runs and coverage that a pass would need, in sentences.
    missing: Vec<String>,
    /// Remarks that change no outcome.
    notes: &'a [String],
    /// The panics that nodes survived.
    panics: Vec<String>,
    /// The runs that did not pass, grouped by signature. The worst and most frequent come first.
    causes: Vec<CauseJson<'a>>,
    /// The same for the runs that `hunt.known` covers.
    known_causes: Vec<CauseJson<'a>>,
    /// With `--earlier`: the findings of earlier hunts that this hunt lacks.
    earlier_findings: &'a [EarlierFinding],
    #[serde(flatten)]
    hunt: Option<HuntJson<'a>>,
    /// Your own `assertions` and `faults`, and which faults stayed `untried`.
    #[serde(skip_serializing_if = "OwnCoverage::is_empty")]
    coverage: OwnCoverage,
    /// The first 100,000 violations, each like `smallest`. A hunt without `--shard` prints one for
    /// each finding instead, with `kind` and `seeds`. Prefer `causes`, which has one form.
    findings: FindingList<'a>,
    /// Why the first ten other runs did not pass, by seed. A hunt without `--shard` prints a list
    /// like its `findings` instead.
    troubles: TroubleList<'a>,
    /// The ledger of each shard, which `merge` reads. Its `causes` list all `seeds` and
    /// `first_runs` that did not pass.
    shards: &'a [Account],
    /// What `--earlier` remembers of earlier hunts.
    #[serde(skip_serializing_if = "Option::is_none")]
    earlier_hunts: Option<&'a [HuntRecord]>,
}

#[derive(Serialize)]
struct HuntJson<'a> {
    /// When the hunt began. Only hunts have the fields from here to `weaker_lab`.
    started: &'a str,
    /// The commit that was checked out. If shards differ in that, all are named.
    commit: Option<String>,
    /// The outcome of each first run.
    first_runs: BTreeMap<FirstRun, RunOutcome>,
    /// The controls `cut` and `wipe`, if the hunt made any. Each has the `outcome` `held`, or else
    /// `failed`, `left-out` or `unchecked` with its `why`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    controls: &'a BTreeMap<Control, ControlOutcome>,
    /// The seeds that `--for` cut short before they had a symptom.
    unfinished: BTreeSet<u64>,
    /// The time to replace a leader, which the faults were timed for.
    failover: &'a str,
    /// Present if no node took over `within` that time, with the run's `folder`.
    #[serde(skip_serializing_if = "Option::is_none")]
    no_failover: Option<&'a NoFailover>,
    /// How many elections were won.
    failovers: u64,
    /// The processor time of the runs, if the hunt has started their servers.
    #[serde(skip_serializing_if = "Option::is_none")]
    processor_seconds: Option<f64>,
    /// How many faults of each kind took effect.
    faults: &'a Counts,
    /// How many faults were aimed at events.
    strikes: u64,
    /// How often each rare event was `seen` and `struck`.
    rare_events: &'a BTreeMap<String, RareCounts>,
    /// How many runs had each workload.
    workloads: &'a Counts,
    /// How many judged runs of each workload had each fault.
    pairs: &'a BTreeMap<String, Counts>,
    /// How many judged runs had each value of each setting.
    settings: &'a BTreeMap<String, Counts>,
    /// The availability, in percent.
    served_percent: Option<u64>,
    /// The most updates that a lagging node missed.
    backlog: u64,
    /// The most updates that one run completed.
    most_updates: u64,
    /// The rare states of an audited protocol that no run which passed was in.
    never_reached: Vec<&'a str>,
    /// The kinds of faults that the hunt gave up, because they took no effect.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    dropped: &'a BTreeSet<String>,
    /// The allowed kinds of faults that no run had.
    never_injected: Vec<&'a str>,
    /// The allowed workloads that no judged run had.
    never_run: Vec<&'a str>,
    /// The faults that each workload never met.
    never_paired: BTreeMap<&'a str, Vec<&'a str>>,
    /// The settings that were the same in all runs, with their values.
    never_varied: BTreeMap<String, String>,
    /// How many runs of a hunt in the virtual lab were in real time.
    real_time_runs: u64,
    /// The kinds of faults that the machine could not inject, if there are any.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    left_out: &'a BTreeSet<String>,
    /// What the hunt's labs cannot test.
    #[serde(skip_serializing_if = "Option::is_none")]
    unexplored: Option<&'static str>,
    /// For each stronger lab that was unavailable: why, what is lost, and how to enable it.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    weaker_lab: &'a [String],
}

#[derive(Serialize)]
struct CauseJson<'a> {
    /// `violation`, `undecided` or `broken`.
    outcome: RunOutcome,
    /// The kind of finding, such as `linearizability` or `crash`.
    kind: &'a str,
    /// The signature that the group's runs share.
    cause: &'a str,
    /// How many runs the group has.
    count: u64,
    /// Whether the runs had an unexplained symptom.
    open: bool,
    /// How often the finding occurred.
    rate: Option<Rate>,
    /// How many runs of other groups also had this finding. Only `trend` counts them.
    behind_others: u64,
    /// The run with the fewest operations. A hunt prefers one without other findings, in its own
    /// lab.
    smallest: &'a Found,
    /// Up to five circumstances that the group's runs have and passing runs lack.
    shared: Vec<SharedJson<'a>>,
    /// With `--earlier`: the comparison with earlier hunts.
    trend: Option<&'a Trend>,
    /// The entry of `hunt.known` that covers the finding.
    known: Option<&'a KnownAs>,
    /// An entry of `hunt.known` that would cover the finding.
    suggestion: Option<&'a Suggestion>,
    /// The next command for this finding, if its recording is on this machine.
    next: Option<String>,
}

#[derive(Serialize)]
struct SharedJson<'a> {
    /// `setting`, `fault`, `workload` or `log`.
    kind: &'static str,
    /// The setting, fault or workload, or the log line with `…` in place of numbers.
    name: &'a str,
    /// The value of a setting, or a range of values.
    value: Option<String>,
    /// How many of the finding's runs had the circumstance.
    failing: Rate,
    /// How many passing runs had the circumstance.
    passing: Rate,
}

#[derive(Serialize)]
#[serde(untagged)]
enum FindingList<'a> {
    Runs(Vec<&'a Found>),
    Causes(Vec<ListedCause<'a>>),
}

#[derive(Serialize)]
#[serde(untagged)]
enum TroubleList<'a> {
    Runs(&'a BTreeMap<u64, String>),
    Causes(Vec<ListedCause<'a>>),
}

/// A cause as a hunt without `--shard` lists it. It includes the fields of its smallest run, so
/// that it can be parsed as a [`Found`].
#[derive(Serialize)]
struct ListedCause<'a> {
    kind: &'a str,
    seeds: &'a [u64],
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    first_runs: &'a BTreeSet<FirstRun>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    open: bool,
    seed: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    first_run: Option<FirstRun>,
    finding: &'a str,
    what: &'a str,
    command: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    folder: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    shrunk: Option<&'a str>,
}

impl Results {
    /// The results as an answer, without the paths of result files.
    pub(crate) fn to_answer(&self) -> Answer {
        Review::new(self).to_answer(ListFormat::OfRuns, &ResultFiles::default())
    }

    pub(crate) fn to_json(&self) -> String {
        self.to_answer().to_line()
    }
}

impl Review<'_> {
    /// Builds the output of `--json`: the outcome, its main reason, and the detailed results.
    pub(crate) fn to_answer(&self, lists: ListFormat, files: &ResultFiles) -> Answer {
        let details = self.results_json(lists, files);
        let reason = match self.findings.first() {
            Some(finding) => Some(finding.cause.smallest.what.clone()),
            // A system that has never answered mostly says why, as in a failed start.
            None if self.results.operations() == 0
                && self.results.outcome() != RunOutcome::Pass
                && let Some(trouble) = self.troubles.first() =>
            {
                Some(trouble.cause.smallest.what.clone())
            }
            None => self.why_no_pass(),
        };
        let mut answer = Answer::new(self.results.outcome(), details, self.next()).about(reason);
        answer.warnings = self.results.warnings();
        answer
    }

    /// Copies the results of a batch of test runs into the struct that is serialised for `--json`.
    /// Its field names are a published format, so some differ from the internal ones.
    fn results_json(&self, list_format: ListFormat, files: &ResultFiles) -> ResultsJson<'_> {
        let results = self.results;
        let subject = &results.subject;
        let shards = &results.accounts;
        let hunt_coverage = self.reach.as_ref();

        ResultsJson {
            // What was tested.
            target: &subject.target,
            bug: subject.bug.as_deref(),
            scenario: subject.scenario.as_deref(),
            // The subcommand, such as `run`.
            command: subject.method,
            // The test environment, such as the simulator.
            lab: &subject.lab,
            // The options that all runs share.
            with: &subject.with,

            // Where the reports are.
            page: files.page.as_ref().map(|path| path.display().to_string()),
            file: files.json.as_ref().map(|path| path.display().to_string()),

            // How much was run.
            shards,
            // Which seeds each shard (a parallel part of the batch) was given.
            parts: shards.iter().map(|shard| shard.part).collect(),
            first_seed: results.first_seed(),
            operations: results.operations(),
            virtual_seconds: results.virtual_seconds(),
            seconds: results.seconds,
            coverage: results.coverage(),
            // Each seed has one run. The total adds failed first runs and regression tests.
            seeds: results.runs(),
            runs: results.all_runs(),
            // Only for `testimony hunt`, the random search for bugs.
            hunt: hunt_coverage.map(|coverage| HuntJson::new(results, coverage)),

            // How the runs ended.
            passed: results.count(RunOutcome::Pass),
            violations: results.count(RunOutcome::Violation),
            undecided: results.count(RunOutcome::Undecided),
            broken: results.count(RunOutcome::Broken),
            interrupted: results.is_interrupted(),
            notes: &results.notes,
            // How many runs hit each bug that the user has listed as known.
            known: results.known(),
            // The shards, runs and coverage that a pass would still need.
            missing: results.missing(),

            // What went wrong, in this batch and in earlier ones.
            panics: results.panics(),
            causes: self.sorted_causes(),
            known_causes: self.known.iter().map(CauseJson::of).collect(),
            findings: self.list_violations(list_format),
            troubles: self.list_inconclusive_runs(list_format),
            earlier_findings: &self.earlier_findings,
            earlier_hunts: results.earlier.as_deref(),
        }
    }

    /// The causes of violations, the most frequent first, and then those of inconclusive runs.
    fn sorted_causes(&self) -> Vec<CauseJson<'_>> {
        let mut causes: Vec<_> = self.findings.iter().map(CauseJson::of).collect();
        causes.sort_by_key(|row| (std::cmp::Reverse(row.count), row.kind, row.cause));
        causes.extend(self.troubles.iter().map(CauseJson::of));
        causes
    }

    /// Lists the violations, one by one or grouped by cause.
    fn list_violations(&self, format: ListFormat) -> FindingList<'_> {
        match format {
            ListFormat::OfRuns => FindingList::Runs(self.results.findings.values().collect()),
            ListFormat::OfCauses => FindingList::Causes(ListedCause::of_all(&self.findings)),
        }
    }

    /// Lists the broken and undecided runs, one by one or grouped by cause.
    fn list_inconclusive_runs(&self, format: ListFormat) -> TroubleList<'_> {
        match format {
            ListFormat::OfRuns => TroubleList::Runs(&self.results.troubles),
            ListFormat::OfCauses => TroubleList::Causes(ListedCause::of_all(&self.troubles)),
        }
    }

    /// The command that follows a pass, or that of the first finding whose recording is here.
    pub(crate) fn next(&self) -> Option<NextStep> {
        if self.results.outcome() == RunOutcome::Pass {
            return self.results.after_pass.clone();
        }
        self.findings.iter().find_map(Group::next)
    }
}

impl Group {
    pub(super) fn next(&self) -> Option<NextStep> {
        let run = &self.cause.smallest;
        if self.cause.outcome != RunOutcome::Violation || run.folder.is_empty() {
            return None;
        }
        let folder = Path::new(run.shrunk.as_ref().unwrap_or(&run.folder));
        let plan = RunFolder::open(folder).ok()?.plan().ok()?;
        if run.shrunk.is_none() {
            return NextStep::after_red_run(&plan, folder);
        }

        let ending = if run.is_partly_shrunk {
            ShrinkEnding::CutShort
        } else {
            ShrinkEnding::Finished
        };
        Some(NextStep::after_shrinking(&plan, folder, ending))
    }
}

impl<'a> HuntJson<'a> {
    /// Builds the part of the `--json` output that says what a hunt (a batch of random test runs
    /// with injected faults) has covered, and what it has missed.
    fn new(results: &Results, coverage: &'a Reach) -> Self {
        let metadata = &coverage.facts;
        let totals = &coverage.activity;

        HuntJson {
            started: &metadata.started,
            commit: metadata.commit(),
            processor_seconds: metadata.processor_seconds,
            real_time_runs: totals.real_time_runs,
            // The seeds whose runs the time limit cut short.
            unfinished: results.unfinished(),
            // The outcomes of the first runs, which precede the random ones.
            first_runs: results.first_runs(),
            controls: &metadata.controls,

            // What the runs exercised.
            workloads: &totals.workloads,
            settings: &coverage.settings,
            faults: &totals.faults,
            rare_events: &totals.rare_events,
            // How many faults were triggered by events.
            strikes: totals.strikes,
            // How often each workload was combined with each fault.
            pairs: &totals.pairs,

            // The time that replacing a leader takes.
            failover: &metadata.failover,
            // Set if measuring that time failed, because no node took over.
            no_failover: metadata.no_failover.as_ref(),
            // How many elections were won.
            failovers: totals.failovers,
            // The system's availability.
            served_percent: totals.served_percent(),
            // The most updates that a lagging node missed.
            backlog: totals.backlog,
            most_updates: totals.most_updates,

            // What no run exercised.
            never_injected: coverage.never_injected(),
            never_reached: totals
                .unreached
                .iter()
                .flatten()
                .map(String::as_str)
                .collect(),
            never_run: coverage.never_run(),
            never_paired: coverage.never_paired(),
            never_varied: coverage.never_varied(),
            // The faults that were given up because they had no effect.
            dropped: &metadata.dropped,
            // The faults that this machine cannot inject.
            left_out: &metadata.left_out,
            // The kinds of bugs that no run could show in this test environment ("lab").
            unexplored: coverage.unexplored(),
            // Why no more capable environment was used.
            weaker_lab: &metadata.weaker_lab,
        }
    }
}

impl<'a> CauseJson<'a> {
    fn of(group: &'a Group) -> Self {
        let cause = &group.cause;
        CauseJson {
            outcome: cause.outcome,
            kind: &cause.smallest.finding,
            cause: &cause.signature,
            count: cause.count,
            open: cause.open,
            rate: group.rate,
            behind_others: group.behind_others,
            smallest: &cause.smallest,
            shared: group.shared.iter().map(SharedJson::of).collect(),
            trend: group.trend.as_ref(),
            known: cause.known.as_ref(),
            suggestion: group.suggestion.as_ref(),
            next: group.next().map(|step| step.for_programs()),
        }
    }
}

impl<'a> SharedJson<'a> {
    fn of(shared: &'a SharedCircumstance) -> Self {
        let row = |kind, name: &'a String, value| SharedJson {
            kind,
            name,
            value,
            failing: shared.failing,
            passing: shared.passing,
        };
        match &shared.circumstance {
            Circumstance::Setting { name, values } => {
                row("setting", name, Some(values.to_string()))
            }
            Circumstance::Fault(name) => row("fault", name, None),
            Circumstance::Workload(name) => row("workload", name, None),
            Circumstance::Line(kind) => row("log", kind, None),
        }
    }
}

impl<'a> ListedCause<'a> {
    fn of_all(groups: &'a [Group]) -> Vec<Self> {
        let row = |Group { cause, .. }: &'a Group| ListedCause {
            kind: &cause.smallest.finding,
            seeds: &cause.seeds,
            first_runs: &cause.first_runs,
            open: cause.open,
            seed: cause.smallest.seed,
            first_run: cause.smallest.first_run,
            finding: &cause.smallest.finding,
            what: &cause.smallest.what,
            command: &cause.smallest.command,
            folder: &cause.smallest.folder,
            shrunk: cause.smallest.shrunk.as_deref(),
        };
        groups.iter().map(row).collect()
    }
}
