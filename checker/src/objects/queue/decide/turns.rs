//! Decides queues whose dequeues are ordered by `after` links rather than by their times, as those
//! of a drain are.
//!
//! Let *a* be the value that a drain took right before *b*. A queue gives what it was given in that
//! order, so *a* was enqueued before *b* as well: not after *b* must have been, and *b* not before
//! *a* can have been. The times of the two enqueues are cut to that, those of the dequeues too, and
//! then the links are forgotten.
//!
//! An order that explains the rest may have *b* before *a*. Then let them change places, at both
//! ends of the queue: the times of *a* begin and end no later than those of *b*, so each fits where
//! the other was. So there is an order with the links exactly if there is one of the rest without
//! them.

use rustc_hash::FxHashMap;
use testimony_core::Value;

use super::{QueueOp, judge, repeated};
use crate::decide::hints::PartitionResult;
use crate::objects::queue::model::{QueueInput, QueueOutput};
use crate::sorting::Sorting;

/// Checks a queue's history in which some overlapping dequeues are known to have happened in a
/// fixed order, as those of one drain are. Each value must be enqueued only once. O(n log n).
pub(super) fn judge_linked(initial: &[Value], ops: &[QueueOp]) -> PartitionResult {
    let Some(dequeue_chains) = linked_dequeue_chains(ops) else {
        return PartitionResult::NotCovered;
    };
    if !repeated(initial, ops).is_empty() {
        return PartitionResult::NotCovered;
    }

    // The queue is FIFO, so the values of a chain must have been enqueued in the same order.
    let Some(enqueue_chains) = matching_enqueue_chains(initial, ops, &dequeue_chains) else {
        return PartitionResult::Contradiction;
    };
    let chains = dequeue_chains.iter().chain(&enqueue_chains);

    // The ordinary algorithm knows only time intervals, so express the chains by those.
    let Some(unlinked) = replace_links_by_intervals(ops, chains.clone()) else {
        return PartitionResult::Contradiction;
    };
    let mut result = judge(initial, &unlinked);

    // Its order may swap two operations of a chain, which can safely be swapped back.
    if let PartitionResult::Order(order) = &mut result {
        restore_original_numbers(order, &unlinked);
        restore_chain_order(chains, order, ops.len());
    }
    result
}

/// Copies `ops` without their links, with intervals narrowed to fit `chains`, and sorted by call.
/// Each copy's `source` is its index in `ops`. Returns `None` if an interval becomes empty.
fn replace_links_by_intervals<'a>(
    ops: &[QueueOp],
    chains: impl Iterator<Item = &'a Vec<u32>>,
) -> Option<Vec<QueueOp>> {
    let mut unlinked = ops.to_vec();
    for (number, op) in (0..).zip(&mut unlinked) {
        op.source = number;
        op.after = None;
    }
    for chain in chains {
        narrow_intervals(chain, &mut unlinked);
    }
    if unlinked.iter().any(returns_before_call) {
        return None;
    }
    unlinked.order_by(|op| op.called);
    Some(unlinked)
}

/// Whether the interval of `op` is empty.
fn returns_before_call(op: &QueueOp) -> bool {
    op.returned.is_some_and(|returned| returned < op.called)
}

/// Replaces each index into `copies` by the number of the operation that was copied.
fn restore_original_numbers(order: &mut [u32], copies: &[QueueOp]) {
    for op in order {
        *op = copies[*op as usize].source;
    }
}

/// The chains of dequeues that `after` links join. `None` if other operations are linked.
fn linked_dequeue_chains(ops: &[QueueOp]) -> Option<Vec<Vec<u32>>> {
    let mut turns: Vec<Vec<u32>> = Vec::new();
    // For the last operation of each chain so far, the index of its chain.
    let mut ending: FxHashMap<u32, usize> = FxHashMap::default();
    for (number, op) in (0..).zip(ops) {
        let Some(before) = op.after else { continue };
        taken(op).and(taken(&ops[before as usize]))?;
        let turn = ending.remove(&before).unwrap_or_else(|| {
            turns.push(vec![before]);
            turns.len() - 1
        });
        turns[turn].push(number);
        ending.insert(number, turn);
    }
    // If two operations link to the same one, it is in two chains, which is not covered.
    let mut linked: Vec<u32> = turns.iter().flatten().copied().collect();
    linked.sort_unstable();
    let are_disjoint = linked.windows(2).all(|pair| pair[0] < pair[1]);
    are_disjoint.then_some(turns)
}

/// The value that an operation dequeued.
pub(super) fn taken(op: &QueueOp) -> Option<&Value> {
    match &op.seen {
        Some(QueueOutput::Value(value)) => Some(value),
        Some(QueueOutput::Done | QueueOutput::Empty) | None => None,
    }
}

/// For each chain of dequeues, the enqueues of its values; initial values have none. `None` if a
/// value was never enqueued, or an initial one was dequeued out of order.
fn matching_enqueue_chains(
    initial: &[Value],
    ops: &[QueueOp],
    turns: &[Vec<u32>],
) -> Option<Vec<Vec<u32>>> {
    let from_start: FxHashMap<&Value, usize> = initial.iter().zip(0..).collect();
    let mut enqueued: FxHashMap<&Value, u32> = FxHashMap::default();
    for (number, op) in (0..).zip(ops) {
        if let QueueInput::Enqueue(value) = &op.input {
            enqueued.insert(value, number);
        }
    }
    let of_turn = |turn: &Vec<u32>| {
        let mut enqueues = Vec::new();
        let mut last = None;
        for value in turn.iter().filter_map(|&op| taken(&ops[op as usize])) {
            match (from_start.get(value), enqueued.get(value)) {
                (Some(place), _) if enqueues.is_empty() && last < Some(place) => last = Some(place),
                (None, Some(&enqueue)) => enqueues.push(enqueue),
                _ => return None,
            }
        }
        Some(enqueues)
    };
    turns.iter().map(of_turn).collect()
}

/// Narrows the intervals of a chain of operations, so that calls and returns both ascend.
fn narrow_intervals(chain: &[u32], ops: &mut [QueueOp]) {
    let mut from = 0;
    for &op in chain {
        let op = &mut ops[op as usize];
        op.called = op.called.max(from);
        from = op.called;
    }
    let mut until = None;
    for &op in chain.iter().rev() {
        let op = &mut ops[op as usize];
        op.returned = op.returned.into_iter().chain(until).min();
        until = op.returned;
    }
}

/// Permutes the operations of each chain among their places in `order`, to match the chain.
fn restore_chain_order<'a>(
    chains: impl Iterator<Item = &'a Vec<u32>>,
    order: &mut [u32],
    operations: usize,
) {
    let mut places = vec![0; operations];
    for (place, &op) in (0..).zip(&*order) {
        places[op as usize] = place;
    }
    for chain in chains {
        let mut own: Vec<u32> = chain.iter().map(|&op| places[op as usize]).collect();
        own.sort_unstable();
        for (place, &op) in own.into_iter().zip(chain) {
            order[place as usize] = op;
        }
    }
}
