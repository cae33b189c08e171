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
    let mut shapes = updating.iter().chain(&[READ_ONLY, SINGLE_READ]);
    // A run without transactions needs no commits.
    shapes.find(|row| summary.operations.contains_key(**row))?;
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
    let updates = updating
        .iter()
        .filter_map(|row| summary.operations.get(*row));
    let committed = updates.map(|counts| counts.completed).sum();
    (committed < UPDATES_MIN).then(|| Shortcoming::FewCommitted {
        shape: "updating".to_owned(),
        count: committed,
        needed: UPDATES_MIN,
    })
}
