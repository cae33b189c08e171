//! The first lines of a report on a terminal: the harm and its story, or what was exercised.

use crate::findings::run::RunFacts;
use crate::formats::text::blocks::{MARGIN, Screen};
use crate::formats::text::fitting::Rank;
use crate::overview::coverage::Coverage;
use crate::overview::harm::Harm;
use crate::words::phrase;

/// The most characters of a quoted log line where the terminal's width is not known.
const LOG_WIDTH: usize = 160;

pub(super) fn print_harm(page: &mut Screen, harm: Option<Harm>) {
    if let Some(harm) = harm {
        page.ranked(Rank::Claim)
            .strong(&format!("{}.", harm.headline));
        page.gap();
    }
}

/// Which variant of the system ran, and the steps that led to its violation.
pub(super) fn print_story(page: &mut Screen, run: &RunFacts<'_>) {
    let variant = run.variant();
    for (word, text) in &variant {
        page.ranked(Rank::Coverage).entry(word, text);
    }
    if !variant.is_empty() {
        page.gap();
    }
    for step in run.recap {
        page.ranked(Rank::Story.verbose_only_if(step.is_aside))
            .entry(&step.at(), &step.text);
        page.ranked(Rank::Detail);
        for quote in step.quotes() {
            let quoted = format!("  {quote}");
            let quoted = phrase::printable(&phrase::shorten(&quoted, page.room(LOG_WIDTH)));
            let quoted = page.paint.faint(&quoted);
            page.line(&format!("{:MARGIN$}{quoted}", ""));
        }
    }
    if !run.recap.is_empty() {
        page.gap();
    }
}

pub(super) fn print_coverage(page: &mut Screen, coverage: &Coverage) {
    page.ranked(Rank::Caveat);
    for warning in &coverage.warnings {
        page.strong(&format!("Warning: {warning}"));
        page.gap();
    }
    page.rows(Rank::Coverage, &coverage.lines);
}
