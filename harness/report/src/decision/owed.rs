//! Lists the requirements for a pass (*proofs*) that follow from a plan, and says when each is met.

use testimony_engine::finding::{Finding, FindingKind, Symptom};
use testimony_engine::proof::{Blame, Proof, Unchecked};
use testimony_engine::{FaultKind, Recovery};

use super::{Evidence, Gap, ProofState, Reason};

/// Lists what a test run must prove in order to pass, such as "the faults took effect" and "the
/// replicas agree". A few proofs are always required, and the rest depend on the run's plan.
pub(super) fn required_proofs(evidence: &Evidence<'_>) -> Vec<Proof> {
    let plan = evidence.plan;
    let settings = &plan.keys;
    let enabled_checks = &settings.findings;

    let injects_faults = plan.fault_kinds().next().is_some();
    // A run tests that the nodes serve again after the faults, unless its script leaves that out.
    let probes_recovery = plan.script.as_ref().is_none_or(|script| script.probes);
    let compares_replicas = enabled_checks.divergence && can_compare_replicas(evidence);
    let has_user_check_program = settings.own_test.check.is_some();

    // These checks read the output of real programs, which a simulation does not run.
    let is_real = !plan.lab_kind().is_simulated();
    let checks_agreement = is_real && !enabled_checks.agree.is_empty();
    let searches_logs = is_real && !enabled_checks.log.is_empty();
    let reads_assertions = is_real && plan.reads_assertions();

    // Each row pairs a proof with whether it is required.
    let proofs = [
        (Proof::Recording, true),
        (Proof::History, plan.has_history()),
        // Enough client calls completed.
        (Proof::Calls, true),
        (Proof::Faults, injects_faults),
        (Proof::Heals, injects_faults),
        (Proof::Uptime, true),
        (Proof::Leaders, enabled_checks.two_leaders),
        (Proof::Invariants, needs_invariant_check(evidence)),
        (Proof::Members, needs_membership_check(evidence)),
        // The cluster served whenever it had to.
        (Proof::Service, probes_recovery),
        // Every key was read at the end.
        (Proof::Keys, plan.has_final_reads()),
        (Proof::Replicas, compares_replicas),
        (Proof::Agreement, checks_agreement),
        (Proof::Logs, searches_logs),
        (Proof::Assertions, reads_assertions),
        (Proof::Workload, plan.workload_program().is_some()),
        (Proof::Check, has_user_check_program),
    ];
    proofs
        .into_iter()
        .filter(|(_, is_required)| *is_required)
        .map(|(proof, _)| proof)
        .collect()
}

/// Whether the lab can compare the nodes' replicas.
fn can_compare_replicas(evidence: &Evidence<'_>) -> bool {
    can_check(evidence, &Unchecked::Replicas)
}

/// Whether `check` is possible. It is, unless the lab has recorded that it cannot make it.
pub(super) fn can_check(evidence: &Evidence<'_>, check: &Unchecked) -> bool {
    evidence
        .observations()
        .is_none_or(|seen| !seen.unchecked.contains(check))
}

/// Whether the run is a simulation that has to audit its protocol's invariants.
fn needs_invariant_check(evidence: &Evidence<'_>) -> bool {
    let plan = evidence.plan;
    plan.lab_kind().is_simulated()
        && plan.keys.sim.audit
        && can_check(evidence, &Unchecked::Invariants)
}

/// Whether the run has to show that the nodes which its faults removed are members again.
fn needs_membership_check(evidence: &Evidence<'_>) -> bool {
    let plan = evidence.plan;
    let removes_members = plan
        .fault_kinds()
        .any(|kind| matches!(kind, FaultKind::Membership | FaultKind::ReplaceNode));
    // A simulated node that serves and has caught up has shown that it is a member.
    removes_members && !plan.lab_kind().is_simulated()
}

/// Returns a reason against a pass if the run skipped the check of the requirement `proof`. Its
/// state is `Thin` if the run only tested too little, and `Open` if something went wrong.
pub(super) fn gap_if_skipped(proof: Proof, evidence: &Evidence<'_>) -> Option<Gap> {
    if was_checked(proof, evidence) {
        return None;
    }

    // A node that got no update to answer, and on which no call failed, has shown no symptom.
    let summary = evidence.summary;
    let was_never_probed = proof == Proof::Service && summary.recovery == Recovery::NotAsked;
    let state = if summary.interrupted || was_never_probed {
        ProofState::Thin
    } else {
        ProofState::Open(Blame::Test)
    };
    Some(Gap {
        proof,
        state,
        reason: Reason::SkippedCheck(proof),
    })
}

/// Whether the run finished the step that checks the requirement `proof`.
fn was_checked(proof: Proof, evidence: &Evidence<'_>) -> bool {
    let Some(final_checks) = evidence.ending else {
        // Without the lab's record of its final checks, no step is known to be skipped.
        return true;
    };
    match proof {
        Proof::Recording
        | Proof::History
        | Proof::Calls
        | Proof::Faults
        | Proof::Heals
        | Proof::Uptime
        | Proof::Leaders
        | Proof::Invariants
        | Proof::Keys => evidence.summary.finished,
        Proof::Service if evidence.plan.workload_program().is_none() => {
            matches!(evidence.summary.recovery, Recovery::Recovered { .. })
        }
        _ => final_checks.seen.contains(&proof),
    }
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
