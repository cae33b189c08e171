//! Finds an operation that saw a value which had been overwritten for certain.
//!
//! Let an update *u* return before an operation is called that needs a value. In every order, the
//! last update before that operation writes the value, and is *u* or comes after it. So some writer
//! of the value is called by the time that the operation returns, and does not return before *u* is
//! called. An update of unknown outcome never returns. The same holds if *u* is a read of another
//! value.

use rustc_hash::FxHashMap;
use testimony_core::Position;

use crate::search::lazy::Row;
use crate::search::lazy::arithmetic::{Arithmetic, Formula};
use crate::search::lazy::position::Walker;

/// The first operation to return that needs a value whose writes were all overwritten before its
/// call. O(n).
pub(super) fn first_stale(walker: &Walker<'_, Arithmetic>) -> Option<u32> {
    let rows = walker.rows;
    // For each value, the latest return among its writers that have been called.
    let mut last_returns: FxHashMap<u64, Position> = FxHashMap::default();
    // Of the updates and of the reads that have returned, those called last prove the most.
    let mut overwritten_at: Option<Position> = None;
    let mut last_read: Option<&Row<Formula>> = None;
    let mut overwritten_by_call = Vec::with_capacity(rows.len());

    for position in 0..walker.returns() {
        let op = walker.returning_at(position)?;
        let returning = &rows[op as usize];

        // At each call, note the time before which all writes of its value were overwritten.
        while let Some(row) = rows.get(overwritten_by_call.len())
            && row.called <= returning.returned
        {
            let other_read = last_read.filter(|read| read.label.needed() != row.label.needed());
            overwritten_by_call.push(overwritten_at.max(other_read.map(|read| read.called)));
            if let Some(value) = row.label.written() {
                let last = last_returns.entry(value).or_default();
                *last = row.returned.max(*last);
            }
        }

        // The operation is stale if every writer of its value had returned before that time.
        if let Some(value) = returning.label.needed()
            && last_returns.get(&value).copied() < overwritten_by_call[op as usize]
        {
            return Some(op);
        }

        if returning.label.written().is_some() {
            overwritten_at = overwritten_at.max(Some(returning.called));
        } else if returning.label.needed().is_some()
            && last_read.is_none_or(|read| read.called < returning.called)
        {
            last_read = Some(returning);
        }
    }
    None
}
