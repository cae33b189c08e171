//! The released functions for JSON.

use serde_json::{Value as Json, json};
use testimony_checker::ShrinkLog;
use testimony_checker::transactions::Assessment;

use crate::compat::check_report::CheckReport;
use crate::compat::run_report::RunReport;
use crate::findings::report::Report;
use crate::findings::understanding::Tally;
use crate::formats::json::{isolation, shrinking};

/// [`Report::to_json`] of a run.
pub fn run(report: &RunReport<'_>) -> String {
    Report::from(report).to_json()
}

/// [`Report::to_json`] of a file.
pub fn check(report: &CheckReport<'_>) -> String {
    Report::from(report).to_json()
}

/// The JSON of a file with the field `understood`, which says how the file was read.
pub fn check_understood(report: &CheckReport<'_>, tally: &Tally) -> String {
    let tally = Some(*tally);
    Report {
        tally,
        ..report.into()
    }
    .to_json()
}

/// Adds the levels of a history of transactions, if it is one, to an object that this module wrote.
pub fn with_levels(object: String, assessment: Option<&Assessment>) -> String {
    let longer = assessment.map(|levels| joined(&object, &json!(isolation::levels(levels))));
    longer.unwrap_or(object)
}

/// Adds `shrinking` to an object that this module wrote: null if there is no counterexample.
pub fn with_shrinking(object: &str, log: Option<&ShrinkLog>) -> String {
    joined(object, &json!({ "shrinking": log.map(shrinking) }))
}

/// Appends the fields of `more` to the text of a JSON object. Parsing it would sort its fields.
fn joined(object: &str, more: &Json) -> String {
    let fields = object.strip_suffix('}').unwrap_or(object);
    format!("{fields},{}", &more.to_string()[1..])
}
