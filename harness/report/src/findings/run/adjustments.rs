//! Says where a run has asked less than its plan does.

use std::time::Duration;

use testimony_engine::Nanos;
use testimony_engine::proof::Observations;

use crate::words::phrase::counted;
use crate::words::table::LabelledRow;

/// A label and a clause for each adjustment.
pub(super) fn remarks(seen: &Observations) -> Vec<LabelledRow> {
    let mut remarks = Vec::new();
    if let Some(load) = seen.lowered_load {
        let text = format!(
            "the cluster fell behind, so the run lowered its load at {}, and ended with {} at a \
             time; lower `rate`, or raise `call_timeout`",
            load.since,
            counted(load.calls_at_once.into(), "call")
        );
        remarks.push(LabelledRow::new("load", text));
    }
    if seen.spaced_out > 0 {
        let faults = counted(seen.spaced_out, "fault");
        remarks.push(LabelledRow::new(
            "spaced",
            format!("the run left out {faults}, to keep time between its excuses"),
        ));
    }

    let mut unwatched = Vec::new();
    if seen.progress_unwatched > Nanos::ZERO {
        let seconds = Duration::from(seen.progress_unwatched).as_secs_f64();
        unwatched.push(format!(
            "excuses and exits stopped the timer of `require_progress` for {seconds:.1} s"
        ));
    }
    if seen.under_unknown_effect > Nanos::ZERO {
        let seconds = Duration::from(seen.under_unknown_effect).as_secs_f64();
        unwatched.push(format!(
            "`require_progress` did not apply for {seconds:.1} s, under faults that may keep any \
             node from serving"
        ));
    }
    if seen.under_failed_heal > Nanos::ZERO {
        let seconds = Duration::from(seen.under_failed_heal).as_secs_f64();
        unwatched.push(format!(
            "a heal failed, and for {seconds:.1} s under its fault a stall could go unnoticed"
        ));
    }
    if !unwatched.is_empty() {
        remarks.push(LabelledRow::new("unwatched", unwatched.join("; ")));
    }
    remarks
}
