//! Shows on the columns of a history that its leases are kept, by placing every hold in time.
//!
//! Each hold begins as early as the one before allows, and lasts as long as it can. A refusal
//! between two holds needs an acquire of unknown outcome. This order is only a guess: where it
//! fails, the search has to decide.

use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_history::compact::{Action, Fate};
use testimony_history::{CompactHistory, Value};

use super::inspection::{Inspection, answer, row};
use crate::sorting::Sorting;

/// Times are nanoseconds, and those of returns are later by the errors of two clocks.
struct LeaseHold {
    token: Option<i64>,
    /// It was granted between these times.
    granted: [u64; 2],
    /// It ended between these times, by its release or by its expiry.
    ended: [u64; 2],
}

#[derive(Default)]
struct LeasedLock {
    holds: Vec<LeaseHold>,
    refusals: Vec<[u64; 2]>,
    /// When each acquire of unknown outcome was invoked.
    spare: Vec<u64>,
}

/// Whether an order was found that keeps every lease. O(n log n).
pub(super) fn are_kept(inspection: &mut Inspection<'_>, lease: Duration) -> bool {
    let (history, lease) = (inspection.history, u64::try_from(lease.as_nanos()));
    let slack = inspection.circumstances.clock_error.saturating_mul(2);
    let starts_free = inspection
        .circumstances
        .initial
        .is_none_or(|it| *it == Value::Null);
    let Some(lease) = lease
        .ok()
        .filter(|_| starts_free && times_tell_the_order(history, slack))
    else {
        return false;
    };
    inspection.operations_by_key().iter().all(|operations| {
        let lock = LeasedLock::of(history, operations, lease, slack);
        inspection.go_on().is_ok() && lock.is_some_and(|it| it.has_order(lease))
    })
}

/// Whether every call has a time, and times order the calls as their positions and clients do.
fn times_tell_the_order(history: &CompactHistory, slack: u64) -> bool {
    let rows = history.rows();
    let called = |op: usize| history.times(op).0;
    let is_in_place = |op: usize| {
        let next = rows.partition_point(|it| it.called < rows[op].returned);
        let end = history.times(op).1.and_then(|it| it.checked_add(slack));
        called(next - 1) <= end && (next == rows.len() || end < called(next))
    };
    history.links().is_empty()
        && (0..rows.len()).all(|op| {
            called(op) >= called(op.saturating_sub(1)).max(Some(0))
                && (!rows[op].fate.happened() || is_in_place(op))
        })
}

impl LeasedLock {
    /// `None` if a call has no place in a hold, or its process had an unknown outcome before.
    fn of(history: &CompactHistory, operations: &[u32], lease: u64, slack: u64) -> Option<Self> {
        let mut lock = LeasedLock::default();
        let (mut held, mut unsure) = (FxHashMap::default(), FxHashSet::default());
        for &op in operations {
            let (it, client) = (row(history, op), history.client(op));
            let (called, end) = history.times(op as usize);
            let (called, end) = (called?, end.filter(|_| it.fate.happened()));
            let span = [called, end.map_or(u64::MAX, |it| it.saturating_add(slack))];
            let expiry = called.saturating_add(lease);
            if unsure.contains(&client) {
                return None;
            }
            unsure.extend((it.fate == Fate::Unknown).then_some(client));
            match (it.action, it.fate, answer(history, op)) {
                (Action::Acquire, Fate::Unknown, _) => lock.spare.push(called),
                (Action::Acquire, _, Value::Bool(false)) => lock.refusals.push(span),
                (Action::Acquire, _, Value::Null | Value::Bool(true) | Value::Int(_)) => {
                    held.insert(client, lock.holds.len());
                    lock.holds.push(LeaseHold {
                        token: history.values().integer(it.answer),
                        granted: span,
                        ended: [expiry, u64::MAX],
                    });
                }
                (Action::Renew, Fate::Unknown, _) | (Action::Renew, _, Value::Bool(false)) => {}
                (Action::Renew, ..) => lock.holds[*held.get(&client)?].ended[0] = expiry,
                (Action::Release, _, Value::Null | Value::Bool(true)) => {
                    let ended = &mut lock.holds[held.remove(&client)?].ended;
                    *ended = [ended[0].min(called), span[1]];
                }
                _ => return None,
            }
        }
        Some(lock)
    }

    fn has_order(mut self, lease: u64) -> bool {
        match self.holds.iter().all(|it| it.token.is_some()) {
            true => self.holds.order_by_key(|it| it.token),
            false => self.holds.order_by(|it| it.granted[1]),
        }
        let tokens = self.holds.iter().filter_map(|it| it.token);
        let (mut starts, mut free_from) = (Vec::new(), 0);
        for hold in &self.holds {
            let start = hold.granted[0].max(free_from);
            free_from = hold.ended[0].max(start);
            starts.extend((start <= hold.granted[1]).then_some(start));
        }
        if starts.len() < self.holds.len() || !tokens.is_sorted_by(|a, b| a < b) {
            return false;
        }
        // Before each hold, and after the last: the first return of a refusal that met no hold.
        let mut unmet = vec![None; starts.len() + 1];
        for [called, returned] in self.refusals {
            let next = starts.partition_point(|&it| it <= returned);
            if self.holds[..next]
                .last()
                .is_none_or(|it| it.ended[1] < called)
            {
                unmet[next] = Some(unmet[next].map_or(returned, |it: u64| it.min(returned)));
            }
        }
        let mut spare = self.spare.into_iter();
        let mut gaps = unmet
            .into_iter()
            .enumerate()
            .filter_map(|(next, it)| Some((next, it?)));
        gaps.all(|(next, returned)| {
            spare.next().is_some_and(|called| {
                let expiry = called.saturating_add(lease);
                called <= returned && starts.get(next).is_none_or(|start| expiry <= *start)
            })
        })
    }
}
