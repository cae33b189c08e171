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

/// Finds the first operation to return that saw a stale value: one whose writes had all been
/// overwritten before its call. O(n).
pub(super) fn first_stale(walker: &Walker<'_, Arithmetic>) -> Option<u32> {
    let rows = walker.rows;
    // For each value, the latest return among its writers that have been called.
    let mut last_write_returns: FxHashMap<u64, Position> = FxHashMap::default();
    let mut evidence = OverwriteEvidence::default();
    let mut cutoffs = Vec::with_capacity(rows.len());

    for position in 0..walker.returns() {
        let op = walker.returning_at(position)?;
        let returning = &rows[op as usize];

        // At each call, note a cutoff: the writes of its value that returned before it are
        // overwritten.
        while let Some(row) = rows.get(cutoffs.len())
            && row.called <= returning.returned
        {
            cutoffs.push(evidence.cutoff_for(row));
            if let Some(value) = row.label.written() {
                let last = last_write_returns.entry(value).or_default();
                *last = row.returned.max(*last);
            }
        }

        // The operation is stale if every writer of its value had returned before its cutoff.
        if let Some(value) = returning.label.needed()
            && let Some(cutoff) = cutoffs[op as usize]
            && last_write_returns
                .get(&value)
                .is_none_or(|&returned| returned < cutoff)
        {
            return Some(op);
        }

        evidence.record_return(returning);
    }
    None
}

/// The returned operations which prove that earlier writes are overwritten. Those that were called
/// last prove the most.
#[derive(Default)]
struct OverwriteEvidence<'a> {
    last_update_call: Option<Position>,
    last_read: Option<&'a Row<Formula>>,
}

impl<'a> OverwriteEvidence<'a> {
    fn record_return(&mut self, row: &'a Row<Formula>) {
        if row.label.written().is_some() {
            self.last_update_call = self.last_update_call.max(Some(row.called));
        } else if row.label.needed().is_some()
            && self.last_read.is_none_or(|read| read.called < row.called)
        {
            self.last_read = Some(row);
        }
    }

    /// The latest call of an update, or of a read that saw another value than `row` needs.
    fn cutoff_for(&self, row: &Row<Formula>) -> Option<Position> {
        match self.last_read {
            Some(read) if read.label.needed() != row.label.needed() => {
                self.last_update_call.max(Some(read.called))
            }
            _ => self.last_update_call,
        }
    }
}
