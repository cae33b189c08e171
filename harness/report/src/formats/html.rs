//! The report as one self-contained HTML file: no network and no fonts. Only the explorer needs
//! a script.

pub(crate) mod campaign;
mod consistency;
mod contradiction;
mod explorer;
mod isolation;
mod overview;
mod page;
mod run;

use maud::{Html, html};
use testimony_checker::promises::one_pass::Spread;
use testimony_engine::finding::listed;

use crate::decision::outcome::RunOutcome;
use crate::exploration::Exploration;
use crate::findings::report::Report;
use crate::findings::run::finding::{further_lines, in_words};
use crate::formats::text::{judged, shrunk, took};
use crate::overview::harm::Harm;
use crate::plot;
use crate::plot::canvas::frame::Frame;
use crate::plot::canvas::sheet::Sheet;
use crate::words::{advice, phrase};
use page::{Banner, command, prose, section, tiles};

impl Report<'_> {
    /// The page. With an empty `exploration` it has no explorer, and its size does not grow with
    /// the number of operations.
    pub fn to_html(&self, exploration: &Exploration) -> String {
        let explorer = explorer::section(self, exploration);
        let content = match &self.run {
            Some(run) => run::sections(self, run, &explorer),
            None => sections_of_file(self, &explorer),
        };
        page::page(&banner(self).leading_with(Harm::assess(self)), &content)
    }
}

/// The top of the page: what was tested, the verdict, and sentences on what it means.
fn banner(report: &Report<'_>) -> Banner {
    let what = match &report.run {
        Some(run) => {
            let mut what = run.what();
            for (label, text) in run.variant() {
                what += &format!("; {label} {text}");
            }
            what
        }
        None => report.name.clone(),
    };

    Banner {
        outcome: report.outcome(),
        what,
        title: banner_title(report),
        meaning: explain_outcome(report),
        warnings: report.warnings(),
    }
}

/// Words the verdict on a run or a checked file as a heading.
fn banner_title(report: &Report<'_>) -> String {
    let outcome = report.outcome();
    let word = phrase::sentence(outcome.name());
    if report.run.is_some() {
        format!("{word}: {}", report.title())
    } else {
        match (outcome, report.claim()) {
            (RunOutcome::Broken, _) => "Broken: nothing was tested".to_owned(),
            (_, Some(claim)) => format!("{word}: the history {claim}"),
            (RunOutcome::Violation, None) => "Violation: not linearizable".to_owned(),
            (RunOutcome::Undecided, None) => word,
            (RunOutcome::Pass, None) => "Linearizable".to_owned(),
        }
    }
}

/// Lists the sentences under the heading: the reasons for the outcome, advice, and remarks.
fn explain_outcome(report: &Report<'_>) -> Vec<String> {
    let mut sentences = Vec::new();
    // The reason of a broken run lists all its shortcomings anyway.
    if let Some(run) = &report.run
        && !report.is_broken()
    {
        sentences = report.shortcomings();
        sentences.truncate(run.leading_shortcomings());
    }
    sentences.push(report.reason());
    if report.counterexample().is_some()
        && let Some(finding) = report.finding()
        && !sentences.contains(&finding.text)
    {
        sentences.push(finding.text.clone());
    }
    if let Some(exhausted) = report.exhausted() {
        sentences.push(advice::after_undecided(&exhausted.reason).to_owned());
    } else if let Some(advice) = report.advice_if_broken() {
        sentences.push(advice.to_owned());
    }
    sentences.extend(report.remarks_in_sentences());
    sentences
}

fn sections_of_file(report: &Report<'_>, explorer: &Html) -> Html {
    html! {
        (proof(report))
        (explorer)
        (guarantees(report))
        (section("What was judged", &html! {
            @if let Some(judgement) = report.judgement {
                (tiles(&[
                    count_tile(judgement.operations, "operation"),
                    count_tile(judgement.partitions, "key"),
                    (report.model.name().to_owned(), "model".to_owned()),
                ]))
            }
            (notes(report))
        }))
        (section("Check it again", &command(&report.command)))
    }
}

/// The counterexample and the findings.
fn proof(report: &Report<'_>) -> Html {
    html! {
        @if let Some((found, scene)) = report.counterexample().zip(report.scene()) {
            @if let Some((assessment, _)) = report.levels() {
                (isolation::decisive(assessment, report.recording, &report.bands()))
            } @else {
                @let recording = report.recording;
                @let model = report.model;
                @let raw = counterexample_lines(report);
                @let surroundings = scene.surroundings(found, model, recording);
                (section("The contradiction", &html! {
                    (contradiction::contradiction(&scene, surroundings.as_ref(), &raw))
                    p.note { (shrunk(found)) "." }
                }))
            }
        }
        (findings(report))
    }
}

/// How bad a violation is, and the guarantees that still hold.
fn guarantees(report: &Report<'_>) -> Html {
    let rows = report.promise_rows();
    html! {
        @if let Some((assessment, judgement)) = report.levels() {
            (isolation::isolation(assessment, judgement, report.recording, &report.bands()))
        }
        (consistency::consistency(report.detail.examination.as_ref()))
        @if !rows.is_empty() {
            @let census = report.detail.census.as_ref();
            (section(census.map_or("Other promises", |_| "What was counted"), &html! {
                @for (word, text) in &rows { p { strong { (word) ": " } (prose(text)) } }
                @if let Some(delays) = census.and_then(|census| census.spread.as_ref()) {
                    (spread(report, delays))
                }
            }))
        }
    }
}

/// A plot of how long each element of a set took to become visible to all reads, with the faults
/// shaded.
fn spread(report: &Report<'_>, spread: &Spread) -> Html {
    let end = spread
        .points
        .iter()
        .map(|&(time, _)| time)
        .fold(report.end(), u64::max);
    let mut bands = report.bands();
    bands.iter_mut().for_each(|band| band.to = band.to.min(end));
    let draw = |sheet| plot::spread::spread(&Frame::new(sheet, end, bands.clone()), spread);
    html! {
        @if let Some(drawing) = Sheet::both(draw) {
            figure {
                (drawing)
                figcaption {
                    "How long reads still missed each element, by the time at which it was \
                     acknowledged or first read. Faults are shaded."
                }
            }
        }
    }
}

/// A tile's number, and its `noun` in the singular or the plural.
fn count_tile(count: usize, noun: &str) -> (String, String) {
    let ending = if count == 1 { "" } else { "s" };
    (phrase::count(count as u64), format!("{noun}{ending}"))
}

/// The run's findings about its nodes, each with its evidence. Of one that the banner states, only
/// the evidence is left, and the section is left out if nothing is.
fn findings(report: &Report<'_>) -> Html {
    let banner = explain_outcome(report).join(" ");
    let mut parts = Vec::new();
    for finding in report.findings() {
        let is_stated = banner.contains(&finding.text);
        let lines = further_lines(finding);
        let advice = report.advice_on(finding);
        let has_evidence = !lines.is_empty() || !finding.states.is_empty();
        if report.is_covered_by_story(finding) || (is_stated && !has_evidence && advice.is_none()) {
            continue;
        }
        parts.push(html! {
            @if !is_stated {
                p { (prose(&in_words(finding))) }
            } @else if has_evidence && !finding.nodes.is_empty() {
                p { "The evidence on " (listed(&finding.nodes)) ":" }
            }
            @if !lines.is_empty() { pre.log { (lines.join("\n")) } }
            @if !finding.states.is_empty() { pre.log { (finding.states.join("\n")) } }
            @if let Some(advice) = advice { p.note { (prose(&advice)) } }
        });
    }
    let content = html! { @for part in &parts { (part) } };
    html! { @if !parts.is_empty() { (section("What was found", &content)) } }
}

/// Notes on the check: its size, its duration, and the reader's warnings.
fn notes(report: &Report<'_>) -> Html {
    html! {
        @if let Some(judgement) = report.judgement {
            p.note { "The checker judged " (judged(judgement, report.model)) "." }
        }
        @if let Some(timings) = report.timings { p.note { "It took " (took(timings)) "." } }
        @for warning in &report.recording.warnings { p.note { (prose(&warning.to_string())) } }
    }
}

fn counterexample_lines(report: &Report<'_>) -> String {
    let mut bytes = Vec::new();
    report
        .write_counterexample(&mut bytes)
        .expect("writing to memory cannot fail");
    String::from_utf8_lossy(&bytes).into_owned()
}
