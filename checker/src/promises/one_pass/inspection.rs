//! A history under inspection, and what has been found in it so far.

use rustc_hash::FxHashMap;
use testimony_core::compact::{Fate, Row, ValueId};
use testimony_core::{CompactHistory, Header, Promise, Value};

use super::census::Census;
use crate::spec::budget::Budget;
use crate::spec::values::numbered;
use crate::spec::verdict::{Counterexample, Reason};

/// The context of a history, beyond its operations.
#[derive(Clone, Copy, Debug, Default)]
pub struct Circumstances<'a> {
    /// The initial value of each object.
    pub initial: Option<&'a Value>,
    /// When the last fault was healed, in nanoseconds; `u64::MAX` if one never was.
    pub healed_at: u64,
    /// The `index` from which on reads are final, whatever their times.
    pub final_from: Option<u64>,
    /// The largest error of a client's clock, in nanoseconds.
    pub clock_error: u64,
    /// The `index` of each read whose invocation says that it is final, in rising order.
    pub marked: &'a [u64],
    /// The memory that the check may take, and the flag that stops it. It counts no steps.
    pub budget: Option<&'a Budget>,
}

impl<'a> Circumstances<'a> {
    /// The circumstances that a header states. A header records no faults.
    pub fn of(header: &'a Header) -> Self {
        Circumstances {
            initial: header.initial.as_ref(),
            final_from: header.final_from(),
            clock_error: header.clock_error(),
            ..Circumstances::default()
        }
    }
}

/// The state of a one-pass check. It needs no meter as the searches do: one pass has no steps to
/// limit, so it only asks the budget for memory and for the stop flag.
pub(super) struct Inspection<'a> {
    pub(super) history: &'a CompactHistory,
    pub(super) promise: Promise,
    pub(super) circumstances: Circumstances<'a>,
    pub(super) census: Census,
    /// How many keys the history has.
    pub(super) keys: usize,
    /// The best counterexample so far, with the rank of the rule that it breaks. The lowest rank
    /// wins, and then the first found.
    pub(super) violation: Option<(u8, Counterexample)>,
}

impl<'a> Inspection<'a> {
    pub(super) fn of(
        history: &'a CompactHistory,
        promise: Promise,
        circumstances: Circumstances<'a>,
    ) -> Self {
        Inspection {
            history,
            promise,
            circumstances,
            census: Census::default(),
            keys: 1,
            violation: None,
        }
    }

    /// Builds a counterexample unless one of this rank or a lower one is known, and says whether
    /// it did. One bug breaks many rules, and the lowest rank is the one nearest to its cause.
    pub(super) fn accuse(&mut self, rank: u8, build: &dyn Fn() -> Counterexample) -> bool {
        let is_better = self
            .violation
            .as_ref()
            .is_none_or(|&(lowest, _)| rank < lowest);
        if is_better {
            self.violation = Some((rank, build()));
            self.census.may_have_started_filled = false;
        }
        is_better
    }

    /// Ends the check if its caller has raised the stop flag. A violation that is known stands.
    pub(super) fn check_stop(&self) -> Result<(), Reason> {
        if self.circumstances.budget.is_some_and(Budget::stopped) {
            Err(Reason::Stopped)
        } else {
            Ok(())
        }
    }

    /// Ends the check if the budget does not allow `bytes` of memory for each of `count` items.
    pub(super) fn reserve(&self, count: usize, bytes: usize) -> Result<(), Reason> {
        let needed = (count as u64).saturating_mul(bytes as u64);
        match self.circumstances.budget {
            Some(budget) if needed > budget.bytes => Err(Reason::Bytes),
            _ => self.check_stop(),
        }
    }

    /// The [`operations`] of each key, in the order of the keys' first calls.
    pub(super) fn operations_by_key(&mut self) -> Vec<Vec<u32>> {
        let mut places: FxHashMap<ValueId, usize> = FxHashMap::default();
        let mut keys: Vec<Vec<u32>> = Vec::new();
        for (op, row) in operations(self.history) {
            let place = *places.entry(row.key).or_insert(keys.len());
            keys.resize(places.len(), Vec::new());
            keys[place].push(op);
        }
        self.keys = keys.len();
        keys
    }
}

/// The operations that may have happened, with their numbers. A failed call changes no verdict, so
/// checks see no other ones.
pub(super) fn operations(history: &CompactHistory) -> impl Iterator<Item = (u32, &Row)> + Clone {
    let rows = (0..).zip(history.rows());
    rows.filter(|(_, row)| row.fate != Fate::Failed)
}

#[inline]
pub(super) fn row(history: &CompactHistory, op: u32) -> &Row {
    &history.rows()[op as usize]
}

/// Whether the client never learned if an operation took effect.
#[inline]
pub(super) fn has_unknown_outcome(history: &CompactHistory, op: u32) -> bool {
    row(history, op).fate == Fate::Unknown
}

/// The key of an operation, if it has one.
pub(super) fn key(history: &CompactHistory, op: u32) -> Option<Value> {
    numbered(history.values(), row(history, op).key)
}

/// An operation's answer; null if it has none.
pub(super) fn answer(history: &CompactHistory, op: u32) -> Value {
    numbered(history.values(), row(history, op).answer).unwrap_or_default()
}
