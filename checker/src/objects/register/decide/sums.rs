//! Rewrites increments that returned the new number as compare-and-sets.
//!
//! An increment that adds 2 and returns 7 found 5 and left 7, like a successful compare-and-set. If
//! it returns just its own amount, it found either 0 or no value. It can then be rewritten only if
//! one of the two can never occur.
//!
//! An increment that returned no number, or whose outcome is unknown, is left to the search.

use std::borrow::Cow;

use testimony_core::Value;

use super::{CellOp, adds};
use crate::objects::register::model::{CellInput, CellOutput};

/// Rewrites each increment as a compare-and-set. For example, an add of 2 that returned 7 becomes
/// a successful swap of 5 for 7. Returns `None` if the value before some increment is unknown.
pub(super) fn adds_as_swaps<'a>(initial: &Value, ops: &'a [CellOp]) -> Option<Cow<'a, [CellOp]>> {
    if !adds(ops) {
        return Some(Cow::Borrowed(ops));
    }

    let zero = value_counted_as_zero(initial, ops);
    let mut rewritten = Vec::new();
    for op in ops {
        rewritten.push(match op.input {
            CellInput::Add(amount) => add_as_swap(op, amount, zero.as_ref())?,
            _ => op.clone(),
        });
    }
    Some(Cow::Owned(rewritten))
}

/// What an add found if its sum equals its amount: 0, or null for an absent value. Returns `None`
/// if both can occur, since the history then does not tell which.
fn value_counted_as_zero(initial: &Value, ops: &[CellOp]) -> Option<Value> {
    let can_occur = |value: &Value| initial == value || ops.iter().any(|op| may_make(op, value));
    if !can_occur(&Value::Null) {
        Some(Value::Int(0))
    } else if !can_occur(&Value::Int(0)) {
        Some(Value::Null)
    } else {
        None
    }
}

/// Rewrites an add of `amount` as a compare-and-set, if its answer reveals the value before it.
fn add_as_swap(add: &CellOp, amount: i64, zero: Option<&Value>) -> Option<CellOp> {
    let Some(CellOutput::Value(Value::Int(sum))) = add.seen else {
        return None;
    };
    let old = match sum.checked_sub(amount)? {
        0 => zero?.clone(),
        number => Value::Int(number),
    };
    Some(CellOp {
        input: CellInput::Cas(old, Value::Int(sum)),
        seen: Some(CellOutput::Swapped),
        ..*add
    })
}

/// Whether an operation may leave a value.
fn may_make(op: &CellOp, value: &Value) -> bool {
    match (&op.input, &op.seen) {
        (CellInput::Write(made) | CellInput::Cas(_, made), _) => made == value,
        (CellInput::Remove, _) => *value == Value::Null,
        (CellInput::Add(_), Some(CellOutput::Value(sum))) => sum == value,
        (CellInput::Add(_), _) => *value != Value::Null,
        (CellInput::Read | CellInput::Contains | CellInput::Append(_), _) => false,
    }
}
