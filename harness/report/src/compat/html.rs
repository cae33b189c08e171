//! The released functions for a page. Each one calls [`Report::to_html`](crate::Report::to_html).

use testimony_checker::transactions::Assessment;

use crate::compat::check_report::CheckReport;
use crate::compat::run_report::RunReport;
use crate::compat::with_levels;

/// The page about a file.
pub fn check(report: &CheckReport<'_>) -> String {
    check_with_levels(report, None)
}

/// The page about a file, with the isolation levels of a history of transactions.
pub fn check_with_levels(report: &CheckReport<'_>, assessment: Option<&Assessment>) -> String {
    with_levels(report, assessment).to_html()
}

/// The page about a run.
pub fn run(report: &RunReport<'_>) -> String {
    run_with_levels(report, None)
}

/// The page about a run, with the isolation levels of a history of transactions.
pub fn run_with_levels(report: &RunReport<'_>, assessment: Option<&Assessment>) -> String {
    with_levels(report, assessment).to_html()
}
