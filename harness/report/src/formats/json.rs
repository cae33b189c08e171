//! Verdicts as JSON: `verdict.json`, and the one object of `--json`.

pub(crate) mod isolation;
mod run;

use serde::{Serialize, Serializer};
use serde_json::value::Value as Json;
use testimony_checker::promises::one_pass::Census;
use testimony_checker::{Counterexample, CycleEdge, Exhausted, Judgement, Note, Standing, Verdict};
use testimony_core::{Event, Property, Recording};
use testimony_engine::finding::{Finding, Severity};

use crate::blame::denied;
use crate::decision::outcome::RunOutcome;
use crate::findings::consistency::Consistency;
use crate::findings::property::verdict_name;
use crate::findings::report::{Report, Timings};
use crate::findings::understanding::Understood;
use crate::overview::harm::Harm;
use crate::words::phrase::json;

impl Report<'_> {
    /// The report as one JSON object on one line, without a newline at its end.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("keys are strings, and nothing here fails to serialize")
    }

    /// The warnings about the history, about the nodes and about what was tested.
    pub fn all_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::from_iter(self.recording.warnings.iter().map(ToString::to_string));
        for finding in self.leading_findings() {
            if finding.severity == Severity::Warning && !self.is_covered_by_story(finding) {
                warnings.push(finding.text.clone());
            }
        }
        warnings.extend(self.warnings());
        warnings
    }
}

/// The object of [`Report::to_json`]. A program adds fields of its own with `#[serde(flatten)]`.
impl Serialize for Report<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct WithWarnings<T> {
            #[serde(flatten)]
            fields: T,
            warnings: Vec<String>,
        }

        let warnings = self.all_warnings();
        match &self.run {
            Some(run) => WithWarnings {
                fields: run::Run::new(self, run),
                warnings,
            }
            .serialize(serializer),
            None if warnings.is_empty() => File::new(self).serialize(serializer),
            None => WithWarnings {
                fields: File::new(self),
                warnings,
            }
            .serialize(serializer),
        }
    }
}

/// Why a run's folder has a worse outcome than its history.
pub enum RunObjection<'a> {
    /// The report of the whole run.
    Judged(Box<Report<'a>>),
    /// Why the run's other files cannot be read.
    Unreadable(String),
}

impl RunObjection<'_> {
    /// The outcome of the run.
    pub fn outcome(&self) -> RunOutcome {
        match self {
            RunObjection::Judged(run) => run.outcome(),
            RunObjection::Unreadable(_) => RunOutcome::Broken,
        }
    }
}

/// The object of a run without its `warnings`, to which a command adds its own. It is empty for the
/// report of a file.
pub fn of_run<'a>(report: &'a Report<'a>) -> impl Serialize + 'a {
    report.run.as_ref().map(|run| run::Run::new(report, run))
}

/// The object of a checked history without its `warnings`. If its run objects, it has the run's
/// outcome and reasons.
pub fn of_history<'a>(
    history: &'a Report<'a>,
    objection: Option<&'a RunObjection<'a>>,
) -> impl Serialize + 'a {
    let mut file = File::new(history);
    if let Some(objection) = objection {
        file.outcome = objection.outcome();
        file.exit_code = file.outcome.exit_code();
        file.run_reasons = Some(RunReasons::of(objection));
    }
    file
}

/// The JSON fields of a verdict, in the order in which they are written.
#[derive(Debug, Default, Serialize)]
struct Judged<'a> {
    /// The result for the history alone: `linearizable`, `legal` for another property, `illegal` or
    /// `undecided`.
    verdict: &'static str,
    /// The promise that was checked, if not linearizability.
    #[serde(skip_serializing_if = "Option::is_none")]
    promise: Option<String>,
    /// Whether each other promise holds.
    #[serde(skip_serializing_if = "Option::is_none")]
    other_promises: Option<Json>,
    /// The counts of a queue's elements that no dequeue returned.
    #[serde(skip_serializing_if = "Option::is_none")]
    undelivered: Option<Json>,
    /// The counts of a promise that needs no search, such as those of lost elements.
    #[serde(skip_serializing_if = "Option::is_none")]
    census: Option<Json>,
    /// Present if the keys pass one by one, and no order across them was found or ruled out.
    #[serde(skip_serializing_if = "Option::is_none")]
    across_keys: Option<&'static str>,
    /// How many operations were checked.
    operations: usize,
    /// How many keys were checked separately.
    partitions: usize,
    #[serde(flatten)]
    timings: Option<Seconds>,
    /// How many steps the checker took.
    steps: u64,
    /// How many configurations the checker stored.
    stored: u64,
    /// The algorithms that the checker used.
    algorithms: Vec<&'static str>,
    /// The key of a violation, or the key that is undecided.
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<Json>,
    /// The contradiction in one sentence.
    #[serde(skip_serializing_if = "Option::is_none")]
    headline: Option<&'a str>,
    /// The explanation of the contradiction.
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    sentences: &'a [String],
    /// The operations that prove the violation.
    #[serde(skip_serializing_if = "Option::is_none")]
    counterexample: Option<Shrunk<'a>>,
    /// How stale the reads were, and which weaker guarantees hold.
    #[serde(skip_serializing_if = "Option::is_none")]
    consistency: Option<Consistency>,
    /// The `reason` why there is no verdict, and how far the search came.
    #[serde(skip_serializing_if = "Option::is_none")]
    undecided: Option<Undecided<'a>>,
}

#[derive(Debug, Serialize)]
struct Seconds {
    /// The time to read the history. A run in virtual time omits all three times.
    parse_seconds: f64,
    /// The time to reach the verdict.
    check_seconds: f64,
    /// The time to produce the evidence.
    explain_seconds: f64,
}

#[derive(Debug, Serialize)]
struct Shrunk<'a> {
    /// How many operations the counterexample has.
    operations: usize,
    /// How many operations there were before shrinking.
    original_operations: usize,
    /// The second check that confirmed the counterexample.
    confirmed_by: &'static str,
    /// The `index` of each invocation that is at fault.
    marked: Vec<u64>,
    /// The cycle of operations, as edges with `from`, `to` and `why`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    cycle: Vec<Edge>,
    /// How shrinking has weakened an `operation`, as a `text`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    notes: Vec<Relaxed<'a>>,
    /// Updates recorded as failed, one of which would explain the violation if it took effect.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    recorded_as_failed: Vec<FailedUpdate<'a>>,
}

#[derive(Debug, Serialize)]
struct FailedUpdate<'a> {
    /// The `index` of the failed update's invocation. The update is not part of the counterexample.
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
struct File<'a> {
    /// The name of the input.
    file: &'a str,
    /// The model that the history was checked against.
    model: &'static str,
    /// For a run's folder it is that of the run, whose `finding`, `findings` and `shortcomings` are
    /// then added.
    outcome: RunOutcome,
    /// The exit code of that outcome.
    exit_code: u8,
    /// How the file was read.
    #[serde(skip_serializing_if = "Option::is_none")]
    understood: Option<Understood<'a>>,
    #[serde(flatten)]
    judged: Option<Judged<'a>>,
    /// The damage of a violation, with its `kind`.
    #[serde(skip_serializing_if = "Option::is_none")]
    harm: Option<Harm>,
    #[serde(flatten)]
    levels: Option<isolation::Levels>,
    #[serde(flatten)]
    run_reasons: Option<RunReasons<'a>>,
}

/// The fields of a run's object that say why it does not pass.
#[derive(Debug, Serialize)]
struct RunReasons<'a> {
    /// The kind of the run's violation.
    finding: Option<&'static str>,
    /// The run's findings about nodes.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    findings: &'a [Finding],
    /// Why the run is broken.
    shortcomings: Vec<String>,
}

impl<'a> File<'a> {
    fn new(report: &'a Report<'_>) -> Self {
        let outcome = report.outcome();
        File {
            file: &report.name,
            model: report.model.name(),
            outcome,
            exit_code: outcome.exit_code(),
            understood: report
                .tally
                .as_ref()
                .map(|tally| Understood::new(report, tally)),
            judged: report.judgement.map(|judgement| judged(report, judgement)),
            harm: Harm::assess(report),
            levels: report.detail.levels.as_ref().map(isolation::levels),
            run_reasons: None,
        }
    }
}

impl<'a> RunReasons<'a> {
    fn of(objection: &'a RunObjection<'_>) -> Self {
        match objection {
            RunObjection::Judged(report) => RunReasons {
                finding: run::kind_of_violation(report),
                findings: report.run.as_ref().map_or(&[], |run| &run.findings),
                shortcomings: report.shortcomings(),
            },
            RunObjection::Unreadable(why) => RunReasons {
                finding: None,
                findings: &[],
                shortcomings: vec![why.clone()],
            },
        }
    }
}

/// Converts the result of a consistency check into the fields of the JSON report.
fn judged<'a>(report: &'a Report<'_>, judgement: &'a Judgement) -> Judged<'a> {
    let mut fields = common_verdict_fields(report, judgement);

    // Linearizability is the default, so only another guarantee has to be named.
    if let Property::Promise(guarantee) = report.property {
        fields.promise = Some(guarantee.to_string());
        fields.other_promises = Some(verdicts_on_other_promises(report));
    }

    // If the check did not pass, say on which key and why.
    match &judgement.verdict {
        Verdict::Linearizable(_) => {}
        Verdict::Illegal(counterexample) => {
            fields.key = counterexample.key.as_ref().map(json);
            fields.headline = Some(&counterexample.explanation.headline);
            fields.sentences = &counterexample.explanation.sentences;
            fields.counterexample = Some(shrunk(counterexample, report.recording));
        }
        Verdict::Undecided(search) => {
            fields.key = search.key.as_ref().map(json);
            fields.undecided = Some(describe_abandoned_search(search));
        }
    }
    fields
}

/// Fills in the JSON fields that any verdict can have, and leaves the others empty.
fn common_verdict_fields<'a>(report: &'a Report<'_>, judgement: &'a Judgement) -> Judged<'a> {
    let detail = &report.detail;
    Judged {
        verdict: verdict_name(report.property, judgement.verdict.standing()),
        undelivered: undelivered_counts(report),
        census: detail.census.as_ref().map(census),
        across_keys: detail
            .is_open_across_keys
            .then_some(Standing::Undecided.name()),
        operations: judgement.operations,
        partitions: judgement.partitions,
        timings: report.timings.map(seconds),
        steps: judgement.steps,
        stored: judgement.stored,
        algorithms: judgement
            .algorithms
            .iter()
            .map(|algorithm| algorithm.name())
            .collect(),
        consistency: detail.examination.as_ref().map(Consistency::of),
        ..Judged::default()
    }
}

/// The counts of a queue's elements that no dequeue returned, if the report has them.
fn undelivered_counts(report: &Report<'_>) -> Option<Json> {
    let counts = report.detail.undelivered?;
    Some(serde_json::json!({
        "acknowledged": counts.acknowledged,
        "missing": counts.missing,
        "unknown_dequeues": counts.unknown_dequeues,
        "excused": counts.excused,
    }))
}

/// Maps the name of each guarantee that was not asked for to whether it holds.
fn verdicts_on_other_promises(report: &Report<'_>) -> Json {
    report
        .detail
        .other_promises
        .iter()
        .map(|(promise, standing)| (promise.to_string(), standing.name()))
        .collect()
}

/// Says why the checker gave up, and how far it came.
fn describe_abandoned_search(search: &Exhausted) -> Undecided<'_> {
    Undecided {
        reason: search.reason.to_string(),
        partitions: search.partitions,
        furthest: search.furthest,
        steps: search.steps,
        difficulty: search.difficulty.as_ref().map(|difficulty| Hard {
            open: &difficulty.open,
            unknown: &difficulty.unknown,
            states: difficulty.states,
        }),
    }
}

fn census(census: &Census) -> Json {
    let mut fields = serde_json::json!({ "subject": census.subject });
    for count in &census.counts {
        let name = count.name.replace(' ', "_");
        fields[&name] = count.number.into();
        if !count.examples.is_empty() {
            fields["examples"][&name] = count.examples.iter().map(json).collect();
        }
    }
    if let Some((answered, unanswered)) = census.final_reads {
        fields["final_reads"] = answered.into();
        fields["unanswered_final_reads"] = unanswered.into();
    }
    for (percent, latency) in census.spread.iter().flat_map(|spread| spread.percentiles) {
        fields["stable_latency_ms"][percent.to_string()] = (latency / 1_000_000).into();
    }
    fields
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
    let outside = denied::blamed_call_indices(found);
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
        marked: marked.filter(|index| !outside.contains(index)).collect(),
        cycle: found.explanation.cycle.iter().flatten().map(edge).collect(),
        notes: found.notes.iter().map(relaxed).collect(),
        recorded_as_failed: denied.iter().map(|(call, end)| failed(call, end)).collect(),
    }
}

fn failed<'a>(call: &'a Event, end: &Event) -> FailedUpdate<'a> {
    FailedUpdate {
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
