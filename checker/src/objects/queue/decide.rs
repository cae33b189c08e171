//! What is known of queues: how to judge one whose values are enqueued once each, without a search.
//!
//! Each value has an interval for its enqueue and one for its dequeue. A value is in the queue for
//! certain between the end of the one and the beginning of the other. There is no order exactly if
//! one value is enqueued for certain before another and dequeued for certain after it, or someone
//! found the queue empty while at every moment some value was in it for certain (Henzinger, Sezgin,
//! Vafeiadis 2013; ours to check: every order found is replayed, and every refusal is judged
//! again).

mod order;
mod pairs;
mod spare;
mod sweep;
mod turns;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_history::{Position, Value};

use super::model::{Queue, QueueInput, QueueOutput};
use crate::decide::hints::{Decided, Hints, Judged, Simplified, close};
use crate::search::{Found, Limits};
use crate::spec::budget::Budget;
use crate::spec::partition::{Op, retain};
use crate::spec::verdict::Algorithm;
use pairs::Ways;

type QueueOp = Op<QueueInput, QueueOutput>;

/// Knows queues.
pub(crate) struct QueueHints;

impl Hints<Queue> for QueueHints {
    /// An unknown enqueue of a value that was never dequeued is left out: in an order that has it,
    /// either the value stays, and nothing behind it was dequeued, or an unknown dequeue took it,
    /// which is left out with it. One whose value was dequeued, and that nothing else enqueued,
    /// happened before. Unknown dequeues that nothing is left for are left out as well.
    fn simplify(&self, model: &Queue, ops: &[QueueOp], _budget: &Budget) -> Simplified<Queue> {
        let mut ops = ops.to_vec();
        let dequeued: FxHashMap<Value, u32> = ops
            .iter()
            .filter_map(|op| match &op.seen {
                Some(QueueOutput::Value(value)) => Some((value.clone(), op.returned?)),
                Some(QueueOutput::Done | QueueOutput::Empty) | None => None,
            })
            .collect();
        let repeated = repeated(&ops);
        let mut keep = vec![true; ops.len()];
        for (op, keep) in ops.iter_mut().zip(&mut keep) {
            let QueueInput::Enqueue(value) = &op.input else {
                continue;
            };
            match dequeued.get(value) {
                Some(&by) if !repeated.contains(value) && model.starts_empty() => {
                    close(op, by);
                }
                None if op.returned.is_none() => *keep = false,
                _ => {}
            }
        }
        leave_out_idle(model.initial(), &ops, &mut keep);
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
        let covered = ops.iter().all(makes_sense);
        let found = covered.then(|| pairs::search(model.initial(), ops, Ways::Few, limits))?;
        Some((found, Algorithm::QueuePairs))
    }

    fn search_plainly(&self, model: &Queue, ops: &[QueueOp], limits: Limits<'_>) -> Option<Found> {
        let covered = ops.iter().all(makes_sense);
        covered.then(|| pairs::search(model.initial(), ops, Ways::Every, limits))
    }
}

/// Keeps as many unknown dequeues as there can be values that no other dequeue took: in no order
/// more of them find one. Any that do can give their places to those that were called first.
fn leave_out_idle(initial: &[Value], ops: &[QueueOp], keep: &mut [bool]) {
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

fn judge(initial: &[Value], ops: &[QueueOp]) -> Judged {
    if from_nowhere(initial, ops) {
        return Judged::Contradiction;
    }
    if !distinct(initial, ops) {
        return Judged::NotCovered;
    }
    match sweep::sweep(initial, ops) {
        sweep::Swept::Contradiction => Judged::Contradiction,
        sweep::Swept::Consistent { values, empties } => {
            order::order(&values, &empties).map_or(Judged::NotCovered, Judged::Order)
        }
    }
}

/// Whether a queue can have answered so at all.
fn makes_sense(op: &QueueOp) -> bool {
    match (&op.input, &op.seen) {
        (QueueInput::Enqueue(_), None | Some(QueueOutput::Done)) => true,
        (QueueInput::Dequeue, None) => op.returned.is_none(),
        (QueueInput::Dequeue, Some(QueueOutput::Value(_) | QueueOutput::Empty)) => {
            op.returned.is_some()
        }
        _ => false,
    }
}

/// Whether every value is there from the start once, or enqueued by one operation.
fn distinct(initial: &[Value], ops: &[QueueOp]) -> bool {
    let mut values = FxHashSet::default();
    let enqueued = ops.iter().filter_map(|op| match &op.input {
        QueueInput::Enqueue(value) => Some(value),
        QueueInput::Dequeue => None,
    });
    initial
        .iter()
        .chain(enqueued)
        .all(|value| values.insert(value))
}

/// Whether some value was dequeued before anyone can have enqueued it, or more often.
fn from_nowhere(initial: &[Value], ops: &[QueueOp]) -> bool {
    let mut enqueued: FxHashMap<&Value, (Position, usize)> = FxHashMap::default();
    for value in initial {
        enqueued.entry(value).or_insert((0, 0)).1 += 1;
    }
    for op in ops {
        if let QueueInput::Enqueue(value) = &op.input {
            enqueued.entry(value).or_insert((op.called, 0)).1 += 1;
        }
    }
    ops.iter().any(|op| {
        let (Some(QueueOutput::Value(value)), Some(returned)) = (&op.seen, op.returned) else {
            return false;
        };
        match enqueued.get_mut(value) {
            Some((from, left)) if *left > 0 && *from <= returned => {
                *left -= 1;
                false
            }
            _ => true,
        }
    })
}

/// Values that more than one operation enqueues.
fn repeated(ops: &[QueueOp]) -> FxHashSet<Value> {
    let (mut once, mut repeated) = (FxHashSet::default(), FxHashSet::default());
    for op in ops {
        if let QueueInput::Enqueue(value) = &op.input
            && !once.insert(value)
        {
            repeated.insert(value.clone());
        }
    }
    repeated
}
