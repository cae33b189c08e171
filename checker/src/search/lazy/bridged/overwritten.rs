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
    let mut detector = StaleValueDetector::new(walker.rows);
    for position in 0..walker.returns() {
        let op = walker.returning_at(position)?;
        let returning = &walker.rows[op as usize];

        detector.record_calls_until(returning.returned);
        if detector.saw_stale_value(op as usize) {
            return Some(op);
        }
        detector.evidence.record_return(returning);
    }
    None
}

/// Follows the calls and returns of a history in time, to tell which values are overwritten.
struct StaleValueDetector<'a> {
    rows: &'a [Row<Formula>],
    /// For each value, the latest return among its writers that have been called.
    last_write_returns: FxHashMap<u64, Position>,
    /// A time for each operation called so far. It cannot have seen a write that returned earlier.
    cutoffs: Vec<Option<Position>>,
    evidence: OverwriteEvidence<'a>,
}

impl<'a> StaleValueDetector<'a> {
    fn new(rows: &'a [Row<Formula>]) -> Self {
        StaleValueDetector {
            rows,
            last_write_returns: FxHashMap::default(),
            cutoffs: Vec::with_capacity(rows.len()),
            evidence: OverwriteEvidence::default(),
        }
    }

    /// Records the cutoff and the written value of each further operation called by `time`.
    fn record_calls_until(&mut self, time: Position) {
        while let Some(row) = self.rows.get(self.cutoffs.len())
            && row.called <= time
        {
            self.cutoffs.push(self.evidence.cutoff_for(row));
            if let Some(value) = row.label.written() {
                let last_return = self.last_write_returns.entry(value).or_default();
                *last_return = row.returned.max(*last_return);
            }
        }
    }

    /// Whether every writer of the value that `op` saw had returned before its cutoff.
    fn saw_stale_value(&self, op: usize) -> bool {
        let Some(value) = self.rows[op].label.needed() else {
            return false;
        };
        let Some(cutoff) = self.cutoffs[op] else {
            return false;
        };
        let last_return = self.last_write_returns.get(&value);
        last_return.is_none_or(|&returned| returned < cutoff)
    }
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
