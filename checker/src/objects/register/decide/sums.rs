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
pub(super) fn without_sums<'a>(initial: &Value, ops: &'a [CellOp]) -> Option<Cow<'a, [CellOp]>> {
    if !adds(ops) {
        return Some(Cow::Borrowed(ops));
    }
    let can_be = |value: &Value| initial == value || ops.iter().any(|op| may_make(op, value));
    let nothing = Value::Null;
    let zero = Value::Int(0);
    // The previous value of an add whose sum equals its amount: zero or nothing.
    let from = match (can_be(&nothing), can_be(&zero)) {
        (true, true) => None,
        (false, _) => Some(zero),
        (true, false) => Some(nothing),
    };
    let rewritten = |op: &CellOp| {
        let (CellInput::Add(more), Some(CellOutput::Value(Value::Int(sum)))) =
            (&op.input, &op.seen)
        else {
            return (!matches!(op.input, CellInput::Add(_))).then(|| op.clone());
        };
        let old = match sum.checked_sub(*more)? {
            0 => from.clone()?,
            old => Value::Int(old),
        };
        Some(CellOp {
            input: CellInput::Cas(old, Value::Int(*sum)),
            seen: Some(CellOutput::Swapped),
            ..op.clone()
        })
    };
    ops.iter()
        .map(rewritten)
        .collect::<Option<_>>()
        .map(Cow::Owned)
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
