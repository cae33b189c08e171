//! Finds the requirements for a pass that a failed run would miss even without its violations.
//!
//! A violation leaves many requirements unmet: after a crash, heals fail and keys stay unread. A
//! fixed system would meet those, so only problems from before the violation count.

use std::collections::{BTreeMap, BTreeSet};

use testimony_engine::Plan;
use testimony_engine::finding::{Finding, FindingKind};
use testimony_engine::proof::{Blame, Proof};

use super::{Evidence, ProofState, gaps};

/// The requirements for a pass that this run misses because of its plan, and not because of a
/// violation.
pub(super) fn proofs(
    evidence: &Evidence<'_>,
    findings: &[Finding],
    states: &BTreeMap<Proof, ProofState>,
) -> BTreeSet<Proof> {
    let violations = findings.iter().filter(|finding| finding.is_violation());
    let first = violations.min_by_key(|finding| finding.time);
    let mut missed = BTreeSet::new();
    // A run in real time is interrupted at its first wrong answer.
    let is_whole = first.is_none() && !evidence.summary.interrupted;
    for (proof, state) in states {
        let is_fault_of_plan = matches!(state, ProofState::Thin | ProofState::Open(Blame::Test));
        if is_fault_of_plan && (is_whole || (first.is_none() && *proof == Proof::Faults)) {
            missed.insert(*proof);
        }
    }
    if first.is_some_and(|first| lacks_faults_before(first, evidence)) {
        missed.insert(Proof::Faults);
    }
    // A workload program that is slow to start may complete no call. The lab's own clients go on
    // until the nodes serve.
    if counts_calls_of_program(evidence.plan) && evidence.summary.completed() == 0 {
        missed.insert(Proof::Calls);
    }
    missed
}

/// Whether too many of the faults have failed that were tried before this finding.
fn lacks_faults_before(finding: &Finding, evidence: &Evidence<'_>) -> bool {
    let mut tries = evidence.injections.to_vec();
    if let Some(seen) = evidence.observations() {
        tries.retain(|record| !seen.absences.contains(&record.injection));
    }
    for idle in evidence.summary.idle_faults() {
        tries.retain(|record| record.injection != idle.injection);
    }
    // A finding about the whole run, such as a low availability, has no time.
    if finding.time.0 > 0 {
        tries.retain(|record| record.requested_at <= finding.time);
    }
    tries.sort_by_key(|record| record.requested_at);
    // A fault's request fails if it crashes its node, so count that last try as effective.
    if let Some(last) = tries.last_mut()
        && finding.kind == FindingKind::Crash
        && finding.time <= last.requested_at + evidence.plan.verify_timeout
    {
        last.verified = true;
    }
    let verified = tries.iter().filter(|record| record.verified).count();
    verified * 2 < tries.len() || !gaps::ineffective_own_faults(evidence.plan, &tries).is_empty()
}

fn counts_calls_of_program(plan: &Plan) -> bool {
    let program = plan.workload_program();
    program.is_some_and(|program| program.completed.is_some() || plan.has_history())
}
