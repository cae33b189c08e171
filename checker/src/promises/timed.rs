//! Reduces bounded staleness and leases to linearizability, by moving calls in time.

use std::time::Duration;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::{
    Answer, CompactHistory, Function, History, Outcome, Position, RecordedHistory, Value,
};

use super::attempt::{Attempt, excerpt};
use super::joint::Pair;
use crate::consistency::examination::Unit;
use crate::consistency::time::{Moment, Span, spans_with_slack};
use crate::sorting::Sorting;
use crate::spec::operations::{Recorded, answer, open, result};

/// An operation, and the moment to which its call is moved.
struct MovedCall {
    op: Recorded,
    /// The new time of the call; `None` if it stays where it was.
    new_time: Option<Moment>,
}

/// A call or a return. The order of the fields is the order of the events.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct RetimedEvent {
    moment: Moment,
    /// The recorded position; `None` for a moved call.
    recorded_position: Option<Position>,
    is_return: bool,
    number: usize,
}

/// When an operation was called, if that was recorded.
pub(super) fn call_time(history: &CompactHistory, op: usize) -> Option<u64> {
    let (called, _) = history.times(op);
    called
}

/// When an operation ended, if that was recorded.
pub(super) fn return_time(history: &CompactHistory, op: usize) -> Option<u64> {
    let (_, ended) = history.times(op);
    ended
}

fn times(attempt: &Attempt<'_>, history: &RecordedHistory) -> Result<Vec<Span>, String> {
    match spans_with_slack(history, attempt.slack) {
        (Unit::Nanoseconds, spans) => Ok(spans),
        _ => Err(
            "a promise with a duration needs a `time` on every event, and times that never \
                  go backwards"
                .to_owned(),
        ),
    }
}

fn nanoseconds(span: Duration) -> Moment {
    Moment::try_from(span.as_nanos()).unwrap_or(Moment::MAX)
}

/// One key's history in which every operation that changed nothing was invoked `lag` earlier.
pub(super) fn backdated(
    attempt: &Attempt<'_>,
    history: &RecordedHistory,
    lag: Duration,
) -> Result<RecordedHistory, String> {
    let all = history.operations();
    let spans = times(attempt, history)?;
    let is_update = attempt.update_flags(all);
    let mut moved: Vec<MovedCall> = Vec::with_capacity(all.len());
    for (number, op) in all.iter().enumerate() {
        let mut op = op.clone();
        if let Some(read) = op.after.filter(|&before| !is_update[before as usize]) {
            op.after = moved[read as usize].op.after;
        }
        let (called, _) = spans[number];
        let new_time = (!is_update[number]).then(|| called - nanoseconds(lag));
        moved.push(MovedCall { op, new_time });
    }
    Ok(retimed(moved, &spans))
}

/// The operations of one client that its later ones may have to follow.
#[derive(Default)]
struct ClientOperations {
    /// The completed updates.
    updates: Vec<u32>,
    /// The reads since the last completed update.
    reads: Vec<u32>,
}

impl ClientOperations {
    /// Adds an update, and to `pairs` the constraints that it follows all that came before.
    fn add_update(&mut self, number: u32, update: &Recorded, pairs: &mut Vec<Pair>) {
        for &earlier in self.reads.iter().chain(self.updates.last()) {
            pairs.push((earlier, number));
        }
        // An update of unknown outcome may take effect late, so nothing has to follow it.
        if update.returned.is_some() {
            self.updates.push(number);
            self.reads.clear();
        }
    }

    /// The last update that ended more than `lag` before `read` was called.
    fn last_update_older_than(
        &self,
        lag: Duration,
        read: &Recorded,
        all: &[Recorded],
    ) -> Option<u32> {
        let read_time = read.call.time?;
        let cutoff = read_time.checked_sub(nanoseconds(lag).unsigned_abs())?;
        let old_count = self
            .updates
            .partition_point(|&update| ended_before(&all[update as usize], cutoff));
        self.updates[..old_count].last().copied()
    }
}

/// Whether `op` is known to have ended before `time`.
fn ended_before(op: &Recorded, time: u64) -> bool {
    op.end
        .and_then(|end| end.time)
        .is_some_and(|end| end < time)
}

/// Lists the `(earlier, later)` ordering constraints that bounded staleness puts on each client of
/// one key. An update follows all that its client completed. A read may be stale, so it follows
/// only its client's updates of more than `lag` ago.
pub(super) fn in_stale_sessions(
    attempt: &Attempt<'_>,
    all: &[Recorded],
    lag: Duration,
) -> Vec<Pair> {
    let is_update = attempt.update_flags(all);
    let mut clients: FxHashMap<u64, ClientOperations> = FxHashMap::default();
    let mut pairs = Vec::new();
    for (number, op) in (0u32..).zip(all) {
        let client = clients.entry(op.process).or_default();
        if is_update[number as usize] {
            client.add_update(number, op, &mut pairs);
        } else {
            if let Some(update) = client.last_update_older_than(lag, op, all) {
                pairs.push((update, number));
            }
            client.reads.push(number);
        }
    }
    pairs
}

pub(super) fn is_refusal(op: &Recorded) -> bool {
    result(op) == Some(&Value::Bool(false))
}

pub(super) fn is_renewal(op: &Recorded) -> bool {
    op.input.f == Function::Renew
}

/// Whether an operation has certainly extended a lease.
pub(super) fn has_renewed(op: &Recorded) -> bool {
    is_renewal(op) && answer(op).is_some() && !is_refusal(op)
}

/// For each operation on a lock, the acquire whose hold it ends or renews; or else its own number.
pub(super) fn matching_acquires(all: &[Recorded]) -> Vec<u32> {
    let mut held: FxHashMap<u64, u32> = FxHashMap::default();
    let hold = |(number, op): (u32, &Recorded)| {
        if op.input.f == Function::Release {
            return held.remove(&op.process).unwrap_or(number);
        }
        if is_renewal(op) {
            return held.get(&op.process).copied().unwrap_or(number);
        }
        if !is_refusal(op) {
            held.insert(op.process, number);
        }
        number
    };
    (0..).zip(all).map(hold).collect()
}

/// Rewrites the history of a lock with a lease as that of a plain mutex, so that it can be checked
/// for linearizability. The expiry of a lease becomes a release.
pub(super) fn expiring(
    attempt: &Attempt<'_>,
    history: &RecordedHistory,
    lease: Duration,
) -> Result<RecordedHistory, String> {
    // A mutex has no renewals, so keep only their effect, which is to postpone the expiry.
    let (mutex_history, last_renewals) = without_renewals(history, &times(attempt, history)?);
    let lock = LeasedLockHistory {
        operations: mutex_history.operations(),
        spans: times(attempt, &mutex_history)?,
        last_renewals,
        lease,
    };
    Ok(retimed(lock.with_releases_by_expiry(), &lock.spans))
}

/// The acquires and releases of a lock, with the times that decide when each lease expires.
struct LeasedLockHistory<'a> {
    operations: &'a [Recorded],
    spans: Vec<Span>,
    /// When each lease was last renewed, by the call index of its acquire.
    last_renewals: FxHashMap<u64, Moment>,
    lease: Duration,
}

impl LeasedLockHistory<'_> {
    /// The earliest moment at which the lease from `acquire` may expire.
    fn expiry(&self, acquire: usize) -> Moment {
        let (acquired, _) = self.spans[acquire];
        let renewed = self.last_renewals.get(&self.operations[acquire].call.index);
        let start = renewed.copied().unwrap_or(acquired);
        start.saturating_add(nanoseconds(self.lease))
    }

    /// Copies the operations so that each acquire has a release that is called by its expiry.
    fn with_releases_by_expiry(&self) -> Vec<MovedCall> {
        let mut is_unreleased = vec![false; self.operations.len()];
        let mut calls = Vec::with_capacity(self.operations.len());
        for (number, acquire) in matching_acquires(self.operations).into_iter().enumerate() {
            // Give each acquire and its release a process of their own.
            let mut op = self.operations[number].clone();
            op.process = acquire.into();
            is_unreleased[acquire as usize] = op.input.f == Function::Acquire && !is_refusal(&op);

            // Move a late release back, because the lock may be free from the expiry on.
            let expiry = self.expiry(acquire as usize);
            let (called, _) = self.spans[number];
            let new_time = (expiry <= called).then_some(expiry);
            calls.push(MovedCall { op, new_time });
        }
        self.add_missing_releases(&mut calls, &is_unreleased);
        calls
    }

    /// Adds a release of unknown outcome at the expiry of each acquire that was never released.
    fn add_missing_releases(&self, calls: &mut Vec<MovedCall>, is_unreleased: &[bool]) {
        let used_indices: FxHashSet<u64> = self.operations.iter().map(|op| op.call.index).collect();
        let unused_indices = (0..).filter(|index| !used_indices.contains(index));
        let unreleased = (0..self.operations.len()).filter(|&acquire| is_unreleased[acquire]);
        for (acquire, index) in unreleased.zip(unused_indices) {
            let mut release = calls[acquire].op.clone();
            open(&mut release);
            release.input.f = Function::Release;
            release.call.index = index;
            calls.push(MovedCall {
                op: release,
                new_time: Some(self.expiry(acquire)),
            });
        }
    }
}

/// Removes the lease renewals from a lock's history, so that it can be checked as a plain mutex.
///
/// Also returns when each lease was last renewed, keyed by the call index of its acquire.
fn without_renewals(
    history: &RecordedHistory,
    spans: &[Span],
) -> (RecordedHistory, FxHashMap<u64, Moment>) {
    let all = history.operations();
    let mut last_renewals = FxHashMap::default();
    if !all.iter().any(is_renewal) {
        return (history.clone(), last_renewals);
    }

    let acquires = matching_acquires(all);
    let mut kept = Vec::new();
    for (number, op) in all.iter().enumerate() {
        let acquire = acquires[number] as usize;
        let holds_lock = acquire != number;
        if !is_renewal(op) {
            kept.push(op.clone());
        } else if has_renewed(op) && holds_lock {
            let (renewed_at, _) = spans[number];
            last_renewals.insert(all[acquire].call.index, renewed_at);
            mark_acquire_as_granted(&mut kept, &all[acquire], op);
        } else if has_renewed(op) {
            // Renewing without the lock is a violation. Keep it as an equally impossible release.
            kept.push(to_release(op));
        }
    }
    (excerpt(kept), last_renewals)
}

/// A copy of `op` that calls `release` instead.
fn to_release(op: &Recorded) -> Recorded {
    let mut release = op.clone();
    release.input.f = Function::Release;
    release
}

/// Completes the copy of `acquire` in `operations` if its outcome is unknown, since a successful
/// `renewal` shows that it had been granted by then.
fn mark_acquire_as_granted(operations: &mut [Recorded], acquire: &Recorded, renewal: &Recorded) {
    let index = operations.partition_point(|other| other.called < acquire.called);
    let copy = &mut operations[index];
    if copy.outcome == Outcome::Unknown {
        copy.outcome = Outcome::Completed(Answer::default());
        copy.returned = renewal.returned;
        copy.end = renewal.end;
    }
}

/// A lock's history without the processes that use it again after an unknown outcome, whose
/// releases cannot be paired with their acquires, and without all refusals. `None` if there is no
/// such process. A successful renewal right after an unknown acquire resolves that outcome.
pub(super) fn untangled(history: &RecordedHistory) -> Option<RecordedHistory> {
    let mut unsure = FxHashSet::default();
    let mut tangled = FxHashSet::default();
    let mut holders = FxHashSet::default();
    let mut applicants = FxHashSet::default();
    for op in history.operations() {
        if applicants.remove(&op.process) && has_renewed(op) {
            unsure.remove(&op.process);
        }
        tangled.extend(unsure.get(&op.process).copied());
        if op.outcome == Outcome::Unknown {
            unsure.insert(op.process);
        }
        match op.input.f {
            Function::Release => drop(holders.remove(&op.process)),
            Function::Acquire if !is_refusal(op) && holders.insert(op.process) => {
                applicants.insert(op.process);
            }
            _ => {}
        }
    }
    let is_plain = |op: &&Recorded| !tangled.contains(&op.process) && !is_refusal(op);
    let plain = history.operations().iter().filter(is_plain);
    (!tangled.is_empty()).then(|| excerpt(plain.cloned().collect()))
}

/// Builds the history in which the calls of `moved` stand at their new times. `spans` has the
/// recorded times of each call and return. All events are sorted and get new positions; a moved
/// call precedes all other events of its new moment.
fn retimed(mut moved: Vec<MovedCall>, spans: &[Span]) -> RecordedHistory {
    let events = sorted_events(&moved, spans);

    let mut new_numbers = vec![0; moved.len()];
    let mut calls = 0;
    for (position, event) in (0..).zip(events) {
        let op = &mut moved[event.number].op;
        if event.is_return {
            op.returned = Some(position);
            continue;
        }

        op.called = position;
        // A moved call no longer follows its client's previous one.
        let was_moved = event.recorded_position.is_none();
        op.after = if was_moved {
            None
        } else {
            op.after.map(|before| new_numbers[before as usize])
        };
        new_numbers[event.number] = calls;
        calls += 1;
    }

    moved.order_by(|call| call.op.called);
    History::from_operations(moved.into_iter().map(|call| call.op).collect())
}

/// Lists the calls and returns of the operations, sorted by time. `spans` has the recorded times.
fn sorted_events(operations: &[MovedCall], spans: &[Span]) -> Vec<RetimedEvent> {
    let mut events = Vec::with_capacity(2 * operations.len());
    for (number, operation) in operations.iter().enumerate() {
        events.push(operation.call_event(number, spans));
        events.extend(operation.return_event(number, spans));
    }
    events.sort_unstable();
    events
}

impl MovedCall {
    /// The call of this operation: at its new time if it was moved, or else as recorded.
    fn call_event(&self, number: usize, spans: &[Span]) -> RetimedEvent {
        let moment = self.new_time.unwrap_or_else(|| {
            let (called, _) = spans[number];
            called
        });
        RetimedEvent {
            moment,
            recorded_position: self.new_time.is_none().then_some(self.op.called),
            is_return: false,
            number,
        }
    }

    /// The return of this operation, or `None` if it got no answer.
    fn return_event(&self, number: usize, spans: &[Span]) -> Option<RetimedEvent> {
        answer(&self.op)?;
        let (_, returned) = spans[number];
        Some(RetimedEvent {
            moment: returned?,
            recorded_position: self.op.returned,
            is_return: true,
            number,
        })
    }
}
