//! Increments that were told the new number: compare-and-sets.
//!
//! An increment that adds 2 and is told 7 found 5 and left 7: a compare-and-set that matched. All
//! that is known of these holds for it. Only an increment that is told no more than it added found
//! 0 or nothing; it found the one if the other can never be there.
//!
//! An increment that was told nothing, or whose outcome is unknown, is left to the search.

use std::borrow::Cow;

use testimony_history::Value;

use super::{CellOp, adds};
use crate::objects::register::model::{CellInput, CellOutput};

/// The operations of a cell without increments; `None` if one has to stay.
pub(super) fn without_sums<'a>(initial: &Value, ops: &'a [CellOp]) -> Option<Cow<'a, [CellOp]>> {
    if !adds(ops) {
        return Some(Cow::Borrowed(ops));
    }
    let can_be = |value: &Value| initial == value || ops.iter().any(|op| may_make(op, value));
    let (nothing, zero) = (Value::Null, Value::Int(0));
    // The previous value of an add whose sum equals its amount: zero or nothing.
    let from = match (can_be(&nothing), can_be(&zero)) {
        (true, true) => None,
        (false, _) => Some(zero),
        (true, false) => Some(nothing),
    };
    let told = |op: &CellOp| {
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
    ops.iter().map(told).collect::<Option<_>>().map(Cow::Owned)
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
