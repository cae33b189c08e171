//! Reads the value of `--stop-at`, and finds in a run's recording what it names.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::str::FromStr;

use anyhow::anyhow;
use testimony_engine::finding::{Finding, FindingKind};
use testimony_engine::{Nanos, NodeName, Plan, span};
use testimony_history::{Event, Kind};
use testimony_report::{NumberedOperation, Report, counted};

use crate::files::disk::scratch::ScratchFolder;
use crate::files::run_folder::{RunEnd, RunFolder};
use crate::judge::decided_run::DecidedRun;
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;

const FORMS: &str = "write `finding`, `hold`, a time such as 1.5s, op:N, injection:N, or a part \
                     of a logged line as log:TEXT or n1:TEXT";
/// Answers that the lab reads in one batch are recorded within this many nanoseconds.
const BATCH: u64 = 50_000;

/// The value of `--stop-at`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum When {
    Finding,
    /// The breakpoint at which the report says that a thread was held.
    Hold,
    Time(Nanos),
    Operation(usize),
    Injection(u64),
    Log(Option<NodeName>, String),
}

/// The moment of `--stop-at`, looked up in the recording. Each lab finds its exact place.
pub(crate) enum Occasion {
    /// A time, and a description of what happens then.
    Time(Nanos, String),
    Answer(RecordedAnswer),
    Log(Option<NodeName>, String),
    Found(Finding),
    /// The hold with this index among those of the run.
    Hold(usize),
}

pub(crate) struct RecordedAnswer {
    pub(crate) operation: NumberedOperation,
    pub(crate) returned: Nanos,
    /// The return times of the same node's answers that were recorded right after this one.
    pub(crate) followers: Vec<Nanos>,
}

impl FromStr for When {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_node = |name: &str| {
            name.strip_prefix('n')
                .is_some_and(|number| number.parse::<u32>().is_ok())
        };
        let parts = text.split_once(':').map(|(kind, rest)| (kind, rest.trim()));
        let when = match parts {
            None if text == "finding" => Some(When::Finding),
            None if text == "hold" => Some(When::Hold),
            None => span::parse(text).ok().map(|time| When::Time(time.into())),
            Some((_, "")) => None,
            Some(("op", number)) => {
                let number = number.trim_start_matches(['#', 'T']);
                number.parse().ok().map(When::Operation)
            }
            Some(("injection", number)) => number.parse().ok().map(When::Injection),
            Some(("log", part)) => Some(When::Log(None, part.to_owned())),
            Some((node, part)) => is_node(node).then(|| When::Log(Some(node.into()), part.into())),
        };
        when.ok_or(FORMS)
    }
}

impl When {
    /// Refuses a log line of a node that the plan does not have.
    pub(crate) fn check(&self, plan: &Plan) -> Result<(), Failure> {
        match self {
            When::Log(Some(node), _) if !plan.node_names().contains(node) => {
                let nodes = counted(plan.nodes.into(), "node");
                Err(refusal(&format!("the run has {nodes}, and no {node}")))
            }
            _ => Ok(()),
        }
    }

    /// Looks up the moment of `--stop-at` in a finished run. A time or a log line needs no verdict,
    /// so it also works for a run that aborted.
    pub(crate) fn find(
        &self,
        folder: &RunFolder,
        end: Result<RunEnd, Failure>,
        limits: &Limits,
    ) -> Result<Occasion, Failure> {
        match self {
            When::Time(time) => Ok(Occasion::Time(*time, "as asked".to_owned())),
            When::Log(node, text) => Ok(Occasion::Log(node.clone(), text.clone())),
            When::Finding => finding(&judge_run(folder, end?, limits)?.report()),
            When::Hold => find_thread_hold(judge_run(folder, end?, limits)?),
            When::Operation(number) => {
                operation(&judge_run(folder, end?, limits)?.report(), *number)
            }
            When::Injection(number) => find_injection(folder, end?, *number),
        }
    }
}

/// Judges the run in `folder`, and loads all its events.
fn judge_run(folder: &RunFolder, end: RunEnd, limits: &Limits) -> Result<DecidedRun, Failure> {
    let artifacts = folder.artifacts_with(Some(end))?;
    let mut run = DecidedRun::load_with(folder.clone(), artifacts, limits)?;
    run.recall_all()?;
    Ok(run)
}

/// Finds the moment at which the run's report says that a thread was held.
fn find_thread_hold(mut run: DecidedRun) -> Result<Occasion, Failure> {
    if run.plan().lab_kind().row().has_interleavings {
        run.complete(run.plan().clone())?;
    }
    let hold = run.report().named_hold();
    hold.map(Occasion::Hold).ok_or_else(no_hold)
}

/// Finds the moment at which the fault with this number was requested.
fn find_injection(folder: &RunFolder, end: RunEnd, number: u64) -> Result<Occasion, Failure> {
    let records = folder.artifacts_with(Some(end))?.injections;
    let Some(record) = records.iter().find(|record| record.injection == number) else {
        let made = counted(records.len() as u64, "injection");
        let why = format!("the run made {made}, and none has the number {number}");
        return Err(refusal(&why));
    };
    let description = format!("before injection {number} ({})", record.name());
    Ok(Occasion::Time(record.requested_at, description))
}

impl RecordedAnswer {
    pub(crate) fn before_sending(&self) -> String {
        let node = self.operation.node.as_deref().unwrap_or("the node");
        format!("before {node} answers {}", named(&self.operation))
    }

    /// Describes a stop at the operation's return, which is used if no node was seen to send the
    /// answer.
    pub(crate) fn at_return(&self) -> String {
        let operation = named(&self.operation);
        format!("at the return of {operation}, since no node was seen to send its answer")
    }
}

/// The moment of `--stop-at finding`: a crash or a failed invariant if there is one, and otherwise
/// the wrong answer. A wrong answer can still be named as `op:N`, which the others cannot.
fn finding(report: &Report<'_>) -> Result<Occasion, Failure> {
    let wrong = report
        .numbered_operations()
        .into_iter()
        .find(|operation| operation.is_wrong);
    let Some(wrong) = wrong else {
        let why = "the replay has no finding; name a time, an injection or a line of a log";
        return Ok(Occasion::Found(
            report.finding().ok_or_else(|| refusal(why))?.clone(),
        ));
    };
    let crash = report
        .run
        .iter()
        .flat_map(|run| &run.findings)
        .find(|finding| {
            let is_crash = matches!(finding.kind, FindingKind::Crash | FindingKind::Panic);
            let is_invariant = matches!(finding.kind, FindingKind::Assertion | FindingKind::Log);
            (is_crash || is_invariant) && finding.is_violation()
        });
    Ok(crash.map_or_else(
        || answer(report, wrong),
        |crash| Occasion::Found(crash.clone()),
    ))
}

fn operation(report: &Report<'_>, number: usize) -> Result<Occasion, Failure> {
    let all = report.numbered_operations();
    let numbered = counted(all.len() as u64, "operation");
    let why = format!("the report numbers {numbered}, and none has the number {number}");
    let found = all.into_iter().find(|operation| operation.number == number);
    Ok(answer(report, found.ok_or_else(|| refusal(&why))?))
}

/// The moment at which an operation was answered, with the times of its node's answers right after
/// it. For an unanswered operation, the moment of its call.
fn answer(report: &Report<'_>, operation: NumberedOperation) -> Occasion {
    let Some(returned) = operation.returned else {
        let words = format!("at the call of {}, which got no answer", named(&operation));
        return Occasion::Time(Nanos(operation.called), words);
    };
    let events = &report.recording.events;
    let later = events[events.partition_point(|event| event.time <= Some(returned))..].iter();
    let soon = later.take_while(|event| event.time < Some(returned + BATCH));
    let is_of_its_node = |event: &&Event| {
        let is_other = event.node.is_some() && event.node.as_deref() != operation.node.as_deref();
        matches!(event.kind, Kind::Ok | Kind::Fail) && !is_other
    };
    let followers = soon
        .filter(is_of_its_node)
        .filter_map(|event| event.time.map(Nanos));
    Occasion::Answer(RecordedAnswer {
        followers: followers.collect(),
        returned: Nanos(returned),
        operation,
    })
}

fn named(operation: &NumberedOperation) -> String {
    format!(
        "operation {} (p{}: {})",
        operation.number, operation.process, operation.label
    )
}

/// The first line of a stopped replay's answer.
pub(crate) fn headline(time: Nanos, words: &str) -> String {
    let seconds = std::time::Duration::from(time).as_secs_f64();
    format!("STOPPED  at {seconds:.6} s, {words}\n")
}

pub(crate) fn at_finding(finding: &Finding) -> String {
    format!("where the lab finds: {}", finding.text)
}

pub(crate) fn beyond(time: Nanos, length: Nanos) -> Failure {
    refusal(&format!("{time} is beyond the run, which ends at {length}"))
}

pub(crate) fn never_logged(node: Option<&NodeName>, text: &str) -> Failure {
    let node = node.map_or("any node", NodeName::as_str);
    refusal(&format!("no line in the log of {node} has {text:?}"))
}

pub(crate) fn no_hold() -> Failure {
    refusal(
        "the report names no thread that was held at a breakpoint; if the plan has breakpoints, \
         `testimony shrink` finds the hold that matters",
    )
}

fn refusal(why: &str) -> Failure {
    Failure::usage(anyhow!("--stop-at: {why}"))
}

/// A private folder for a run that is not kept. It is removed when the first value is dropped.
pub(crate) fn scratch(plan: &Plan) -> Result<(ScratchFolder, RunFolder), Failure> {
    let place = ScratchFolder::new()?;
    std::fs::set_permissions(place.path(), Permissions::from_mode(0o700))?;
    let folder = RunFolder::make_at(&place.path().join("run"), plan)?;
    Ok((place, folder))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_is_read_as_the_report_writes_it_and_nonsense_is_refused() {
        assert_eq!("1.5 s".parse(), Ok(When::Time(Nanos(1_500_000_000))));
        assert_eq!("op:T2".parse(), Ok(When::Operation(2)));
        assert_eq!(
            "n2:a: b".parse(),
            Ok(When::Log(Some("n2".into()), "a: b".into()))
        );
        for text in ["", "3", "-1s", "99999999999h", "op:-1", "log: ", "é:x", ":"] {
            assert_eq!(text.parse::<When>(), Err(FORMS), "{text}");
        }
    }
}
