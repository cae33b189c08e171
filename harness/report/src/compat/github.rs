//! The released functions for GitHub.

use crate::compat::run_report::RunReport;
use crate::findings::report::Report;
use crate::formats::github::Annotations;

/// See [`Report::to_markdown`].
pub fn summary(report: &RunReport<'_>) -> String {
    Report::from(report).to_markdown()
}

/// See [`Report::to_annotation`].
pub fn annotations(report: &RunReport<'_>) -> String {
    Report::from(report).to_annotation()
}

impl Annotations {
    /// See [`Annotations::push`].
    pub fn add(&mut self, report: &RunReport<'_>) -> String {
        self.push(&report.into())
    }
}
