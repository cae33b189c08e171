//! The coverage of a run and the exceptions that its pass allowed, which show what the pass is
//! worth.

use serde::Serialize;
use testimony_checker::Standing;
use testimony_checker::promises::losses::{Losses, Updates};
use testimony_engine::{Action, FaultKind, InjectionRecord, Stretch};

use crate::decision::outcome::RunOutcome;
use crate::findings::errors::Errors;
use crate::findings::figures::Figures;
use crate::findings::figures::samples::Ending;
use crate::findings::figures::waits::Outage;
use crate::findings::report::Report;
use crate::findings::run::RunFacts;
use crate::overview::harm::{describe_share, describe_unknown_calls, noun};
use crate::overview::leaders::{
    AFTERMATH, Reign, Span, exits_of, fault_span, hits, reign_at, reigns, stopped_nodes,
};
use crate::overview::outages::Outages;
use crate::overview::proposals;
use crate::words::advice;
use crate::words::phrase::{self, count, counted};
use crate::words::table::LabelledRow;

/// A brief report names an outage of at least this many nanoseconds.
const NOTABLE_OUTAGE: u64 = 1_000_000_000;
/// Errors without a fault are notable if at least so many calls get one, and over one in so many.
const CALM_ERRORS_MIN: u64 = 3;
const CALM_ERRORS_SHARE: u64 = 20;

/// How much a run exercised: leader changes, restarts and outages. It is the JSON field `coverage`.
#[derive(Debug, Serialize)]
pub(crate) struct Coverage {
    /// The changes of leader; `None` if no node ever said whether it leads.
    pub(crate) leaders: Option<Leaders>,
    restarts: u64,
    longest_outage: Option<Outage>,
    /// The acknowledged and lost updates; `None` if the model does not count them.
    updates: Option<Counts>,
    /// The caveats of a pass, in sentences.
    pub(crate) warnings: Vec<String>,
    /// The rows for a report, each with its label.
    #[serde(skip)]
    pub(crate) lines: Vec<LabelledRow>,
}

#[derive(Debug, Serialize)]
pub(crate) struct Leaders {
    /// How often another node took over as the leader.
    pub(crate) changes: u64,
    /// How many leader changes came during a fault, or right after one.
    changes_by_faults: u64,
    /// The faults that cut off, stopped or ended the leader.
    faults_on_leader: u64,
    /// How often another node took over from a leader that a fault had hit.
    failovers: u64,
    /// How many faults on the leader could have forced a failover: they stopped at most half of the
    /// nodes, and were no exits with an immediate restart.
    #[serde(skip)]
    possible_failovers: u64,
    #[serde(skip)]
    longest_fault: u64,
}

#[derive(Debug, Serialize)]
struct Counts {
    acknowledged: u64,
    unchecked: u64,
    lost: u64,
    excused: u64,
    excused_by: u64,
}

impl Coverage {
    /// Measures how much a run exercised the system: leader changes, restarts, outages and lost
    /// updates. It also words them as rows and warnings, which tell a reader what a pass is worth.
    pub(crate) fn measure(report: &Report<'_>, run: &RunFacts<'_>) -> Self {
        let statistics = report.figures();
        let outages = Outages::from_waits(&statistics.waits, report.end());
        let mut coverage = Coverage::numbers_only(report, run, &outages);
        coverage.lines = coverage.activity_rows(run);

        // A pass can give false confidence, so say what was not tested and what looked suspicious.
        if report.outcome() == RunOutcome::Pass {
            coverage.lines.extend(untested_rows(report, run));

            let leaders = coverage.leaders.as_ref();
            let losses = report.detail.losses.as_ref();
            let warnings = &mut coverage.warnings;
            warnings.extend(outages.warning(run));
            warnings.extend(leaders.and_then(Leaders::warning));
            warnings.extend(losses.and_then(undelivered_warning));
            let instability = instability_warning(run, leaders, &statistics);
            warnings.extend(instability.or_else(|| error_warning(run, &statistics)));
        }

        let suggestions = proposals::propose(&statistics, run);
        coverage.warnings.extend(suggestions);
        if let Some(found) = report.counterexample() {
            coverage
                .warnings
                .extend(proposals::error_as_value(found, run));
        }
        if let Some(delay) = run.stretch.and_then(describe_delay) {
            coverage.lines.push(LabelledRow::new("delayed", delay));
        }
        coverage
    }

    /// Collects the numbers of a run, and leaves the rows and warnings empty.
    fn numbers_only(report: &Report<'_>, run: &RunFacts<'_>, outages: &Outages) -> Self {
        Coverage {
            leaders: run.is_led().then(|| Leaders::count(run, report.end())),
            restarts: restarts_of(run),
            longest_outage: outages.longest(),
            updates: report.detail.losses.as_ref().map(|losses| Counts {
                acknowledged: losses.acknowledged,
                unchecked: losses.unchecked,
                lost: losses.lost,
                excused: losses.excused,
                excused_by: losses.unknown,
            }),
            warnings: Vec::new(),
            lines: Vec::new(),
        }
    }

    /// Builds the rows on what happened in the run. Only the verbose report shows a *routine* row.
    fn activity_rows(&self, run: &RunFacts<'_>) -> Vec<LabelledRow> {
        let leader_changes = self.leaders.as_ref().map_or(0, |leaders| leaders.changes);
        let is_calm = run.injections.is_empty() && leader_changes == 0;
        let mut rows = vec![LabelledRow::new("exercised", self.exercised()).routine_if(is_calm)];

        if let Some(assertions) = run.assertions
            && !assertions.is_empty()
        {
            rows.push(LabelledRow::new("assertions", assertions.to_string()));
        }
        if let Some(outage) = self.longest_outage {
            let is_short = outage.length_ns < NOTABLE_OUTAGE;
            rows.push(LabelledRow::new("outage", outage.in_words()).routine_if(is_short));
        }
        if let Some(words) = advice::left_out(&run.spec.keys().left_out) {
            rows.push(LabelledRow::new("left out", words));
        }
        rows
    }

    fn exercised(&self) -> String {
        let restarts = counted(self.restarts, "restart");
        let Some(leaders) = &self.leaders else {
            return format!(
                "{restarts}; changes of leader are unknown, as no node reports its role"
            );
        };
        let others = match leaders.changes - leaders.changes_by_faults {
            0 => String::new(),
            others => format!(" and {} without a fault", count(others)),
        };
        format!(
            "{} of leader caused by faults{others}; {} hit the leader; {restarts}",
            counted(leaders.changes_by_faults, "change"),
            counted(leaders.faults_on_leader, "fault"),
        )
    }
}

impl Leaders {
    /// Counts how often injected faults hit the cluster's leader, and how often another node took
    /// over. That shows whether the run has tested a failover.
    fn count(run: &RunFacts<'_>, run_end: u64) -> Self {
        let node_roles = run.roles();
        let leaders = reigns(&node_roles);
        let faults = Vec::from_iter(run.injections.iter().filter(|fault| fault.verified));

        let mut faults_on_leader = Vec::new();
        let mut failover_windows = Vec::new();
        for &fault in &faults {
            if made_leader_exit(fault, run, &leaders) {
                // The node restarts at once, so the others have no time to elect a new leader.
                faults_on_leader.push(fault);
            } else if targets_leader(fault, run, &leaders) {
                faults_on_leader.push(fault);
                if leaves_enough_nodes_to_fail_over(fault, run.plan.nodes) {
                    failover_windows.push(fault_duration(fault, run, run_end));
                }
            }
        }

        Leaders {
            changes: leaders.len().saturating_sub(1) as u64,
            changes_by_faults: changes_caused_by(&faults, run, &leaders),
            faults_on_leader: faults_on_leader.len() as u64,
            failovers: changes_caused_by(&faults_on_leader, run, &leaders),
            possible_failovers: failover_windows.len() as u64,
            longest_fault: failover_windows.into_iter().max().unwrap_or(0),
        }
    }

    fn warning(&self) -> Option<String> {
        (self.possible_failovers > 0 && self.failovers == 0).then(|| {
            format!(
                "No failover was tested: {} hit the leader, for {} at most, but no other node {}. \
                 If the system takes longer to elect a leader, raise `nemesis.duration` in the \
                 scenario.",
                counted(self.possible_failovers, "fault"),
                phrase::duration(self.longest_fault),
                if self.changes == 0 {
                    "ever led"
                } else {
                    "took over then"
                },
            )
        })
    }
}

/// Whether a fault made a node exit while it was the leader.
fn made_leader_exit(fault: &InjectionRecord, run: &RunFacts<'_>, reigns: &[Reign<'_>]) -> bool {
    exits_of(run, fault)
        .any(|exit| reign_at(reigns, exit.at.0).is_some_and(|reign| *reign.node == exit.node))
}

/// Whether the cluster has several nodes, of which the fault stops at most half.
fn leaves_enough_nodes_to_fail_over(fault: &InjectionRecord, node_count: u32) -> bool {
    node_count > 1 && stopped_nodes(&fault.action).len() * 2 <= node_count as usize
}

/// How many nanoseconds a fault lasted within the run.
fn fault_duration(fault: &InjectionRecord, run: &RunFacts<'_>, run_end: u64) -> u64 {
    let Span { from, to } = fault_span(run, fault);
    to.min(run_end).saturating_sub(from)
}

/// Counts the leader changes that the faults caused. A fault caused one if it, or the second after
/// its heal, overlaps the gap between two leaders.
fn changes_caused_by(faults: &[&InjectionRecord], run: &RunFacts<'_>, reigns: &[Reign<'_>]) -> u64 {
    let caused = reigns.windows(2).filter(|pair| {
        faults.iter().any(|fault| {
            let Span { from, to } = fault_span(run, fault);
            from <= pair[1].from && to.saturating_add(AFTERMATH) >= pair[0].to
        })
    });
    caused.count() as u64
}

/// Whether a fault is of a kind that may depose a leader, and hit the node that led at the time.
fn targets_leader(fault: &InjectionRecord, run: &RunFacts<'_>, reigns: &[Reign<'_>]) -> bool {
    // A failpoint or a compaction is not meant to depose a leader. An external cluster has no other
    // faults than declared ones.
    let is_external = run.plan.external.is_some() && !fault.action.is_instant();
    let may_depose = fault.kind != FaultKind::Command || is_external;
    let leader = reign_at(reigns, fault.requested_at.0);
    may_depose && leader.is_some_and(|reign| hits(fault, reign.node.as_str(), run.plan.nodes))
}

/// How often a node was started again after a fault had ended it.
fn restarts_of(run: &RunFacts<'_>) -> u64 {
    let after_exits = run.exits.iter().filter(|exit| exit.back_at.is_some());
    run.injections.iter().map(restarts).sum::<u64>() + after_exits.count() as u64
}

/// How many nodes a fault surely ended and its heal started again.
fn restarts(fault: &InjectionRecord) -> u64 {
    match &fault.action {
        _ if !fault.verified || !fault.healed || fault.kind.is_for_good() => 0,
        action if action.restarts() => action.lives().len() as u64,
        Action::Ambush { .. } => 1,
        _ => 0,
    }
}

/// Builds the rows on what a pass leaves open: missing updates, untried faults and skipped checks.
fn untested_rows(report: &Report<'_>, run: &RunFacts<'_>) -> Vec<LabelledRow> {
    let mut rows = Vec::new();
    // Skip the row on missing updates if the promise's own counts already report them.
    if report.detail.undelivered.is_none() && report.detail.census.is_none() && report.has_history()
    {
        rows.push(missing_updates_row(run, report.detail.losses.as_ref()));
    }
    let untried = phrase::printable(&run.untried_faults.join(", "));
    if !untried.is_empty() {
        rows.push(LabelledRow::new("not tried", untried));
    }
    // A simulated protocol is told to show more by its code, and a real system by its scenario.
    let unchecked = if run.spec.lab_kind().is_simulated() {
        let ending = run.ending;
        ending.and_then(|ending| advice::not_checked(&ending.observations.unchecked))
    } else {
        let decision = run.decision_with(Standing::Holds);
        decision.properties.switched_off_in_words()
    };
    rows.extend(unchecked.map(|words| LabelledRow::new("unchecked", words)));
    rows
}

/// Builds the row on acknowledged updates that may be lost although the run passed. `losses` is
/// `None` if the model does not count them. Only the verbose report shows a *routine* row.
fn missing_updates_row(run: &RunFacts<'_>, losses: Option<&Losses>) -> LabelledRow {
    let Some(losses) = losses else {
        let operations = counted(run.summary.unknown(), "operation");
        let text = format!("not counted; {operations} had an unknown outcome");
        return LabelledRow::new("maybe lost", text).routine_if(run.summary.unknown() == 0);
    };

    if losses.excused > 0 || losses.lost > 0 {
        LabelledRow::new("maybe lost", describe_possible_losses(losses))
    } else if losses.unchecked > 0 {
        // A correct system usually has a few unchecked updates, which must not read as a loss.
        LabelledRow::new("unchecked", describe_possible_losses(losses))
    } else {
        let update = noun(losses.updates);
        let text = format!("nothing: no acknowledged {update} was found missing");
        LabelledRow::new("maybe lost", text).routine_if(true)
    }
}

/// Says how many updates are missing or unchecked, and why that is no violation.
fn describe_possible_losses(losses: &Losses) -> String {
    let mut clauses = Vec::new();
    if losses.excused > 0 {
        clauses.push(describe_excused_losses(losses));
    }
    if losses.lost > 0 {
        let lost = describe_share(losses, losses.lost);
        clauses.push(format!(
            "{lost} missing at the end, which the promise allows"
        ));
    }
    if losses.unchecked > 0 {
        let unchecked = describe_share(losses, losses.unchecked);
        clauses.push(format!("{unchecked} not checked by a final read"));
    }
    clauses.join("; ")
}

/// Describes the missing updates that an operation of unknown outcome may have removed.
fn describe_excused_losses(losses: &Losses) -> String {
    let updates = describe_share(losses, losses.excused);
    let calls = describe_unknown_calls(losses.updates, losses.unknown);
    let them = if losses.excused == 1 { "it" } else { "them" };
    match losses.updates {
        Updates::Enqueues => format!("{updates} never delivered; {calls} may have taken {them}"),
        Updates::Writes => {
            format!("{updates} missing at the end; {calls} may have overwritten {them}")
        }
        _ => format!("{updates} missing at the end; {calls} may have removed {them}"),
    }
}

/// A warning if many calls failed or the leader kept changing in a run without faults. Such a
/// cluster was not ready, is overloaded, or has a bug.
fn instability_warning(
    run: &RunFacts<'_>,
    leaders: Option<&Leaders>,
    figures: &Figures,
) -> Option<String> {
    if !run.injections.is_empty() || run.plan.script.is_some() {
        return None;
    }

    let incomplete_calls = count_unexpectedly_incomplete_calls(run);
    let leader_changes = leaders.map_or(0, |leaders| leaders.changes);
    let symptoms = describe_instability(incomplete_calls, run.summary.invoked(), leader_changes)?;

    let mut sentences = vec![format!("Without any fault, {symptoms}.")];
    if leader_changes <= 1 && is_mostly_from_startup(incomplete_calls, figures) {
        sentences.push(advice_on_readiness(leaders).to_owned());
    } else {
        sentences.extend(Errors::quote_commonest(&Errors::from_counts(
            &figures.errors,
        )));
        sentences.push("If the load is the cause, lower `rate`.".to_owned());
    }
    Some(sentences.join(" "))
}

/// A warning that quotes the usual error, if the cluster gave errors while it served and no fault
/// had come yet. Among the calls that faults spoil, a reader would take them for more of those.
fn error_warning(run: &RunFacts<'_>, figures: &Figures) -> Option<String> {
    let served = figures.waits.first_update()?;
    let first_fault = run.injections.iter().map(|fault| fault.requested_at).min();
    let is_transactional = run.plan.workload.name.is_transactional();

    let mut calls = 0;
    let mut incomplete = 0;
    for call in &figures.samples.ended {
        if call.called < served || first_fault.is_some_and(|fault| call.returned >= fault.0) {
            continue;
        }
        // Transactions abort when they conflict, so their failures are normal.
        let is_abort = is_transactional && call.ending == Ending::Failed;
        calls += 1;
        incomplete += u64::from(call.ending != Ending::Ok && !is_abort);
    }
    if incomplete < CALM_ERRORS_MIN || incomplete * CALM_ERRORS_SHARE <= calls {
        return None;
    }

    let error = Errors::quote_commonest(&Errors::from_counts(&figures.errors))?;
    let when = match first_fault {
        Some(_) => "Before the first fault",
        None => "Without any fault",
    };
    Some(format!(
        "{when}, {} of {} did not complete. {error}",
        count(incomplete),
        counted(calls, "call")
    ))
}

/// Counts the calls that a healthy cluster would have completed.
fn count_unexpectedly_incomplete_calls(run: &RunFacts<'_>) -> u64 {
    // Transactions abort when they conflict, so their failures are normal.
    if run.plan.workload.name.is_transactional() {
        run.summary.unknown()
    } else {
        run.summary.failed() + run.summary.unknown()
    }
}

/// Says that over a quarter of the calls did not complete, or that the leader changed repeatedly.
/// Returns `None` if neither is true.
fn describe_instability(
    incomplete_calls: u64,
    all_calls: u64,
    leader_changes: u64,
) -> Option<String> {
    let mut symptoms = Vec::new();
    if incomplete_calls * 4 > all_calls {
        symptoms.push(format!(
            "{} of {} did not complete",
            count(incomplete_calls),
            counted(all_calls, "call")
        ));
    }
    if leader_changes > 1 {
        symptoms.push(format!(
            "the leader changed {} times",
            count(leader_changes)
        ));
    }
    if symptoms.is_empty() {
        return None;
    }
    Some(symptoms.join(", and "))
}

/// Whether most of the incomplete calls came before the first completed update.
fn is_mostly_from_startup(incomplete_calls: u64, figures: &Figures) -> bool {
    let after_startup = incomplete_calls.saturating_sub(lost_at_the_start(figures));
    after_startup * 2 < incomplete_calls
}

/// Says how to make the clients wait until the cluster is ready.
fn advice_on_readiness(leaders: Option<&Leaders>) -> &'static str {
    if leaders.is_some() {
        "Most of them came before the cluster first served. Let `[system.ready]`, or the client \
         program's `status`, succeed only once a node serves."
    } else {
        "Most of them came before the cluster first served. The clients wait for an election if \
         `[system.leader]`, or the client program's `status`, names the leader."
    }
}

/// How many calls did not complete that were made before the first update completed.
fn lost_at_the_start(figures: &Figures) -> u64 {
    let Some(served) = figures.waits.first_update() else {
        return 0;
    };
    let early = figures
        .samples
        .ended
        .iter()
        .filter(|call| call.called < served);
    early.filter(|call| call.ending != Ending::Ok).count() as u64
}

/// A warning if only unanswered dequeues explain missing elements. A consumer never sees what such
/// a dequeue took, so to the user it is lost.
fn undelivered_warning(losses: &Losses) -> Option<String> {
    (losses.updates == Updates::Enqueues && losses.excused > 0).then(|| {
        format!(
            "{} never delivered, and only {} can explain that. If such a dequeue takes nothing in \
             your system, they were lost.",
            describe_share(losses, losses.excused),
            describe_unknown_calls(losses.updates, losses.unknown),
        )
    })
}

/// Says how much longer than planned the faults took, if by a second or more. A smaller delay is
/// normal, since the gap before a fault counts from the verified heal of the previous one.
fn describe_delay(stretch: &Stretch) -> Option<String> {
    (stretch.stretched_by.as_secs() >= 1).then(|| {
        let failover = stretch
            .first_failover
            .map(|duration| duration.as_secs_f64());
        let failover = failover.map(phrase::duration_of_seconds);
        let failover = failover.map(|duration| format!("; the first failover took {duration}"));
        format!(
            "the faults took {} longer than planned, because the schedule waited for the nodes{}",
            phrase::duration_of_seconds(stretch.stretched_by.as_secs_f64()),
            failover.unwrap_or_default(),
        )
    })
}

impl Report<'_> {
    /// How often a node of the run was started again after a fault had ended it.
    #[doc(hidden)]
    pub fn restarts(&self) -> u64 {
        self.run.as_ref().map_or(0, restarts_of)
    }

    /// The caveats of a run's pass, in sentences.
    pub fn warnings(&self) -> Vec<String> {
        let coverage = self.run.as_ref().map(|run| Coverage::measure(self, run));
        coverage.map_or_else(Vec::new, |coverage| coverage.warnings)
    }
}
