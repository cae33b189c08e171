//! The object of a run: `verdict.json`.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::{Value as Json, json};
use testimony_engine::finding::{Finding, FindingKind};
use testimony_engine::{FaultKind, RunSummary};

use super::{Judged, isolation, judged};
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
    /// The result of the whole run.
    outcome: RunOutcome,
    /// The exit code of that outcome.
    exit_code: u8,
    /// The kind of a violation: the name of a property or of a finding.
    finding: Option<&'static str>,
    /// The target, with its mode.
    target: String,
    /// The planted bug.
    bug: Option<&'a str>,
    /// The lab.
    lab: &'a str,
    /// The seed.
    seed: u64,
    #[serde(flatten)]
    judged: Option<Judged<'a>>,
    /// The `event`, `line`, `key` and `seconds` at which a violation stopped the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    stopped_early: Option<&'a StoppedEarly>,
    /// All findings about nodes.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    findings: &'a [Finding],
    /// Why the run is broken.
    shortcomings: Vec<String>,
    /// The text of a violated invariant.
    #[serde(skip_serializing_if = "Option::is_none")]
    invariant: Option<&'a str>,
    /// The text of a stall.
    #[serde(skip_serializing_if = "Option::is_none")]
    unavailable: Option<&'a str>,
    /// Whether a virtual run is `repeatable`, with its `unknown_calls` and `differences`.
    #[serde(rename = "virtual", skip_serializing_if = "Option::is_none")]
    repetition: Option<Repetition>,
    /// The counts of operations and faults.
    summary: &'a RunSummary,
    /// The errors that clients got.
    errors: Vec<Errors>,
    /// The run's folder, or only a name if the run is in virtual time. Prefer `path`.
    folder: &'a str,
    /// The command that repeats the run. For a simulated or virtual run, call it in the run's
    /// folder.
    command: &'a str,
    /// The name of the system.
    name: String,
    /// The scenario's variables.
    variables: BTreeMap<String, String>,
    /// The names of its secrets.
    secrets: BTreeSet<String>,
    /// The `path` and `version` of a third-party server.
    program: Option<Json>,
    /// The damage of a violation, with its `kind`.
    harm: Option<Harm>,
    /// The few steps that led to the violation.
    story: &'a [Step],
    /// The nodes' logs.
    logs: &'a [LogFile],
    /// What was tested.
    coverage: Coverage,
    /// The kinds of faults that the machine could not inject, if there are any.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    left_out: &'a BTreeSet<FaultKind>,
    /// How much longer the faults took than planned.
    stretched_by_seconds: Option<f64>,
    #[serde(flatten)]
    levels: Option<isolation::Levels>,
}

/// The name of the property or of the finding that makes a run a violation.
pub(super) fn kind_of_violation(report: &Report<'_>) -> Option<&'static str> {
    if report.outcome() != RunOutcome::Violation {
        return None;
    }
    if report.counterexample().is_some() {
        return Some(property::name(report.property));
    }
    let kind = report.finding().map(|finding| finding.kind);
    Some(kind.unwrap_or(FindingKind::Stall).word())
}

impl<'a> Run<'a> {
    /// Copies the results of a test run into the struct that is serialised as `verdict.json`.
    pub(super) fn new(report: &'a Report<'_>, run: &'a RunFacts<'_>) -> Self {
        let outcome = report.outcome();
        let config = &run.plan;

        Run {
            // What was tested, and how to repeat it.
            name: config.system_name().to_owned(),
            target: run.target(),
            program: server_path_and_version(run),
            bug: config.bug.as_deref(),
            // The test environment, such as the simulator.
            lab: &config.lab,
            seed: config.seed,
            variables: config.variables(),
            secrets: config.secret_names(),
            repetition: Repetition::of(config),
            command: &report.command,

            // Whether the test passed, and if not, why.
            outcome,
            exit_code: outcome.exit_code(),
            // The kind of violation that decided the outcome.
            finding: kind_of_violation(report),
            // The problems of nodes, such as crashes.
            findings: &run.findings,
            // The checker's verdict on the clients' operations.
            judged: report.judgement.map(|judgement| judged(report, judgement)),
            levels: report.detail.levels.as_ref().map(isolation::levels),
            // The defects of the test itself.
            shortcomings: report.shortcomings(),
            invariant: run.found(FindingKind::Invariant),
            unavailable: outage_message(run),
            harm: Harm::assess(report),

            // What happened during the run.
            summary: run.summary,
            errors: report.errors(),
            // The story.
            story: run.recap,
            stopped_early: run.stopped_early,
            coverage: Coverage::measure(report, run),
            // The faults that this machine cannot inject.
            left_out: &config.keys.left_out,
            stretched_by_seconds: seconds_behind_schedule(run),

            // Where its files are. A report is named after its run's folder.
            folder: &report.name,
            logs: run.logs,
        }
    }
}

/// Identifies the third-party server that the run has tested, if any.
fn server_path_and_version(run: &RunFacts<'_>) -> Option<Json> {
    let server = run.plan.keys.server.ran.as_ref()?;
    Some(json!({"path": server.path, "version": server.version}))
}

/// The text of the finding that the system stalled, if there is one.
fn outage_message<'a>(run: &'a RunFacts<'_>) -> Option<&'a str> {
    // Simulated runs omit it, so that their stored files stay byte-identical.
    if run.plan.lab_kind().is_simulated() {
        return None;
    }
    run.found(FindingKind::Stall)
}

/// How much longer the faults took than planned.
fn seconds_behind_schedule(run: &RunFacts<'_>) -> Option<f64> {
    Some(run.stretch?.stretched_by.as_secs_f64())
}
