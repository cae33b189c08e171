//! Finds the reasons why a run cannot pass although it shows no violation, such as too few calls or
//! an excused symptom.

use std::collections::BTreeMap;

use testimony_core::Warning;
use testimony_engine::finding::{Finding, Severity};
use testimony_engine::proof::{Blame, BreakOff, Excuse, FailoverRecord, Proof};
use testimony_engine::{Action, FaultKind, InjectionRecord, Plan, Shortcoming};

use super::{Evidence, Gap, ProofState, Reason, failed_calls, owed, unwatched};

type Rule = fn(&Evidence<'_>, &[Finding]) -> Vec<Gap>;

/// The rules in the order in which a report prints their reasons: causes before effects.
const RULES: &[Rule] = &[
    broken_off,
    unstarted_command,
    recording_differs,
    uninformative_history,
    unwatched::gaps,
    ineffective_faults,
    excused_symptoms,
    failed_calls::unlisted_statuses,
    shortcomings,
    failed_calls::gaps,
    missed_failover,
];

/// Applies all rules, and returns each reason why the run did not meet a requirement for a pass.
pub(super) fn find_all(evidence: &Evidence<'_>, findings: &[Finding]) -> Vec<Gap> {
    let mut gaps = Vec::from_iter(RULES.iter().flat_map(|rule| rule(evidence, findings)));
    // If the virtual lab behaved unlike Linux, it may have caused any symptom, so attribute all to
    // the lab.
    if evidence.lab_differed() {
        for gap in gaps.iter_mut().filter(|gap| gap.state != ProofState::Thin) {
            gap.state = ProofState::Open(Blame::Lab);
        }
    }
    gaps
}

/// The name of the fault, if commands or requests of the user's carry this action out.
pub fn own_fault_name(plan: &Plan, action: &Action) -> Option<String> {
    if let Some((name, ..)) = plan.declared_faults().of(action) {
        return Some(name.to_owned());
    }
    let is_own_removal = matches!(action, Action::Remove { .. }) && plan.system.is_some();
    is_own_removal.then(|| FaultKind::Membership.name().to_owned())
}

/// Rules out a pass if the run broke off, with one reason for each of the lab's remarks.
fn broken_off(evidence: &Evidence<'_>, _: &[Finding]) -> Vec<Gap> {
    let state = match evidence.broke_off {
        Some(BreakOff::EventLimit) => ProofState::Open(Blame::Unknown),
        Some(BreakOff::VirtualLab) => ProofState::Open(Blame::Lab),
        _ if evidence.was_cut_off() => ProofState::Thin,
        _ => ProofState::Open(Blame::Test),
    };
    let gap = |remark: &String| Gap {
        proof: Proof::Recording,
        state,
        reason: Reason::Remark(remark.clone()),
    };
    evidence.remarks.iter().map(gap).collect()
}

/// Rules out a pass if a command of the scenario could not be started. A misspelt command fails
/// like one that the cluster refused, but it does so in every run.
fn unstarted_command(evidence: &Evidence<'_>, _: &[Finding]) -> Vec<Gap> {
    let command = evidence.ending.and_then(|ending| ending.unstarted.clone());
    Vec::from_iter(command.map(|command| Gap {
        proof: Proof::Faults,
        state: ProofState::Open(Blame::Test),
        reason: Reason::Unstarted(command),
    }))
}

/// Rules out a pass if the history and the run's summary count different numbers of completed
/// operations. A history that was cut may lack the wrong answer.
fn recording_differs(evidence: &Evidence<'_>, _: &[Finding]) -> Vec<Gap> {
    let counted = evidence.summary.completed();
    let recorded = evidence.completed.unwrap_or(counted);
    if recorded == counted || !evidence.summary.finished || !evidence.plan.has_history() {
        return Vec::new();
    }
    vec![Gap {
        proof: Proof::Recording,
        state: ProofState::Open(Blame::Test),
        reason: Reason::CountDiffers { recorded, counted },
    }]
}

/// Rules out a pass if the history has tested too few updates, by the measure of `check`.
fn uninformative_history(evidence: &Evidence<'_>, _: &[Finding]) -> Vec<Gap> {
    let plan = evidence.plan;
    let has_program = plan.workload_program().is_some();
    // A crash may need no read, so shrunk and listed calls are judged by their shortcomings. Those
    // also have the better reason for a run that completed nothing.
    let is_measured = plan.has_history()
        && !plan.keys.shrunk
        && plan.script.is_none()
        && (has_program || evidence.summary.completed() > 0);

    let reason = if !is_measured {
        return Vec::new();
    } else if has_program && evidence.warnings.contains(&Warning::NoUpdateCompleted) {
        Reason::NoUpdate
    } else if !evidence.warnings.contains(&Warning::NothingTold) {
        return Vec::new();
    } else if evidence.has_transactions {
        Reason::NoWriteObserved
    } else {
        Reason::UpdatesUnread
    };
    vec![Gap::thin(Proof::Calls, reason)]
}

/// Rules out a pass if a user-defined fault was tried and never took effect, since its commands may
/// be wrong.
fn ineffective_faults(evidence: &Evidence<'_>, findings: &[Finding]) -> Vec<Gap> {
    // A fault fails on a node that has crashed, and is not to blame for that.
    if findings.iter().any(Finding::is_violation) {
        return Vec::new();
    }
    ineffective_own_faults(evidence.plan, evidence.injections)
}

/// One reason against a pass for each user-defined fault that none of `injections` brought into
/// effect.
pub(super) fn ineffective_own_faults(plan: &Plan, injections: &[InjectionRecord]) -> Vec<Gap> {
    // A hunt's chained triggers aim faults at cut-off nodes on purpose, where they may fail. So the
    // hunt as a whole has to show that the fault works, and this run does not.
    let mut triggers = plan.keys.triggers.iter();
    if triggers.any(|trigger| trigger.episode.is_some()) {
        return Vec::new();
    }
    let mut tries: BTreeMap<String, Vec<&InjectionRecord>> = BTreeMap::new();
    for record in injections {
        if let Some(name) = own_fault_name(plan, &record.action) {
            tries.entry(name).or_default().push(record);
        }
    }
    let mut gaps = Vec::new();
    for (name, records) in tries {
        if !records.iter().any(|record| record.verified) {
            let note = records[0].note.clone();
            gaps.push(Gap::thin(
                Proof::Faults,
                Reason::IneffectiveFault { name, note },
            ));
        }
    }
    gaps
}

/// Rules out a pass if faults took the leader away, and no other node led. A shrunk plan keeps only
/// what its bug needs, and a run that ended early may not have come that far.
fn missed_failover(evidence: &Evidence<'_>, findings: &[Finding]) -> Vec<Gap> {
    let keys = &evidence.plan.keys;
    let record = evidence.observations().and_then(|seen| seen.failover);
    let Some(FailoverRecord::Missed(longest)) = record else {
        return Vec::new();
    };
    let has_ended_early =
        evidence.summary.interrupted || findings.iter().any(Finding::is_violation);
    if keys.require_failover != Some(true) || keys.shrunk || has_ended_early {
        return Vec::new();
    }

    let reason = Reason::NoFailover {
        longest,
        was_awaited: keys.awaits_failover,
    };
    vec![Gap::thin(Proof::Faults, reason)]
}

/// One reason against a pass for each finding that is no violation, but marks the run as broken.
fn excused_symptoms(_: &Evidence<'_>, findings: &[Finding]) -> Vec<Gap> {
    let gap = |finding: &Finding| Gap {
        proof: owed::contradicted_by(finding),
        state: ProofState::Open(finding.excuse.map_or(Blame::Test, Excuse::blame)),
        reason: Reason::InconclusiveFinding(Box::new(finding.clone())),
    };
    let is_open = |finding: &&Finding| finding.severity == Severity::Broken;
    findings.iter().filter(is_open).map(gap).collect()
}

/// Turns each shortcoming in the run's summary, such as too few calls or a failed heal, into a
/// reason against a pass.
fn shortcomings(evidence: &Evidence<'_>, findings: &[Finding]) -> Vec<Gap> {
    let plan = evidence.plan;
    // The shrinker leaves only the calls that the bug needs, and a correct system may refuse them.
    let allows_few_calls = plan.keys.shrunk
        && (evidence.summary.completed() > 0 || findings.iter().any(Finding::is_violation));

    let mut gaps = Vec::new();
    for shortcoming in evidence.summary.shortcomings_of(plan) {
        let gap = Gap {
            proof: unmet_requirement(&shortcoming, evidence),
            state: requirement_state(&shortcoming, evidence),
            reason: reason_to_report(shortcoming, evidence),
        };
        let is_too_few_calls = gap.proof == Proof::Calls && gap.state == ProofState::Thin;
        if is_too_few_calls && allows_few_calls {
            continue;
        }
        gaps.push(gap);
    }
    gaps
}

/// Returns the requirement for a pass that `shortcoming` leaves unmet.
fn unmet_requirement(shortcoming: &Shortcoming, evidence: &Evidence<'_>) -> Proof {
    match shortcoming {
        Shortcoming::FewCompleted { .. }
        | Shortcoming::FewListedCompleted { .. }
        | Shortcoming::FewCommitted { .. }
        | Shortcoming::FunctionMissing { .. }
        | Shortcoming::NoCasSwapped { .. }
        | Shortcoming::NothingDuringFaults
        | Shortcoming::NothingCompleted { .. }
        | Shortcoming::Misread { .. } => Proof::Calls,
        Shortcoming::NoFaultTookEffect { .. }
        | Shortcoming::FewFaultsTookEffect { .. }
        | Shortcoming::IdleCuts { .. }
        | Shortcoming::IdleLosses { .. }
        | Shortcoming::FaultsOutOfTime { .. } => Proof::Faults,
        Shortcoming::Interrupted { .. } | Shortcoming::Unfinished => Proof::Recording,
        Shortcoming::HealFailed { .. } if evidence.was_cut_off() => Proof::Recording,
        Shortcoming::HealFailed { .. } => Proof::Heals,
        Shortcoming::NotRecovered { .. } => Proof::Service,
        Shortcoming::FinalReadsMissing { .. } => Proof::Keys,
    }
}

/// Returns `Thin` if `shortcoming` means that the run only tested too little, and `Open` if
/// something went wrong that could hide a bug.
fn requirement_state(shortcoming: &Shortcoming, evidence: &Evidence<'_>) -> ProofState {
    let was_cut_off = evidence.was_cut_off();
    match shortcoming {
        Shortcoming::FewCompleted { .. }
        | Shortcoming::FewListedCompleted { .. }
        | Shortcoming::FewCommitted { .. }
        | Shortcoming::FunctionMissing { .. }
        | Shortcoming::NoCasSwapped { .. }
        | Shortcoming::NothingDuringFaults
        | Shortcoming::NoFaultTookEffect { .. }
        | Shortcoming::FewFaultsTookEffect { .. }
        | Shortcoming::IdleCuts { .. }
        | Shortcoming::IdleLosses { .. }
        | Shortcoming::FaultsOutOfTime { .. }
        | Shortcoming::Interrupted { .. } => ProofState::Thin,

        // A run that was stopped from outside had no chance to finish these steps.
        Shortcoming::Unfinished | Shortcoming::HealFailed { .. } if was_cut_off => ProofState::Thin,
        Shortcoming::FinalReadsMissing { .. } if was_cut_off && !is_read_refused(evidence) => {
            ProofState::Thin
        }

        Shortcoming::Unfinished
        | Shortcoming::NothingCompleted { .. }
        | Shortcoming::Misread { .. }
        | Shortcoming::HealFailed { .. }
        | Shortcoming::NotRecovered { .. } => ProofState::Open(Blame::Test),
        Shortcoming::FinalReadsMissing { .. } => ProofState::Open(blame_for_unread_keys(evidence)),
    }
}

/// Chooses how to report `shortcoming`. An overloaded cluster needs other advice than one that got
/// too few calls.
fn reason_to_report(shortcoming: Shortcoming, evidence: &Evidence<'_>) -> Reason {
    let is_overloaded = evidence
        .observations()
        .is_some_and(|seen| seen.lowered_load.is_some());
    match shortcoming {
        Shortcoming::FewCompleted { completed, needed } if is_overloaded => {
            Reason::TooSlow { completed, needed }
        }
        other => Reason::Shortcoming(other),
    }
}

/// The suspected cause of missing final reads. A node may rightly refuse to read data that a fault
/// has damaged, and a busy machine does not explain an error that came at once.
fn blame_for_unread_keys(evidence: &Evidence<'_>) -> Blame {
    let seen = evidence.observations();
    let has_silent_service = seen.is_some_and(|seen| seen.has_silent_service);
    if evidence.was_starved() && !is_read_refused(evidence) {
        Blame::Machine
    } else if !evidence.plan.keys.findings.stall
        || evidence.has_damaged_data()
        || has_silent_service
    {
        Blame::Test
    } else {
        Blame::Unknown
    }
}

fn is_read_refused(evidence: &Evidence<'_>) -> bool {
    evidence
        .observations()
        .is_some_and(|seen| seen.is_read_refused)
}
