//! `testimony run` on a terminal.

use testimony_checker::transactions::Assessment;
use testimony_checker::{Counterexample, Verdict};
use testimony_engine::RunSummary;

use crate::findings::errors::HEADS;
use crate::findings::outcome::RunOutcome;
use crate::findings::run_report::RunReport;
use crate::formats::text::blocks::{Page, contradiction};
use crate::formats::text::consistency::{consistency, other_promises};
use crate::formats::text::isolation::levels;
use crate::formats::text::{Layout, judged, overview, shrunk, took};
use crate::overview::coverage::Coverage;
use crate::overview::details::Details;
use crate::overview::harm::Harm;
use crate::scene::Scene;
use crate::words::{advice, phrase, table};

/// Columns of the table of errors at most.
const ERRORS_WIDTH: usize = 100;

/// The end of a run, as a terminal shows it.
pub fn run(report: &RunReport<'_>, colour: bool) -> String {
    Layout::new(colour).run(report, None)
}

impl Layout {
    /// See [`run`]. `html` is the path of the run's page, if it has one.
    pub fn run(self, report: &RunReport<'_>, html: Option<&str>) -> String {
        self.run_with_levels(report, html, None)
    }

    /// The same with the isolation levels of a history of transactions.
    pub fn run_with_levels(
        self,
        report: &RunReport<'_>,
        html: Option<&str>,
        assessment: Option<&Assessment>,
    ) -> String {
        self.run_with_search(report, html, assessment, None)
    }

    /// The same with the command that looks for the run's violation in the virtual lab.
    pub fn run_with_search(
        self,
        report: &RunReport<'_>,
        html: Option<&str>,
        assessment: Option<&Assessment>,
        search: Option<&str>,
    ) -> String {
        let details = Details {
            page: html,
            search,
            ..Details::of_levels(assessment)
        };
        self.run_with(report, &details)
    }

    /// The same with all that is known of the run.
    pub fn run_with(self, report: &RunReport<'_>, details: &Details<'_>) -> String {
        let mut page = Page::new(self);
        let outcome = page.paint.outcome(report.outcome);
        page.line(&format!(
            "{outcome}  {}",
            phrase::printable(&report.title())
        ));
        page.gap();
        findings(&mut page, report, details);
        counts(&mut page, report);
        if let Some(stopped) = report.stopped_early {
            page.entry("stopped", &phrase::printable(&stopped.to_string()));
        }
        if let Some(invariant) = &report.invariant {
            page.entry("invariant", &phrase::printable(invariant));
        }
        if let Some(costs) = &report.costs {
            page.entry("costs", costs);
        }
        if let Some(judgement) = report.judgement {
            page.entry("judged", &judged(judgement, report.events.header.model));
        }
        if let Some(timings) = report.timings {
            page.entry("took", &took(timings));
        }
        for (word, text) in report.remarks() {
            page.entry(word, &text);
        }
        if let Some(search) = details.search {
            page.verbatim("pin down", search);
        }
        if report.outcome != RunOutcome::Pass && !details.logs.is_empty() {
            page.verbatim("logs", &format!("{}/nodes", report.folder));
        }
        page.verbatim("folder", &report.folder);
        if let Some(html) = details.page {
            page.verbatim("report", html);
        }
        if report.outcome == RunOutcome::Undecided {
            page.verbatim(
                "recheck",
                &format!("testimony check {}/history.jsonl", report.folder),
            );
        }
        page.verbatim("again", &report.command);
        page.into_text()
    }
}

/// What was found, and what the run exercised.
fn findings(page: &mut Page, report: &RunReport<'_>, details: &Details<'_>) {
    let mut shortcomings = report.shortcomings();
    // A failed restart takes the place of the deaths.
    let deaths = report.deaths.len().min(shortcomings.len());
    for death in shortcomings.drain(..deaths) {
        page.sentences(&death);
        page.gap();
    }
    let harm = Harm::of(report.judgement, details.losses, report.examination);
    overview::harm(page, harm);
    let variant = report.variant();
    for (word, text) in &variant {
        page.entry(word, text);
    }
    if !variant.is_empty() {
        page.gap();
    }
    overview::story(page, details.story);
    why(page, report, &shortcomings);
    overview::coverage(page, &Coverage::of(report, details));
    // Nothing can be concluded from a broken run, so nothing is said to hold.
    if report.outcome != RunOutcome::Broken {
        if let (Some(assessment), Some(judgement)) = (details.levels, report.judgement) {
            levels(page, assessment, judgement, report.events);
        }
        other_promises(page, &report.events.header);
    }
}

fn why(page: &mut Page, report: &RunReport<'_>, shortcomings: &[String]) {
    let verdict = report.judgement.map(|judgement| &judgement.verdict);
    match (verdict, report.scene()) {
        (Some(Verdict::Illegal(found)), Some(scene)) => {
            illegal(page, found, &scene);
            consistency(page, report.examination);
        }
        (Some(Verdict::Undecided(exhausted)), _) => {
            page.sentences(&advice::why_undecided(exhausted));
            page.sentences(advice::after_undecided(&exhausted.reason));
            page.gap();
        }
        _ if report.outcome == RunOutcome::Violation => {
            page.sentences(&report.reason());
            page.gap();
        }
        _ => {}
    }
    for shortcoming in shortcomings {
        page.sentences(shortcoming);
    }
    if let Some(advice) = report.after_broken() {
        page.sentences(advice);
    }
    if !shortcomings.is_empty() || report.outcome == RunOutcome::Broken {
        page.gap();
    }
}

fn illegal(page: &mut Page, found: &Counterexample, scene: &Scene) {
    contradiction(page, scene);
    page.entry("shown", &shrunk(found));
}

fn counts(page: &mut Page, report: &RunReport<'_>) {
    if report.summary.operations.is_empty() {
        page.entry("operations", "none");
    }
    page.entries("operations", &table::align(&operations(report.summary)));
    errors(page, report);
    page.entry("faults", &report.faults_in_words());
    for trouble in report.first_troubles() {
        page.paragraph("", &trouble, page.room(ERRORS_WIDTH));
    }
    if let Some(forgotten) = report.forgotten() {
        page.entry("power", &forgotten);
    }
    if let Some(beyond) = report.beyond() {
        page.entry("beyond", &beyond);
    }
    page.entry("end", &report.end_in_words());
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
fn errors(page: &mut Page, report: &RunReport<'_>) {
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
