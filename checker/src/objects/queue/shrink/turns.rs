//! Shrinks a queue's history to some consecutive batches of values, called turns.
//!
//! The value that goes in as the *n*-th comes out as the *n*-th. If *k* enqueues had ended when any
//! other began, they are the first *k* in every order, and likewise *k* dequeues that took a value.
//! Where both is true a *turn* ends: whatever went in before it has come out before it. Take an
//! order of a history, and leave out all operations of some turns at its beginning and at its end.
//! Every dequeue that is left still comes after the enqueue of its value, and they come in the same
//! order. An operation that found nothing stands where as many values had come out as had gone in,
//! and these are of the same turns. So whatever explains a history explains it without these turns.
//!
//! The queue is empty at the start. An operation with unknown outcome has not ended, so that no
//! turn ends after its call.

use std::ops::Range;

use rustc_hash::FxHashSet;
use testimony_core::{Function, Outcome, Position, Value};

use crate::spec::operations::{Recorded, select};

/// The turns of a queue: batches of values that are enqueued and dequeued before all later ones.
/// Each is given by the number of values before it.
pub(crate) struct Turns {
    starts: Vec<usize>,
}

/// An operation's effect on the order of values.
#[derive(Clone, Copy, PartialEq, Eq)]
enum QueueEffect {
    Enqueue,
    Dequeue,
    /// A dequeue that found the queue empty.
    FoundEmpty,
}

impl Turns {
    /// The turns of operations that are in the order of their calls. O(n log n).
    pub(super) fn new(operations: &[Recorded]) -> Self {
        let taken = ends(QueueEffect::Dequeue, operations);
        let mut starts = ends(QueueEffect::Enqueue, operations);
        starts.retain(|end| *end > 0 && taken.binary_search(end).is_ok());
        let count = |kind| operations.iter().filter(|op| effect(op) == kind).count();
        let all = count(QueueEffect::Enqueue).max(count(QueueEffect::Dequeue));
        starts.retain(|&end| end < all);
        starts.insert(0, 0);
        Turns { starts }
    }

    pub(super) fn len(&self) -> usize {
        self.starts.len()
    }

    /// Keeps only the operations on a range of `turns` (consecutive batches of values), and the
    /// empty dequeues that overlap them.
    pub(super) fn excerpt(&self, operations: &[Recorded], turns: &Range<usize>) -> Vec<Recorded> {
        let first = self.starts.get(turns.start).copied().unwrap_or(usize::MAX);
        let end = self.starts.get(turns.end).copied().unwrap_or(usize::MAX);
        let mut put = 0;
        let mut taken = 0;
        let mut belongs = |operation: &Recorded| {
            let count = match effect(operation) {
                QueueEffect::Enqueue => &mut put,
                QueueEffect::Dequeue => &mut taken,
                QueueEffect::FoundEmpty => return false,
            };
            *count += 1;
            (first..end).contains(&(*count - 1))
        };
        let mut keep: Vec<bool> = operations.iter().map(&mut belongs).collect();
        keep_empty_dequeues(operations, &mut keep);
        select(operations, &keep)
    }
}

/// Whether some value went in more than once.
pub(super) fn repeats(operations: &[Recorded]) -> bool {
    let enqueues = operations
        .iter()
        .filter(|op| effect(op) == QueueEffect::Enqueue);
    let mut seen = FxHashSet::default();
    let mut values = enqueues.filter_map(|op| op.input.value.as_ref());
    values.any(|value| !seen.insert(value))
}

/// The values that may have been enqueued in the same turn as a successful dequeue, before it
/// returned. `dequeue` is the index of its invocation. O(n log n).
pub(crate) fn enqueued_in_turn(operations: &[Recorded], dequeue: u64) -> Vec<&Value> {
    let of = |kind| operations.iter().filter(move |op| effect(op) == kind);
    let mut dequeues = of(QueueEffect::Dequeue).enumerate();
    let Some((number, dequeue)) = dequeues.find(|(_, op)| op.call.index == dequeue) else {
        return Vec::new();
    };
    let starts = Turns::new(operations).starts;
    let next = starts.partition_point(|&start| start <= number);
    let end = starts.get(next).copied().unwrap_or(usize::MAX);
    let start = starts[next - 1];
    let enqueues = of(QueueEffect::Enqueue).skip(start).take(end - start);
    let enqueues = enqueues.filter(|op| dequeue.returned.is_none_or(|end| op.called <= end));
    enqueues.filter_map(|op| op.input.value.as_ref()).collect()
}

/// Also keeps the empty dequeues that overlap the time span of the kept operations.
fn keep_empty_dequeues(operations: &[Recorded], keep: &mut [bool]) {
    let kept = || operations.iter().zip(&*keep).filter(|(_, keep)| **keep);
    let end = |operation: &Recorded| operation.returned.unwrap_or(Position::MAX);
    let Some(from) = kept().map(|(op, _)| op.called).min() else {
        return;
    };
    let until = kept().map(|(op, _)| end(op)).max().unwrap_or(from);
    for (operation, keep) in operations.iter().zip(keep) {
        let overlaps = operation.called <= until && end(operation) >= from;
        *keep |= effect(operation) == QueueEffect::FoundEmpty && overlaps;
    }
}

/// Every `k`, ascending, for which the first `k` operations of a kind returned before any other of
/// that kind was called.
fn ends(kind: QueueEffect, operations: &[Recorded]) -> Vec<usize> {
    let mut ends = Vec::new();
    let mut count = 0;
    let mut last = 0;
    for operation in operations.iter().filter(|op| effect(op) == kind) {
        if count > 0 && last < operation.called {
            ends.push(count);
        }
        let Some(returned) = operation.returned else {
            return ends;
        };
        last = last.max(returned);
        count += 1;
    }
    ends.push(count);
    ends
}

fn effect(operation: &Recorded) -> QueueEffect {
    match (&operation.input.f, &operation.outcome) {
        (Function::Enqueue, _) => QueueEffect::Enqueue,
        (_, Outcome::Completed(answer)) if answer.value.as_ref() == Some(&Value::Null) => {
            QueueEffect::FoundEmpty
        }
        _ => QueueEffect::Dequeue,
    }
}

#[cfg(test)]
mod tests;
