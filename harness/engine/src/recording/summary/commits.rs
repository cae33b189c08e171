//! Counts transactions by shape. A database that aborts every multi-key update still answers reads
//! and single statements, and that history keeps every level.

use testimony_core::{Function, Micro, Value};

use super::{RunSummary, Shortcoming};
use crate::workload::is_update;

const READ_ONLY: &str = "read-only txn";
const SINGLE_READ: &str = "single read";
const SINGLE_UPDATE: &str = "single update";

/// Each shape of transaction needs one commit in this many calls.
const CALLS_PER_COMMIT_MAX: u64 = 10;
/// This many commits a second also suffice, since calls fail fast and often while a node is down.
const ENOUGH_PER_SECOND: u64 = 2;
/// Even the shortest run must commit this many updates.
const UPDATES_MIN: u64 = 10;

/// The row of the summary that counts a call.
pub(super) fn row<'a>(f: &'a Function, value: Option<&Value>) -> &'a str {
    if *f != Function::Txn {
        return f.name();
    }
    let Some(micros) = value.and_then(Micro::decode) else {
        return f.name();
    };
    match (micros.len(), micros.iter().all(|micro| micro.verb.reads())) {
        (1, true) => SINGLE_READ,
        (1, false) => SINGLE_UPDATE,
        (_, true) => READ_ONLY,
        (_, false) => f.name(),
    }
}

/// Whether the calls that a row of the summary counts are meant to change something.
pub(super) fn is_of_updates(row: &str) -> bool {
    let f = Function::from_name(row);
    is_update(&f) || matches!(f, Function::Txn | Function::Transfer) || row == SINGLE_UPDATE
}

/// Checks that enough transactions committed for the run to mean anything, and returns the first
/// shortfall. Transactions are counted by shape, such as read-only or single update.
pub(super) fn too_few(summary: &RunSummary) -> Option<Shortcoming> {
    let updating_shapes = [
        Function::Txn.name(),
        Function::Transfer.name(),
        SINGLE_UPDATE,
    ];

    // A run without transactions needs no commits.
    let has_transactions = updating_shapes
        .iter()
        .chain(&[READ_ONLY, SINGLE_READ])
        .any(|shape| summary.operations.contains_key(*shape));
    if !has_transactions {
        return None;
    }

    check_commits_per_shape(summary).or_else(|| check_total_updates(summary, &updating_shapes))
}

/// Checks that each shape of transaction committed a minimum share of its calls. A steady rate
/// also suffices, since calls fail fast and often while a node is down.
fn check_commits_per_shape(summary: &RunSummary) -> Option<Shortcoming> {
    let seconds = summary.worked.as_secs();
    let needed_by_rate = seconds.saturating_mul(ENOUGH_PER_SECOND).max(UPDATES_MIN);
    for (shape, counts) in &summary.operations {
        let needed_by_share = counts.invoked / CALLS_PER_COMMIT_MAX;
        let needed = needed_by_share.min(needed_by_rate);
        if counts.completed < needed {
            return Some(Shortcoming::FewCommitted {
                shape: format!("`{shape}`"),
                count: counts.completed,
                needed,
            });
        }
    }
    None
}

/// Checks that at least [`UPDATES_MIN`] updating transactions committed in all.
fn check_total_updates(summary: &RunSummary, updating_shapes: &[&str]) -> Option<Shortcoming> {
    let committed: u64 = updating_shapes
        .iter()
        .filter_map(|shape| summary.operations.get(*shape))
        .map(|counts| counts.completed)
        .sum();
    if committed >= UPDATES_MIN {
        return None;
    }
    Some(Shortcoming::FewCommitted {
        shape: "updating".to_owned(),
        count: committed,
        needed: UPDATES_MIN,
    })
}
