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

/// The operations with each increment as a compare-and-set; `None` if one cannot be rewritten.
///
/// An add of 2 that returned 7 becomes a successful swap of 5 for 7.
pub(super) fn adds_as_swaps<'a>(initial: &Value, ops: &'a [CellOp]) -> Option<Cow<'a, [CellOp]>> {
    if !adds(ops) {
        return Some(Cow::Borrowed(ops));
    }

    // An add whose sum equals its amount found zero or nothing. The history tells which only if
    // one of the two never occurs.
    let can_be = |value: &Value| initial == value || ops.iter().any(|op| may_make(op, value));
    let zero_or_nothing = match (can_be(&Value::Null), can_be(&Value::Int(0))) {
        (true, true) => None,
        (false, _) => Some(Value::Int(0)),
        (true, false) => Some(Value::Null),
    };

    let mut rewritten = Vec::new();
    for op in ops {
        let CellInput::Add(amount) = op.input else {
            rewritten.push(op.clone());
            continue;
        };
        let Some(CellOutput::Value(Value::Int(sum))) = op.seen else {
            return None;
        };

        let old = match sum.checked_sub(amount)? {
            0 => zero_or_nothing.clone()?,
            old => Value::Int(old),
        };
        rewritten.push(CellOp {
            input: CellInput::Cas(old, Value::Int(sum)),
            seen: Some(CellOutput::Swapped),
            ..op.clone()
        });
    }
    Some(Cow::Owned(rewritten))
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
