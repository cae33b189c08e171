//! The lines that only the report of a run has: its counts, and where its files are.

use testimony_engine::RunSummary;
use testimony_engine::finding::{Finding, FindingKind, Severity};

use crate::decision::outcome::RunOutcome;
use crate::findings::errors::HEADS;
use crate::findings::report::Report;
use crate::findings::run::RunFacts;
use crate::findings::run::finding::{further_lines, in_words};
use crate::formats::text::blocks::{PROOF_MAX, Screen};
use crate::formats::text::fitting::Rank;
use crate::words::{phrase, table};

/// The greatest width of the table of errors.
const ERRORS_WIDTH: usize = 100;

/// Prints the run's findings about its nodes, each with its evidence.
pub(super) fn print_findings(page: &mut Screen, report: &Report<'_>) {
    for finding in report.leading_findings() {
        if report.is_covered_by_story(finding) {
            continue;
        }
        if !report.is_about_an_answer() && report.finding() == Some(finding) {
            page.ranked(Rank::Claim).sentences(&in_words(finding));
            evidence(page, report, finding);
        } else {
            page.ranked(Rank::Remark).sentences(&in_words(finding));
            page.with_rank_at_most(Rank::Coverage, |page| evidence(page, report, finding));
        }
        page.gap();
    }
}

/// The log lines of a finding or the states of a stall, and the advice on it.
fn evidence(page: &mut Screen, report: &Report<'_>, finding: &Finding) {
    // The sentence has the reason of an expected exit, and its stack trace would only distract.
    let is_expected = finding.kind == FindingKind::Crash && finding.severity == Severity::Warning;
    let lines = if is_expected {
        &[]
    } else {
        further_lines(finding)
    };
    for (number, line) in lines.iter().enumerate() {
        // Prefer the first and last lines: a log ends with the reason for a crash, and a backtrace
        // begins with it.
        let from_an_end = number.min(lines.len() - 1 - number);
        let rank = if from_an_end < PROOF_MAX / 2 {
            Rank::Proof
        } else {
            Rank::Log
        };
        page.ranked(rank)
            .line(&format!("    | {}", phrase::printable(line)));
    }
    for state in &finding.states {
        page.ranked(Rank::Proof)
            .line(&format!("    {}", phrase::printable(state)));
    }
    if let Some(advice) = report.advice_on(finding) {
        page.ranked(Rank::Remark).sentences(&advice);
    }
}

/// Prints a run's statistics as labelled rows: its calls, errors and faults, and how it ended. A
/// row's rank decides whether the brief report keeps it.
pub(super) fn print_counts(page: &mut Screen, report: &Report<'_>, run: &RunFacts<'_>) {
    page.ranked(Rank::Coverage.verbose_only_if(!report.has_history()))
        .entry("calls", &calls(run.summary));
    page.ranked(Rank::Diagnosis)
        .entries("operations", &table::align(&operations(run.summary)));
    print_errors(page, report);
    print_faults(page, run);
    print_how_run_ended(page, report, run);

    // The exercises for Maelstrom set goals for the number of messages.
    if let Some(costs) = &run.costs {
        page.ranked(Rank::Coverage.verbose_only_if(run.plan.lab_kind().is_simulated()))
            .entry("costs", costs);
    }
}

/// Prints which faults were injected, which went wrong, and what the reader must know about them.
fn print_faults(page: &mut Screen, run: &RunFacts<'_>) {
    page.ranked(Rank::Coverage)
        .entry("faults", &run.faults_in_words());
    for problem in run.first_troubles() {
        page.paragraph("", &problem, page.room(ERRORS_WIDTH));
    }
    if let Some(lost_data) = run.forgotten() {
        page.ranked(Rank::Remark).entry("power", &lost_data);
    }
    if let Some(harsh_faults) = run.beyond() {
        page.ranked(Rank::Claim).entry("beyond", &harsh_faults);
    }
}

/// Prints how the run ended, whether it stopped early, and any invariant that it violated.
fn print_how_run_ended(page: &mut Screen, report: &Report<'_>, run: &RunFacts<'_>) {
    page.ranked(Rank::Coverage)
        .entry("end", &run.end_in_words());
    if let Some(stopped) = report.early_stop_in_words() {
        page.ranked(Rank::Coverage).entry("stopped", &stopped);
    }
    if let Some(invariant) = report.invariant_in_words() {
        let is_already_printed = report.is_about_an_invariant();
        page.ranked(Rank::Remark.verbose_only_if(is_already_printed))
            .entry("invariant", &invariant);
    }
}

/// The calls by their outcomes, in one line.
fn calls(summary: &RunSummary) -> String {
    let mut words = format!("{} completed", phrase::count(summary.completed()));
    for (count, outcome) in [(summary.failed(), "failed"), (summary.unknown(), "unknown")] {
        if count > 0 {
            words += &format!(", {} {outcome}", phrase::count(count));
        }
    }
    words
}

/// Prints the end of a run's report: caveats, the paths of its files, and the commands that
/// reproduce or recheck it. A row's rank decides whether the brief report keeps it.
pub(super) fn print_paths_and_commands(page: &mut Screen, report: &Report<'_>, run: &RunFacts<'_>) {
    page.rows(Rank::Caveat, &report.remarks());

    page.ranked(Rank::Detail);
    if let Some(command) = &run.search {
        page.verbatim("reproduce", command);
    }
    if let Some(command) = report.stop_command() {
        page.verbatim("debug", &command);
    }

    print_paths(page, report, run);

    if report.outcome() == RunOutcome::Undecided {
        let command = recheck_command(run, &report.name);
        page.ranked(Rank::Claim).verbatim("recheck", &command);
    }
}

/// Prints the paths of the nodes' logs, the run's folder and the HTML report.
fn print_paths(page: &mut Screen, report: &Report<'_>, run: &RunFacts<'_>) {
    let folder = &report.name;
    if report.outcome() != RunOutcome::Pass && !run.logs.is_empty() {
        page.ranked(Rank::Diagnosis)
            .verbatim("logs", &format!("{folder}/nodes"));
    }
    let has_html_report = run.page.is_some();
    page.ranked(Rank::Claim.verbose_only_if(has_html_report))
        .verbatim("folder", folder);
    if let Some(path) = &run.page {
        page.ranked(Rank::Claim).verbatim("report", path);
    }
}

/// The command that checks the run saved in `folder` again.
fn recheck_command(run: &RunFacts<'_>, folder: &str) -> String {
    // `check` knows only the history, and so nothing of the scenario's excuses.
    if run.plan.keys.findings.excuses.is_empty() {
        format!("testimony check {folder}/history.jsonl")
    } else {
        format!("testimony report {folder}")
    }
}

/// The rows that count the operations of each function, and a row of totals.
fn operations(summary: &RunSummary) -> Vec<Vec<String>> {
    if summary.operations.is_empty() {
        return Vec::new();
    }
    let row = |name: &str, numbers: [u64; 3]| {
        [
            vec![phrase::printable(name)],
            numbers.map(phrase::count).to_vec(),
        ]
        .concat()
    };
    let heads = ["", "completed", "failed", "unknown"]
        .map(str::to_owned)
        .to_vec();
    let mut rows = vec![heads];
    for (name, counts) in &summary.operations {
        rows.push(row(name, [counts.completed, counts.failed, counts.unknown]));
    }
    rows.push(row(
        "all",
        [summary.completed(), summary.failed(), summary.unknown()],
    ));
    rows
}

/// The operations that were not completed, by their errors; the table above has the functions.
fn print_errors(page: &mut Screen, report: &Report<'_>) {
    let cells =
        |[error, failed, unknown, _, answer]: [String; 5]| vec![error, failed, unknown, answer];
    let mut rows: Vec<_> = report
        .errors()
        .iter()
        .map(|errors| cells(errors.row()))
        .collect();
    if rows.is_empty() {
        return page.ranked(Rank::Detail).entry("errors", "none");
    }
    let mut heads = cells(HEADS.map(str::to_owned));
    heads[0].clear();
    if rows.iter().all(|row| row[3].is_empty()) {
        heads.pop();
    }
    rows.insert(0, heads);
    let room = page.room(ERRORS_WIDTH);
    let mut lines = table::align(&rows);
    if lines.iter().any(|line| line.chars().count() > room) {
        lines = wrapped(&rows, room);
    }
    page.entries("errors", &lines);
}

/// A narrow table of errors: each error is wrapped, and has its last answer below it.
fn wrapped(rows: &[Vec<String>], room: usize) -> Vec<String> {
    let width = room - "  failed  unknown".len();
    let mut narrow = vec![rows[0][..3].to_vec()];
    for row in &rows[1..] {
        let mut lines = table::fit(&row[0], width).into_iter();
        narrow.push([&[lines.next().unwrap_or_default()], &row[1..3]].concat());
        narrow.extend(lines.map(|line| vec![line]));
        if !row[3].is_empty() {
            let answer = table::fit(&format!("last answer: {}", row[3]), width - 2);
            narrow.extend(answer.iter().map(|line| vec![format!("  {line}")]));
        }
    }
    table::align(&narrow)
}
