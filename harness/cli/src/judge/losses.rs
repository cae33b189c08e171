//! Decides whether a run shows that updates are lost, and not only that a node was behind.

use std::ops::Range;

use testimony_checker::promises::losses::{Setting, lost_in_restart};
use testimony_engine::{Action, InjectionRecord, RunSummary};
use testimony_history::{Event, Kind, Process};

use crate::judge::checked::Checked;

/// Counts the updates that are lost at the end of the run, or those lost in the restart before the
/// wrong answer if they are more. The recording must hold the events of the nemesis, and the last
/// call.
pub(super) fn count(checked: &mut Checked, summary: &RunSummary, faults: &[InjectionRecord]) {
    // The report already says that losses were excused, and a count of none would contradict that.
    if checked.excused.is_some() {
        return;
    }
    let has_final_reads = summary.final_reads.completed > 0;
    if has_final_reads || calls_after_the_last_heal(&checked.file.recording.events) {
        checked.count_losses(has_final_reads);
    }
    let Checked { file, judged, .. } = checked;
    let found = judged.judgement.verdict.counterexample();
    let operations = found.iter().flat_map(|found| found.operations.operations());
    let answered = operations.filter_map(|operation| operation.end?.time).max();
    let Some(calm) = answered.and_then(|time| calm_after_a_kill(faults, time)) else {
        return;
    };
    let mut setting = Setting::default();
    setting.initial = file.initial.as_ref();
    let at_the_end = judged
        .detail
        .losses
        .as_ref()
        .map_or(0, |losses| losses.lost);
    let losses = lost_in_restart(&file.history, setting, &calm);
    if let Some(losses) =
        losses.filter(|losses| losses.lost > at_the_end && file.promise().is_none())
    {
        judged.detail.losses = Some(losses);
    }
}

/// Whether a client called after the last heal. Before it, a stale answer may come from a
/// partitioned node, and shows no loss.
fn calls_after_the_last_heal(events: &[Event]) -> bool {
    let is_client = |event: &Event| matches!(event.process, Process::Client(_));
    let is_call = |event: &Event| is_client(event) && event.kind == Kind::Invoke;
    events.iter().rposition(is_call) > events.iter().rposition(|event| !is_client(event))
}

/// The time from the last kill before `answered` until a fault of another kind is in effect.
fn calm_after_a_kill(faults: &[InjectionRecord], answered: u64) -> Option<Range<u64>> {
    let kills = faults.iter().filter(|fault| fault.action.restarts());
    let kills = kills.filter_map(|kill| Some(kill.started_at?.0));
    let start = kills.filter(|time| *time < answered).max()?;
    let is_later = |fault: &&InjectionRecord| fault.ended_at.is_none_or(|end| end.0 > start);
    let others = faults.iter().filter(is_later);
    let others = others
        .filter(|fault| !fault.action.restarts() && !matches!(fault.action, Action::Reset { .. }));
    let end = others.map(|fault| fault.requested_at.0).min();
    Some(start..end.unwrap_or(u64::MAX))
}
