//! Confirms a counterexample by comparing each observed value with each earlier one.
//!
//! A search would try every subset of the unknown adds, and a counterexample may keep dozens of
//! them. This check is slower and simpler than [`bounds`](super::bounds), and does not use it.

use super::{CounterOp, added};
use crate::objects::counter::leap::LeapBounds;
use crate::objects::counter::model::CounterOutput;
use crate::search::Limits;
use crate::search::found::LOOKS_PER_STEP;

/// The value just after an operation, or the initial value.
#[derive(Clone, Copy)]
struct KnownCount {
    op: Option<usize>,
    value: i128,
}

/// Whether two values are further apart than the adds between them explain. False also if the
/// limits end the check. O(n³).
pub(super) fn has_contradiction(initial: i128, ops: &[CounterOp], limits: Limits<'_>) -> bool {
    let mut known = vec![KnownCount {
        op: None,
        value: initial,
    }];
    let mut looks = 0;
    for (later, op) in ops.iter().enumerate() {
        let (Some(CounterOutput::Value(value)), Some(_)) = (op.seen, op.returned) else {
            continue;
        };

        for &earlier in &known {
            looks += ops.len() as u64;
            if looks / LOOKS_PER_STEP > limits.steps || limits.budget.stopped() {
                return false;
            }
            let is_before = earlier.op.is_none_or(|first| precedes(&ops[first], op));
            if is_before && !bounds_since(earlier, later, ops).contains(value) {
                return true;
            }
        }
        known.push(KnownCount {
            op: Some(later),
            value,
        });
    }
    false
}

/// The least and the greatest value that the counter can have just after the operation `later`.
fn bounds_since(earlier: KnownCount, later: usize, ops: &[CounterOp]) -> LeapBounds {
    let mut bounds = LeapBounds::at(earlier.value);
    for (number, op) in ops.iter().enumerate() {
        let is_counted = earlier
            .op
            .is_some_and(|first| first == number || precedes(op, &ops[first]));
        if is_counted || precedes(&ops[later], op) {
            continue;
        }

        let is_after = earlier.op.is_none_or(|first| precedes(&ops[first], op));
        let is_certain = number == later || (is_after && precedes(op, &ops[later]));
        bounds.add(added(op.input), is_certain);
    }
    bounds
}

fn precedes(op: &CounterOp, other: &CounterOp) -> bool {
    op.returned.is_some_and(|returned| returned < other.called)
}
