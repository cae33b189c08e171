//! The released structs and functions. Each one converts to a [`Report`] and renders
//! that; nothing else in the crate uses them.

pub mod check_report;
pub(crate) mod github;
pub mod html;
pub(crate) mod json;
pub mod promise;
pub mod run_report;
pub mod story;
pub(crate) mod text;

use testimony_checker::transactions::Assessment;

use crate::findings::report::Report;

/// Converts a `CheckReport` or `RunReport` to a [`Report`], and adds the isolation levels.
fn with_levels<'a>(old: impl Into<Report<'a>>, levels: Option<&Assessment>) -> Report<'a> {
    let mut report = old.into();
    report.detail.to_mut().levels = levels.cloned();
    report
}
