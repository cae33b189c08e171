//! Judges a queue without a search if each value is enqueued once.
//!
//! Each value has an interval for its enqueue and one for its dequeue. A value is in the queue for
//! certain between the end of the one and the beginning of the other. There is no order exactly if
//! one value is enqueued for certain before another and dequeued for certain after it, or an
//! operation found the queue empty while at every moment some value was in it for certain
//! (Henzinger, Sezgin, Vafeiadis 2013; ours to check: every order found is replayed, and every
//! refusal is judged again).

mod order;
mod pairs;
mod spare;
mod sweep;
mod turns;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::Value;

use super::anomaly::{Cause, QueueAnomaly};
use super::model::{Queue, QueueInput, QueueOutput};
use crate::decide::hints::{Decided, Hints, PartitionResult, Simplified, tighten_deadline};
use crate::decide::timeline::{Event, Timeline};
use crate::search::{Found, Limits};
use crate::spec::budget::Budget;
use crate::spec::decode::decode_key;
use crate::spec::operations::Recorded;
use crate::spec::partition::{Op, retain};
use crate::spec::verdict::Algorithm;
use pairs::MoveSelection;

type QueueOp = Op<QueueInput, QueueOutput>;

/// The algorithms and simplifications for queues.
pub(crate) struct QueueHints;

impl Hints<Queue> for QueueHints {
    /// An unknown enqueue of a value that was never dequeued is left out: in an order that has it,
    /// either the value stays, and nothing behind it was dequeued, or an unknown dequeue took it,
    /// which is left out with it. One whose value was dequeued, and that nothing else enqueued,
    /// happened before. Unknown dequeues that nothing is left for are left out as well.
    fn simplify(&self, model: &Queue, ops: &[QueueOp], _budget: &Budget) -> Simplified<Queue> {
        let repeated = repeated(&[], ops);
        let mut ops = ops.to_vec();
        let dequeued: FxHashMap<Value, u32> = ops
            .iter()
            .filter_map(|op| match &op.seen {
                Some(QueueOutput::Value(value)) => Some((value.clone(), op.returned?)),
                Some(QueueOutput::Done | QueueOutput::Empty) | None => None,
            })
            .collect();
        let mut keep = vec![true; ops.len()];
        for (op, keep) in ops.iter_mut().zip(&mut keep) {
            let QueueInput::Enqueue(value) = &op.input else {
                continue;
            };
            match dequeued.get(value) {
                Some(&by) if !repeated.contains(value) && model.starts_empty() => {
                    tighten_deadline(op, by);
                }
                None if op.returned.is_none() => *keep = false,
                _ => {}
            }
        }
        drop_surplus_dequeues(model.initial(), &ops, &mut keep);
        Simplified::to(retain(ops, &keep))
    }

    fn decide(&self, model: &Queue, ops: &[QueueOp]) -> Option<Decided> {
        judge(model.initial(), ops).decided(Algorithm::QueueSweep, ops)
    }

    fn decide_linked(&self, model: &Queue, ops: &[QueueOp]) -> Option<Decided> {
        turns::judge_linked(model.initial(), ops).decided(Algorithm::QueueSweep, ops)
    }

    fn search(
        &self,
        model: &Queue,
        ops: &[QueueOp],
        limits: Limits<'_>,
    ) -> Option<(Found, Algorithm)> {
        let covered = ops.iter().all(is_well_formed);
        let found =
            covered.then(|| pairs::search(model.initial(), ops, MoveSelection::Pruned, limits))?;
        Some((found, Algorithm::QueuePairs))
    }

    fn search_plainly(&self, model: &Queue, ops: &[QueueOp], limits: Limits<'_>) -> Option<Found> {
        let covered = ops.iter().all(is_well_formed);
        covered.then(|| pairs::search(model.initial(), ops, MoveSelection::Exhaustive, limits))
    }
}

/// Drops the surplus dequeues of unknown outcome. At most as many can succeed as there are values
/// that no completed dequeue took, and those called first can replace any others.
fn drop_surplus_dequeues(initial: &[Value], ops: &[QueueOp], keep: &mut [bool]) {
    let is_unknown = |op: &QueueOp| op.input == QueueInput::Dequeue && op.returned.is_none();
    if ops.iter().any(|op| is_unknown(op) && op.after.is_some()) {
        return;
    }
    let mut left: FxHashMap<&Value, i64> = FxHashMap::default();
    initial
        .iter()
        .for_each(|value| *left.entry(value).or_default() += 1);
    for (op, _) in ops.iter().zip(&*keep).filter(|(_, keep)| **keep) {
        match (&op.input, &op.seen) {
            (QueueInput::Enqueue(value), _) => *left.entry(value).or_default() += 1,
            (_, Some(QueueOutput::Value(value))) => *left.entry(value).or_default() -= 1,
            _ => {}
        }
    }
    let mut spare: i64 = left.into_values().map(|left| left.max(0)).sum();
    for (place, _) in ops.iter().enumerate().filter(|(_, op)| is_unknown(op)) {
        keep[place] &= spare > 0;
        spare -= 1;
    }
}

/// Whether an operation's answer has a shape that a queue can give.
fn is_well_formed(op: &QueueOp) -> bool {
    match (&op.input, &op.seen) {
        (QueueInput::Enqueue(_), None | Some(QueueOutput::Done)) => true,
        (QueueInput::Dequeue, None) => op.returned.is_none(),
        (QueueInput::Dequeue, Some(QueueOutput::Value(_) | QueueOutput::Empty)) => {
            op.returned.is_some()
        }
        _ => false,
    }
}

fn judge(initial: &[Value], ops: &[QueueOp]) -> PartitionResult {
    let timeline = Timeline::new(ops);
    if surplus(initial, ops, &timeline).is_some() {
        return PartitionResult::Contradiction;
    }
    let repeated = repeated(initial, ops);
    if !repeated.is_empty() {
        return PartitionResult::NotCovered;
    }
    match sweep::sweep(initial, ops, timeline, &repeated) {
        Err(_) => PartitionResult::Contradiction,
        Ok((values, empties)) => order::order(&values, &empties)
            .map_or(PartitionResult::NotCovered, PartitionResult::Order),
    }
}

/// Finds an anomaly that makes the recorded operations of one queue illegal. It ignores `after`
/// links.
pub(super) fn anomaly(initial: &[Value], operations: &[Recorded]) -> Option<QueueAnomaly> {
    let ops = &decode_key::<Queue>(operations);
    let timeline = Timeline::new(ops);
    surplus(initial, ops, &timeline).or_else(|| {
        // Copies of a value that is never dequeued can be treated as distinct values.
        let named: FxHashSet<&Value> = ops.iter().filter_map(turns::taken).collect();
        sweep::sweep(initial, ops, timeline, &(&repeated(initial, ops) & &named)).err()
    })
}

/// The first dequeue by whose return its value had been dequeued more often than enqueued.
fn surplus(initial: &[Value], ops: &[QueueOp], timeline: &Timeline) -> Option<QueueAnomaly> {
    let mut stock: FxHashMap<&Value, i32> = FxHashMap::default();
    stock.reserve(ops.len() / 2);
    let mut add = |value, more| {
        let count = stock.entry(value).or_default();
        *count += more;
        *count
    };
    for value in initial {
        add(value, 1);
    }
    for &event in &timeline.events {
        let (Event::Call(number) | Event::Return(number)) = event;
        let op = &ops[number as usize];
        let count = match (event, &op.input, &op.seen) {
            (Event::Call(_), QueueInput::Enqueue(value), _) => add(value, 1),
            (Event::Return(_), _, Some(QueueOutput::Value(value))) => add(value, -1),
            _ => 0,
        };
        if count < 0 {
            return Some(QueueAnomaly::new(number, Cause::Surplus, []));
        }
    }
    None
}

/// Values that come into the queue more than once.
fn repeated<'a>(initial: &'a [Value], ops: &'a [QueueOp]) -> FxHashSet<&'a Value> {
    let enqueued = ops.iter().filter_map(|op| match &op.input {
        QueueInput::Enqueue(value) => Some(value),
        QueueInput::Dequeue => None,
    });
    let mut once = FxHashSet::default();
    once.reserve(ops.len() / 2);
    initial
        .iter()
        .chain(enqueued)
        .filter(|&value| !once.insert(value))
        .collect()
}
