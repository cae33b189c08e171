//! The summary of a hunt: a headline, and rows with a label each. The page shows the same rows.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use testimony_engine::FaultKind;
use testimony_engine::hunt::ControlOutcome;
use testimony_report::campaign::ShardEntry;
use testimony_report::text::Layout;
use testimony_report::{RunOutcome, counted, not_checked};

use crate::campaign::account::cause::Found;
use crate::campaign::account::counts::total;
use crate::campaign::account::hunt_facts::NoFailover;
use crate::campaign::account::trials::TrialKind;
use crate::campaign::decision::Ruling;
use crate::campaign::results::controls;
use crate::campaign::review::reach::Reach;
use crate::campaign::review::shared::SharedCircumstance;
use crate::campaign::review::trend::short_commit;
use crate::campaign::review::{Group, Review};
use crate::campaign::schedule::FirstRun;
use crate::campaign::subject::Variety;
use crate::campaign::subject::caller::Caller;

/// The most reasons for broken runs, and the most seeds of a cause, that the summary shows.
const SHOWN: usize = 5;
/// The most unmet assertions that the summary shows.
const UNMET_SHOWN: usize = 30;

pub(super) struct SummaryRow {
    pub(super) label: &'static str,
    /// The row's text, which may have several lines.
    pub(super) text: String,
    /// Whether a brief summary leaves the row out. No limit of a pass is a detail.
    is_detail: bool,
}

impl SummaryRow {
    fn detail_if(mut self, adds_nothing: bool) -> Self {
        self.is_detail |= adds_nothing;
        self
    }
}

fn detail(label: &'static str, text: String) -> SummaryRow {
    row(label, text).detail_if(true)
}

fn row(label: &'static str, text: impl Into<String>) -> SummaryRow {
    SummaryRow {
        label,
        text: text.into(),
        is_detail: false,
    }
}

impl Review<'_> {
    /// The whole summary.
    pub(crate) fn to_summary(&self) -> String {
        format!("{}\n{}", self.headline(), self.to_rows(Layout::new(false)))
    }

    /// The first line of the summary.
    pub(crate) fn headline(&self) -> String {
        format!(
            "{}  {}",
            self.results.outcome().name().to_uppercase(),
            self.title()
        )
    }

    /// The headline without the outcome.
    pub(crate) fn title(&self) -> String {
        let results = self.results;
        format!(
            "{} of {}: {:.1} s of runs, from seed {}",
            results.subject.method.name(),
            self.system_and_labs(),
            // The simulator can find a bug in a few milliseconds, which is not "0.0 s".
            results.seconds.max(0.1),
            results.first_seed(),
        )
    }

    /// What was tested, in the campaign's lab and in any other that a finding comes from.
    pub(super) fn system_and_labs(&self) -> String {
        let subject = &self.results.subject;
        let file = self
            .reach
            .as_ref()
            .and_then(|reach| reach.facts.unnamed_scenario.clone());
        let system = file.unwrap_or_else(|| subject.system());

        let mut words = format!("{system} in the {} lab", subject.lab);
        let others = self
            .findings
            .iter()
            .flat_map(|finding| &finding.cause.smallest.lab);
        for lab in BTreeSet::from_iter(others) {
            words += &format!(" and the {lab} lab");
        }
        words
    }

    /// The counts of all runs, including those that passed before the seeds.
    pub(super) fn total(&self) -> ShardEntry {
        let results = self.results;
        let first_runs = results.clean_first_runs();
        ShardEntry {
            runs: results.all_runs().saturating_add(first_runs),
            outcomes: ShardEntry::OUTCOMES.map(|outcome| match outcome {
                RunOutcome::Pass => results.count(outcome).saturating_add(first_runs),
                _ => results.count(outcome),
            }),
            known: results.known_runs(),
            operations: results.operations(),
            faults: results.faults(),
            ..ShardEntry::default()
        }
    }

    /// Formats the summary without its headline: findings, runs, coverage, and inconclusive runs.
    pub(crate) fn to_rows(&self, layout: Layout) -> String {
        let mut rows = self.finding_rows();
        rows.extend(self.run_rows());

        if self.has_stopped_at_finding() {
            // A hunt that stopped early claims no coverage, so show that only as a detail.
            for covered in self.covered_rows() {
                rows.push(detail(covered.label, covered.text));
            }
        } else {
            rows.extend(self.covered_rows());
            rows.extend(self.switched_off_row());
            rows.extend(self.uncovered_rows());
        }

        // Some drawn runs are too harsh to test anything. A hunt that passes has done without them.
        let has_hunt_passed = self.results.subject.variety() == Variety::Drawn
            && self.results.ruling() == Ruling::Pass;
        for trouble in self.troubles.iter().take(SHOWN) {
            let is_detail = has_hunt_passed && !trouble.cause.open;
            rows.push(row(trouble_label(trouble), in_words(trouble)).detail_if(is_detail));
            rows.push(row("", folders_in_words(&trouble.cause.smallest)).detail_if(is_detail));
        }
        rows.extend(self.why_no_pass().map(|reason| row("no pass", reason)));

        if layout.is_brief() {
            rows.retain(|row| !row.is_detail);
        }
        format_table(&rows)
    }

    fn caller(&self) -> Caller {
        self.results.subject.caller
    }

    pub(super) fn has_stopped_at_finding(&self) -> bool {
        !self.findings.is_empty()
            && self
                .results
                .accounts
                .iter()
                .any(|account| !account.finished)
    }

    /// A sentence that counts the new, ongoing, unseen and gone findings, if the hunt was compared
    /// with earlier ones.
    pub(crate) fn marks_in_words(&self) -> Option<String> {
        let marks = self.marks()?.into_iter();
        let marks = Vec::from_iter(marks.map(|(mark, count)| format!("{count} {}", mark.name())));
        let hunts = counted(self.results.earlier.as_ref()?.len() as u64, "earlier hunt");
        let mut words = format!("{}, compared with {hunts}", marks.join(", "));
        if self.has_stopped_at_finding() {
            words +=
                "; this hunt ended early, and looks for further findings only with --keep-going";
        }
        Some(words)
    }

    /// Builds the summary's rows for findings, known bugs, findings of earlier hunts, and panics.
    fn finding_rows(&self) -> Vec<SummaryRow> {
        let mut rows = Vec::new();
        rows.extend(self.marks_in_words().map(|words| row("marks", words)));
        for finding in &self.findings {
            rows.push(row("finding", in_words(finding)));
            // A single finding's folders are a detail, since its report and next command name them.
            let folders = folders_in_words(&finding.cause.smallest);
            rows.push(row("", folders).detail_if(self.findings.len() == 1));
        }

        rows.extend(self.known_bug_rows());
        for earlier in &self.earlier_findings {
            let text = format!("{}\n{}", earlier.signature, earlier.trend);
            rows.push(row(earlier.trend.mark.name(), text));
        }
        // A panic that a node survived is no finding, so one example is enough for a brief summary.
        for (place, panic) in self.results.panics().into_iter().enumerate() {
            rows.push(row("panic", panic).detail_if(place > 0));
        }
        rows
    }

    /// A row for each known bug, with the trend and the issue of each finding that matches it.
    fn known_bug_rows(&self) -> Vec<SummaryRow> {
        let mut rows = Vec::new();
        let bugs = self.results.known().into_keys();
        for (bug, description) in bugs.zip(self.results.known_in_words()) {
            let mut lines = vec![description];
            for finding in &self.known {
                if let Some(known) = &finding.cause.known
                    && known.entry == bug
                {
                    lines.extend(trend_in_words(finding));
                    lines.extend(known.issue.clone());
                }
            }
            rows.push(row("known", lines.join("\n")));
        }
        rows
    }

    /// Builds the summary's rows that say which runs were made, and which the time did not allow.
    pub(super) fn run_rows(&self) -> Vec<SummaryRow> {
        let mut rows = Vec::new();
        if let [only_shard] = &self.results.accounts[..]
            && only_shard.part.of > 1
        {
            rows.push(row("shard", only_shard.part.to_string()));
        }
        rows.extend(self.mixed_commits_row());
        rows.push(row("runs", self.runs_in_words()));
        rows.extend(self.first_runs_row());
        if let Some(reach) = &self.reach {
            rows.extend(list_row("trials", reach.facts.trials.in_words(), "; "));
        }
        rows.extend(self.unfinished_runs_row());
        rows.extend(self.reach.as_ref().and_then(no_failover_row));
        rows
    }

    /// A warning if the shards tested different commits.
    fn mixed_commits_row(&self) -> Option<SummaryRow> {
        let facts = &self.reach.as_ref()?.facts;
        if facts.commits.len() <= 1 {
            return None;
        }
        let commits = facts.commit()?;
        let text = format!("the shards differ, and tested {}", short_commit(&commits));
        Some(row("commits", text))
    }

    /// The outcomes of the first runs. They are a detail unless time was too short for some.
    fn first_runs_row(&self) -> Option<SummaryRow> {
        let mut items = Vec::new();
        for (name, outcome) in self.results.first_runs() {
            items.push(format!("{name}: {outcome}"));
        }

        let has_skipped_some = self
            .reach
            .as_ref()
            .is_some_and(|reach| reach.facts.lacks_first_runs);
        if has_skipped_some {
            let option = self.caller().duration_option();
            items.push(format!("the other first runs need a longer {option}"));
        }
        Some(list_row("first runs", items, "; ")?.detail_if(!has_skipped_some))
    }

    /// The seeds that the time limit cut short, and how to repeat the first of them.
    fn unfinished_runs_row(&self) -> Option<SummaryRow> {
        if self.has_stopped_at_finding() {
            return None;
        }
        let seeds: Vec<u64> = self.results.unfinished().into_iter().collect();
        let first = *seeds.first()?;
        let text = format!(
            "{} left no time to judge {}; replace it by {} to repeat seed {first}",
            self.caller().duration_option(),
            seeds_in_words(&seeds),
            self.caller().option_for_seed(first)
        );
        Some(row("unfinished", text))
    }

    fn runs_in_words(&self) -> String {
        let total = self.total();
        let mut counts = Vec::from_iter(total.outcomes.into_iter().zip(ShardEntry::OUTCOME_WORDS));
        counts.push((total.known, "with a known cause"));
        counts.retain(|(count, _)| *count > 0);

        let mut text = total.runs.to_string();
        for (place, (count, words)) in counts.into_iter().enumerate() {
            let separator = if place == 0 { ':' } else { ',' };
            text += &format!("{separator} {count} {words}");
        }
        match self.results.first_runs().len() {
            0 => text,
            first => format!("{text}; including {}", counted(first as u64, "first run")),
        }
    }

    pub(super) fn covered_rows(&self) -> Vec<SummaryRow> {
        let mut operations = format!("{} completed", self.results.operations());
        let workloads = self
            .reach
            .iter()
            .flat_map(|reach| reach.activity.workloads.keys());
        let workloads = Vec::from_iter(workloads.map(String::as_str));
        if !workloads.is_empty() {
            operations += &format!("; workloads {}", workloads.join(", "));
        }
        let mut rows = vec![row("operations", operations)];
        rows.extend(self.reach.iter().flat_map(activity_rows));
        let own = self.results.coverage();
        let faults = own
            .faults
            .iter()
            .map(|(name, count)| format!("{count} {name}"));
        rows.extend(list_row("your faults", faults, ", "));
        if !own.assertions.is_empty() {
            rows.push(row("assertions", own.assertions.to_string()));
        }
        rows
    }

    /// The properties that no run of real servers has checked. The page has a table of them.
    fn switched_off_row(&self) -> Option<SummaryRow> {
        let activity = self.results.activity();
        if activity.unchecked.is_some() {
            return None;
        }
        Some(row(
            "unchecked",
            activity.properties.switched_off_in_words()?,
        ))
    }

    pub(super) fn uncovered_rows(&self) -> Vec<SummaryRow> {
        let own = self.results.coverage();
        let mut rows = Vec::from_iter(own.untried.iter().map(|name| row("never tried", name)));
        let mut unmet = own.assertions.unmet();
        if unmet.len() > UNMET_SHOWN {
            let more = unmet.split_off(UNMET_SHOWN).len();
            unmet.push(format!("and {more} more, which --json lists"));
        }
        rows.extend(
            unmet
                .into_iter()
                .map(|assertion| row("never met", assertion)),
        );
        // Only simulated runs say what their protocol has not shown.
        let activity = self.results.activity();
        let unchecked = activity.unchecked.as_ref().and_then(not_checked);
        rows.extend(unchecked.map(|words| row("unchecked", words)));
        for (control, outcome) in self.results.controls() {
            let label = match outcome {
                ControlOutcome::Unchecked { .. } => "unchecked",
                ControlOutcome::LeftOut { .. } => "left out",
                ControlOutcome::Held | ControlOutcome::Failed { .. } => continue,
            };
            rows.push(row(label, controls::in_words(control, &outcome)));
        }
        let mut unreached = Vec::from_iter(activity.unreached.iter().flatten().cloned());
        if activity.most_updates > 0 {
            let updates = counted(activity.most_updates, "update");
            unreached.insert(0, format!("more than {updates} in one run"));
        }
        rows.extend(list_row("never saw", unreached, "; "));
        if let Some(reach) = &self.reach {
            rows.extend(never_rows(reach, self.caller()));
            rows.extend(reach.unexplored().map(|words| row("unexplored", words)));
        }
        let unrecorded = self.results.sum(|account| account.hunt.is_none().into());
        if unrecorded > 0 && self.results.subject.variety() == Variety::Drawn {
            let shards = counted(unrecorded, "shard");
            rows.push(row("not recorded", format!("the coverage of {shards}")));
        }
        rows
    }

    /// Why a campaign without a finding still did not pass.
    pub(crate) fn why_no_pass(&self) -> Option<String> {
        let results = self.results;
        let is_drawn = results.subject.variety() == Variety::Drawn;
        let is_out_of_time = self
            .reach
            .as_ref()
            .is_some_and(|reach| reach.facts.is_out_of_time);
        let is_unfinished = results.accounts.iter().any(|account| !account.finished);
        Some(match results.ruling() {
            Ruling::Pass | Ruling::Violation => return None,
            Ruling::Bypassed => results.failed_controls().join("; "),
            _ if results.is_interrupted() => "the hunt was interrupted".to_owned(),
            _ if results.all_runs() == 0 && is_out_of_time => {
                let option = self.caller().duration_option();
                format!("no run came to its end in the time of {option}; give more time")
            }
            _ if results.all_runs() == 0 && !is_unfinished => "it had no seed to run".to_owned(),
            Ruling::Undecided | Ruling::Open if is_drawn => {
                "a run has no verdict, and may hide a bug".to_owned()
            }
            Ruling::Thin if is_drawn && results.judged() == 0 => {
                "every seed tested too little".to_owned()
            }
            _ if !results.gaps().is_empty() => results.gaps().join("; "),
            Ruling::Incomplete if results.judged() > 0 || results.unjudged() == 0 => {
                results.missing().into_iter().next()?
            }
            _ if !is_drawn => "a run was broken or undecided".to_owned(),
            _ => "too many runs tested too little".to_owned(),
        })
    }
}

/// Formats the rows in two columns. Only the first line of a row has its label.
fn format_table(rows: &[SummaryRow]) -> String {
    let mut text = String::new();
    for row in rows {
        let mut label = row.label;
        for line in row.text.lines() {
            let _ = writeln!(text, "  {label:<12} {line}");
            label = "";
        }
    }
    text
}

fn no_failover_row(reach: &Reach) -> Option<SummaryRow> {
    let NoFailover { within, folder } = reach.facts.no_failover.as_ref()?;
    let mut text = format!(
        "no node took over from a deposed leader within {within}, so the hunt assumed {}",
        reach.facts.failover
    );
    text.extend(
        folder
            .as_ref()
            .map(|folder| format!("\nrecorded in {folder}")),
    );
    Some(row("failover", text))
}

/// Builds the summary's rows about what a hunt exercised, such as faults and elections.
fn activity_rows(reach: &Reach) -> Vec<SummaryRow> {
    let mut rows = fault_rows(reach);
    rows.extend(controls_row(reach));
    rows.push(elections_row(reach));
    rows.extend(rare_events_row(reach));
    rows.extend(health_rows(reach));
    rows.extend(lab_rows(reach));
    rows
}

/// How many faults were injected, and which kinds were unavailable or had no effect.
fn fault_rows(reach: &Reach) -> Vec<SummaryRow> {
    let Reach {
        facts, activity, ..
    } = reach;
    let count = total(activity.faults.values().copied());
    let mut injected = if count == 0 {
        "none was injected".to_owned()
    } else {
        let kinds = counted(activity.faults.len() as u64, "kind");
        format!("{count} took effect, of {kinds}")
    };
    if activity.strikes > 0 {
        injected += &format!("; {} aimed at events in the nodes", activity.strikes);
    }

    let mut rows = vec![row("faults", injected)];
    rows.extend(testimony_report::left_out(&facts.left_out).map(|text| row("left out", text)));
    rows.extend(testimony_report::uncalled(&facts.uncalled).map(|text| row("not tested", text)));
    let calls = Vec::from_iter(facts.refused_calls.iter().cloned()).join(" and ");
    for kind in &facts.dropped {
        let text = if !calls.is_empty() && kind.parse().is_ok_and(FaultKind::is_of_power) {
            format!("{kind}, which cannot follow the system's calls of {calls}")
        } else {
            format!("{kind}, which took no effect")
        };
        rows.push(row("dropped", text));
    }
    rows
}

/// The controls that have shown their faults to reach the system.
fn controls_row(reach: &Reach) -> Option<SummaryRow> {
    let all = reach.facts.controls.iter();
    let held = all.filter(|(_, outcome)| **outcome == ControlOutcome::Held);
    let sentences = held.map(|(control, outcome)| controls::in_words(*control, outcome));
    list_row("controls", sentences, "; ")
}

/// How many leader elections were seen.
fn elections_row(reach: &Reach) -> SummaryRow {
    let elections = reach.activity.failovers;
    let text = format!("{elections} won by a new leader or in a new term");
    row("elections", text).detail_if(elections == 0)
}

/// How many kinds of events were rare, and at how many of them a fault was aimed.
fn rare_events_row(reach: &Reach) -> Option<SummaryRow> {
    let events = &reach.activity.rare_events;
    if events.is_empty() {
        return None;
    }
    let kinds = counted(events.len() as u64, "kind");
    let targeted = events.values().filter(|counts| counts.struck > 0).count();
    let text = format!(
        "{kinds} of messages, fsyncs or log lines were rare, and a fault was aimed at {targeted}"
    );
    Some(detail("rare events", text))
}

/// How the system coped: its availability, its excused symptoms, and how far a node fell behind.
fn health_rows(reach: &Reach) -> Vec<SummaryRow> {
    let activity = &reach.activity;
    let mut rows = Vec::new();
    if let Some(percent) = activity.served_percent() {
        rows.push(row("availability", format!("{percent}% of the time")));
    }
    if activity.excused_runs > 0 {
        let runs = counted(activity.excused_runs, "run");
        let text = format!("{runs} had a symptom that the scenario excuses");
        rows.push(row("excused", text));
    }
    if activity.backlog > 0 {
        let updates = counted(activity.backlog, "update");
        let text = format!("a node missed {updates}, and had to catch up");
        rows.push(detail("lagging node", text));
    }
    rows
}

/// Why stronger labs were unavailable, and how the hunt looked for races.
fn lab_rows(reach: &Reach) -> Vec<SummaryRow> {
    let mut rows = Vec::new();
    for sentence in &reach.facts.weaker_lab {
        rows.push(row("weaker lab", sentence));
    }
    if let Some(races) = reach.facts.races.filter(|races| races.instructions > 0) {
        let instructions = counted(races.instructions, "instruction");
        let text = format!("the search for races could pause threads at {instructions}");
        rows.push(detail("breakpoints", text));
    }
    if reach.activity.real_time_runs > 0 {
        let runs = counted(reach.activity.real_time_runs, "run");
        let text = format!("{runs}, for races between system calls");
        rows.push(detail("real time", text));
    }
    rows
}

/// The rows about gaps in coverage: faults, workloads and pairs of them that no run had, and
/// settings that never varied.
fn never_rows(reach: &Reach, caller: Caller) -> Vec<SummaryRow> {
    // The fixed settings are known once the system has answered in some run.
    let Some(fixed_settings) = &reach.activity.fixed_settings else {
        return Vec::new();
    };
    let mut rows = Vec::new();
    rows.extend(never_had_row(reach, fixed_settings));
    rows.extend(never_ran_row(reach));
    rows.extend(never_paired_row(reach));
    rows.extend(never_varied_row(reach, fixed_settings.clone(), caller));
    rows
}

/// The faults and events that no run had. A single node is not expected to lag or to be elected.
fn never_had_row(reach: &Reach, fixed_settings: &BTreeMap<String, String>) -> Option<SummaryRow> {
    let mut missing = reach.never_injected();
    let is_single_node = fixed_settings
        .get("nodes")
        .is_some_and(|nodes| nodes == "1");
    if reach.activity.backlog == 0 && !is_single_node {
        missing.push("a lagging node");
    }
    if reach.activity.failovers == 0 && !is_single_node {
        missing.push("an observed election");
    }
    list_row("never had", missing, ", ")
}

/// The workloads and durations that no run had.
fn never_ran_row(reach: &Reach) -> Option<SummaryRow> {
    let mut missing: Vec<String> = reach.never_run().into_iter().map(str::to_owned).collect();
    for length in &reach.missing_lengths {
        missing.push(format!("a run of {} duration", length.name()));
    }
    list_row("never ran", missing, ", ")
}

/// How many pairs of a workload and a fault no run had, if there are several workloads.
fn never_paired_row(reach: &Reach) -> Option<SummaryRow> {
    let missing: usize = reach.never_paired().values().map(Vec::len).sum();
    if missing == 0 || reach.workloads().len() <= 1 {
        return None;
    }
    let all = reach.workloads().len() * reach.faults().len();
    let text = format!("{missing} of {all} pairs of a workload and a fault");
    Some(row("never paired", text))
}

/// The settings that were the same in all runs, and how to vary them.
fn never_varied_row(
    reach: &Reach,
    mut fixed_settings: BTreeMap<String, String>,
    caller: Caller,
) -> Option<SummaryRow> {
    if reach.facts.trials.has(TrialKind::RefusedValue) {
        fixed_settings.remove("value_size");
    }
    let mut unvaried = list_row("never varied", fixed_settings.keys(), ", ")?;
    unvaried.text += &format!("; {}", caller.how_to_vary());
    Some(unvaried)
}

/// A row that joins the items with `separator`. `None` if there are none.
fn list_row(
    label: &'static str,
    items: impl IntoIterator<Item = impl Into<String>>,
    separator: &str,
) -> Option<SummaryRow> {
    let items: Vec<String> = items.into_iter().map(Into::into).collect();
    (!items.is_empty()).then(|| row(label, items.join(separator)))
}

/// The label of broken or undecided runs: `open` if they had an unexplained symptom, or else
/// `untested`.
pub(super) fn trouble_label(trouble: &Group) -> &'static str {
    if trouble.cause.open {
        "open"
    } else {
        "untested"
    }
}

/// Describes a group of runs with the same cause: a line for the finding and its seeds, and then
/// its history and what the runs have in common.
fn in_words(group: &Group) -> String {
    let example = &group.cause.smallest;
    let mut lines = vec![group_heading(group)];

    lines.extend(example.continued.as_ref().map(ToString::to_string));
    lines.extend(example.lookalike.as_ref().map(ToString::to_string));
    for signature in &group.cause.preceded_by {
        lines.push(format!("always after another finding ({signature})"));
    }
    lines.extend(behind_in_words(group));
    lines.extend(trend_in_words(group));
    lines.extend(group.shared.iter().map(circumstance_in_words));
    lines.extend(drawn_in_words(example));

    if example.has_other_findings {
        lines.push(format!(
            "{} has other findings too, and shrinking follows the earliest",
            example.id()
        ));
    }
    lines.join("\n")
}

/// Says what went wrong and in which runs, in the form "kind: description (seeds 3, 7)".
fn group_heading(group: &Group) -> String {
    let cause = &group.cause;
    let mut names: Vec<String> = cause.first_runs.iter().map(FirstRun::to_string).collect();
    if !cause.seeds.is_empty() {
        names.push(seeds_in_words(&cause.seeds));
    }
    let run = &cause.smallest;
    format!("{}: {} ({})", run.finding, run.brief(), names.join(", "))
}

/// Says how many failing and how many passing runs had a circumstance.
fn circumstance_in_words(shared: &SharedCircumstance) -> String {
    format!(
        "{}: in {} failing and {} passing runs",
        shared.circumstance,
        shared.failing_in_words(),
        shared.passing_in_words()
    )
}

fn folders_in_words(run: &Found) -> String {
    let mut lines = Vec::new();
    if !run.folder.is_empty() {
        lines.push(format!("recorded in {}", run.folder));
    }
    if let Some(shrunk) = &run.shrunk
        && *shrunk != run.folder
    {
        lines.push(format!("shrunk in {shrunk}"));
    }
    lines.join("\n")
}

pub(super) fn behind_in_words(finding: &Group) -> Option<String> {
    let runs = counted(finding.behind_others, "run");
    (finding.behind_others > 0).then(|| format!("it also showed in {runs} of other findings"))
}

fn trend_in_words(finding: &Group) -> Option<String> {
    let trend = finding.trend.as_ref()?;
    Some(format!("{}: {trend}", trend.mark.name()))
}

pub(super) fn drawn_in_words(run: &Found) -> Option<String> {
    let in_words = |drawn: &BTreeMap<String, String>| {
        let pairs = drawn
            .iter()
            .map(|(name, value)| format!("{name} = {value}"));
        Vec::from_iter(pairs).join(", ")
    };
    (!run.drawn.is_empty()).then(|| format!("{} was drawn with {}", run.id(), in_words(&run.drawn)))
}

/// The first few seeds, and how many more there are.
fn seeds_in_words(seeds: &[u64]) -> String {
    let shown = Vec::from_iter(seeds.iter().take(SHOWN).map(u64::to_string)).join(", ");
    match seeds.len() {
        1 => format!("seed {shown}"),
        all if all <= SHOWN => format!("seeds {shown}"),
        all => format!("seeds {shown} and {} more", all - SHOWN),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::results::Results;
    use crate::campaign::run_result::RunResult;
    use crate::campaign::schedule::{RunId, Seeds};
    use crate::campaign::subject::Subject;

    #[test]
    fn the_summary_names_the_runs_that_were_cut_short_and_does_not_count_them() {
        let mut results = Results::new(Subject::default(), &Seeds::of(&(7..10), None));
        assert!(
            !Review::new(&results)
                .to_summary()
                .contains("no time to judge")
        );
        for seed in [9, 7] {
            let mut run = RunResult::broken(RunId::default(), String::new());
            run.id.seed = seed;
            run.is_unfinished = true;
            results.add(&run);
        }
        let text = Review::new(&results).to_summary();
        for words in [
            "no time to judge seeds 7, 9;",
            "--seeds 7..8",
            "runs         0\n",
        ] {
            assert!(text.contains(words), "{text}");
        }
        assert!(text.contains(" 0 completed\n"), "{text}");
    }
}
