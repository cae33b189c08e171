//! The page about a run.

use maud::{Markup, html};
use testimony_checker::Verdict;
use testimony_checker::transactions::Assessment;
use testimony_engine::InjectionRecord;

use crate::evidence;
use crate::findings::errors::HEADS;
use crate::findings::outcome::RunOutcome;
use crate::findings::run_report::RunReport;
use crate::findings::story;
use crate::formats::html::consistency::{consistency, other_promises};
use crate::formats::html::contradiction::contradiction;
use crate::formats::html::isolation::isolation;
use crate::formats::html::overview;
use crate::formats::html::page::{Banner, command, legend, page, section, tiles};
use crate::formats::text::{judged, shrunk, took};
use crate::overview::coverage::Coverage;
use crate::overview::details::Details;
use crate::overview::harm::Harm;
use crate::plot::canvas::frame::Frame;
use crate::plot::canvas::sheet::Sheet;
use crate::plot::faults::faults;
use crate::plot::latency::latency;
use crate::plot::roles::roles;
use crate::plot::samples::samples;
use crate::plot::space_time::space_time;
use crate::plot::throughput::throughput;
use crate::words::{advice, links, phrase};

/// Injections listed at most.
const INJECTIONS_MAX: usize = 400;

/// The page, one self-contained file; its size does not grow with the number of operations.
pub fn run(report: &RunReport<'_>) -> String {
    run_with_levels(report, None)
}

/// The same with the isolation levels of a history of transactions.
pub fn run_with_levels(report: &RunReport<'_>, assessment: Option<&Assessment>) -> String {
    run_with(report, &Details::of_levels(assessment))
}

/// The same with all that is known of the run.
pub fn run_with(report: &RunReport<'_>, details: &Details<'_>) -> String {
    // Nothing can be concluded from a broken run, so no level is said to hold.
    let assessment = details
        .levels
        .filter(|_| report.outcome != RunOutcome::Broken);
    let harm = Harm::of(report.judgement, details.losses, report.examination);
    let coverage = Coverage::of(report, details);
    let tested = html! { (numbers(report, &coverage)) (overview::coverage(&coverage)) };
    let content = html! {
        (overview::story(details))
        @if report.outcome != RunOutcome::Violation { (tested) }
        @if report.outcome == RunOutcome::Broken { (section("Errors", &errors(report))) }
        @if assessment.is_none() || !report.is_illegal() { (accusation(report)) }
        @if let (Some(assessment), Some(judgement)) = (assessment, report.judgement) {
            (isolation(assessment, judgement, report.events, &report.bands()))
        }
        (inside(report))
        (consistency(report.examination))
        @if report.outcome != RunOutcome::Broken { (other_promises(&report.events.header)) }
        @if report.outcome == RunOutcome::Violation { (tested) }
        (section("Run it again", &html! {
            (command(&report.command))
            p.note { "The recording is in " code { (report.folder) } "." }
            @if details.story.is_empty() { (overview::logs(details)) }
        }))
        (over_time(report))
        (section("Operations", &operations(report)))
        @if report.outcome != RunOutcome::Broken { (section("Errors", &errors(report))) }
        (section("Injections", &injections(report)))
        (section("Plan", &plan(report)))
    };
    page(
        &banner(report, coverage.warnings).leading_with(harm),
        &content,
    )
}

fn banner(report: &RunReport<'_>, warnings: Vec<String>) -> Banner {
    // The reason of a broken run begins with its deaths anyway.
    let deaths = report.shortcomings().into_iter().take(report.deaths.len());
    let mut meaning = Vec::from_iter(deaths.filter(|_| report.outcome != RunOutcome::Broken));
    meaning.push(report.reason());
    if let Some(Verdict::Undecided(exhausted)) =
        report.judgement.map(|judgement| &judgement.verdict)
    {
        meaning.push(advice::after_undecided(&exhausted.reason).to_owned());
    }
    meaning.extend(report.after_broken().map(str::to_owned));
    meaning.extend(report.remarks_in_sentences());
    let outcome = phrase::sentence(report.outcome.name());
    let variant = report.variant().into_iter();
    let variant = String::from_iter(variant.map(|(word, text)| format!("; {word} {text}")));
    Banner {
        outcome: report.outcome,
        what: report.what() + &variant,
        title: format!("{outcome}: {}", report.title()),
        meaning,
        warnings,
    }
}

fn numbers(report: &RunReport<'_>, coverage: &Coverage) -> Markup {
    let summary = report.summary;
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
    known.push((
        phrase::duration(report.end()),
        "from start to end".to_owned(),
    ));
    tiles(&known)
}

/// The contradiction, if there is one.
fn accusation(report: &RunReport<'_>) -> Markup {
    let verdict = report.judgement.map(|judgement| &judgement.verdict);
    let (Some(Verdict::Illegal(found)), Some(scene)) = (verdict, report.scene()) else {
        return html! {
            @if report.unavailable.is_some() {
                (section("What was found", &html! { p { (report.reason()) } }))
            }
        };
    };
    let header = &report.events.header;
    let raw = header.model.map_or_else(String::new, |model| {
        evidence::counterexample_lines(found, report.events, model, header.initial.as_ref())
    });
    let surroundings = scene.surroundings(found, report.plan.model(), report.events);
    section(
        "The contradiction",
        &html! {
            (contradiction(&scene, surroundings.as_ref(), &raw))
            p.note { (shrunk(found)) "." }
        },
    )
}

/// What went on inside, in words and as a drawing; nothing if nobody looked.
fn inside(report: &RunReport<'_>) -> Markup {
    let sentences = story::sentences(report);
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

/// What is drawn of the nodes: who led, or, where nobody can tell, who answered.
fn lanes(report: &RunReport<'_>) -> (&'static str, &'static [(&'static str, &'static str)]) {
    if !report.is_led() {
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

fn over_time(report: &RunReport<'_>) -> Markup {
    let (end, bands) = (report.end(), report.bands());
    let samples = samples(&report.events.events);
    let endings = [
        ("completed", "completed"),
        ("failed", "failed"),
        ("unknown", "outcome unknown"),
    ];
    let mut shaded = endings.to_vec();
    shaded.retain(|(class, _)| samples.iter().any(|it| it.ending.name() == *class));
    shaded.extend(bands.first().map(|_| ("fault", "fault active")));
    let (roles_title, lanes) = lanes(report);
    let figure =
        |title: &str, entries: &[(&str, &str)], draw: &dyn Fn(&Frame) -> Option<Markup>| {
            let drawing = Sheet::both(|sheet| draw(&Frame::new(sheet, end, bands.clone())));
            html! {
                @if let Some(drawing) = drawing {
                    h3 { (title) }
                    figure { (legend(entries)) (drawing) }
                }
            }
        };
    section(
        "Over time",
        &html! {
            @if let Some(stopped) = report.stopped_early {
                p { "The first violation ended the run early: " (stopped) "." }
            }
            @if samples.is_empty() { p.note { "Nothing was recorded that could be drawn." } }
            (figure("Faults", &[], &faults))
            (figure(roles_title, lanes, &|frame| roles(frame, report.status)))
            (figure("Throughput", &shaded, &|frame| throughput(frame, &samples)))
            (figure("Latency", &shaded, &|frame| latency(frame, &samples)))
        },
    )
}

fn operations(report: &RunReport<'_>) -> Markup {
    let operations = &report.summary.operations;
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
        p { (phrase::sentence(&report.end_in_words())) "." }
        @if let Some(judgement) = report.judgement {
            p.note { (judged(judgement, report.events.header.model)) "." }
        }
        @if let Some(timings) = report.timings { p.note { (took(timings)) "." } }
        @for warning in &report.events.warnings { p.note { (warning) } }
    }
}

fn errors(report: &RunReport<'_>) -> Markup {
    let kinds = report.errors();
    let class = |column| {
        if matches!(column, 1 | 2) {
            "number"
        } else {
            "words"
        }
    };
    html! {
        @if kinds.is_empty() { p { "No operation ended with an error." } } @else {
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
        }
    }
}

fn injections(report: &RunReport<'_>) -> Markup {
    let instants = phrase::Instants::telling_apart([]);
    let at = |time: Option<testimony_engine::Nanos>| time.map(|time| instants.say(time.0));
    let yes = |yes: bool| {
        if yes {
            html! { "yes" }
        } else {
            html! { span.bad { "no" } }
        }
    };
    let nodes = report.plan.nodes as usize;
    let row = |injection: &InjectionRecord| {
        let action = links::action(&injection.action.to_string(), nodes);
        html! {
            tr {
                td.number { (injection.injection) }
                th scope="row" { (phrase::printable(injection.name())) }
                td.words { (phrase::printable(&action)) }
                td.number { (instants.say(injection.requested_at.0)) }
                td.number { (at(injection.started_at).unwrap_or_else(|| "–".to_owned())) }
                td.number { (at(injection.ended_at).unwrap_or_else(|| "–".to_owned())) }
                td { (yes(injection.verified)) }
                td { (yes(injection.healed)) }
                td.words { (injection.note.as_deref().map(phrase::printable).unwrap_or_default()) }
            }
        }
    };
    let heads = [
        "Kind",
        "What was done",
        "Requested, s",
        "Started",
        "Ended",
        "Verified",
        "Healed",
        "Note",
    ];
    let mut listed: Vec<&InjectionRecord> = report.injections.iter().collect();
    listed.sort_by_key(|injection| (injection.requested_at, injection.injection));
    html! {
        p { (phrase::sentence(&report.faults_in_words())) "." }
        @if !report.injections.is_empty() {
            div.scroll tabindex="0" role="group" aria-label="Injections" {
                table {
                    thead { tr {
                        th.number { "#" }
                        @for (column, head) in heads.iter().enumerate() {
                            th.number[(2..=4).contains(&column)] { (head) }
                        }
                    } }
                    tbody {
                        @for injection in listed.iter().take(INJECTIONS_MAX) {
                            (row(injection))
                        }
                    }
                }
            }
        }
        @for trouble in report.troubles().iter().take(INJECTIONS_MAX) { p.note { (trouble) "." } }
        @if report.injections.len() > INJECTIONS_MAX {
            p.note {
                (phrase::counted((report.injections.len() - INJECTIONS_MAX) as u64, "more injection"))
                " in injections.jsonl."
            }
        }
    }
}

fn plan(report: &RunReport<'_>) -> Markup {
    html! {
        div.scroll tabindex="0" role="group" aria-label="Plan" {
            table {
                tbody {
                    @for (name, value) in report.plan_rows() {
                        tr { th scope="row" { (name) } td.words { (value) } }
                    }
                }
            }
        }
        details { summary { "plan.toml" } pre { code { (report.plan.to_toml()) } } }
    }
}
