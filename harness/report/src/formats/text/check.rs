//! `testimony check FILE` on a terminal.

use testimony_checker::transactions::Assessment;
use testimony_checker::{Counterexample, Judgement, Verdict};

use crate::findings::check_report::{CheckReport, Timings};
use crate::findings::outcome::RunOutcome;
use crate::findings::understanding::{self, Tally};
use crate::formats::text::blocks::{Page, contradiction};
use crate::formats::text::consistency::{consistency, other_promises};
use crate::formats::text::isolation::levels;
use crate::formats::text::{Layout, overview};
use crate::overview::details::Details;
use crate::overview::harm::Harm;
use crate::words::{advice, phrase};

/// The end of a check, as a terminal shows it.
pub fn check(report: &CheckReport<'_>, colour: bool) -> String {
    checked(report, None, &Details::default(), Layout::new(colour))
}

/// The same with a line that says what the file was taken for.
pub fn check_understood(report: &CheckReport<'_>, tally: &Tally, colour: bool) -> String {
    Layout::new(colour).check(report, tally)
}

impl Layout {
    /// See [`check_understood`].
    pub fn check(self, report: &CheckReport<'_>, tally: &Tally) -> String {
        self.check_with_levels(report, tally, None)
    }

    /// The same with the isolation levels of a history of transactions.
    pub fn check_with_levels(
        self,
        report: &CheckReport<'_>,
        tally: &Tally,
        assessment: Option<&Assessment>,
    ) -> String {
        self.check_with(report, tally, &Details::of_levels(assessment))
    }

    /// The same with all that is known of the history.
    pub fn check_with(
        self,
        report: &CheckReport<'_>,
        tally: &Tally,
        details: &Details<'_>,
    ) -> String {
        checked(report, Some(tally), details, self)
    }
}

fn checked(
    report: &CheckReport<'_>,
    tally: Option<&Tally>,
    details: &Details<'_>,
    layout: Layout,
) -> String {
    let mut page = Page::new(layout);
    page.line(&headline(report, &page));
    page.gap();
    let harm = Harm::of(Some(report.judgement), details.losses, report.examination);
    overview::harm(&mut page, harm);
    match &report.judgement.verdict {
        Verdict::Illegal(found) => illegal(&mut page, report, found),
        Verdict::Undecided(exhausted) => {
            page.sentences(&advice::why_undecided(exhausted));
            page.sentences(advice::after_undecided(&exhausted.reason));
            page.gap();
        }
        Verdict::Linearizable(_) if report.outcome() == RunOutcome::Broken => {
            page.sentences(&report.reason());
            page.gap();
        }
        Verdict::Linearizable(_) => {}
    }
    if let Some(assessment) = details
        .levels
        .filter(|_| report.outcome() != RunOutcome::Broken)
    {
        levels(&mut page, assessment, report.judgement, report.recording);
    }
    if report.outcome() != RunOutcome::Broken {
        other_promises(&mut page, &report.recording.header);
    }
    if let Some(tally) = tally {
        page.entry("read as", &understanding::line(report, tally));
        let groups = understanding::groups(report.recording);
        page.entries("records", &Vec::from_iter(groups.map(ToString::to_string)));
    }
    page.entry("judged", &judged(report.judgement, Some(report.model)));
    if let Some(timings) = report.timings {
        page.entry("took", &took(timings));
    }
    if report.outcome() != RunOutcome::Pass {
        page.verbatim("again", report.command);
    }
    page.into_text()
}

fn headline(report: &CheckReport<'_>, page: &Page) -> String {
    let file = phrase::printable(report.file);
    let outcome = page.paint.outcome(report.outcome());
    let what = match &report.judgement.verdict {
        Verdict::Linearizable(_) if report.outcome() == RunOutcome::Broken => "was not tested",
        Verdict::Linearizable(_) => "is linearizable",
        Verdict::Illegal(_) => "is not linearizable",
        Verdict::Undecided(_) => "is undecided: it may or may not be linearizable",
    };
    let too_few = report
        .too_few()
        .filter(|_| report.outcome() == RunOutcome::Broken);
    let what = too_few
        .or_else(|| report.claim())
        .unwrap_or_else(|| what.to_owned());
    format!("{outcome}  {file} {what}")
}

fn illegal(page: &mut Page, report: &CheckReport<'_>, found: &Counterexample) {
    let Some(scene) = report.scene() else { return };
    contradiction(page, &scene);
    page.entry("shown", &shrunk(found));
    consistency(page, report.examination);
}

/// How the counterexample relates to what it was made from.
pub(crate) fn shrunk(found: &Counterexample) -> String {
    let kept = found.operations.operations().len() as u64;
    let key = found.key.as_ref();
    let of = key
        .map(|key| format!(" on key {}", phrase::key_name(key)))
        .unwrap_or_default();
    let mut calls = found.operations.operations().iter().map(|it| &it.input.f);
    let whole = found.original_operations as u64;
    let whole = match calls.any(|f| *f == testimony_history::Function::Txn) {
        true => phrase::counted(whole, "transaction") + ", with all else erased",
        false => phrase::counted(whole, "operation"),
    };
    let confirmed = match found.confirmed_by {
        testimony_checker::ConfirmedBy::Oracle => "brute force over every order confirms them",
        testimony_checker::ConfirmedBy::Search => "a plain search confirms them",
        testimony_checker::ConfirmedBy::ThriftySearch => {
            "a plain search that counts unknown outcomes confirms them"
        }
        testimony_checker::ConfirmedBy::PrunedSearch => "a search confirms them",
        testimony_checker::ConfirmedBy::SecondCheck => {
            "a second check of the excerpt confirms them"
        }
        testimony_checker::ConfirmedBy::Balances => "the balances alone show it",
        testimony_checker::ConfirmedBy::Finder => {
            "only the algorithm that found them confirms them: any other takes too long"
        }
    };
    let confirmed = match kept {
        1 => confirmed.replace(" them", " it"),
        _ => confirmed.to_owned(),
    };
    format!("{} of {whole}{of}; {confirmed}", phrase::count(kept))
}

/// What was judged, and by what.
pub(crate) fn judged(judgement: &Judgement, model: Option<testimony_history::Model>) -> String {
    let algorithms: Vec<&str> = judgement.algorithms.iter().map(|a| a.name()).collect();
    let by = if algorithms.is_empty() {
        String::new()
    } else {
        format!(" by {}", algorithms.join(", "))
    };
    if model == Some(testimony_history::Model::Txn) {
        return phrase::counted(judgement.operations as u64, "transaction") + &by;
    }
    let model = model.map_or_else(String::new, |model| format!(" as {model}"));
    format!(
        "{} in {}{model}{by}, {}",
        phrase::counted(judgement.operations as u64, "operation"),
        phrase::counted(judgement.partitions as u64, "partition"),
        phrase::counted(judgement.steps, "step"),
    )
}

/// How long the parts took.
pub(crate) fn took(timings: Timings) -> String {
    let [parse, check, explain] =
        [timings.parse, timings.check, timings.explain].map(phrase::duration_of_seconds);
    format!("{parse} to read, {check} to check, {explain} to explain")
}
