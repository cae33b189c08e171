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
            "calls timed out under no fault, so the run lowered its load at {}, and ended with {} \
             at a time; lower `rate`, or raise `call_timeout`",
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
    if seen.progress_unwatched > Nanos::ZERO {
        let seconds = Duration::from(seen.progress_unwatched).as_secs_f64();
        let text =
            format!("excuses and exits stopped the timer of `require_progress` for {seconds:.1} s");
        remarks.push(LabelledRow::new("unwatched", text));
    }
    remarks
}
