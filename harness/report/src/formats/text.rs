//! The report for a terminal: the outcome first, then its reason, then what to do.

mod blocks;
mod consistency;
mod fitting;
mod isolation;
mod layout;
mod order;
mod overview;
mod paint;
mod run;
mod shrinking;
mod verdict;

pub use layout::Layout;
pub use shrinking::shrinking;
pub(crate) use verdict::{judged, shrunk, took};

use crate::decision::outcome::RunOutcome;
use crate::findings::report::Report;
use crate::findings::understanding;
use crate::overview::coverage::Coverage;
use crate::overview::harm::Harm;
use crate::words::phrase;
use blocks::Screen;
use fitting::Rank;

/// A command ends a violation with at most this many lines of its own, such as `next:`.
const CLOSING_LINES: usize = 2;

impl Report<'_> {
    /// The report as a terminal shows it.
    pub fn to_text(&self, layout: Layout) -> String {
        let mut screen = Screen::new(layout);
        let page = &mut screen;

        let outcome = page.paint.outcome(self.outcome());
        page.line(&format!("{outcome}  {}", phrase::printable(&self.title())));
        page.gap();
        run::findings(page, self);

        // The shortcomings of the run as a whole come first. The others follow the verdict.
        let mut shortcomings = self.shortcomings();
        shortcomings.retain(|shortcoming| !self.has_said(shortcoming));
        let leading = self
            .run
            .as_ref()
            .map_or(0, |run| run.leading_shortcomings());
        let mut untested_reasons: Vec<String> = shortcomings
            .drain(..leading.min(shortcomings.len()))
            .collect();
        // A node that cannot start gives the same reason at every try, so print it once.
        untested_reasons.dedup();
        for reason in untested_reasons {
            page.ranked(Rank::Remark).sentences(&reason);
            page.gap();
        }

        overview::harm(page, Harm::assess(self));
        if let Some(run) = &self.run {
            overview::story(page, run);
        }
        verdict::why(page, self, &shortcomings);
        if let Some(run) = &self.run {
            overview::coverage(page, &Coverage::measure(self, run));
        }

        if let Some((assessment, judgement)) = self.levels() {
            isolation::levels(page, assessment, judgement, self.recording);
        }
        for (word, text) in self.promise_rows() {
            page.ranked(Rank::Remark).paragraph(word, &text, 86);
        }

        if let Some(run) = &self.run {
            run::counts(page, self, run);
        } else if let Some(tally) = &self.tally {
            page.ranked(Rank::Claim)
                .entry("read as", &understanding::line(self, tally));
            page.ranked(Rank::Remark);
            page.entries("records", &understanding::records(self.recording));
            page.entries("examples", &understanding::examples(self.recording));
        }

        page.ranked(Rank::Diagnosis);
        if let Some(judgement) = self.judgement
            && self.has_history()
        {
            page.entry("judged", &judged(judgement, self.model));
        }
        if let Some(timings) = self.timings {
            page.ranked(Rank::Detail).entry("took", &took(timings));
        }

        page.ranked(Rank::Notice)
            .verbatim("more", "--verbose prints the whole report");
        if let Some(run) = &self.run {
            run::where_to_look(page, self, run);
        }
        if self.run.is_some() || self.outcome() != RunOutcome::Pass {
            page.ranked(Rank::Diagnosis)
                .verbatim("again", &self.command);
        }

        match layout.room_beside(CLOSING_LINES) {
            Some(room) => screen.into_brief_text(self.outcome(), room),
            None => screen.into_text(),
        }
    }
}
