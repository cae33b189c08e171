//! The released functions for a terminal.

use testimony_checker::transactions::Assessment;
use testimony_core::Event;

use crate::compat::check_report::CheckReport;
use crate::compat::run_report::RunReport;
use crate::compat::with_levels;
use crate::findings::order::Order;
use crate::findings::report::Report;
use crate::findings::understanding::Tally;
use crate::formats::text::Layout;

/// [`Report::to_text`] of a file.
pub fn check(report: &CheckReport<'_>, colour: bool) -> String {
    Report::from(report).to_text(Layout::new(colour))
}

/// The text about a file, with a line that says how the file was read.
pub fn check_understood(report: &CheckReport<'_>, tally: &Tally, colour: bool) -> String {
    Layout::new(colour).check(report, tally)
}

/// [`Report::to_text`] of a run.
pub fn run(report: &RunReport<'_>, colour: bool) -> String {
    Layout::new(colour).run(report, None)
}

/// See [`Layout::order`].
pub fn order(order: &Order, events: &[Event], colour: bool) -> String {
    Layout::new(colour).order(order, events)
}

impl Layout {
    /// See [`check_understood`].
    pub fn check(self, report: &CheckReport<'_>, tally: &Tally) -> String {
        self.check_with_levels(report, tally, None)
    }

    /// The text about a file, with the isolation levels of a history of transactions.
    pub fn check_with_levels(
        self,
        report: &CheckReport<'_>,
        tally: &Tally,
        assessment: Option<&Assessment>,
    ) -> String {
        let mut report = with_levels(report, assessment);
        report.tally = Some(*tally);
        report.to_text(self)
    }

    /// See [`run`]. `html` is the path of the run's page, if it has one.
    pub fn run(self, report: &RunReport<'_>, html: Option<&str>) -> String {
        self.run_with_levels(report, html, None)
    }

    /// The text about a run, with the isolation levels of a history of transactions.
    pub fn run_with_levels(
        self,
        report: &RunReport<'_>,
        html: Option<&str>,
        assessment: Option<&Assessment>,
    ) -> String {
        self.run_with_search(report, html, assessment, None)
    }

    /// The text about a run, with the command that looks for its violation in the virtual lab.
    pub fn run_with_search(
        self,
        report: &RunReport<'_>,
        html: Option<&str>,
        assessment: Option<&Assessment>,
        search: Option<&str>,
    ) -> String {
        let mut report = with_levels(report, assessment);
        if let Some(run) = &mut report.run {
            run.page = html.map(str::to_owned);
            run.search = search.map(str::to_owned);
        }
        report.to_text(self)
    }
}
