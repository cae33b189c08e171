//! The lines that only the report of a run has: its counts, and where its files are.

use testimony_engine::RunSummary;
use testimony_engine::finding::{FindingKind, Severity};

use crate::decision::outcome::RunOutcome;
use crate::findings::errors::HEADS;
use crate::findings::report::Report;
use crate::findings::run::RunFacts;
use crate::findings::run::finding::{in_words, way_out};
use crate::formats::text::blocks::Screen;
use crate::words::{phrase, table};

/// Columns of the table of errors at most.
const ERRORS_WIDTH: usize = 100;

/// Prints the run's findings about its nodes, each with its evidence.
pub(super) fn findings(page: &mut Screen, report: &Report<'_>) {
    for finding in report.leading_findings() {
        if report.is_left_to_the_story(finding) {
            continue;
        }
        page.sentences(&phrase::printable(&in_words(finding)));
        // The sentence has the reason of an expected exit, and its stack trace would only distract.
        let is_expected =
            finding.kind == FindingKind::Crash && finding.severity == Severity::Warning;
        for line in finding.lines.iter().filter(|_| !is_expected) {
            page.line(&format!("    | {}", phrase::printable(line)));
        }
        way_out(finding).inspect(|advice| page.sentences(advice));
        page.gap();
    }
}

pub(super) fn counts(page: &mut Screen, report: &Report<'_>, run: &RunFacts<'_>) {
    if run.summary.operations.is_empty() {
        page.entry("operations", "none");
    }
    page.entries("operations", &table::align(&operations(run.summary)));
    errors(page, report);
    page.entry("faults", &run.faults_in_words());
    for trouble in run.first_troubles() {
        page.paragraph("", &trouble, page.room(ERRORS_WIDTH));
    }
    let rows = [
        ("power", run.forgotten()),
        ("beyond", run.beyond()),
        ("end", Some(run.end_in_words())),
        ("stopped", run.stopped_early.map(ToString::to_string)),
        (
            "invariant",
            run.found(FindingKind::Invariant).map(str::to_owned),
        ),
        ("costs", run.costs.clone()),
    ];
    for (word, text) in rows {
        text.inspect(|text| page.entry(word, text));
    }
}

pub(super) fn where_to_look(page: &mut Screen, report: &Report<'_>, run: &RunFacts<'_>) {
    for (word, text) in report.remarks() {
        page.entry(word, &text);
    }
    let (outcome, folder) = (report.outcome(), &report.name);
    let has_logs = outcome != RunOutcome::Pass && !run.logs.is_empty();
    let recheck = format!("testimony check {folder}/history.jsonl");
    let rows = [
        ("pin down", run.search.clone()),
        ("debug", report.stop_command()),
        ("logs", has_logs.then(|| format!("{folder}/nodes"))),
        ("folder", Some(folder.clone())),
        ("report", run.page.clone()),
        (
            "recheck",
            (outcome == RunOutcome::Undecided).then_some(recheck),
        ),
    ];
    for (word, text) in rows {
        text.inspect(|text| page.verbatim(word, text));
    }
}

/// The operations by function, and all of them.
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
fn errors(page: &mut Screen, report: &Report<'_>) {
    let cells =
        |[error, failed, unknown, _, answer]: [String; 5]| vec![error, failed, unknown, answer];
    let mut rows: Vec<_> = report
        .errors()
        .iter()
        .map(|errors| cells(errors.row()))
        .collect();
    if rows.is_empty() {
        return page.entry("errors", "none");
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

/// The same rows with each error in several lines, and its last answer below it.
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
