//! Guesses the contents of a queue before its first recorded operation.

use std::collections::VecDeque;

use testimony_core::{Function, Value};

use crate::objects::guesses::{Guesses, Insertions, Sighted, precedes};
use crate::objects::starts::{Dequeued, Starts, dequeued_from_start, first_return};
use crate::sorting::Sorting;
use crate::spec::operations::{Recorded, answer};

/// The elements that were dequeued before any enqueue of them was invoked, in the order of the
/// calls.
pub(super) fn guesses(operations: &[&Recorded]) -> Guesses {
    let enqueues = Insertions::new(operations, &Function::Enqueue);
    let mut first: Vec<&Recorded> = Vec::new();
    for op in operations
        .iter()
        .filter(|op| op.input.f == Function::Dequeue)
    {
        let value = answer(op).and_then(|answer| answer.value.as_ref());
        let Some(value) = value.filter(|value| **value != Value::Null) else {
            continue;
        };
        if enqueues.sighted(value, op) == Sighted::Before {
            first.push(op);
        }
    }
    first.order_by(|op| op.call.index);
    let in_turn = |pair: &[&Recorded]| precedes(pair[0], pair[1]);
    if first.is_empty() {
        return Guesses::all([]);
    }
    // The guess is not exhaustive if there are enqueues, whose values may also have been initial.
    let is_exhaustive = enqueues.is_empty() && first.windows(2).all(in_turn);
    let values = first.iter().filter_map(|op| answer(op)?.value.clone());
    let guesses = Guesses::all([Value::list(values)]);
    Guesses {
        is_exhaustive,
        ..guesses
    }
}

/// The initial elements leave first, so each candidate is what the first dequeues of some order
/// took.
pub(super) fn starts(operations: &[&Recorded]) -> Starts {
    let dequeues = dequeued_from_start(operations);
    let mut starts = Starts::exhaustive();
    let mut orders: VecDeque<Vec<&Dequeued<'_>>> = VecDeque::from([Vec::new()]);
    while let Some(order) = orders.pop_front() {
        let is_left = |op: &Recorded| order.iter().all(|taken| taken.op.call != op.call);
        let end = first_return(operations, |op| {
            op.input.f == Function::Dequeue && is_left(op)
        });
        for next in dequeues
            .iter()
            .filter(|next| next.op.called <= end && is_left(next.op))
        {
            let longer = [&order[..], &[next]].concat();
            if !starts.add_taken(&longer) {
                return starts;
            }
            // Extend the likely candidates first, since the number of candidates is limited.
            if longer.iter().all(|taken| taken.sighted != Sighted::After) {
                orders.push_front(longer);
            } else {
                orders.push_back(longer);
            }
        }
    }
    starts
}
