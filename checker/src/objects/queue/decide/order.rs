//! An order for a queue in which the sweep found no contradiction.

use std::collections::VecDeque;

use super::sweep::{Empty, ValueLifetime};
use crate::sorting::Sorting;

/// Builds the order of all operations. `None` would mean a defect of the sweep, and leaves the
/// history to the search.
///
/// The places at which the queue was found empty cut time into segments. A value that can have left
/// by such a place has left, all others come after it; this contradicts nothing, since a value that
/// comes before another cannot leave so late that the other has left. Within a segment a value goes
/// first that no other must precede.
pub(super) fn order(values: &[ValueLifetime], empties: &[Empty]) -> Option<Vec<u32>> {
    let mut empties: Vec<&Empty> = empties.iter().collect();
    empties.order_by(|empty| empty.place);
    let mut cuts: Vec<u32> = empties.iter().map(|empty| empty.place).collect();
    cuts.dedup();
    let mut segments: Vec<Vec<&ValueLifetime>> = vec![Vec::new(); cuts.len() + 1];
    for value in values {
        segments[cuts.partition_point(|&cut| cut < value.dequeue_from)].push(value);
    }
    let mut order = Vec::with_capacity(2 * values.len() + empties.len());
    let mut start = 0;
    let mut found = empties.iter().peekable();
    for (number, segment) in segments.into_iter().enumerate() {
        let segment = fifo_order(&segment)?;
        order.extend(interleaved(&segment, start));
        if let Some(&cut) = cuts.get(number) {
            while let Some(empty) = found.next_if(|empty| empty.place == cut) {
                order.push(empty.op);
            }
            start = cut;
        }
    }
    Some(order)
}

/// Sorts values into an order in which they can pass through a FIFO queue, given the time intervals
/// of their enqueues and dequeues. Returns `None` if there is no such order.
fn fifo_order<'a>(values: &[&'a ValueLifetime]) -> Option<Vec<&'a ValueLifetime>> {
    let mut enqueues = IntervalSweep::new(
        values,
        |value| value.enqueue_from,
        |value| value.enqueue_until,
    );
    let mut dequeues = IntervalSweep::new(
        values,
        |value| value.dequeue_from,
        |value| value.dequeue_until,
    );
    let mut ready = ReadyValues::new(values.len());
    let mut is_ordered = vec![false; values.len()];
    let mut order = Vec::with_capacity(values.len());

    // Sort topologically: a value may go next if no other has to precede it at either end.
    while order.len() < values.len() {
        enqueues.unblock_values(&is_ordered, &mut ready);
        dequeues.unblock_values(&is_ordered, &mut ready);
        let next = ready.stack.pop()?;
        is_ordered[next] = true;
        order.push(values[next]);
    }
    Some(order)
}

/// Goes through the time intervals at one end of the queue: the enqueues, or the dequeues.
struct IntervalSweep<'a> {
    values: &'a [&'a ValueLifetime],
    start: fn(&ValueLifetime) -> u32,
    deadline: fn(&ValueLifetime) -> u32,
    /// The indices of the values that may still have to wait for another, sorted by start.
    blocked: VecDeque<usize>,
    /// The indices of the values, sorted by deadline. Ordered ones are removed from the front.
    by_deadline: VecDeque<usize>,
}

impl<'a> IntervalSweep<'a> {
    fn new(
        values: &'a [&'a ValueLifetime],
        start: fn(&ValueLifetime) -> u32,
        deadline: fn(&ValueLifetime) -> u32,
    ) -> Self {
        IntervalSweep {
            values,
            start,
            deadline,
            blocked: sorted_indices(values, start),
            by_deadline: sorted_indices(values, deadline),
        }
    }

    /// Unblocks each value whose interval begins by the earliest deadline of the unordered values,
    /// of which there must be at least one.
    fn unblock_values(&mut self, is_ordered: &[bool], ready: &mut ReadyValues) {
        while is_ordered[self.by_deadline[0]] {
            self.by_deadline.pop_front();
        }
        let earliest_deadline = (self.deadline)(self.values[self.by_deadline[0]]);

        while let Some(&index) = self.blocked.front()
            && (self.start)(self.values[index]) <= earliest_deadline
        {
            self.blocked.pop_front();
            ready.unblock_one_end(index);
        }
    }
}

/// The indices of `values`, sorted by `key`.
fn sorted_indices(values: &[&ValueLifetime], key: fn(&ValueLifetime) -> u32) -> VecDeque<usize> {
    let mut indices: Vec<usize> = (0..values.len()).collect();
    indices.order_by(|&index| key(values[index]));
    indices.into()
}

/// Collects the indices of the values that may be both enqueued and dequeued next.
struct ReadyValues {
    has_unblocked_end: Vec<bool>,
    stack: Vec<usize>,
}

impl ReadyValues {
    fn new(value_count: usize) -> Self {
        ReadyValues {
            has_unblocked_end: vec![false; value_count],
            stack: Vec::with_capacity(value_count),
        }
    }

    /// Notes that a value may go next at one end of the queue. The second end makes it ready.
    fn unblock_one_end(&mut self, index: usize) {
        if self.has_unblocked_end[index] {
            self.stack.push(index);
        }
        self.has_unblocked_end[index] = true;
    }
}

/// Enqueues and dequeues of values in this order, each as early as it may be after `start`.
fn interleaved(values: &[&ValueLifetime], start: u32) -> Vec<u32> {
    let mut enqueued = start;
    let mut dequeued = start;
    let mut events = Vec::with_capacity(2 * values.len());
    for value in values {
        enqueued = enqueued.max(value.enqueue_from);
        events.extend(value.enqueue.map(|op| (enqueued, false, op)));
        if let Some(taker) = value.dequeue {
            dequeued = dequeued.max(value.dequeue_from).max(enqueued);
            events.push((dequeued, true, taker));
        }
    }
    // Stable, so that enqueues keep their order, and dequeues theirs.
    events.order_by(|&(place, is_dequeue, _)| 2 * u64::from(place) + u64::from(is_dequeue));
    events.into_iter().map(|(_, _, op)| op).collect()
}
