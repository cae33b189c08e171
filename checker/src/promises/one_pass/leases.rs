//! Shows on the columns of a history that its leases are kept, by placing every hold in time.
//!
//! Each hold begins as early as the one before allows, and lasts as long as it can. A refusal
//! between two holds needs an acquire of unknown outcome. This order is only a guess: where it
//! fails, the search has to decide.

use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::compact::{Action, Fate};
use testimony_core::{CompactHistory, Value};

use super::inspection::{Inspection, answer, has_unknown_outcome, row};
use crate::promises::timed::{call_time, return_time};
use crate::sorting::Sorting;

/// The times between which something happened, in nanoseconds. The time of a return is taken to be
/// later by the errors of two clocks.
#[derive(Clone, Copy)]
struct TimeBounds {
    earliest: u64,
    latest: u64,
}

/// One grant of a lease.
struct LeaseHold {
    token: Option<i64>,
    /// When the lease was granted.
    granted: TimeBounds,
    /// When the lease ended, by its release or by its expiry.
    ended: TimeBounds,
}

#[derive(Default)]
struct LeasedLock {
    holds: Vec<LeaseHold>,
    /// By client: the index of its present hold.
    current_holds: FxHashMap<u64, usize>,
    refusals: Vec<TimeBounds>,
    /// When each acquire of unknown outcome was invoked.
    unknown_acquires: Vec<u64>,
}

/// Whether an order was found that keeps every lease. O(n log n).
pub(super) fn are_kept(inspection: &mut Inspection<'_>, lease: Duration) -> bool {
    let history = inspection.history;
    let lease = u64::try_from(lease.as_nanos());
    let slack = inspection.circumstances.clock_error.saturating_mul(2);
    let starts_free = inspection
        .circumstances
        .initial
        .is_none_or(|initial| *initial == Value::Null);
    let Ok(lease) = lease else {
        return false;
    };
    if !starts_free || !times_tell_the_order(history, slack) {
        return false;
    }
    inspection.operations_by_key().iter().all(|operations| {
        let lock = LeasedLock::from_operations(history, operations, lease, slack);
        inspection.check_stop().is_ok() && lock.is_some_and(|lock| lock.has_order(lease))
    })
}

/// Whether every call has a time, and times order the calls as their positions and clients do.
fn times_tell_the_order(history: &CompactHistory, slack: u64) -> bool {
    let rows = history.rows();
    let called = |op: usize| call_time(history, op);
    let is_in_place = |op: usize| {
        let next = rows.partition_point(|row| row.called < rows[op].returned);
        let end = return_time(history, op).and_then(|end| end.checked_add(slack));
        called(next - 1) <= end && (next == rows.len() || end < called(next))
    };
    history.links().is_empty()
        && (0..rows.len()).all(|op| {
            called(op) >= called(op.saturating_sub(1)).max(Some(0))
                && (!rows[op].fate.happened() || is_in_place(op))
        })
}

impl LeasedLock {
    /// Works out when one lock was held and when it was refused. `lease` is the lock's time to
    /// live, and `slack` allows for clock errors; both are in nanoseconds.
    ///
    /// Returns `None` if the calls cannot be timed or paired up, which leaves them to the search.
    fn from_operations(
        history: &CompactHistory,
        operations: &[u32],
        lease: u64,
        slack: u64,
    ) -> Option<Self> {
        let mut lock = LeasedLock::default();
        let mut clients_with_unknown_outcome = FxHashSet::default();

        for &op in operations {
            // After an unknown outcome, a client's releases cannot be paired with its acquires.
            let client = history.client(op);
            if clients_with_unknown_outcome.contains(&client) {
                return None;
            }
            if has_unknown_outcome(history, op) {
                clients_with_unknown_outcome.insert(client);
            }

            // A client can rely on its lease only for `lease` after the earliest possible grant.
            let time_bounds = time_bounds_of(history, op, slack)?;
            let expiry = time_bounds.earliest.saturating_add(lease);
            let operation = row(history, op);
            match operation.action {
                Action::Acquire => lock.record_acquire(history, op, time_bounds, expiry)?,
                Action::Renew => lock.record_renewal(history, op, expiry)?,
                Action::Release => lock.record_release(history, op, time_bounds)?,
                _ => return None,
            }
        }
        Some(lock)
    }

    /// Records an acquire, which begins a hold if it was granted. `None` if its answer is invalid.
    fn record_acquire(
        &mut self,
        history: &CompactHistory,
        op: u32,
        call: TimeBounds,
        expiry: u64,
    ) -> Option<()> {
        let acquire = row(history, op);
        match answer(history, op) {
            _ if acquire.fate == Fate::Unknown => self.unknown_acquires.push(call.earliest),
            Value::Bool(false) => self.refusals.push(call),
            Value::Null | Value::Bool(true) | Value::Int(_) => {
                self.current_holds
                    .insert(history.client(op), self.holds.len());
                self.holds.push(LeaseHold {
                    token: history.values().integer(acquire.answer),
                    granted: call,
                    ended: TimeBounds {
                        earliest: expiry,
                        latest: u64::MAX,
                    },
                });
            }
            _ => return None,
        }
        Some(())
    }

    /// Extends the client's hold to `expiry` if the renewal succeeded. `None` if it then has none.
    fn record_renewal(&mut self, history: &CompactHistory, op: u32, expiry: u64) -> Option<()> {
        if row(history, op).fate != Fate::Unknown && answer(history, op) != Value::Bool(false) {
            let hold = *self.current_holds.get(&history.client(op))?;
            self.holds[hold].ended.earliest = expiry;
        }
        Some(())
    }

    /// Ends the client's hold. `None` if it has none, or if the release was refused.
    fn record_release(
        &mut self,
        history: &CompactHistory,
        op: u32,
        call: TimeBounds,
    ) -> Option<()> {
        if !matches!(answer(history, op), Value::Null | Value::Bool(true)) {
            return None;
        }
        let hold = self.current_holds.remove(&history.client(op))?;
        let ended = &mut self.holds[hold].ended;
        ended.earliest = ended.earliest.min(call.earliest);
        ended.latest = call.latest;
        Some(())
    }

    /// Whether the holds fit one after another with rising fencing tokens, and the lock can have
    /// been held during every refused acquire. Only one order is tried, so false proves no
    /// violation.
    fn has_order(mut self, lease: u64) -> bool {
        // Guess the order of the holds: by their tokens, or else by when they were granted.
        if self.holds.iter().all(|hold| hold.token.is_some()) {
            self.holds.order_by_key(|hold| hold.token);
        } else {
            self.holds.order_by(|hold| hold.granted.latest);
        }
        let tokens = self.holds.iter().filter_map(|hold| hold.token);
        if !tokens.is_sorted_by(|a, b| a < b) {
            return false;
        }

        // Each hold starts as early as its call and the hold before it allow.
        let mut starts = Vec::new();
        let mut free_from = 0;
        for hold in &self.holds {
            let start = hold.granted.earliest.max(free_from);
            if start > hold.granted.latest {
                return false;
            }
            starts.push(start);
            free_from = hold.ended.earliest.max(start);
        }

        self.explains_refusals(&starts, lease)
    }

    /// Whether the lock can have been held during every refusal, if the holds begin at `starts`.
    fn explains_refusals(self, starts: &[u64], lease: u64) -> bool {
        let refused_in_gap = self.earliest_refusal_by_gap(starts);

        // If an acquire was refused between two known holds, an acquire of unknown outcome must
        // have held the lock, with a lease that expires before the next hold.
        let mut unknown_acquires = self.unknown_acquires.into_iter();
        for (next_hold, returned) in refused_in_gap.into_iter().enumerate() {
            let Some(returned) = returned else {
                continue;
            };
            let Some(called) = unknown_acquires.next() else {
                return false;
            };
            let expiry = called.saturating_add(lease);
            if called > returned || starts.get(next_hold).is_some_and(|&start| start < expiry) {
                return false;
            }
        }
        true
    }

    /// Finds the refusals that overlap no hold. Returns the earliest return of such a refusal for
    /// the gap before each hold, and for the gap after the last.
    fn earliest_refusal_by_gap(&self, starts: &[u64]) -> Vec<Option<u64>> {
        let mut by_gap = vec![None; starts.len() + 1];
        for refusal in &self.refusals {
            let returned = refusal.latest;
            let next_hold = starts.partition_point(|&start| start <= returned);
            let overlaps_hold = self.holds[..next_hold]
                .last()
                .is_some_and(|hold| hold.ended.latest >= refusal.earliest);
            if !overlaps_hold {
                let earliest = by_gap[next_hold].get_or_insert(returned);
                *earliest = returned.min(*earliest);
            }
        }
        by_gap
    }
}

/// When an operation can have taken effect, if it has a time. Its return counts as `slack` later.
fn time_bounds_of(history: &CompactHistory, op: u32, slack: u64) -> Option<TimeBounds> {
    let (called, end) = history.times(op as usize);
    let latest = match end {
        Some(end) if row(history, op).fate.happened() => end.saturating_add(slack),
        _ => u64::MAX,
    };
    Some(TimeBounds {
        earliest: called?,
        latest,
    })
}
