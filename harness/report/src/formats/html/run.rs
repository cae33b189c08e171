//! The sections of a run's page.

use maud::{Html, html};
use testimony_engine::{InjectionRecord, Nanos, NodeStatus, StatusSample};

use crate::decision::outcome::RunOutcome;
use crate::findings::errors::HEADS;
use crate::findings::figures::samples::Sample;
use crate::findings::report::Report;
use crate::findings::run::RunFacts;
use crate::formats::html::page::{command, legend, prose, section, tiles};
use crate::formats::html::{guarantees, notes, overview, proof};
use crate::overview::coverage::Coverage;
use crate::plot::canvas::frame::Frame;
use crate::plot::canvas::sheet::Sheet;
use crate::plot::faults::faults;
use crate::plot::latency::latency;
use crate::plot::roles::roles;
use crate::plot::space_time::space_time;
use crate::plot::throughput::throughput;
use crate::scene::fault_span::FaultSpan;
use crate::words::{links, phrase};

/// Injections listed at most.
const INJECTIONS_MAX: usize = 400;

/// Renders the body of a test run's HTML report, with the most useful sections first.
pub(super) fn sections(report: &Report<'_>, run: &RunFacts<'_>, explorer: &Html) -> Html {
    let outcome = report.outcome();
    let coverage = coverage_sections(report, run);
    let error_section = error_section(report);
    let analysis = analysis_sections(report, run, explorer);

    html! {
        (overview::files(run))
        (overview::story(run))

        // A violation leads with its proof, and any other run with what it has tested. If the
        // test itself broke, the errors may say why, so they move up.
        @match outcome {
            RunOutcome::Violation => { (analysis) (coverage) }
            RunOutcome::Broken => { (coverage) (error_section) (analysis) }
            RunOutcome::Pass | RunOutcome::Undecided => { (coverage) (analysis) }
        }

        (section("Run it again", &rerun_instructions(report, run)))
        (section("Operations", &html! { (operations(run)) (notes(report)) }))
        @if outcome != RunOutcome::Broken { (error_section) }
        @if run.summary.all_injections().planned > 0 || !run.injections.is_empty() {
            (section("Injections", &injections(run)))
        }
        (section("Plan", &plan(run)))
    }
}

/// Renders how much the run has tested, in numbers and in words.
fn coverage_sections(report: &Report<'_>, run: &RunFacts<'_>) -> Html {
    let coverage = Coverage::measure(report, run);
    html! {
        (numbers(run, report.end(), &coverage))
        @if report.outcome() == RunOutcome::Pass { (overview::properties(run)) }
        (overview::coverage(&coverage))
    }
}

/// Renders the proof of the verdict, the course of the run, and the guarantees that hold.
fn analysis_sections(report: &Report<'_>, run: &RunFacts<'_>, explorer: &Html) -> Html {
    html! {
        (proof(report))
        (explorer)
        (over_time(report, run))
        (story_section(report))
        (guarantees(report))
    }
}

/// Renders the commands that repeat and debug the run.
fn rerun_instructions(report: &Report<'_>, run: &RunFacts<'_>) -> Html {
    html! {
        (command(&report.command))
        @if let Some(debug_command) = report.stop_command() {
            p.note { "To stop it at the finding, and look inside with a debugger:" }
            (command(&debug_command))
        }
        @if run.plan.lab_kind().row().repeatable {
            p.note { "Paths are relative to the run's folder, which has this page and the recording." }
        } @else {
            p.note { "The recording is in " code { (report.name) } "." }
        }
    }
}

fn numbers(run: &RunFacts<'_>, end: u64, coverage: &Coverage) -> Html {
    let summary = run.summary;
    let tile = |number: u64, noun: &str, rest: &str| {
        let words = format!("{} {rest}", phrase::plural(number, noun));
        (phrase::count(number), words)
    };
    let mut known = vec![
        tile(summary.completed(), "operation", "completed"),
        (phrase::count(summary.failed()), "failed".to_owned()),
        (
            phrase::count(summary.unknown()),
            "of unknown outcome".to_owned(),
        ),
        tile(summary.all_injections().verified, "fault", "verified"),
    ];
    if let Some(leaders) = &coverage.leaders {
        known.push(tile(leaders.changes, "change", "of the leader"));
    }
    known.push((phrase::duration(end), "from start to end".to_owned()));
    tiles(&known)
}

/// The events inside the nodes, in words and as a drawing; empty if the run has no story.
fn story_section(report: &Report<'_>) -> Html {
    let sentences = report.story();
    if sentences.is_empty() {
        return html! {};
    }
    let drawn = space_time(report);
    section(
        "What happened",
        &html! {
            pre.story { @for sentence in &sentences { (sentence) "\n" } }
            @if let Some((drawing, words)) = drawn {
                h3 { "Space and time" }
                figure { (drawing) }
                p.note { (words) }
            }
        },
    )
}

/// The title and legend of the node lanes: roles, or whether nodes answered if none names its role.
fn roles_title_and_legend(
    run: &RunFacts<'_>,
) -> (&'static str, &'static [(&'static str, &'static str)]) {
    if !run.is_led() {
        return ("Nodes", &[("follower", "answers"), ("down", "no answer")]);
    }
    let roles = &[
        ("leader", "leader"),
        ("candidate", "candidate"),
        ("follower", "follower"),
        ("down", "no answer"),
    ];
    ("Leader and term", roles)
}

/// Renders the section "Over time": plots of the faults, the nodes' roles, throughput and latency.
fn over_time(report: &Report<'_>, run: &RunFacts<'_>) -> Html {
    let all_roles = run.roles();
    let statistics = report.figures();
    let calls = &statistics.samples.ended;

    // A run may wait a minute for its replicas, which would squeeze all else into a strip.
    let busy_until = last_activity(run, &all_roles, calls);
    let is_cut = busy_until > 0 && report.end() / 2 > busy_until;
    let end = if is_cut {
        busy_until + busy_until / 10
    } else {
        report.end()
    };
    let node_roles = &all_roles[..all_roles.partition_point(|sample| sample.time.0 <= end)];
    let plotter = TimePlotter {
        run_end: end,
        faults: run.bands(end),
    };

    let calls_legend = outcome_legend(calls, &plotter.faults);
    let (roles_title, roles_legend) = roles_title_and_legend(run);

    let content = html! {
        @if let Some(stopped) = report.early_stop_in_words() {
            p { "The first violation ended the run early: " (stopped) "." }
        }
        @if calls.is_empty() { p.note { "No call was recorded." } }
        @if is_cut {
            p.note {
                "The plots end after " (phrase::duration(end)) ". The run took "
                (phrase::duration(report.end())) ", but had no further call, fault or change of roles."
            }
        }
        (plotter.plot("Faults", &[], &faults))
        (plotter.plot(roles_title, roles_legend, &|frame| roles(frame, node_roles)))
        (plotter.plot("Throughput", &calls_legend, &|frame| throughput(frame, calls)))
        (plotter.plot("Latency", &calls_legend, &|frame| latency(frame, calls)))
    };
    section("Over time", &content)
}

/// When the last call ended, the last fault began or ended, or a node last changed its role.
fn last_activity(run: &RunFacts<'_>, samples: &[StatusSample], calls: &[Sample]) -> u64 {
    let mut last = calls.iter().map(|call| call.returned).max().unwrap_or(0);
    for fault in run.injections {
        last = last.max(fault.ended_at.unwrap_or(fault.requested_at).0);
    }
    let drawn = |status: &NodeStatus| (status.alive, status.role, status.term);
    for pair in samples.windows(2) {
        let before = pair[0].nodes.values().map(drawn);
        if before.ne(pair[1].nodes.values().map(drawn)) {
            last = last.max(pair[1].time.0);
        }
    }
    last
}

/// Renders plots that share one time axis and show the same faults.
struct TimePlotter {
    run_end: u64,
    faults: Vec<FaultSpan>,
}

impl TimePlotter {
    /// Renders a plot with its title and legend, or nothing if `draw` returns `None`.
    fn plot(
        &self,
        title: &str,
        legend_entries: &[(&str, &str)],
        draw: &dyn Fn(&Frame) -> Option<Html>,
    ) -> Html {
        let drawing =
            Sheet::both(|sheet| draw(&Frame::new(sheet, self.run_end, self.faults.clone())));
        html! {
            @if let Some(drawing) = drawing {
                h3 { (title) }
                figure { (legend(legend_entries)) (drawing) }
            }
        }
    }
}

/// Lists the CSS class and the label of each outcome that occurs, and of faults if there are any.
fn outcome_legend(
    calls: &[Sample],
    fault_spans: &[FaultSpan],
) -> Vec<(&'static str, &'static str)> {
    let mut entries = vec![
        ("completed", "completed"),
        ("failed", "failed"),
        ("unknown", "outcome unknown"),
    ];
    entries.retain(|(class, _)| calls.iter().any(|call| call.ending.name() == *class));
    if !fault_spans.is_empty() {
        entries.push(("fault", "fault active"));
    }
    entries
}

fn operations(run: &RunFacts<'_>) -> Html {
    let operations = &run.summary.operations;
    html! {
        @if operations.is_empty() { p { "No operation was called." } } @else {
            div.scroll tabindex="0" role="group" aria-label="Operations by function" {
                table {
                    thead { tr {
                        th { "Function" } th.number { "Completed" } th.number { "Failed" }
                        th.number { "Unknown" }
                    } }
                    tbody {
                        @for (name, counts) in operations {
                            tr {
                                th scope="row" { (phrase::printable(name)) }
                                @for number in [counts.completed, counts.failed, counts.unknown] {
                                    td.number { (phrase::count(number)) }
                                }
                            }
                        }
                    }
                }
            }
        }
        p { (phrase::sentence(&run.end_in_words())) "." }
    }
}

/// Renders the table of errors, unless no operation has ended with one.
fn error_section(report: &Report<'_>) -> Html {
    let kinds = report.errors();
    if kinds.is_empty() {
        return html! {};
    }
    let class = |column| {
        if matches!(column, 1 | 2) {
            "number"
        } else {
            "words"
        }
    };
    let table = html! {
        div.scroll tabindex="0" role="group" aria-label="Errors by kind" {
            table {
                thead { tr { @for (column, head) in HEADS.iter().enumerate() {
                    th class=(class(column)) { (phrase::sentence(head)) }
                } } }
                tbody { @for errors in &kinds { tr {
                    @for (column, cell) in errors.row().iter().enumerate() {
                        td class=(class(column)) { (cell) }
                    }
                } } }
            }
        }
    };
    section("Errors", &table)
}

/// Renders the table of injected faults, with notes on those that went wrong.
fn injections(run: &RunFacts<'_>) -> Html {
    // List only the earliest faults, to keep the page small.
    let mut listed: Vec<&InjectionRecord> = run.injections.iter().collect();
    listed.sort_by_key(|injection| (injection.requested_at, injection.injection));
    listed.truncate(INJECTIONS_MAX);
    let omitted = run.injections.len() - listed.len();

    html! {
        p { (phrase::sentence(&run.faults_in_words())) "." }
        @if !listed.is_empty() { (injection_table(&listed, run)) }
        @for problem in run.troubles().iter().take(INJECTIONS_MAX) {
            p.note { (prose(problem)) "." }
        }
        @if omitted > 0 {
            p.note { (phrase::counted(omitted as u64, "more injection")) " in injections.jsonl." }
        }
    }
}

/// Renders a table with a row for each injected fault.
fn injection_table(records: &[&InjectionRecord], run: &RunFacts<'_>) -> Html {
    let headings = [
        "Kind",
        "What was done",
        "Requested, s",
        "Started",
        "Ended",
        "Verified",
        "Healed",
    ];
    let has_notes = records.iter().any(|record| note_on(record, run).is_some());
    let time_columns = 2..=4;

    html! {
        div.scroll tabindex="0" role="group" aria-label="Injections" {
            table {
                thead { tr {
                    th.number { "#" }
                    @for (column, heading) in headings.iter().enumerate() {
                        th.number[time_columns.contains(&column)] { (heading) }
                    }
                    @if has_notes { th { "Note" } }
                } }
                tbody { @for record in records { (injection_row(record, run, has_notes)) } }
            }
        }
    }
}

fn note_on<'a>(injection: &'a InjectionRecord, run: &RunFacts<'_>) -> Option<&'a str> {
    let purpose = run
        .is_absence(injection)
        .then_some("to leave a bare majority");
    injection.note.as_deref().or(purpose)
}

fn injection_row(injection: &InjectionRecord, run: &RunFacts<'_>, has_notes: bool) -> Html {
    let action = links::action(&injection.action.to_string(), run.plan.nodes as usize);
    html! {
        tr {
            td.number { (injection.injection) }
            th scope="row" { (phrase::printable(run.name_of(injection))) }
            td.words { (phrase::printable(&action)) }
            td.number { (seconds_or_dash(Some(injection.requested_at))) }
            td.number { (seconds_or_dash(injection.started_at)) }
            td.number { (seconds_or_dash(injection.ended_at)) }
            td { (yes_or_no(injection.verified)) }
            td { (yes_or_no(injection.healed)) }
            @if has_notes { td.words { (prose(note_on(injection, run).unwrap_or_default())) } }
        }
    }
}

fn seconds_or_dash(time: Option<Nanos>) -> String {
    match time {
        Some(time) => phrase::Instants::telling_apart([]).say(time.0),
        None => "–".to_owned(),
    }
}

fn yes_or_no(is_yes: bool) -> Html {
    if is_yes {
        html! { "yes" }
    } else {
        html! { span.bad { "no" } }
    }
}

fn plan(run: &RunFacts<'_>) -> Html {
    html! {
        div.scroll tabindex="0" role="group" aria-label="Plan" {
            table {
                tbody {
                    @for (name, value) in run.plan_rows() {
                        tr { th scope="row" { (name) } td.words { (value) } }
                    }
                }
            }
        }
        details { summary { "plan.toml" } pre { code { (run.plan.to_toml()) } } }
    }
}
