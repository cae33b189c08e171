//! Lists the requirements for a pass (*proofs*) that follow from a plan, and says when each is met.

use testimony_engine::finding::{Finding, FindingKind, Symptom};
use testimony_engine::proof::{Blame, Proof, Unchecked};
use testimony_engine::{FaultKind, Recovery};

use super::{Evidence, Gap, ProofState, Reason};

/// The requirements that a run must meet to pass, such as verified faults and recovery. They follow
/// from its plan, and from what its nodes show.
pub(super) fn by(evidence: &Evidence<'_>) -> Vec<Proof> {
    let plan = evidence.plan;
    let keys = plan.keys();
    let rules = &keys.findings;
    let is_simulated = plan.lab_kind().is_simulated();
    let has_faults = plan.fault_kinds().next().is_some();
    let removes_members = plan
        .fault_kinds()
        .any(|kind| matches!(kind, FaultKind::Membership | FaultKind::ReplaceNode));
    let has_program = plan.workload_program().is_some();
    let has_probes = plan.script.as_ref().is_none_or(|script| script.probes);

    // A run does not owe a check if the lab has recorded that it cannot make it.
    let observations = evidence.observations();
    let can_check = |check| observations.is_none_or(|seen| !seen.unchecked.contains(&check));

    let all = [
        (Proof::Recording, true),
        (Proof::History, plan.has_history()),
        (Proof::Calls, true),
        (Proof::Faults, has_faults),
        (Proof::Heals, has_faults),
        (Proof::Uptime, true),
        (Proof::Leaders, rules.two_leaders),
        (
            Proof::Invariants,
            is_simulated && keys.sim.audit && can_check(Unchecked::Invariants),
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
        (Proof::Check, keys.own_test.check.is_some()),
    ];
    all.into_iter()
        .filter(|(_, is_owed)| *is_owed)
        .map(|(proof, _)| proof)
        .collect()
}

/// The reason against a pass if the run did not finish the step that checks the requirement
/// `proof`.
pub(super) fn gap_in(proof: Proof, evidence: &Evidence<'_>) -> Option<Gap> {
    let ending = evidence.ending?;
    let summary = evidence.summary;

    let is_seen = match proof {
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
        _ => ending.seen.contains(&proof),
    };
    if is_seen {
        return None;
    }

    // A node that got no update to answer, and on which no call failed, has shown no symptom.
    let is_unasked = proof == Proof::Service && summary.recovery == Recovery::NotAsked;
    let state = if summary.interrupted || is_unasked {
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
