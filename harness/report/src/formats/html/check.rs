//! The page about a checked file.

use maud::html;
use testimony_checker::Verdict;
use testimony_checker::transactions::Assessment;

use crate::evidence;
use crate::findings::check_report::CheckReport;
use crate::findings::isolation::meaning;
use crate::findings::outcome::RunOutcome;
use crate::findings::promise;
use crate::formats::html::consistency::{consistency, other_promises};
use crate::formats::html::contradiction::contradiction;
use crate::formats::html::isolation::isolation;
use crate::formats::html::page::{Banner, command, page, section, tiles};
use crate::formats::text::{judged, shrunk, took};
use crate::overview::details::Details;
use crate::overview::harm::Harm;
use crate::scene::nemesis;
use crate::words::{advice, phrase};

/// The page, one self-contained file.
pub fn check(report: &CheckReport<'_>) -> String {
    check_with_levels(report, None)
}

/// The same with the isolation levels of a history of transactions.
pub fn check_with_levels(report: &CheckReport<'_>, assessment: Option<&Assessment>) -> String {
    check_with(report, &Details::of_levels(assessment))
}

/// The same with all that is known of the history.
pub fn check_with(report: &CheckReport<'_>, details: &Details<'_>) -> String {
    let assessment = details.levels;
    let harm = Harm::of(Some(report.judgement), details.losses, report.examination);
    let content = html! {
        @if let Some(assessment) = assessment.filter(|_| report.outcome() != RunOutcome::Broken) {
            @let faults = nemesis::faults(report.recording);
            (isolation(assessment, report.judgement, report.recording, &faults))
        }
        @let scene = report.scene().filter(|_| assessment.is_none());
        @if let (Verdict::Illegal(found), Some(scene)) = (&report.judgement.verdict, scene) {
            @let raw = evidence::counterexample_lines(
                found, report.recording, report.model, report.initial
            );
            @let surroundings = scene.surroundings(found, report.model, report.recording);
            (section("The contradiction", &html! {
                (contradiction(&scene, surroundings.as_ref(), &raw))
                p.note { (shrunk(found)) "." }
            }))
        }
        (consistency(report.examination))
        @if report.outcome() != RunOutcome::Broken { (other_promises(&report.recording.header)) }
        (section("What was judged", &html! {
            (tiles(&[
                (phrase::count(report.judgement.operations as u64), "operations".to_owned()),
                (phrase::count(report.judgement.partitions as u64), "partitions".to_owned()),
                (report.model.name().to_owned(), "model".to_owned()),
            ]))
            p.note { (judged(report.judgement, Some(report.model))) "." }
            @if let Some(timings) = report.timings { p.note { (took(timings)) "." } }
            @for warning in &report.recording.warnings { p.note { (warning) } }
        }))
        (section("Check it again", &command(report.command)))
    };
    page(&banner(report).leading_with(harm), &content)
}

fn banner(report: &CheckReport<'_>) -> Banner {
    let outcome = report.outcome();
    let (title, meaning) = match &report.judgement.verdict {
        Verdict::Illegal(_) => ("Violation: not linearizable", vec![report.reason()]),
        Verdict::Undecided(exhausted) => (
            "Undecided",
            vec![
                advice::why_undecided(exhausted),
                advice::after_undecided(&exhausted.reason).to_owned(),
            ],
        ),
        Verdict::Linearizable(_) if outcome == RunOutcome::Broken => {
            ("Broken: nothing was tested", vec![report.reason()])
        }
        Verdict::Linearizable(_) if report.claim().is_some() => {
            let promised = promise::meaning(&report.recording.header);
            (
                "Pass",
                vec![promised.unwrap_or_else(|| meaning(report.judgement).to_owned())],
            )
        }
        Verdict::Linearizable(_) => (
            "Linearizable",
            vec!["One order of the operations explains every answer.".to_owned()],
        ),
    };
    Banner {
        outcome,
        what: report.file.to_owned(),
        title: match report.claim() {
            Some(claim) => format!("{}: the history {claim}", phrase::sentence(outcome.name())),
            None => title.to_owned(),
        },
        meaning,
        warnings: Vec::new(),
    }
}
