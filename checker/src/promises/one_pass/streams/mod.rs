//! Streams: each message stays at one offset, and polls return the messages in order.
//!
//! The rules are those of Jepsen's `kafka` workload without transactions. Offsets may have gaps, so
//! a poll has skipped a message only if a send or another poll shows that message at its offset.

mod consumers;
mod contents;
mod ends;
mod moves;
mod polls;

use super::census::{ACKNOWLEDGED, EXCUSED, LOST, NEVER_SENT};
use super::inspection::Inspection;
use crate::spec::verdict::Reason;
use contents::StreamContents;

const DUPLICATED: &str = "duplicated";
const CONFLICTING: &str = "at the offset of another";
const ABORTED: &str = "polled although their send failed";
const SKIPPED: &str = "skips";
const BACKWARDS: &str = "steps backwards";
const NEVER_POLLED: &str = "never polled";

/// The rules, from the one that says most about a bug to the one that says least.
#[derive(Clone, Copy)]
enum StreamRule {
    OneValue,
    Sent,
    Once,
    Kept,
    InOrder,
    Committed,
}

pub(super) fn inspect(inspection: &mut Inspection<'_>) -> Result<(), Reason> {
    let names = [
        ACKNOWLEDGED,
        LOST,
        DUPLICATED,
        CONFLICTING,
        ABORTED,
        NEVER_SENT,
        SKIPPED,
        BACKWARDS,
        NEVER_POLLED,
        EXCUSED,
    ];
    inspection.census.begin("messages", &names);
    let streams = StreamContents::gather(inspection)?;
    inspection.keys = streams.names.len();
    let mut progress = consumers::check_client_order(&streams, inspection)?;
    ends::find_losses(&streams, &mut progress, inspection)?;
    ends::check_commits(&streams, inspection);
    let lack = match inspection.census.number(NEVER_POLLED) {
        _ if inspection.census.number(ACKNOWLEDGED) == 0 => "no send was acknowledged".to_owned(),
        0 => return Ok(()),
        count => format!(
            "no poll returned {count} of the acknowledged messages, which may be lost or still on \
             their way. End the test with a quiet time, and then poll every stream to its end"
        ),
    };
    Err(Reason::Untested(lack))
}
