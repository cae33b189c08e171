//! An order for a queue in which the sweep found no contradiction.

use super::sweep::{Empty, Passage};
use crate::sorting::Sorting;

/// Builds the order of all operations. `None` would mean a defect of the sweep, and leaves the
/// history to the search.
///
/// The places at which the queue was found empty cut time into segments. A value that can have left
/// by such a place has left, all others come after it; this contradicts nothing, since a value that
/// comes before another cannot leave so late that the other has left. Within a segment a value goes
/// first that no other must precede.
pub(super) fn order(values: &[Passage], empties: &[Empty]) -> Option<Vec<u32>> {
    let mut empties: Vec<&Empty> = empties.iter().collect();
    empties.order_by(|empty| empty.place);
    let mut cuts: Vec<u32> = empties.iter().map(|empty| empty.place).collect();
    cuts.dedup();
    let mut segments: Vec<Vec<&Passage>> = vec![Vec::new(); cuts.len() + 1];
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

/// Sorts values topologically into an order in which they can pass through the queue. Each has an
/// interval for its enqueue and one for its dequeue. The function repeatedly takes a value that no
/// remaining one has to precede, and returns `None` if there is none.
fn fifo_order<'a>(values: &[&'a Passage]) -> Option<Vec<&'a Passage>> {
    let sorted = |key: fn(&Passage) -> u32| {
        let mut numbers: Vec<usize> = (0..values.len()).collect();
        numbers.order_by(|&number| key(values[number]));
        numbers
    };
    let by_enqueue_start = sorted(|value| value.enqueue_from);
    let by_enqueue_deadline = sorted(|value| value.enqueue_until);
    let by_dequeue_start = sorted(|value| value.dequeue_from);
    let by_dequeue_deadline = sorted(|value| value.dequeue_until);

    // Each sorted list has a cursor: the next value that can begin, or the first that is due.
    let mut next_enqueue = 0;
    let mut next_dequeue = 0;
    let mut due_enqueue = 0;
    let mut due_dequeue = 0;

    let mut conditions_met = vec![0_u8; values.len()];
    let mut is_ordered = vec![false; values.len()];
    let mut ready_values = Vec::with_capacity(values.len());
    let mut order = Vec::with_capacity(values.len());
    while order.len() < values.len() {
        while is_ordered[by_enqueue_deadline[due_enqueue]] {
            due_enqueue += 1;
        }
        while is_ordered[by_dequeue_deadline[due_dequeue]] {
            due_dequeue += 1;
        }

        // A value may go next if its enqueue and its dequeue can both begin by the earliest
        // deadlines of the remaining values.
        let enqueue_deadline = values[by_enqueue_deadline[due_enqueue]].enqueue_until;
        let dequeue_deadline = values[by_dequeue_deadline[due_dequeue]].dequeue_until;
        while let Some(&value) = by_enqueue_start.get(next_enqueue)
            && values[value].enqueue_from <= enqueue_deadline
        {
            count_met_condition(value, &mut conditions_met, &mut ready_values);
            next_enqueue += 1;
        }
        while let Some(&value) = by_dequeue_start.get(next_dequeue)
            && values[value].dequeue_from <= dequeue_deadline
        {
            count_met_condition(value, &mut conditions_met, &mut ready_values);
            next_dequeue += 1;
        }

        let first = ready_values.pop()?;
        is_ordered[first] = true;
        order.push(values[first]);
    }
    Some(order)
}

/// A value is ready when it may be both enqueued and dequeued next.
fn count_met_condition(value: usize, ready: &mut [u8], queue: &mut Vec<usize>) {
    ready[value] += 1;
    if ready[value] == 2 {
        queue.push(value);
    }
}

/// Enqueues and dequeues of values in this order, each as early as it may be after `start`.
fn interleaved(values: &[&Passage], start: u32) -> Vec<u32> {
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
