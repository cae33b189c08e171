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
        segments[cuts.partition_point(|&cut| cut < value.out_from)].push(value);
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

/// An order in which the values can pass through the queue, given the interval in which each must
/// enter (`by_in_from` to `by_in_until`) and leave (`by_out_from` to `by_out_until`). It repeatedly
/// takes a value that no remaining one has to precede, and returns `None` if there is none.
fn fifo_order<'a>(values: &[&'a Passage]) -> Option<Vec<&'a Passage>> {
    let sorted = |key: fn(&Passage) -> u32| {
        let mut numbers: Vec<usize> = (0..values.len()).collect();
        numbers.order_by(|&number| key(values[number]));
        numbers
    };
    let by_in_from = sorted(|value| value.in_from);
    let by_in_until = sorted(|value| value.in_until);
    let by_out_from = sorted(|value| value.out_from);
    let by_out_until = sorted(|value| value.out_until);

    // Each sorted list has a cursor: the next value that can begin, or the first that is due.
    let mut next_in = 0;
    let mut next_out = 0;
    let mut due_in = 0;
    let mut due_out = 0;

    let mut conditions_met = vec![0_u8; values.len()];
    let mut is_ordered = vec![false; values.len()];
    let mut ready_values = Vec::with_capacity(values.len());
    let mut order = Vec::with_capacity(values.len());
    while order.len() < values.len() {
        while is_ordered[by_in_until[due_in]] {
            due_in += 1;
        }
        while is_ordered[by_out_until[due_out]] {
            due_out += 1;
        }

        // A value may go next if its enqueue and its dequeue can both begin by the earliest
        // deadlines of the remaining values.
        let first_due_in = values[by_in_until[due_in]];
        let first_due_out = values[by_out_until[due_out]];
        while next_in < values.len() && values[by_in_from[next_in]].in_from <= first_due_in.in_until
        {
            mark_ready(by_in_from[next_in], &mut conditions_met, &mut ready_values);
            next_in += 1;
        }
        while next_out < values.len()
            && values[by_out_from[next_out]].out_from <= first_due_out.out_until
        {
            mark_ready(
                by_out_from[next_out],
                &mut conditions_met,
                &mut ready_values,
            );
            next_out += 1;
        }

        let first = ready_values.pop()?;
        is_ordered[first] = true;
        order.push(values[first]);
    }
    Some(order)
}

/// A value is ready when it may be both enqueued and dequeued next.
fn mark_ready(value: usize, ready: &mut [u8], queue: &mut Vec<usize>) {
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
        enqueued = enqueued.max(value.in_from);
        events.extend(value.enqueue.map(|op| (enqueued, false, op)));
        if let Some(taker) = value.dequeue {
            dequeued = dequeued.max(value.out_from).max(enqueued);
            events.push((dequeued, true, taker));
        }
    }
    // Stable, so that enqueues keep their order, and dequeues theirs.
    events.order_by(|&(place, is_dequeue, _)| 2 * u64::from(place) + u64::from(is_dequeue));
    events.into_iter().map(|(_, _, op)| op).collect()
}
