//! The rule of a tenth: a promise that was excused for nearly all of a run is not proven.

use std::time::Duration;

use testimony_engine::Nanos;
use testimony_engine::finding::{Excusable, Finding, excused_times};
use testimony_engine::proof::{Excuse, Proof};

use super::{Evidence, Gap, Reason, owed};

/// At least one of this many parts has to be left to judge.
const JUDGED_ONE_IN: u32 = 10;

/// Returns the reasons against a pass if less than a tenth of the run was left to judge. A scenario
/// may *excuse* wrong answers and other symptoms around certain faults, and a run that was excused
/// nearly throughout has tested nothing.
pub(super) fn gaps(evidence: &Evidence<'_>, findings: &[Finding]) -> Vec<Gap> {
    let mut gaps = Vec::new();

    // Too few answers were judged.
    if let Some(excused) = evidence.excused
        && excused.judged < excused.results.div_ceil(JUDGED_ONE_IN.into())
    {
        gaps.push(Gap::thin(Proof::Calls, Reason::MostlyExcused));
    }

    // A symptom occurred, and its kind was excused for most of the time.
    let mut excused_findings = findings
        .iter()
        .filter(|finding| finding.excuse == Some(Excuse::ExcusingFault));
    if let Some(finding) = excused_findings.find(|finding| is_mostly_excused(finding, evidence)) {
        gaps.push(Gap::thin(
            owed::contradicted_by(finding),
            Reason::MostlyUnwatched,
        ));
    }

    // The check of progress was suspended for most of the time.
    let time_suspended = evidence
        .observations()
        .map_or(Nanos::ZERO, |seen| seen.progress_unwatched);
    let time_under_faults = evidence
        .summary
        .worked
        .saturating_sub(evidence.plan.warm_up);
    if leaves_too_little(time_suspended.into(), time_under_faults) {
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
    whole.saturating_sub(unwatched) < whole / JUDGED_ONE_IN
}
