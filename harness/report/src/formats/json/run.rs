//! The object of a run: `verdict.json`.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::{Value as Json, json};
use testimony_engine::RunSummary;
use testimony_engine::finding::{Finding, FindingKind};

use super::{Judged, isolation, judged, warnings};
use crate::decision::outcome::RunOutcome;
use crate::findings::errors::Errors;
use crate::findings::property;
use crate::findings::report::Report;
use crate::findings::run::RunFacts;
use crate::findings::run::logs::{LogFile, Step};
use crate::findings::stopped_early::StoppedEarly;
use crate::findings::virtual_lab::Repetition;
use crate::overview::coverage::Coverage;
use crate::overview::harm::Harm;

#[derive(Debug, Serialize)]
pub(super) struct Run<'a> {
    outcome: RunOutcome,
    exit_code: u8,
    /// The kind of a violation: the name of a property or of a finding.
    finding: Option<&'static str>,
    target: String,
    bug: Option<&'a str>,
    lab: &'a str,
    seed: u64,
    #[serde(flatten)]
    judged: Option<Judged<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    stopped_early: Option<&'a StoppedEarly>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    findings: &'a [Finding],
    shortcomings: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    invariant: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    unavailable: Option<&'a str>,
    #[serde(rename = "virtual", skip_serializing_if = "Option::is_none")]
    repetition: Option<Repetition>,
    summary: &'a RunSummary,
    errors: Vec<Errors>,
    warnings: Vec<String>,
    folder: &'a str,
    command: &'a str,
    name: String,
    variables: BTreeMap<String, String>,
    secrets: BTreeSet<String>,
    program: Option<Json>,
    harm: Option<Harm>,
    story: &'a [Step],
    logs: &'a [LogFile],
    coverage: Coverage,
    stretched_by_seconds: Option<f64>,
    #[serde(flatten)]
    levels: Option<Json>,
}

impl<'a> Run<'a> {
    pub(super) fn of(report: &'a Report<'_>, run: &'a RunFacts<'_>) -> Self {
        let (outcome, plan) = (report.outcome(), &run.spec);
        let finding = match report.counterexample() {
            Some(_) => property::name(report.property),
            None => report
                .finding()
                .map_or(FindingKind::Stall, |it| it.kind)
                .word(),
        };
        let program = plan.keys().server.ran.as_ref();
        Run {
            outcome,
            exit_code: outcome.exit_code(),
            finding: (outcome == RunOutcome::Violation).then_some(finding),
            target: run.target(),
            bug: plan.bug.as_deref(),
            lab: &plan.lab,
            seed: plan.seed,
            judged: report.judgement.map(|it| judged(report, it)),
            stopped_early: run.stopped_early,
            findings: &run.findings,
            shortcomings: report.shortcomings(),
            invariant: run.found(FindingKind::Invariant),
            // The files of a simulated run keep their bytes.
            unavailable: run
                .found(FindingKind::Stall)
                .filter(|_| !plan.lab_kind().is_simulated()),
            repetition: Repetition::of(plan),
            summary: run.summary,
            errors: report.errors(),
            warnings: warnings(report),
            folder: &report.name,
            command: &report.command,
            name: plan.system_name().to_owned(),
            variables: plan.variables(),
            secrets: plan.secret_names(),
            program: program.map(|it| json!({"path": it.path, "version": it.version})),
            harm: Harm::of(report),
            story: run.recap,
            logs: run.logs,
            coverage: Coverage::of(report, run),
            stretched_by_seconds: run.stretch.map(|it| it.stretched_by.as_secs_f64()),
            levels: report.detail.levels.as_ref().map(isolation::levels),
        }
    }
}
