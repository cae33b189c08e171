//! The rule of a tenth: a promise that was excused for nearly all of a run is not proven.

use std::time::Duration;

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
    if were_too_few_answers_judged(evidence) {
        gaps.push(Gap::thin(Proof::Calls, Reason::TooFewResultsJudged));
    }
    if let Some(symptom) = find_mostly_excused_symptom(evidence, findings) {
        let requirement = owed::contradicted_by(symptom);
        gaps.push(Gap::thin(requirement, Reason::TooLittleTimeJudged));
    }
    if was_progress_check_mostly_suspended(evidence) {
        gaps.push(Gap::thin(Proof::Service, Reason::ProgressUnwatched));
    }
    gaps
}

/// Whether the scenario's excuses left less than a tenth of the answers to judge.
fn were_too_few_answers_judged(evidence: &Evidence<'_>) -> bool {
    evidence
        .excused
        .is_some_and(|answers| answers.judged < answers.results.div_ceil(JUDGED_ONE_IN.into()))
}

/// Finds a symptom that occurred, and whose kind was excused for nearly all of the time.
fn find_mostly_excused_symptom<'a>(
    evidence: &Evidence<'_>,
    findings: &'a [Finding],
) -> Option<&'a Finding> {
    findings
        .iter()
        .filter(|finding| finding.excuse == Some(Excuse::ExcusingFault))
        .find(|finding| is_mostly_excused(finding, evidence))
}

/// Whether progress was checked for less than a tenth of the time under faults.
fn was_progress_check_mostly_suspended(evidence: &Evidence<'_>) -> bool {
    let Some(seen) = evidence.observations() else {
        return false;
    };
    let mut time_suspended = Duration::from(seen.progress_unwatched);
    if evidence.plan.keys.require_progress.is_some() {
        time_suspended += Duration::from(seen.under_failed_heal);
    }

    let time_under_faults = evidence
        .summary
        .worked
        .saturating_sub(evidence.plan.warm_up);
    leaves_too_little(time_suspended, time_under_faults)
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
    for time in excused_times(kind, &evidence.plan.keys.findings.excuses, &faults) {
        excused += time.end.min(end).since(time.start);
    }
    leaves_too_little(excused, end.since(first_fault))
}

fn leaves_too_little(unwatched: Duration, whole: Duration) -> bool {
    whole.saturating_sub(unwatched) < whole / JUDGED_ONE_IN
}
