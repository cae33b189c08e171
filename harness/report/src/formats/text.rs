//! The report for a terminal: the outcome first, then its reason, then what to do.

mod blocks;
mod consistency;
mod fitting;
mod isolation;
mod layout;
mod overview;
mod paint;
mod run;
mod verdict;

pub use layout::Layout;
pub(crate) use verdict::{judged, shrunk, took};

use crate::decision::outcome::RunOutcome;
use crate::findings::report::Report;
use crate::findings::understanding;
use crate::overview::coverage::Coverage;
use crate::overview::harm::Harm;
use crate::words::phrase;
use blocks::{PARAGRAPH_WIDTH, Screen};
use fitting::Rank;

/// A command ends a violation with at most this many lines of its own, such as `next:`.
const CLOSING_LINES: usize = 2;

impl Report<'_> {
    /// Renders the report for a terminal: the outcome, its reasons, statistics, and where to look
    /// next. A brief `layout` leaves out the least important passages.
    pub fn to_text(&self, layout: Layout) -> String {
        let mut page = Screen::new(layout);

        self.print_title(&mut page);
        self.print_what_went_wrong(&mut page);
        if let Some(run) = &self.run {
            overview::print_coverage(&mut page, &Coverage::measure(self, run));
        }
        self.print_guarantees(&mut page);
        self.print_statistics(&mut page);
        self.print_next_steps(&mut page);

        match layout.room_beside(CLOSING_LINES) {
            Some(max_lines) => page.into_brief_text(self.outcome(), max_lines),
            None => page.into_text(),
        }
    }

    /// Prints the first line, which has the outcome and the title.
    fn print_title(&self, page: &mut Screen) {
        let outcome = page.paint.outcome(self.outcome());
        page.line(&format!("{outcome}  {}", phrase::printable(&self.title())));
        page.gap();
    }

    /// Prints the problems that were found, the harm that they did, and how they came about.
    fn print_what_went_wrong(&self, page: &mut Screen) {
        run::print_findings(page, self);
        let other_shortcomings = self.print_leading_shortcomings(page);
        overview::print_harm(page, Harm::assess(self));
        if let Some(run) = &self.run {
            overview::print_story(page, run);
        }
        verdict::print_reasons(page, self, &other_shortcomings);
    }

    /// Prints which isolation levels and other guarantees hold.
    fn print_guarantees(&self, page: &mut Screen) {
        if let Some((assessment, judgement)) = self.levels() {
            isolation::print_levels(page, assessment, judgement, self.recording);
        }
        for (label, text) in self.promise_rows() {
            page.ranked(Rank::Remark)
                .paragraph(label, &text, PARAGRAPH_WIDTH);
        }
    }

    /// Prints where to read more, and how to repeat the test.
    fn print_next_steps(&self, page: &mut Screen) {
        page.ranked(Rank::Notice)
            .verbatim("more", "--verbose prints the whole report");
        if let Some(run) = &self.run {
            run::print_paths_and_commands(page, self, run);
        }
        if self.run.is_some() || self.outcome() != RunOutcome::Pass {
            page.ranked(Rank::Diagnosis)
                .verbatim("again", &self.command);
        }
    }

    /// Prints the reasons against a pass that concern the run as a whole. Returns the other
    /// reasons, which follow the verdict.
    fn print_leading_shortcomings(&self, page: &mut Screen) -> Vec<String> {
        let mut shortcomings = self.shortcomings();
        shortcomings.retain(|shortcoming| !self.is_stated_by_finding(shortcoming));
        let leading = self
            .run
            .as_ref()
            .map_or(0, |run| run.leading_shortcomings());
        for reason in shortcomings.drain(..leading.min(shortcomings.len())) {
            page.ranked(Rank::Remark).sentences(&reason);
            page.gap();
        }
        shortcomings
    }

    /// Prints what was run or read, how much of it was judged, and how long that took.
    fn print_statistics(&self, page: &mut Screen) {
        if let Some(run) = &self.run {
            run::print_counts(page, self, run);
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
    }
}
