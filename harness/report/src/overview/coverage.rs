//! The coverage of a run and the exceptions that its pass allowed, which show what the pass is
//! worth.

use serde::Serialize;
use testimony_checker::Standing;
use testimony_checker::promises::losses::{Losses, Updates};
use testimony_engine::{Action, FaultKind, InjectionRecord, Stretch};

use crate::decision::outcome::RunOutcome;
use crate::findings::figures::waits::Outage;
use crate::findings::report::Report;
use crate::findings::run::RunFacts;
use crate::overview::harm::{describe_share, describe_unknown_calls, noun};
use crate::overview::leaders::{
    AFTERMATH, Reign, Span, exits_of, fault_span, hits, reign_at, reigns,
};
use crate::overview::proposals;
use crate::words::advice;
use crate::words::phrase::{self, count, counted};
use crate::words::table::LabelledRow;

/// A brief report names an outage of at least this many nanoseconds.
const NOTABLE_OUTAGE: u64 = 1_000_000_000;

/// How much a run exercised: leader changes, restarts and outages. It is the JSON field `coverage`.
#[derive(Debug, Serialize)]
pub(crate) struct Coverage {
    /// The changes of leader; `None` if no node ever said whether it leads.
    pub(crate) leaders: Option<Leaders>,
    restarts: u64,
    longest_outage: Option<Outage>,
    /// The acknowledged and lost updates; `None` if the model does not count them.
    updates: Option<Counts>,
    /// Doubts about the scenario that a violation raises, in sentences.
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
    /// updates. It also words them as rows, which tell a reader what a pass is worth.
    pub(crate) fn measure(report: &Report<'_>, run: &RunFacts<'_>) -> Self {
        let mut coverage = Coverage::numbers_only(report, run);
        coverage.lines = coverage.activity_rows(run);

        // A pass can give false confidence, so say what was not tested.
        if report.outcome() == RunOutcome::Pass {
            coverage.lines.extend(untested_rows(report, run));
        }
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
    fn numbers_only(report: &Report<'_>, run: &RunFacts<'_>) -> Self {
        Coverage {
            leaders: run.is_led().then(|| Leaders::count(run)),
            restarts: restarts_of(run),
            longest_outage: report.figures().waits.longest_outage(report.end()),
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
        if let Some(words) = advice::left_out(&run.plan.keys.left_out) {
            rows.push(LabelledRow::new("left out", words));
        }
        if let Some(words) = advice::uncalled(&run.plan.uncalled_operations()) {
            rows.push(LabelledRow::new("not tested", words));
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
    fn count(run: &RunFacts<'_>) -> Self {
        let node_roles = run.roles();
        let leaders = reigns(&node_roles);
        let faults = Vec::from_iter(run.injections.iter().filter(|fault| fault.verified));

        let mut faults_on_leader = faults.clone();
        faults_on_leader.retain(|fault| {
            made_leader_exit(fault, run, &leaders) || targets_leader(fault, run, &leaders)
        });

        Leaders {
            changes: leaders.len().saturating_sub(1) as u64,
            changes_by_faults: changes_caused_by(&faults, run, &leaders),
            faults_on_leader: faults_on_leader.len() as u64,
            failovers: changes_caused_by(&faults_on_leader, run, &leaders),
        }
    }
}

/// Whether a fault made a node exit while it was the leader.
fn made_leader_exit(fault: &InjectionRecord, run: &RunFacts<'_>, reigns: &[Reign<'_>]) -> bool {
    exits_of(run, fault)
        .any(|exit| reign_at(reigns, exit.at.0).is_some_and(|reign| *reign.node == exit.node))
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
    let unchecked = if run.plan.lab_kind().is_simulated() {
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
        return LabelledRow::new("maybe lost", text).routine_if(true);
    };

    let is_undelivered = losses.excused > 0 && losses.updates == Updates::Enqueues;
    if losses.lost > 0 || is_undelivered {
        LabelledRow::new("maybe lost", describe_possible_losses(losses))
    } else if losses.excused > 0 || losses.unchecked > 0 {
        // A correct system usually has a few updates that no final read can confirm, which must not
        // read as a loss.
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
            format!("{updates} not checked, since {calls} may have overwritten {them}")
        }
        _ => format!("{updates} not checked, since {calls} may have removed {them}"),
    }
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
    pub fn restarts(&self) -> u64 {
        self.run.as_ref().map_or(0, restarts_of)
    }

    /// The doubts about a run's scenario that its violation raises, in sentences.
    pub fn warnings(&self) -> Vec<String> {
        let coverage = self.run.as_ref().map(|run| Coverage::measure(self, run));
        coverage.map_or_else(Vec::new, |coverage| coverage.warnings)
    }
}
