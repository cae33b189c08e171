//! The rule of a tenth: a promise that was excused for nearly all of a run is not proven.

use std::time::Duration;

use testimony_engine::Nanos;
use testimony_engine::finding::{Excusable, Finding, excused_times};
use testimony_engine::proof::{Excuse, Proof};

use super::{Evidence, Gap, Reason, owed};

/// At least one of this many parts has to be left to judge.
const PARTS: u32 = 10;

/// The reasons against a pass if the scenario's excuses have left too little of the run to judge:
/// too few of its answers, or too little of its time.
pub(super) fn gaps(evidence: &Evidence<'_>, findings: &[Finding]) -> Vec<Gap> {
    let mut gaps = Vec::new();
    if let Some(excused) = evidence.excused
        && excused.judged < excused.results.div_ceil(PARTS.into())
    {
        gaps.push(Gap::thin(Proof::Calls, Reason::MostlyExcused));
    }

    // An excuse that no symptom has needed has hidden nothing.
    let mut excused_findings = findings
        .iter()
        .filter(|finding| finding.excuse == Some(Excuse::ExcusingFault));
    if let Some(finding) = excused_findings.find(|finding| is_mostly_excused(finding, evidence)) {
        gaps.push(Gap::thin(
            owed::contradicted_by(finding),
            Reason::MostlyUnwatched,
        ));
    }

    let unwatched = evidence
        .observations()
        .map_or(Nanos::ZERO, |seen| seen.progress_unwatched);
    let under_faults = evidence
        .summary
        .worked
        .saturating_sub(evidence.plan.warm_up);
    if leaves_too_little(unwatched.into(), under_faults) {
        gaps.push(Gap::thin(Proof::Service, Reason::ProgressUnwatched));
    }
    gaps
}

fn is_mostly_excused(finding: &Finding, evidence: &Evidence<'_>) -> bool {
    let Some(kind) = Excusable::for_nodes(finding.kind) else {
        return false;
    };
    let Some(end) = evidence.observations().and_then(|seen| seen.ended_at) else {
        return false;
    };

    let mut faults = Vec::new();
    for record in evidence.injections {
        faults.push(record.time(evidence.plan, evidence.ending));
    }
    let first_fault = faults.iter().map(|fault| fault.from).min().unwrap_or(end);

    let mut excused = Duration::ZERO;
    for time in excused_times(kind, &evidence.plan.keys().findings.excuses, &faults) {
        excused += time.end.min(end).since(time.start);
    }
    leaves_too_little(excused, end.since(first_fault))
}

fn leaves_too_little(unwatched: Duration, whole: Duration) -> bool {
    whole.saturating_sub(unwatched) < whole / PARTS
}
