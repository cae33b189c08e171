//! The rules that make a finding from what only the whole run shows, or change the weight of one.

use testimony_core::{Event, Kind};
use testimony_engine::finding::{Finding, FindingKind, Severity, Symptom};
use testimony_engine::proof::{Blame, Excuse};
use testimony_engine::{Nanos, NodeName, Shortcoming};

use super::{Evidence, Gap, ProofState, Reason};
use crate::blame::power;
use crate::words::phrase::{count, counted};

/// The rules in their order. A later one sees the work of the earlier ones.
const RULES: [fn(&Evidence<'_>, &mut Vec<Finding>); 8] = [
    reject_impossible_excuses,
    crash_of_a_spinning_node,
    low_availability,
    excuse_if_lab_differed,
    excuse_after_refused_call,
    excuse_starved_waits,
    no_start_after_power_loss,
    excused_answers,
];
const SECOND: u64 = 1_000_000_000;

/// The lab's findings, with all rules applied.
pub(super) fn apply_rules(evidence: &Evidence<'_>) -> Vec<Finding> {
    let mut findings = evidence.findings.to_vec();
    for rule in RULES {
        rule(evidence, &mut findings);
    }
    findings
}

/// Appends to a finding's text why it is excused, if it is.
pub(super) fn in_words(mut finding: Finding) -> Finding {
    if let Some(excuse) = finding.excuse {
        finding.text = format!("{} {excuse}", finding.text);
    }
    finding
}

/// A watcher only names the circumstance of a symptom. That is no excuse unless it can cause it.
fn reject_impossible_excuses(_: &Evidence<'_>, findings: &mut Vec<Finding>) {
    for finding in findings {
        if finding
            .excuse
            .is_some_and(|excuse| !excuse.explains(finding.sign()))
        {
            finding.excuse = None;
            finding.severity = Severity::Violation;
        }
    }
}

/// Turns a node's finding into a crash if the node then spun and served no more calls. A node whose
/// thread has died may use up the virtual lab's time before the monitor sees that it never serves
/// again.
fn crash_of_a_spinning_node(evidence: &Evidence<'_>, findings: &mut Vec<Finding>) {
    let Some(node) = evidence.spinning else {
        return;
    };
    for finding in findings {
        if finding.nodes.contains(node)
            && finding.excuse.is_none()
            && has_not_served(evidence.events, node, finding.time)
            && let Some(crash) = finding.as_crash()
        {
            *finding = crash;
        }
    }
}

/// Whether the run went on for a second or more after `since`, and the node completed no call in
/// that time. The lab reads a log up to 0.1 s late, so an answer in flight precedes `since`.
fn has_not_served(events: &[Event], node: &NodeName, since: Nanos) -> bool {
    let is_later = |event: &&Event| event.time > Some(since.0);
    let is_served =
        |event: &Event| event.kind == Kind::Ok && event.node.as_deref() == Some(node.as_str());
    let end = events.last().and_then(|event| event.time);
    end >= Some(since.0 + SECOND) && !events.iter().rev().take_while(is_later).any(is_served)
}

/// Adds a stall if fewer calls completed than the plan requires.
fn low_availability(evidence: &Evidence<'_>, findings: &mut Vec<Finding>) {
    let Some(required) = evidence.plan.keys.require_availability else {
        return;
    };
    let completed = evidence.summary.completed();
    let invoked = evidence.summary.invoked();
    if evidence.summary.finished && (completed as f64) < required * invoked as f64 {
        let text = format!(
            "Only {completed} of {} completed, but the run requires {}% of them.",
            counted(invoked, "call"),
            (required * 1e6).round() / 1e4
        );
        let finding = Finding::new(FindingKind::Stall, Nanos::ZERO, Vec::new(), text);
        findings.push(finding.showing(Symptom::LowAvailability));
    }
}

/// Excuses crashes, panics and stalls if the virtual lab did not behave like Linux, where even a
/// correct program may crash or hang.
fn excuse_if_lab_differed(evidence: &Evidence<'_>, findings: &mut Vec<Finding>) {
    if !evidence.lab_differed() {
        return;
    }
    for finding in findings {
        if Excuse::LabDiffered.explains(finding.sign()) && finding.is_violation() {
            *finding = finding.clone().with_excuse(Excuse::LabDiffered);
        }
    }
}

/// Excuses crashes, panics and stalls after the lab has refused a system call. Many programs only
/// try such a call when they start. If the cluster then worked until the first fault, it evidently
/// does without it.
fn excuse_after_refused_call(evidence: &Evidence<'_>, findings: &mut Vec<Finding>) {
    let Some(seen) = evidence.observations() else {
        return;
    };
    let Some(refused_at) = seen.refused_calls.values().max() else {
        return;
    };
    let faults = evidence.injections.iter();
    let first_fault = faults.map(|fault| fault.requested_at).min();
    for finding in findings {
        let has_coped = evidence.summary.completed() > 0
            && first_fault.is_some_and(|fault| *refused_at < fault && fault < finding.time);
        if !has_coped && Excuse::RefusedCall.explains(finding.sign()) && finding.is_violation() {
            *finding = finding.clone().with_excuse(Excuse::RefusedCall);
        }
    }
}

/// Attributes a timed-out wait to the machine if that was overloaded, since the program may only
/// have been slow.
fn excuse_starved_waits(evidence: &Evidence<'_>, findings: &mut Vec<Finding>) {
    for finding in findings {
        if evidence.was_starved() && finding.excuse.is_some_and(Excuse::is_of_a_wait) {
            finding.excuse = Some(Excuse::Starved);
        }
    }
}

/// If the lab's two trials show that a node does not start after a power loss, that finding
/// replaces the run's crashes and stalls, which follow from it.
fn no_start_after_power_loss(evidence: &Evidence<'_>, findings: &mut Vec<Finding>) {
    let Some(text) = power::unavailable(evidence.failed_restarts, evidence.outages) else {
        return;
    };
    let failed = evidence.failed_restarts.iter();
    let nodes = failed.map(|restart| restart.node.clone()).collect();
    let time = evidence.outages.last().map_or(Nanos::ZERO, |last| last.at);
    findings.retain(|finding| !matches!(finding.kind, FindingKind::Crash | FindingKind::Stall));
    let finding = Finding::new(FindingKind::Stall, time, nodes, text);
    findings.insert(0, finding.showing(Symptom::NoStart));
}

/// Warns that the history passes only without what the scenario excuses.
fn excused_answers(evidence: &Evidence<'_>, findings: &mut Vec<Finding>) {
    let Some(excused) = evidence.excused else {
        return;
    };
    let text = format!(
        "The scenario's excuses left {} of {} after the first fault to judge. Without them, the \
         history {}.",
        count(excused.judged),
        counted(excused.results, "result"),
        match &excused.first {
            Some(first) => format!("is not linearizable: {}", first.trim_end_matches('.')),
            None => "is undecided".to_owned(),
        }
    );
    let finding = Finding::new(FindingKind::History, Nanos::ZERO, Vec::new(), text);
    findings.push(finding.with_excuse(Excuse::ExcusingFault));
}

/// Turns an unexplained symptom into a violation if an earlier run of the same plan showed it too,
/// since it is then unlikely to be an accident. The symptom leaves `gaps`, the reasons against a
/// pass, and joins the violations at the front of `findings`.
pub(super) fn escalate_recurring_symptom(
    evidence: &Evidence<'_>,
    findings: &mut Vec<Finding>,
    gaps: &mut Vec<Gap>,
) {
    let Some(index) = find_recurring_symptom(evidence, gaps) else {
        return;
    };
    let symptom = gaps.remove(index).reason;

    // Remove the excused version of the finding, so that it is not reported twice.
    if let Reason::InconclusiveFinding(excused) = &symptom {
        findings.retain(|finding| *finding != **excused);
    }

    let mut finding = finding_for_symptom(symptom, evidence);
    mark_as_recurring_violation(&mut finding);
    let after_violations = findings.partition_point(Finding::is_violation);
    findings.insert(after_violations, finding);
}

/// Returns the index of the run's first symptom, if an earlier run showed it too and neither the
/// machine, the lab nor the test caused it. Later symptoms mostly follow from the first.
fn find_recurring_symptom(evidence: &Evidence<'_>, gaps: &[Gap]) -> Option<usize> {
    let index = gaps
        .iter()
        .position(|gap| matches!(gap.state, ProofState::Open(_)))?;
    let gap = &gaps[index];

    // The plan of a repeated run names the proofs that the earlier run left open.
    let has_recurred = evidence.plan.keys.findings.recurred.contains(&gap.proof);
    let is_cause_unknown = gap.state == ProofState::Open(Blame::Unknown);
    if has_recurred && is_cause_unknown && !evidence.summary.interrupted {
        Some(index)
    } else {
        None
    }
}

/// Converts a symptom of unknown cause into a finding.
fn finding_for_symptom(symptom: Reason, evidence: &Evidence<'_>) -> Finding {
    let last_time = evidence.events.last().and_then(|event| event.time);
    let run_end = Nanos(last_time.unwrap_or(0));
    let mut stall = match symptom {
        Reason::InconclusiveFinding(finding) => return *finding,
        Reason::Shortcoming(Shortcoming::FinalReadsMissing { keys, missing }) => {
            unread_keys_finding(keys, &missing, run_end)
        }
        // The only other gap of unknown cause is a simulation that reached its limit of events.
        _ => message_loop_finding(evidence, run_end),
    };
    if let Some(ending) = evidence.ending {
        stall.states.clone_from(&ending.states);
    }
    stall
}

/// Makes `finding` a violation without an excuse, and tells the user why.
fn mark_as_recurring_violation(finding: &mut Finding) {
    finding.severity = Severity::Violation;
    finding.text += " That is a finding, because an earlier run of this plan showed it too.";
    let former_excuse = finding.excuse.take();
    if former_excuse == Some(Excuse::UnlistedExit) {
        finding.text += " A mistake in that program which only faults reach looks the same, so \
                         read its output first.";
    }
}

fn unread_keys_finding(keys: u64, missing: &[String], end: Nanos) -> Finding {
    let text = format!(
        "{} of {} could not be read after the last heal, the first of them {}.",
        missing.len(),
        counted(keys, "key"),
        missing.first().map_or("", String::as_str)
    );
    Finding::new(FindingKind::Stall, end, Vec::new(), text).showing(Symptom::UnreadKey)
}

fn message_loop_finding(evidence: &Evidence<'_>, end: Nanos) -> Finding {
    let text = "The simulation used up its events, as it does in a loop of messages.";
    let mut finding = Finding::new(FindingKind::Stall, end, Vec::new(), text.to_owned())
        .showing(Symptom::MessageLoop);
    // In its remarks, the simulator names the busiest links and kinds of messages.
    finding.lines = evidence.remarks.to_vec();
    finding
}
