//! What a run's end means for its report: what it found beside its history, and what spoils it.

use std::time::Duration;

use testimony_engine::{Nanos, Plan, Recovery, span};
use testimony_history::Warning;
use testimony_lab::sim::Costs;
use testimony_report::{Finding, FindingKind, NO_WRITE_READ, RunFacts, counted};

use crate::files::history_file::HistoryFile;
use crate::files::run_folder::{RunEnd, SIMULATED_LAB};

/// The facts that decide the outcome. Every command that judges a run takes them from here.
pub(super) fn of<'a>(
    plan: &'a Plan,
    end: &'a RunEnd,
    require_recovery: Option<Duration>,
) -> RunFacts<'a> {
    let mut run = RunFacts::new(plan, &end.summary);
    run.findings = findings(plan, end, require_recovery);
    (run.deaths, run.stopped_early) = (&end.deaths, end.stopped_early.as_ref());
    run.costs = end.costs.as_ref().map(|it| costs(it, plan, end));
    run
}

fn findings(plan: &Plan, end: &RunEnd, require_recovery: Option<Duration>) -> Vec<Finding> {
    let invariant = end.breach.as_ref().map(|it| {
        let sentence = format!("{} did not hold at {}: {}.", it.invariant, it.time, it.seen);
        let mut finding = Finding::new(FindingKind::Invariant, sentence);
        finding.brief = format!("{}: {}", it.invariant, it.seen);
        finding
    });
    // In virtual time nothing else can have held the cluster up.
    let limit = require_recovery.or((plan.lab == SIMULATED_LAB).then_some(plan.recovery));
    let unavailable = limit.and_then(|limit| unavailable(&end.summary.recovery, limit));
    invariant.into_iter().chain(unavailable).collect()
}

/// That the cluster did not recover within the limit, if the run waited for that.
fn unavailable(recovery: &Recovery, limit: Duration) -> Option<Finding> {
    let (kind, within) = (FindingKind::Unavailable, span::format(limit));
    match recovery {
        Recovery::Recovered { after } if *after > limit => {
            let after = span::format(*after);
            let late =
                format!("Every node served {after} after the last heal, not within {within}.");
            Some(Finding::new(kind, late))
        }
        Recovery::NotRecovered { silent } => {
            let silent = silent.join(", ");
            let sentence = format!("{silent} did not serve within {within} of the last heal.");
            let mut finding = Finding::new(kind, sentence);
            finding.brief = format!("{silent} did not serve after the last heal");
            Some(finding)
        }
        Recovery::NotReached | Recovery::NotAsked | Recovery::Recovered { .. } => None,
    }
}

/// Notes what only the recording shows: that it is not the one that the run counted, or that no
/// transaction read what another wrote.
pub(super) fn compare(end: &mut RunEnd, file: &HistoryFile) {
    let (counted, completed) = (end.summary.completed(), file.completed);
    if end.summary.finished && counted != completed {
        end.deaths.push(format!(
            "The recording has {completed} completed operations, but the run counted {counted}: it \
             was changed or cut."
        ));
    }
    if file.database.is_some() && file.recording.warnings.contains(&Warning::NothingTold) {
        end.deaths.push(NO_WRITE_READ.to_owned());
    }
}

fn costs(costs: &Costs, plan: &Plan, end: &RunEnd) -> String {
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
