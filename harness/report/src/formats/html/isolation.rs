//! Isolation levels on a page: each contradiction with its drawing, and a table of all levels.

use maud::{Html, html};
use testimony_checker::transactions::{Assessment, Contradiction};
use testimony_checker::{Judgement, Standing, Verdict};
use testimony_core::{Level, Precedence, Recording};

use crate::evidence::contradiction_lines;
use crate::findings::property::{in_a_word, level_rows, names};
use crate::formats::html::contradiction::{faults, lines, table};
use crate::formats::html::page::{prose, section};
use crate::formats::text::shrunk;
use crate::plot::canvas::sheet::Sheet;
use crate::plot::dependencies::dependencies;
use crate::scene::Scene;
use crate::scene::fault_span::FaultSpan;
use crate::words::phrase;

const ORDER_COLUMNS: [(Precedence, &str); 4] = [
    (Precedence::Free, "In any order"),
    (Precedence::Session, "In the order of each session"),
    (Precedence::PerKey, "In real time for each key"),
    (Precedence::RealTime, "In real time"),
];

/// The contradiction that makes a history illegal.
pub(super) fn decisive(
    assessment: &Assessment,
    recording: &Recording,
    bands: &[FaultSpan],
) -> Html {
    html! {
        @if let Some(found) = assessment.contradictions.first() {
            (contradiction_section(found, "", recording, bands))
        }
    }
}

/// All levels, and the other contradictions.
pub(super) fn isolation(
    assessment: &Assessment,
    judgement: &Judgement,
    recording: &Recording,
    bands: &[FaultSpan],
) -> Html {
    let is_illegal = matches!(judgement.verdict, Verdict::Illegal(_));
    let others = assessment.contradictions.iter().skip(is_illegal.into());
    html! {
        (section("Isolation levels", &html! {
            @for (word, text) in level_rows(assessment, judgement) {
                p { b { (phrase::sentence(word)) ": " } (text) }
            }
            (levels(assessment))
        }))
        @for found in others {
            (contradiction_section(found, "for information: ", recording, bands))
        }
    }
}

fn contradiction_section(
    found: &Contradiction,
    preface: &str,
    recording: &Recording,
    bands: &[FaultSpan],
) -> Html {
    let levels = names(&found.levels).join(" and ");
    let title = phrase::sentence(&format!("{preface}{} violates {levels}", found.name));
    // The banner has the headline of the contradiction that decides the verdict.
    let headline = phrase::sentence(&found.evidence.explanation.headline);
    let content = html! {
        @if !preface.is_empty() { p { b { (headline) } } }
        (contradiction(found, recording, bands))
    };
    section(&title, &content)
}

fn contradiction(found: &Contradiction, recording: &Recording, bands: &[FaultSpan]) -> Html {
    let scene = Scene::from_transactions(&found.evidence, recording, bands);
    let has_real_time = recording.header.has_real_time();
    let draw = |sheet| dependencies(sheet, &scene, &found.dependencies, has_real_time);
    html! {
        @for sentence in &scene.sentences { p { (prose(sentence)) } }
        @if let Some(drawing) = Sheet::both(draw) {
            figure {
                (drawing)
                figcaption {
                    @if has_real_time {
                        "A bar for each transaction from call to answer; the order from left to \
                         right is exact, lengths are not to scale. "
                    } @else { "The history has no times. " }
                    "An arrow means “must come before”. Steps and elements that play no part are \
                     erased."
                }
            }
        }
        (table(&scene))
        (faults(&scene))
        (lines(&contradiction_lines(found, recording)))
        p.note { (shrunk(&found.evidence)) "." }
    }
}

/// Renders a table that shows which isolation levels hold. It has a row for each rule, such as
/// snapshot isolation, and a column for each ordering requirement, such as real time.
fn levels(assessment: &Assessment) -> Html {
    let mut columns = ORDER_COLUMNS.to_vec();
    columns.retain(|(order, _)| has_level_with_order(assessment, *order));
    let rows = assessment
        .levels
        .chunk_by(|(left, _), (right, _)| left.rule() == right.rule());

    html! {
        div.scroll tabindex="0" role="group" aria-label="All levels" {
            table {
                thead { tr { @for (_, heading) in &columns { th { (heading) } } } }
                tbody {
                    @for row in rows.rev() {
                        tr { @for (order, _) in &columns { (table_cell(assessment, row, *order)) } }
                    }
                }
            }
        }
    }
}

/// Whether any of the checked isolation levels requires this `order`.
fn has_level_with_order(assessment: &Assessment, order: Precedence) -> bool {
    assessment
        .levels
        .iter()
        .any(|(level, _)| level.precedence() == order)
}

/// Renders the cell for the level in `row` that requires `order`. It is empty if there is none.
fn table_cell(assessment: &Assessment, row: &[(Level, Standing)], order: Precedence) -> Html {
    match row.iter().find(|(level, _)| level.precedence() == order) {
        Some(&(level, standing)) => html! { td { (level_cell(assessment, level, standing)) } },
        None => html! { td {} },
    }
}

fn level_cell(assessment: &Assessment, level: Level, standing: Standing) -> Html {
    html! {
        span.bad[standing == Standing::Violated] { (in_a_word(standing)) }
        @if assessment.asked == Some(level) { b { " (asked for)" } }
        br; span.note { (level) }
    }
}
