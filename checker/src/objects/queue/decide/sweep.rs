//! The sweep: tightens every interval, gives unknown dequeues to values that need one, and looks
//! for a contradiction. O(n log n).
//!
//! Values that are there from the start are enqueued at places of their own before all events.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::Value;

use super::spare::assign_unknown_dequeues;
use super::{QueueOp, spare};
use crate::decide::timeline::{NEVER, Timeline};
use crate::objects::queue::anomaly::{Arrival, Cause, QueueAnomaly};
use crate::objects::queue::model::{QueueInput, QueueOutput};
use crate::sorting::Sorting;
use crate::spec::partition::narrow;

/// The places of calls and returns, after those of the values that are there from the start.
pub(super) struct EventTimes {
    pub(super) calls: Vec<u32>,
    pub(super) returns: Vec<u32>,
    /// The number of places.
    pub(super) count: u32,
}

/// The intervals in which a value enters and leaves the queue, as places of events.
#[derive(Clone, Debug)]
pub(super) struct ValueLifetime {
    /// The value's enqueue; `None` for an initial value.
    pub(super) enqueue: Option<u32>,
    pub(super) dequeue: Option<u32>,
    /// The earliest place at which the value can be enqueued.
    pub(super) enqueue_from: u32,
    /// The latest place at which the value can be enqueued.
    pub(super) enqueue_until: u32,
    /// The earliest place at which the value can be dequeued.
    pub(super) dequeue_from: u32,
    /// The latest place at which the value can be dequeued.
    pub(super) dequeue_until: u32,
}

/// A dequeue that found the queue empty, and a place on the timeline at which the queue can have
/// been empty.
#[derive(Clone, Debug)]
pub(super) struct Empty {
    pub(super) op: u32,
    pub(super) place: u32,
}

/// The intervals of all values and the places at which the queue was empty, or an anomaly. Values
/// that are enqueued more than once are left out, which is sound.
pub(super) fn sweep(
    initial: &[Value],
    ops: &[QueueOp],
    timeline: Timeline,
    repeated: &FxHashSet<&Value>,
) -> Result<(Vec<ValueLifetime>, Vec<Empty>), QueueAnomaly> {
    let places = EventTimes::new(initial.len(), timeline);
    let mut values = lifetimes(initial, ops, repeated, &places);
    let empties = numbers(ops, |op| op.seen == Some(QueueOutput::Empty));
    let unknown = numbers(ops, |op| {
        op.input == QueueInput::Dequeue && op.returned.is_none()
    });
    // The anomalies of few values come first: they make the smallest counterexamples.
    let emptied = spare::emptied(&values, &unknown, &empties, &places)?;
    overtaken(&values, spare::first_call(&unknown, &places))?;
    if unknown.is_empty() {
        return Ok((values, emptied));
    }
    assign_unknown_dequeues(&mut values, &unknown, &emptied, &places)?;
    let emptied = spare::emptied(&values, &[], &empties, &places)?;
    Ok((values, emptied))
}

/// Fails if some value is enqueued for certain before another, and dequeued for certain after it.
fn overtaken(values: &[ValueLifetime], spare: u32) -> Result<(), QueueAnomaly> {
    let leaves = |value: &ValueLifetime| value.leaves(spare);
    let mut by_end: Vec<&ValueLifetime> = values.iter().collect();
    by_end.order_by(|value| value.enqueue_until);
    let mut by_start: Vec<&ValueLifetime> = values.iter().collect();
    by_start.order_by(|value| value.enqueue_from);
    let mut earlier = by_end.into_iter().peekable();
    let mut slowest: Option<&ValueLifetime> = None;
    for value in by_start {
        while let Some(other) = earlier.next_if(|other| other.enqueue_until < value.enqueue_from) {
            slowest = slowest
                .filter(|slowest| leaves(slowest) > leaves(other))
                .or(Some(other));
        }
        if let (Some(ahead), Some(dequeue)) = (slowest, value.dequeue)
            && value.dequeue_until < leaves(ahead)
        {
            return Err(QueueAnomaly::new(dequeue, Cause::Overtook, [ahead.entry()]));
        }
    }
    Ok(())
}

impl EventTimes {
    fn new(initial: usize, timeline: Timeline) -> Self {
        let Timeline {
            events,
            mut calls,
            mut returns,
        } = timeline;
        let shift = narrow(initial);
        calls.iter_mut().for_each(|place| *place += shift);
        for place in returns.iter_mut().filter(|place| **place != NEVER) {
            *place += shift;
        }
        EventTimes {
            calls,
            returns,
            count: shift + narrow(events.len()),
        }
    }
}

fn numbers(ops: &[QueueOp], which: impl Fn(&QueueOp) -> bool) -> Vec<u32> {
    (0..narrow(ops.len()))
        .filter(|&op| which(&ops[op as usize]))
        .collect()
}

/// Works out when each value can have entered and left the queue. Skips the values in `repeated`,
/// which enter more than once, and those that may never have entered.
///
/// The caller must have checked that no value is dequeued more often than it is enqueued.
fn lifetimes(
    initial: &[Value],
    ops: &[QueueOp],
    repeated: &FxHashSet<&Value>,
    times: &EventTimes,
) -> Vec<ValueLifetime> {
    let dequeue_by_value = index_dequeues_by_value(ops);
    let mut lifetimes = Vec::new();

    // Initial values have no enqueue, so let them enter at the times 0, 1, 2 and so on.
    // The times of the operations start after these.
    for (value, time) in initial.iter().zip(0..) {
        if !repeated.contains(value) {
            let enqueue = None;
            let dequeue = dequeue_by_value.get(value).copied();
            let lifetime = ValueLifetime::new(enqueue, time, time, dequeue, times);
            lifetimes.push(lifetime.with_enqueue_before_dequeue());
        }
    }

    for (index, op) in (0_u32..).zip(ops) {
        let QueueInput::Enqueue(value) = &op.input else {
            continue;
        };
        let enqueue = Some(index);
        let called = times.calls[index as usize];
        let returned = times.returns[index as usize];
        let dequeue = dequeue_by_value.get(value).copied();

        // An enqueue that never returned may have failed, unless its value came out again.
        let has_entered = returned != NEVER || dequeue.is_some();
        if has_entered && !repeated.contains(value) {
            let lifetime = ValueLifetime::new(enqueue, called, returned, dequeue, times);
            lifetimes.push(lifetime.with_enqueue_before_dequeue());
        }
    }
    lifetimes
}

/// Maps each dequeued value to the number of the last operation that returned it.
fn index_dequeues_by_value(ops: &[QueueOp]) -> FxHashMap<&Value, u32> {
    let mut dequeue_by_value = FxHashMap::default();
    dequeue_by_value.reserve(ops.len() / 2);
    for (number, op) in (0..).zip(ops) {
        if let Some(QueueOutput::Value(value)) = &op.seen {
            dequeue_by_value.insert(value, number);
        }
    }
    dequeue_by_value
}

impl ValueLifetime {
    pub(super) fn entry(&self) -> Arrival {
        self.enqueue
            .map_or(Arrival::Initial(self.enqueue_from), Arrival::Enqueue)
    }

    /// The first place at which the value can leave the queue. A value that no answer names has to
    /// wait for an unknown dequeue, the first of which was called at `spare`.
    pub(super) fn leaves(&self, spare: u32) -> u32 {
        self.dequeue.map_or(spare, |_| self.dequeue_from)
    }

    /// Narrows both intervals, since a value is dequeued only after it is enqueued.
    pub(super) fn with_enqueue_before_dequeue(mut self) -> Self {
        self.enqueue_until = self.enqueue_until.min(self.dequeue_until);
        self.dequeue_from = self.dequeue_from.max(self.enqueue_from);
        self
    }

    fn new(
        enqueue: Option<u32>,
        enqueue_from: u32,
        enqueue_until: u32,
        dequeue: Option<u32>,
        places: &EventTimes,
    ) -> Self {
        let at = |places: &[u32]| dequeue.map_or(NEVER, |taker| places[taker as usize]);
        ValueLifetime {
            enqueue,
            dequeue,
            enqueue_from,
            enqueue_until,
            dequeue_from: at(&places.calls),
            dequeue_until: at(&places.returns),
        }
    }

    /// Notes the places at which the value is in the queue for certain, as a difference to the
    /// place before.
    pub(super) fn occupies(&self, occupied: &mut [i32]) {
        let first = self.enqueue_until.saturating_add(1);
        let end = self.dequeue_from;
        if first < end && (first as usize) < occupied.len() {
            occupied[first as usize] += 1;
            if let Some(after) = occupied.get_mut(end as usize) {
                *after -= 1;
            }
        }
    }
}

/// For each place the first one, from there on, at which the sum of the differences so far is not
/// above zero; [`NEVER`] if there is none.
pub(super) fn next_not_above_zero(differences: &[i32]) -> Vec<u32> {
    let mut sum = 0;
    let mut next: Vec<u32> = differences
        .iter()
        .zip(0..)
        .map(|(difference, place)| {
            sum += difference;
            if sum <= 0 { place } else { NEVER }
        })
        .collect();
    for place in (1..next.len()).rev() {
        next[place - 1] = next[place - 1].min(next[place]);
    }
    next
}
