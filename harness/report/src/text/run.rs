//! `testimony run` on a terminal.

use testimony_checker::transactions::Assessment;
use testimony_checker::{Counterexample, Verdict};
use testimony_engine::{RunSummary, Shortcoming};

use crate::findings::errors::HEADS;
use crate::findings::outcome::RunOutcome;
use crate::findings::run_report::RunReport;
use crate::scene::Scene;
use crate::text::blocks::{Page, contradiction};
use crate::text::consistency::{consistency, other_promises};
use crate::text::isolation::levels;
use crate::text::{Layout, judged, shrunk, took};
use crate::words::{advice, phrase, table};

/// Reasons told of why faults had no effect.
const TROUBLES_MAX: usize = 3;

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
        let mut page = Page::new(self);
        let outcome = page.paint.outcome(report.outcome);
        page.line(&format!(
            "{outcome}  {}",
            phrase::printable(&report.title())
        ));
        page.gap();
        why(&mut page, report);
        if let (Some(assessment), Some(judgement)) = (assessment, report.judgement) {
            levels(&mut page, assessment, judgement, report.events);
        }
        if report.outcome != RunOutcome::Broken {
            other_promises(&mut page, &report.events.header);
        }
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
        if let Some(search) = search {
            page.verbatim("pin down", search);
        }
        page.verbatim("folder", &report.folder);
        if let Some(html) = html {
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

fn why(page: &mut Page, report: &RunReport<'_>) {
    let mut shortcomings = report.shortcomings();
    // A failed restart takes the place of the deaths.
    let deaths = report.deaths.len().min(shortcomings.len());
    for death in shortcomings.drain(..deaths) {
        page.sentences(&death);
        page.gap();
    }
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
    for shortcoming in &shortcomings {
        page.sentences(shortcoming);
    }
    let lacks_faults = |it: &Shortcoming| {
        matches!(
            it,
            Shortcoming::NoFaultTookEffect { .. } | Shortcoming::FewFaultsTookEffect { .. }
        )
    };
    if report.outcome == RunOutcome::Broken
        && report.summary.shortcomings().iter().any(lacks_faults)
    {
        for trouble in report.troubles().iter().take(TROUBLES_MAX) {
            page.sentences(&format!("{trouble}."));
        }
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
    page.entries("errors", &table::align(&rows));
}
