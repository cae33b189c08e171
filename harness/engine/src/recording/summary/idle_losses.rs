//! The rule for a run whose power losses have hit no files that the nodes were writing.

use super::{RunSummary, Shortcoming};

/// Rules out a pass if the run had no other fault. With others it counts by those, since a system
/// may keep nothing on disk by design.
pub(super) fn check(summary: &RunSummary) -> Option<Shortcoming> {
    let count = summary.idle_losses().count() as u64;
    let has_no_fault = summary.all_injections().verified == 0;
    (count > 0 && has_no_fault).then_some(Shortcoming::IdleLosses { count })
}

pub(super) fn describe(count: u64) -> String {
    let losses = match count {
        1 => "the power loss".to_owned(),
        _ => format!("the {count} power losses"),
    };
    format!(
        "nothing in `{{data}}` changed while the clients worked, so {losses} could lose nothing: \
         have the nodes keep their files in `{{data}}`, or choose other faults with `nemesis` if \
         they keep none"
    )
}
