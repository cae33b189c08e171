//! What a report says first, as JSON: the system, the harm, the story, what was exercised.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::{Value as Json, json};

use crate::findings::check_report::CheckReport;
use crate::findings::run_report::RunReport;
use crate::overview::coverage::Coverage;
use crate::overview::details::Details;
use crate::overview::harm::Harm;
use crate::overview::logs::LogFile;
use crate::overview::recap::Step;

#[derive(Serialize)]
struct Overview<'a> {
    name: String,
    variables: BTreeMap<String, String>,
    secrets: BTreeSet<String>,
    program: Option<Json>,
    harm: Option<Harm>,
    story: &'a [Step],
    logs: &'a [LogFile],
    coverage: Coverage,
    stretched_by_seconds: Option<f64>,
}

/// The object of [`run`](super::run) with all that is known of the run.
pub fn run_with(report: &RunReport<'_>, details: &Details<'_>) -> String {
    let program = report.plan.server_program();
    let overview = Overview {
        name: report.plan.system_name(),
        variables: report.plan.variables(),
        secrets: report.plan.secret_names(),
        program: program.map(|it| json!({"path": it.path, "version": it.version})),
        harm: Harm::of(report.judgement, details.losses, report.examination),
        story: details.story,
        logs: details.logs,
        coverage: Coverage::of(report, details),
        stretched_by_seconds: details.stretch.map(|it| it.stretched_by.as_secs_f64()),
    };
    super::with_levels(joined(&super::run(report), &overview), details.levels)
}

/// Adds `harm`, if there is any, to the object of a check.
pub fn with_harm(object: String, report: &CheckReport<'_>, details: &Details<'_>) -> String {
    match Harm::of(Some(report.judgement), details.losses, report.examination) {
        Some(harm) => joined(&object, &json!({ "harm": harm })),
        None => object,
    }
}

/// Parsing the object again would sort its fields.
fn joined(object: &str, more: &impl Serialize) -> String {
    let fields = object.strip_suffix('}').unwrap_or(object);
    format!("{fields},{}", &super::one_line(more)[1..])
}
