//! Lists the requirements for a pass (*proofs*) that follow from a plan, and says when each is met.

use testimony_engine::finding::{Finding, FindingKind, Symptom};
use testimony_engine::proof::{Blame, Proof, Unchecked};
use testimony_engine::{FaultKind, Recovery};

use super::{Evidence, Gap, ProofState, Reason};

/// Lists the requirements (*proofs*) that a run must meet to pass, such as verified faults and
/// recovery. Each applies only if the plan asks for it and the lab can check it.
pub(super) fn required_proofs(evidence: &Evidence<'_>) -> Vec<Proof> {
    let plan = evidence.plan;
    let settings = plan.keys();
    let rules = &settings.findings;
    let is_simulated = plan.lab_kind().is_simulated();
    let has_faults = plan.fault_kinds().next().is_some();
    let removes_members = plan
        .fault_kinds()
        .any(|kind| matches!(kind, FaultKind::Membership | FaultKind::ReplaceNode));
    let has_program = plan.workload_program().is_some();
    let has_probes = plan.script.as_ref().is_none_or(|script| script.probes);

    // A check is not required if the lab has recorded that it cannot make it.
    let observations = evidence.observations();
    let can_check = |check| observations.is_none_or(|seen| !seen.unchecked.contains(&check));

    let candidates = [
        (Proof::Recording, true),
        (Proof::History, plan.has_history()),
        (Proof::Calls, true),
        (Proof::Faults, has_faults),
        (Proof::Heals, has_faults),
        (Proof::Uptime, true),
        (Proof::Leaders, rules.two_leaders),
        (
            Proof::Invariants,
            is_simulated && settings.sim.audit && can_check(Unchecked::Invariants),
        ),
        // A simulated node that serves and has caught up has shown that it is a member.
        (Proof::Members, !is_simulated && removes_members),
        (Proof::Service, has_probes),
        (Proof::Keys, plan.has_final_reads()),
        (
            Proof::Replicas,
            rules.divergence && can_check(Unchecked::Replicas),
        ),
        (Proof::Agreement, !is_simulated && !rules.agree.is_empty()),
        (Proof::Logs, !is_simulated && !rules.log.is_empty()),
        (Proof::Assertions, !is_simulated && plan.reads_assertions()),
        (Proof::Workload, has_program),
        (Proof::Check, settings.own_test.check.is_some()),
    ];
    candidates
        .into_iter()
        .filter(|(_, is_required)| *is_required)
        .map(|(proof, _)| proof)
        .collect()
}

/// Checks that the run finished the step that tests the requirement `proof`, and returns the reason
/// against a pass if it did not. That reason is `Thin` if the run only tested too little, and
/// `Open` if something went wrong.
pub(super) fn gap_if_skipped(proof: Proof, evidence: &Evidence<'_>) -> Option<Gap> {
    // Without the lab's record of its final checks, no step is known to be skipped.
    let final_checks = evidence.ending?;
    let summary = evidence.summary;

    let was_checked = match proof {
        Proof::Recording
        | Proof::History
        | Proof::Calls
        | Proof::Faults
        | Proof::Heals
        | Proof::Uptime
        | Proof::Leaders
        | Proof::Invariants
        | Proof::Keys => summary.finished,
        Proof::Service if evidence.plan.workload_program().is_none() => {
            matches!(summary.recovery, Recovery::Recovered { .. })
        }
        _ => final_checks.seen.contains(&proof),
    };
    if was_checked {
        return None;
    }

    // A node that got no update to answer, and on which no call failed, has shown no symptom.
    let was_never_probed = proof == Proof::Service && summary.recovery == Recovery::NotAsked;
    let state = if summary.interrupted || was_never_probed {
        ProofState::Thin
    } else {
        ProofState::Open(Blame::Test)
    };
    Some(Gap {
        proof,
        state,
        reason: Reason::Unseen(proof),
    })
}

/// The requirement for a pass that a finding contradicts, as a crash contradicts uptime.
pub(super) fn contradicted_by(finding: &Finding) -> Proof {
    match (finding.kind, finding.symptom()) {
        (_, Some(Symptom::Outside)) => Proof::Members,
        (_, Some(Symptom::UnreadKey)) => Proof::Keys,
        (_, Some(Symptom::MessageLoop)) => Proof::Recording,
        (_, Some(Symptom::UnreadStatus)) => Proof::Agreement,
        (FindingKind::Crash | FindingKind::Panic, _) => Proof::Uptime,
        (FindingKind::TwoLeaders, _) => Proof::Leaders,
        (FindingKind::Divergence, _) => Proof::Replicas,
        (FindingKind::Stall, _) => Proof::Service,
        (FindingKind::Invariant, _) => Proof::Invariants,
        (FindingKind::Assertion, _) => Proof::Assertions,
        (FindingKind::Log, _) => Proof::Logs,
        (FindingKind::Workload, _) => Proof::Workload,
        (FindingKind::Check, _) => Proof::Check,
        _ => Proof::Recording,
    }
}
