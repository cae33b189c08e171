//! Dequeues of unknown outcome, for values that must have left although no dequeue is known to have
//! taken them.
//!
//! A value must have left by a certain time if one that was enqueued after it was dequeued by then,
//! or if the queue was found empty after it had been enqueued for certain. Each unknown dequeue
//! takes one value at any time after its call, or none. So the value that must leave first gets the
//! dequeue that was called first, and there are enough exactly if each was called in time.
//!
//! Where the queue was found empty, the earliest place possible is the best. There must not be a
//! value that leaves later for certain, and as many unknown dequeues must have been called as there
//! are values that entered for certain and that no other operation takes. Of two places the earlier
//! one makes fewer values leave, and none sooner; and what it demands was called by then is no more
//! than its own condition says. So one such place does not depend on another.

use super::sweep::{Empty, EventTimes, ValueLifetime, next_not_above_zero};
use crate::decide::timeline::NEVER;
use crate::objects::queue::anomaly::{Cause, QueueAnomaly};

/// Accounts for the values that must have left the queue although no answer names them, by giving
/// each a dequeue of unknown outcome. Fails if too few such dequeues were called in time.
///
/// `unknown_dequeues` must be in call order.
pub(super) fn assign_unknown_dequeues(
    values: &mut [ValueLifetime],
    unknown_dequeues: &[u32],
    emptied: &[Empty],
    places: &EventTimes,
) -> Result<(), QueueAnomaly> {
    // The best assignment gives the earliest dequeue to the value that must leave first.
    let missing_values = due_values_by_deadline(values, emptied);

    // So if that assignment misses a deadline, every other does too.
    if let Some(late) = first_missed_deadline(&missing_values, unknown_dequeues, places)
        && let Some(anomaly) = lost_values_anomaly(values, &missing_values[..=late])
    {
        return Err(anomaly);
    }

    for (missing, &dequeue) in missing_values.iter().zip(unknown_dequeues) {
        let with_dequeue = ValueLifetime {
            dequeue: Some(dequeue),
            dequeue_from: places.calls[dequeue as usize],
            dequeue_until: missing.deadline,
            ..values[missing.number]
        };
        values[missing.number] = with_dequeue.with_enqueue_before_dequeue();
    }
    Ok(())
}

/// The values that unknown dequeues must have taken, because a later value was dequeued or the
/// queue was found empty. The most urgent comes first.
fn due_values_by_deadline(values: &[ValueLifetime], emptied: &[Empty]) -> Vec<DueValue> {
    let mut empty_places: Vec<u32> = emptied.iter().map(|empty| empty.place).collect();
    empty_places.sort_unstable();
    let mut due = due_values(values, &empty_places);
    due.sort_unstable();
    due
}

/// Pairs values and dequeues by index, and finds the first value whose dequeue is late or absent.
fn first_missed_deadline(due: &[DueValue], dequeues: &[u32], places: &EventTimes) -> Option<usize> {
    (0..due.len()).find(|&index| {
        let called = match dequeues.get(index) {
            Some(&dequeue) => places.calls[dequeue as usize],
            None => NEVER,
        };
        due[index].deadline < called
    })
}

/// Describes that too few dequeues can have taken the values `due` by the last one's deadline.
///
/// Empty answers were checked before, so that deadline comes from a dequeued value. The anomaly
/// blames the last dequeue by then, and names the value that entered last among those that had
/// left.
fn lost_values_anomaly(values: &[ValueLifetime], due: &[DueValue]) -> Option<QueueAnomaly> {
    let deadline = due.last()?.deadline;
    let gone = values
        .iter()
        .filter(|value| value.dequeue_until <= deadline);
    let dequeue = gone
        .clone()
        .max_by_key(|value| value.dequeue_until)?
        .dequeue?;
    let behind = gone.max_by_key(|value| value.enqueue_from)?.entry();
    let lost = due.iter().map(|due| values[due.number].entry());
    Some(QueueAnomaly::new(dequeue, Cause::Lost { behind }, lost))
}

/// For each dequeue in `empties`, which found the queue empty, the first place on the timeline
/// between its call and its return at which that can be true. Fails if one has no such place.
pub(super) fn emptied(
    values: &[ValueLifetime],
    unknown_dequeues: &[u32],
    empties: &[u32],
    places: &EventTimes,
) -> Result<Vec<Empty>, QueueAnomaly> {
    if empties.is_empty() {
        return Ok(Vec::new());
    }

    let next_empty = next_possibly_empty(values, unknown_dequeues, places);
    let mut emptied = Vec::with_capacity(empties.len());
    for &op in empties {
        let place = next_empty[places.calls[op as usize] as usize];
        if place > places.returns[op as usize] {
            return Err(not_empty(op, values, unknown_dequeues, places));
        }
        emptied.push(Empty { op, place });
    }
    Ok(emptied)
}

/// For each place on the timeline, finds the first one from there on at which the queue can be
/// empty.
fn next_possibly_empty(
    values: &[ValueLifetime],
    unknown_dequeues: &[u32],
    places: &EventTimes,
) -> Vec<u32> {
    // A value that a completed dequeue takes later must not be inside, and the unknown dequeues
    // must suffice for all other values.
    let next_unoccupied = next_not_above_zero(&occupancy_changes(values, places));
    let next_all_claimed =
        next_not_above_zero(&unclaimed_changes(values, unknown_dequeues, places));

    let mut next_empty = vec![NEVER; next_unoccupied.len() + 1];
    for place in (0..next_unoccupied.len()).rev() {
        let can_be_empty =
            next_unoccupied[place] as usize == place && next_all_claimed[place] as usize == place;
        next_empty[place] = if can_be_empty {
            next_unoccupied[place]
        } else {
            next_empty[place + 1]
        };
    }
    next_empty
}

/// For each place, the change in the number of values that are certainly inside, and that a
/// completed dequeue takes later.
fn occupancy_changes(values: &[ValueLifetime], places: &EventTimes) -> Vec<i32> {
    let mut changes = vec![0; places.count as usize + 1];
    for value in values.iter().filter(|value| value.dequeue.is_some()) {
        value.occupies(&mut changes);
    }
    changes
}

/// For each place, the change in the number of values that have certainly entered and that no
/// completed dequeue takes, minus the unknown dequeues called.
fn unclaimed_changes(
    values: &[ValueLifetime],
    unknown_dequeues: &[u32],
    places: &EventTimes,
) -> Vec<i32> {
    let mut changes = vec![0; places.count as usize + 1];
    for value in values.iter().filter(|value| value.dequeue.is_none()) {
        let inside_from = value.enqueue_until.saturating_add(1);
        if let Some(change) = changes.get_mut(inside_from as usize) {
            *change += 1;
        }
    }
    for &op in unknown_dequeues {
        changes[places.calls[op as usize] as usize] -= 1;
    }
    changes
}

/// The anomaly of the dequeue `op`, which cannot have found the queue empty. It names one value
/// that was inside throughout, or else all that were inside at some time.
fn not_empty(
    op: u32,
    values: &[ValueLifetime],
    unknown: &[u32],
    places: &EventTimes,
) -> QueueAnomaly {
    let call = places.calls[op as usize];
    let end = places.returns[op as usize];
    let spare = first_call(unknown, places);

    let inside = values
        .iter()
        .filter(|value| value.enqueue_until < end && call < value.dequeue_from);
    let throughout = inside
        .clone()
        .find(|value| value.enqueue_until < call && end < value.leaves(spare));
    match throughout {
        Some(value) => QueueAnomaly::new(op, Cause::NotEmpty, [value.entry()]),
        None => QueueAnomaly::new(op, Cause::NotEmpty, inside.map(ValueLifetime::entry)),
    }
}

/// A value that an unknown dequeue must take by a deadline.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct DueValue {
    deadline: u32,
    number: usize,
}

/// The values that must have left the queue, although no completed dequeue returned them.
fn due_values(values: &[ValueLifetime], emptied: &[u32]) -> Vec<DueValue> {
    let mut later: Vec<(u32, u32)> = values
        .iter()
        .map(|value| (value.enqueue_from, value.dequeue_until))
        .collect();
    later.sort_unstable();
    // For each suffix of the values by enqueue, when the first of them has left.
    let mut soonest = vec![NEVER; later.len() + 1];
    for (at, (_, out)) in later.iter().enumerate().rev() {
        soonest[at] = soonest[at + 1].min(*out);
    }
    let mut due_values = Vec::new();
    for (number, value) in values
        .iter()
        .enumerate()
        .filter(|(_, value)| value.dequeue.is_none())
    {
        let overtaken = soonest[later.partition_point(|(from, _)| *from <= value.enqueue_until)];
        let missed = emptied.get(emptied.partition_point(|&place| place <= value.enqueue_until));
        let deadline = missed.map_or(overtaken, |&place| overtaken.min(place));
        if deadline != NEVER {
            due_values.push(DueValue { deadline, number });
        }
    }
    due_values
}

/// Where the first unknown dequeue was called.
pub(super) fn first_call(unknown: &[u32], places: &EventTimes) -> u32 {
    unknown
        .first()
        .map_or(NEVER, |&op| places.calls[op as usize])
}
