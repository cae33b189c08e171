//! The first sections of a run's page: the story with the nodes' logs, or what was exercised.

use std::collections::BTreeSet;

use maud::{Html, html};
use testimony_checker::Standing;
use testimony_engine::Role;

use crate::decision::properties::RunProperty;
use crate::findings::run::RunFacts;
use crate::formats::html::page::{prose, section};
use crate::overview::coverage::Coverage;
use crate::words::phrase::{self, counted};

pub(super) fn story(run: &RunFacts<'_>) -> Html {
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
pub(super) fn files(run: &RunFacts<'_>) -> Html {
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

pub(super) fn coverage(coverage: &Coverage) -> Html {
    // A routine row has nothing to say, such as that no fault hit the leader in a run without any.
    let rows = Vec::from_iter(coverage.lines.iter().filter(|row| !row.is_routine));
    if rows.is_empty() {
        return html! {};
    }
    let lines = html! {
        @for row in rows {
            p { strong { (phrase::sentence(row.label)) ": " } (prose(&row.text)) "." }
        }
    };
    section("What was tested", &lines)
}

/// Lists each property of a run that has passed, with how much of it was checked.
pub(super) fn properties(run: &RunFacts<'_>) -> Html {
    let nodes = counted(run.plan.nodes.into(), "node");
    let statuses = run.status.iter().flat_map(|sample| sample.nodes.values());
    let leaders = statuses.filter(|status| status.role == Some(Role::Leader));
    let terms = BTreeSet::from_iter(leaders.filter_map(|status| status.term));

    let mut rows = Vec::new();
    for (property, checked) in &run.decision_with(Standing::Holds).properties.0 {
        let amount = match property {
            RunProperty::History | RunProperty::Concurrency | RunProperty::Invariants => {
                counted(run.summary.completed(), "operation")
            }
            RunProperty::Progress | RunProperty::Members => {
                counted(run.summary.all_injections().verified, "fault")
            }
            RunProperty::Leaders => counted(terms.len() as u64, "term"),
            RunProperty::Workload | RunProperty::Check => "1 run of it".to_owned(),
            RunProperty::Uptime
            | RunProperty::Recovery
            | RunProperty::Majorities
            | RunProperty::Replicas
            | RunProperty::Agreement
            | RunProperty::Logs => nodes.clone(),
        };
        let lack = checked.lack_in_words();
        rows.push((
            property.in_words(),
            lack.unwrap_or(format!("checked: {amount}")),
        ));
    }
    let table = html! {
        div.scroll tabindex="0" role="group" aria-label="Properties" {
            table { tbody { @for (property, state) in &rows {
                tr { th scope="row" { (property) } td.words { (prose(state)) } }
            } } }
        }
    };
    section("Properties", &table)
}
