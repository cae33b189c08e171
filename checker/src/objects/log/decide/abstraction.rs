//! Merges the states of a log that no operation can tell apart.
//!
//! A log that is no prefix of any whole read never becomes one, so no read fits it. Only its length
//! can still be observed, through the offsets that appends return, up to the greatest of these. So
//! one such log of each length stands for all of that length, and one for all longer ones (a strong
//! bisimulation).

use std::sync::Arc;

use rustc_hash::FxHashSet;
use testimony_core::Value;

use super::LogOp;
use crate::objects::log::model::{LogAbstraction, LogOutput, LogState};

/// The greatest length up to which a representative log is built for each length.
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
    let unread = (i64::MIN..)
        .map(Value::Int)
        .find(|value| !all.contains(value))?;
    let filler = vec![unread; usize::try_from(longest).ok()?.max(1)];
    let beginnings = read.into_iter().flat_map(|read| LogState::beginnings(read));
    Some(LogAbstraction {
        kept: beginnings.collect(),
        others: LogState::beginnings(&filler).collect(),
    })
}
