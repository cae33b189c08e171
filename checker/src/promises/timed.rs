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
use crate::spec::partition::narrow;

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
    let is_update = attempt.updates(all);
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

/// The order that bounded staleness imposes on each client of one key: an update follows all that
/// its client completed, and a read follows its client's updates of more than `lag` ago.
pub(super) fn in_stale_sessions(
    attempt: &Attempt<'_>,
    all: &[Recorded],
    lag: Duration,
) -> Vec<Pair> {
    let mut clients: FxHashMap<u64, ClientOperations> = FxHashMap::default();
    let mut pairs = Vec::new();
    let lag = nanoseconds(lag).unsigned_abs();

    for ((number, op), is_update) in (0..).zip(all).zip(attempt.updates(all)) {
        let ClientOperations { updates, reads } = clients.entry(op.process).or_default();
        if is_update {
            for &earlier in reads.iter().chain(updates.last()) {
                pairs.push((earlier, number));
            }
            // An update of unknown outcome may take effect late, so nothing has to follow it.
            if op.returned.is_some() {
                updates.push(number);
                reads.clear();
            }
        } else {
            let old_enough = updates.partition_point(|&update| {
                let visible_from = all[update as usize]
                    .end
                    .and_then(|end| end.time?.checked_add(lag));
                match (visible_from, op.call.time) {
                    (Some(visible_from), Some(called)) => visible_from < called,
                    _ => false,
                }
            });
            if let Some(&update) = updates[..old_enough].last() {
                pairs.push((update, number));
            }
            reads.push(number);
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

/// Rewrites the history of a leased lock as that of a plain mutex, which can then be checked for
/// linearizability. An expiry becomes a release: each hold gets a process of its own, whose release
/// is invoked at the latest when the lease may expire. Renewals postpone that moment, and are left
/// out.
pub(super) fn expiring(
    attempt: &Attempt<'_>,
    history: &RecordedHistory,
    lease: Duration,
) -> Result<RecordedHistory, String> {
    let (history, last_renewals) = without_renewals(history, &times(attempt, history)?);
    let all = history.operations();
    let spans = times(attempt, &history)?;
    let expiry = |hold: usize| {
        let (acquired, _) = spans[hold];
        let start = last_renewals
            .get(&all[hold].call.index)
            .unwrap_or(&acquired);
        start.saturating_add(nanoseconds(lease))
    };

    // Give each hold its own process, and move a release that came too late back to the expiry.
    let mut is_unreleased = vec![false; all.len()];
    let mut moved: Vec<MovedCall> = Vec::with_capacity(all.len());
    for (number, hold) in matching_acquires(all).into_iter().enumerate() {
        let mut op = all[number].clone();
        let expires_at = expiry(hold as usize);
        op.process = hold.into();
        is_unreleased[hold as usize] = op.input.f == Function::Acquire && !is_refusal(&op);
        let (called, _) = spans[number];
        let new_time = (expires_at <= called).then_some(expires_at);
        moved.push(MovedCall { op, new_time });
    }

    // A hold that was never released gets a release of unknown outcome at its expiry.
    let used_indices: FxHashSet<u64> = all.iter().map(|op| op.call.index).collect();
    let unused_indices = (0..).filter(|index| !used_indices.contains(index));
    for (hold, index) in (0..all.len())
        .filter(|&hold| is_unreleased[hold])
        .zip(unused_indices)
    {
        let mut release = moved[hold].op.clone();
        open(&mut release);
        release.input.f = Function::Release;
        release.call.index = index;
        moved.push(MovedCall {
            op: release,
            new_time: Some(expiry(hold)),
        });
    }

    Ok(retimed(moved, &spans))
}

/// Takes the renewals out of a lock's history, since the mutex model has none. Returns the other
/// operations, and when each hold was last renewed, by the index of its acquire.
fn without_renewals(
    history: &RecordedHistory,
    spans: &[Span],
) -> (RecordedHistory, FxHashMap<u64, Moment>) {
    let all = history.operations();
    let mut last_renewals = FxHashMap::default();
    if !all.iter().any(is_renewal) {
        return (history.clone(), last_renewals);
    }

    let mut remaining: Vec<Recorded> = Vec::new();
    for ((number, op), hold) in all.iter().enumerate().zip(matching_acquires(all)) {
        if !is_renewal(op) {
            remaining.push(op.clone());
            continue;
        }
        if !has_renewed(op) {
            continue;
        }

        // A renewal that succeeded without a hold is a violation. A release in its place is just as
        // impossible, and so preserves that.
        let has_hold = hold as usize != number;
        if !has_hold {
            let mut release = op.clone();
            release.input.f = Function::Release;
            remaining.push(release);
            continue;
        }

        let acquire = &all[hold as usize];
        let (called, _) = spans[number];
        last_renewals.insert(acquire.call.index, called);

        // The renewal shows that its acquire had been granted by then.
        let acquire_index = remaining.partition_point(|other| other.called < acquire.called);
        let kept_acquire = &mut remaining[acquire_index];
        if kept_acquire.outcome == Outcome::Unknown {
            kept_acquire.outcome = Outcome::Completed(Answer::default());
            kept_acquire.returned = op.returned;
            kept_acquire.end = op.end;
        }
    }
    (excerpt(remaining), last_renewals)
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

    // List the operations in the new order of their calls.
    let mut new_numbers = vec![0; moved.len()];
    let mut operations = Vec::<Recorded>::new();
    for (position, event) in (0..).zip(events) {
        let number = event.number;
        if event.is_return {
            operations[new_numbers[number] as usize].returned = Some(position);
            continue;
        }

        let op = &mut moved[number].op;
        op.called = position;
        // A moved call no longer follows its client's previous one.
        let was_moved = event.recorded_position.is_none();
        op.after = if was_moved {
            None
        } else {
            op.after.map(|before| new_numbers[before as usize])
        };
        new_numbers[number] = narrow(operations.len());
        operations.push(op.clone());
    }
    History::from_operations(operations)
}

/// Lists the calls and returns of the operations, sorted by time. A call that was moved has its new
/// time, and every other event the one that `spans` records.
fn sorted_events(moved: &[MovedCall], spans: &[Span]) -> Vec<RetimedEvent> {
    let mut events = Vec::new();
    for (number, MovedCall { op, new_time }) in moved.iter().enumerate() {
        let (moment, recorded_position) = match *new_time {
            Some(moment) => (moment, None),
            None => {
                let (called, _) = spans[number];
                (called, Some(op.called))
            }
        };
        events.push(RetimedEvent {
            moment,
            recorded_position,
            is_return: false,
            number,
        });
        if answer(op).is_some()
            && let (_, Some(moment)) = spans[number]
        {
            events.push(RetimedEvent {
                moment,
                recorded_position: op.returned,
                is_return: true,
                number,
            });
        }
    }
    events.order_by_key(|&event| event);
    events
}
