//! Logs that no operation can tell apart.
//!
//! A log that begins nothing that was read as a whole never becomes such a log again, and no read
//! fits it. All that can still be seen of it are offsets that appends were told: its length, up to
//! the greatest of these. So of each length one such log stands for all, and of the longer ones one
//! for all of them (a strong bisimulation).

use std::sync::Arc;

use rustc_hash::FxHashSet;
use testimony_history::Value;

use super::LogOp;
use crate::objects::log::model::{LogAbstraction, LogOutput, LogState};

/// The longest logs of which one stands for all.
const LONGEST: u64 = 1 << 16;

/// Which logs these operations can tell apart. `None` if an element was read by its offset, or an
/// offset is large.
pub(super) fn abstraction(ops: &[LogOp]) -> Option<LogAbstraction> {
    let mut read: Vec<&Arc<[Value]>> = Vec::new();
    let mut longest = 0;
    for op in ops {
        match &op.seen {
            Some(LogOutput::Elements(elements)) => read.push(elements),
            Some(LogOutput::Offset(offset)) => longest = longest.max(offset.saturating_add(1)),
            Some(LogOutput::Element(_)) => return None,
            Some(LogOutput::Done) | None => {}
        }
    }
    if longest > LONGEST {
        return None;
    }
    let all: FxHashSet<&Value> = read.iter().flat_map(|read| read.iter()).collect();
    let nothing = (i64::MIN..)
        .map(Value::Int)
        .find(|value| !all.contains(value))?;
    let nothings = vec![nothing; usize::try_from(longest).ok()?.max(1)];
    let beginnings = read.into_iter().flat_map(|read| LogState::beginnings(read));
    Some(LogAbstraction {
        kept: beginnings.collect(),
        others: LogState::beginnings(&nothings).collect(),
    })
}
