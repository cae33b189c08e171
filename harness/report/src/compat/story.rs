//! The released function for the story of a run.

use crate::compat::run_report::RunReport;
use crate::findings::report::Report;

/// See [`Report::story`].
pub fn sentences(report: &RunReport<'_>) -> Vec<String> {
    Report::from(report).story()
}
