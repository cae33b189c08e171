//! Counts transactions by shape. A database that aborts every multi-key update still answers reads
//! and single statements, and that history keeps every level.

use testimony_core::{Function, Micro, Value};

use super::{RunSummary, Shortcoming};

const READ_ONLY: &str = "read-only txn";
const SINGLE_READ: &str = "single read";
const SINGLE_UPDATE: &str = "single update";

/// Each shape of transaction needs one commit in this many calls.
const ONE_IN: u64 = 10;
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

/// The shortcoming for the first shape of transaction that has too few commits.
pub(super) fn too_few(summary: &RunSummary) -> Option<Shortcoming> {
    let updating = [
        Function::Txn.name(),
        Function::Transfer.name(),
        SINGLE_UPDATE,
    ];

    // A run without transactions needs no commits.
    let has_transactions = updating
        .iter()
        .chain(&[READ_ONLY, SINGLE_READ])
        .any(|row| summary.operations.contains_key(*row));
    if !has_transactions {
        return None;
    }

    // Each shape has to commit a share of its calls. A steady rate also suffices, since calls fail
    // fast and often while a node is down.
    let enough = summary.worked.as_secs().saturating_mul(ENOUGH_PER_SECOND);
    for (row, counts) in &summary.operations {
        let needed = (counts.invoked / ONE_IN).min(enough.max(UPDATES_MIN));
        if counts.completed < needed {
            return Some(Shortcoming::FewCommitted {
                shape: format!("`{row}`"),
                count: counts.completed,
                needed,
            });
        }
    }

    let committed: u64 = updating
        .iter()
        .filter_map(|row| summary.operations.get(*row))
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
