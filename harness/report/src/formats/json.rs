//! Verdicts as JSON: `verdict.json`, and the one object of `--json`.

mod isolation;
mod overview;

use serde::Serialize;
use serde_json::value::Value as Json;
use testimony_checker::examination::Examination;
use testimony_checker::{
    Counterexample, CycleEdge, Judgement, Kept, Note, PassLog, ShrinkLog, Verdict,
};
use testimony_engine::RunSummary;
use testimony_history::{Event, Model, Recording};

use crate::blame::denied;
use crate::findings::check_report::{CheckReport, Timings};
use crate::findings::consistency::Consistency;
use crate::findings::errors::Errors;
use crate::findings::outcome::RunOutcome;
use crate::findings::promise;
use crate::findings::run_report::RunReport;
use crate::findings::stopped_early::StoppedEarly;
use crate::findings::understanding::{Tally, Understood};
use crate::findings::virtual_lab::Repetition;
use crate::words::phrase::json;

pub use isolation::with_levels;
pub use overview::{run_with, with_harm};

/// What is said of a verdict, in the order in which it is written.
#[derive(Debug, Serialize)]
struct Judged<'a> {
    verdict: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    promise: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    other_promises: Option<Json>,
    #[serde(skip_serializing_if = "Option::is_none")]
    undelivered: Option<Json>,
    operations: usize,
    partitions: usize,
    #[serde(flatten)]
    timings: Option<Seconds>,
    steps: u64,
    stored: u64,
    algorithms: Vec<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<Json>,
    #[serde(skip_serializing_if = "Option::is_none")]
    headline: Option<&'a str>,
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    sentences: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    counterexample: Option<Shrunk<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    consistency: Option<Consistency>,
    #[serde(skip_serializing_if = "Option::is_none")]
    undecided: Option<Undecided<'a>>,
}

#[derive(Debug, Serialize)]
struct Seconds {
    parse_seconds: f64,
    check_seconds: f64,
    explain_seconds: f64,
}

#[derive(Debug, Serialize)]
struct Shrunk<'a> {
    operations: usize,
    original_operations: usize,
    confirmed_by: &'static str,
    marked: Vec<u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    cycle: Vec<Edge>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<Relaxed<'a>>,
    /// Updates that were recorded as failed, and of which one would explain all of it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    recorded_as_failed: Vec<Denied<'a>>,
}

#[derive(Debug, Serialize)]
struct Denied<'a> {
    /// The `index` of its invocation, which is not among the operations of the counterexample.
    operation: u64,
    process: String,
    f: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<Json>,
    value: Option<Json>,
    error: Option<Json>,
}

#[derive(Debug, Serialize)]
struct Edge {
    from: u64,
    to: u64,
    why: &'static str,
}

#[derive(Debug, Serialize)]
struct Relaxed<'a> {
    operation: u64,
    text: &'a str,
}

#[derive(Debug, Serialize)]
struct Undecided<'a> {
    reason: String,
    partitions: usize,
    furthest: Option<u64>,
    steps: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    difficulty: Option<Hard<'a>>,
}

#[derive(Debug, Serialize)]
struct Hard<'a> {
    open: &'a [u64],
    unknown: &'a [u64],
    states: u64,
}

#[derive(Debug, Serialize)]
struct Check<'a> {
    file: &'a str,
    model: &'static str,
    outcome: RunOutcome,
    #[serde(skip_serializing_if = "Option::is_none")]
    understood: Option<Understood<'a>>,
    #[serde(flatten)]
    judged: Judged<'a>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

#[derive(Debug, Serialize)]
struct Run<'a> {
    outcome: RunOutcome,
    exit_code: u8,
    /// What was found, if anything: `linearizability`, `isolation`, `invariant` or `unavailable`.
    finding: Option<&'static str>,
    target: String,
    bug: Option<&'a str>,
    lab: &'a str,
    seed: u64,
    #[serde(flatten)]
    judged: Option<Judged<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    stopped_early: Option<&'a StoppedEarly>,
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
}

/// The text of `verdict.json`, also the one object of `run --json`, without a newline at its end.
pub fn run(report: &RunReport<'_>) -> String {
    one_line(&Run {
        outcome: report.outcome,
        exit_code: report.outcome.exit_code(),
        finding: finding(report),
        target: report.target(),
        bug: report.plan.bug.as_deref(),
        lab: &report.plan.lab,
        seed: report.plan.seed,
        judged: report
            .judgement
            .map(|judgement| judged(judgement, report.events, report.timings, report.examination)),
        stopped_early: report.stopped_early,
        shortcomings: report.shortcomings(),
        invariant: report.invariant.as_deref(),
        // The files of a simulated run keep their bytes.
        unavailable: report
            .unavailable
            .as_deref()
            .filter(|_| report.plan.lab != "sim"),
        repetition: Repetition::of(report.plan),
        summary: report.summary,
        errors: report.errors(),
        warnings: report
            .events
            .warnings
            .iter()
            .map(ToString::to_string)
            .collect(),
        folder: &report.folder,
        command: &report.command,
    })
}

fn finding(report: &RunReport<'_>) -> Option<&'static str> {
    let word = if report.is_illegal() && report.plan.model() == Model::Txn {
        "isolation"
    } else if report.is_illegal() && promise::of(&report.events.header).is_some() {
        "promise"
    } else if report.is_illegal() {
        "linearizability"
    } else if report.invariant.is_some() {
        "invariant"
    } else {
        "unavailable"
    };
    (report.outcome == RunOutcome::Violation).then_some(word)
}

/// The one object of `check --json`, without a newline at its end.
pub fn check(report: &CheckReport<'_>) -> String {
    checked(report, None)
}

/// The same with `understood`: what the file was taken for, and how many operations came to what.
pub fn check_understood(report: &CheckReport<'_>, tally: &Tally) -> String {
    checked(report, Some(tally))
}

fn checked(report: &CheckReport<'_>, tally: Option<&Tally>) -> String {
    one_line(&Check {
        understood: tally.map(|tally| Understood::of(report, tally)),
        file: report.file,
        model: report.model.name(),
        outcome: report.outcome(),
        judged: judged(
            report.judgement,
            report.recording,
            report.timings,
            report.examination,
        ),
        warnings: report
            .recording
            .warnings
            .iter()
            .map(ToString::to_string)
            .collect(),
    })
}

/// Adds `shrinking` to an object that this module wrote: null if there is no counterexample.
pub fn with_shrinking(object: &str, log: Option<&ShrinkLog>) -> String {
    let pass = |pass: &PassLog| {
        serde_json::json!({
            "name": pass.name,
            "tried": pass.tried,
            "accepted": pass.accepted,
            "refused": pass.refused,
            "undecided": pass.undecided,
            "removed": pass.removed,
            "steps": pass.steps,
            "out_of_budget": pass.out_of_budget,
        })
    };
    let kept = |kept: &Kept| {
        serde_json::json!({
            "operation": kept.operation,
            "sentence": kept.sentence,
            "reason": kept.reason,
        })
    };
    let shrinking = log.map(|log| {
        serde_json::json!({
            "passes": Json::from_iter(log.passes.iter().map(pass)),
            "kept": Json::from_iter(log.kept.iter().map(kept)),
        })
    });
    // Parsing the object again would sort its fields.
    let fields = object.strip_suffix('}').unwrap_or(object);
    format!("{fields},\"shrinking\":{}}}", one_line(&shrinking))
}

fn one_line(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("keys are strings, and nothing here fails to serialize")
}

fn judged<'a>(
    judgement: &'a Judgement,
    recording: &'a Recording,
    timings: Option<Timings>,
    examination: Option<Result<&Examination, &str>>,
) -> Judged<'a> {
    let asked = promise::of(&recording.header);
    let mut judged = Judged {
        verdict: "linearizable",
        promise: asked.map(|it| it.to_string()),
        other_promises: asked.map(|_| Json::from_iter(promise::others(&recording.header))),
        undelivered: promise::undelivered_json(&recording.header),
        operations: judgement.operations,
        partitions: judgement.partitions,
        timings: timings.map(seconds),
        steps: judgement.steps,
        stored: judgement.stored,
        algorithms: judgement
            .algorithms
            .iter()
            .map(|algorithm| algorithm.name())
            .collect(),
        key: None,
        headline: None,
        sentences: &[],
        counterexample: None,
        consistency: examination.map(Consistency::of),
        undecided: None,
    };
    match &judgement.verdict {
        Verdict::Linearizable(_)
            if asked.is_some() || recording.header.model == Some(Model::Txn) =>
        {
            judged.verdict = "legal";
        }
        Verdict::Linearizable(_) => {}
        Verdict::Illegal(found) => {
            judged.verdict = "illegal";
            judged.key = found.key.as_ref().map(json);
            judged.headline = Some(&found.explanation.headline);
            judged.sentences = &found.explanation.sentences;
            judged.counterexample = Some(shrunk(found, recording));
        }
        Verdict::Undecided(exhausted) => {
            judged.verdict = "undecided";
            judged.key = exhausted.key.as_ref().map(json);
            judged.undecided = Some(Undecided {
                reason: exhausted.reason.to_string(),
                partitions: exhausted.partitions,
                furthest: exhausted.furthest,
                steps: exhausted.steps,
                difficulty: exhausted.difficulty.as_ref().map(|difficulty| Hard {
                    open: &difficulty.open,
                    unknown: &difficulty.unknown,
                    states: difficulty.states,
                }),
            });
        }
    }
    judged
}

fn seconds(timings: Timings) -> Seconds {
    Seconds {
        parse_seconds: timings.parse,
        check_seconds: timings.check,
        explain_seconds: timings.explain,
    }
}

fn shrunk<'a>(found: &'a Counterexample, recording: &'a Recording) -> Shrunk<'a> {
    let denied = denied::events(found, recording);
    let is_denied = |index: &u64| denied.iter().any(|(call, _)| call.index == *index);
    let marked = found.explanation.marked.iter().copied();
    let edge = |edge: &CycleEdge| Edge {
        from: edge.from,
        to: edge.to,
        why: edge.why.name(),
    };
    Shrunk {
        operations: found.operations.operations().len(),
        original_operations: found.original_operations,
        confirmed_by: found.confirmed_by.name(),
        marked: marked.filter(|index| !is_denied(index)).collect(),
        cycle: found.explanation.cycle.iter().flatten().map(edge).collect(),
        notes: found.notes.iter().map(relaxed).collect(),
        recorded_as_failed: denied.iter().map(|(call, end)| failed(call, end)).collect(),
    }
}

fn failed<'a>(call: &'a Event, end: &Event) -> Denied<'a> {
    Denied {
        operation: call.index,
        process: call.process.to_string(),
        f: call.f.name(),
        key: call.key.as_ref().map(json),
        value: call.value.as_ref().map(json),
        error: end.error.as_ref().map(json),
    }
}

fn relaxed(note: &Note) -> Relaxed<'_> {
    Relaxed {
        operation: note.operation,
        text: &note.text,
    }
}
