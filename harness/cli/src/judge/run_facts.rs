//! What a run's end means for its report: what it found beside its history, and what spoils it.

use testimony_engine::finding::{Finding, FindingKind, Severity};
use testimony_engine::{Nanos, NodeName, Recovery, RunSpec};
use testimony_history::{Event, Kind, Warning};
use testimony_report::{NO_WRITE_READ, RunFacts, counted};
use testimony_sim::Costs;

use crate::files::history_file::HistoryFile;
use crate::files::run_folder::RunEnd;

/// The facts that decide the outcome. Every command that judges a run takes them from here.
pub(super) fn of<'a>(plan: &'a RunSpec, end: &'a RunEnd) -> RunFacts<'a> {
    let mut run = RunFacts::of(plan, &end.summary);
    run.findings = match end.findings.is_empty() && !end.silence_is_excused {
        true => of_older_simulation(plan, end),
        false => end.findings.clone(),
    };
    run.findings.extend(unavailability(plan, end));
    doubt_the_box(plan, &mut run.findings);
    (run.deaths, run.stopped_early) = (&end.deaths, end.stopped_early.as_ref());
    run.costs = end.costs.as_ref().map(|it| costs(it, plan, end));
    run
}

/// The finding that fewer calls completed than the plan requires.
fn unavailability(plan: &RunSpec, end: &RunEnd) -> Option<Finding> {
    let required = plan.keys().require_availability?;
    let (completed, invoked) = (end.summary.completed(), end.summary.invoked());
    let is_too_few = end.summary.finished && (completed as f64) < required * invoked as f64;
    let text = format!(
        "Only {completed} of {} completed, but the run requires {}% of them.",
        counted(invoked, "call"),
        (required * 1e6).round() / 1e4
    );
    let finding = Finding::new(FindingKind::Stall, Nanos::ZERO, Vec::new(), text);
    is_too_few.then(|| finding.because("low availability"))
}

/// The findings of a simulated run from before 0.1.2, which stored no list of them.
fn of_older_simulation(plan: &RunSpec, end: &RunEnd) -> Vec<Finding> {
    let breach = end.breach.iter();
    let invariant = breach.map(|it| Finding::of_invariant(it.time, &it.invariant, &it.seen));
    let stall = match (&end.summary.recovery, &end.costs) {
        (Recovery::NotRecovered { silent }, Some(costs)) if plan.keys().findings.stall => {
            let silent = silent.iter().map(|name| NodeName::new(name)).collect();
            Some(Finding::of_silence(costs.length, silent, plan.recovery))
        }
        _ => None,
    };
    invariant.chain(stall).collect()
}

/// A correct program may crash or hang where the box does not behave like Linux.
fn doubt_the_box(plan: &RunSpec, findings: &mut [Finding]) {
    if findings.is_empty() {
        return;
    }
    let ran = plan.virtual_lab().ran.clone().unwrap_or_default();
    if ran.unknown_calls.is_empty() && ran.differences.is_empty() {
        return;
    }
    let why = "The virtual lab differed from Linux in this run, which may be the cause: repeat \
               it with --lab process.";
    for finding in findings.iter_mut().filter(|it| it.is_violation()) {
        if let FindingKind::Crash | FindingKind::Panic | FindingKind::Stall = finding.kind {
            *finding = finding.clone().excused(Severity::Broken, why);
        }
    }
}

/// Notes what only the recording shows: that it is not the one that the run counted, that a node
/// has only spun since its panic, or that no answer shows an update.
pub(super) fn compare(plan: &RunSpec, end: &mut RunEnd, file: &HistoryFile) {
    let (counted, completed) = (end.summary.completed(), file.completed);
    if end.summary.finished && counted != completed && plan.has_history() {
        end.deaths.push(format!(
            "The recording has {completed} completed operations, but the run counted {counted}: it \
             was changed or cut."
        ));
    }
    if let Some(node) = &end.spinning {
        let events = &file.recording.events;
        for finding in end.findings.iter_mut().filter(|it| it.nodes.contains(node)) {
            let crash = finding
                .as_crash()
                .filter(|it| has_not_served(events, node, it.time));
            *finding = crash.unwrap_or_else(|| finding.clone());
        }
    }
    let has = |warning| file.recording.warnings.contains(&warning);
    if file.database.is_some() && has(Warning::NothingTold) {
        end.deaths.push(NO_WRITE_READ.to_owned());
    } else if plan.keys().own_test.workload.is_some()
        && (has(Warning::NothingTold) || has(Warning::NoUpdateCompleted))
    {
        let why = "The history has no completed update, or no answer that could be wrong.";
        end.deaths.push(why.to_owned());
    }
}

/// Whether a node has completed no call in the second or more that the run went on `since`. The
/// lab reads a log up to a tenth of a second late, so an answer that was under way is earlier.
fn has_not_served(events: &[Event], node: &NodeName, since: Nanos) -> bool {
    let mut later = events.iter().rev().take_while(|it| it.time > Some(since.0));
    let has_gone_on = events.last().and_then(|it| it.time) >= Some(since.0 + 1_000_000_000);
    has_gone_on && !later.any(|it| it.kind == Kind::Ok && it.node.as_deref() == Some(node.as_str()))
}

fn costs(costs: &Costs, plan: &RunSpec, end: &RunEnd) -> String {
    let completed = end.summary.completed().max(1);
    let tenths = |number: u64, of: u64| {
        let tenths = number * 10 / of;
        format!("{}.{}", tenths / 10, tenths % 10)
    };
    let milliseconds = |span: Nanos| tenths(span.0, 1_000_000) + " ms";
    // A round is a message to every other node, and its answer.
    let round = 2 * u64::from(plan.nodes.max(2) - 1);
    format!(
        "{} messages ({} rounds) and {} per completed operation; {}, {}, {} without any; at most \
         {} in a log; half of the operations took {} at most, 99 of 100 {}",
        tenths(costs.all_messages(), completed),
        tenths(costs.all_messages(), completed * round),
        counted(costs.all_bytes() / completed, "byte"),
        counted(costs.elections, "election"),
        counted(costs.leaders, "leader"),
        costs.leaderless,
        match costs.log_max {
            1 => "1 entry".to_owned(),
            many => format!("{many} entries"),
        },
        milliseconds(costs.latency_median),
        milliseconds(costs.latency_p99),
    )
}
