//! The first sections of a run's page: the story with the nodes' logs, or what was exercised.

use maud::{Markup, html};

use crate::findings::run::RunFacts;
use crate::formats::html::page::{prose, section};
use crate::overview::coverage::Coverage;
use crate::words::phrase;

pub(super) fn story(run: &RunFacts<'_>) -> Markup {
    let steps = html! {
        div.scroll tabindex="0" role="group" aria-label="Steps to the violation" {
            table { tbody { @for step in run.recap { tr {
                td.number { (step.at()) }
                td.words.step {
                    (step.text)
                    @if !step.log.is_empty() {
                        pre.story.log { @for quote in step.quotes() { (quote) "\n" } }
                    }
                }
            } } } }
        }
    };
    html! { @if !run.recap.is_empty() { (section("How it came to this", &steps)) } }
}

/// Links that work while the page lies in the run's folder.
pub(super) fn files(run: &RunFacts<'_>) -> Markup {
    html! {
        @if !run.files.is_empty() {
            nav.files aria-label="The run's files" {
                span { "Files:" }
                @for path in run.files { " " a href=(path) { (path) } }
            }
        }
        @if !run.logs.is_empty() {
            nav.files aria-label="The nodes' logs" {
                span { "The nodes' logs:" }
                @for file in run.logs { " " a href=(file.path) { (file.path) } }
            }
        }
    }
}

pub(super) fn coverage(coverage: &Coverage) -> Markup {
    let lines = html! {
        @for row in &coverage.lines {
            p { strong { (phrase::sentence(row.label)) ": " } (prose(&row.text)) "." }
        }
    };
    section("What was tested", &lines)
}
