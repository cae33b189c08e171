//! Guesses the value of a counter before its first recorded operation.

use testimony_history::{Function, Value};

use crate::objects::guesses::{Guesses, MOST, added};
use crate::objects::starts::Starts;
use crate::sorting::sorted_once;
use crate::spec::operations::{Recorded, answer, result, returned_value};

/// The first number that is told is the initial one, what was added before, and some of what was
/// being added.
pub(super) fn guesses(operations: &[&Recorded]) -> Guesses {
    let told = |op: &&&Recorded| told_of_counter(op).is_some();
    let Some(first) = operations.iter().find(told) else {
        return Guesses::all([]);
    };
    let (Some(number), Some(end)) = (told_of_counter(first), first.returned) else {
        return Guesses::all([]);
    };
    let mut sums = vec![0_i64];
    for op in operations {
        let Some(added) = added(op).filter(|_| op.called <= end && op.call != first.call) else {
            continue;
        };
        let surely = op.returned.is_some_and(|returned| returned < first.called);
        let with = sums.iter().map(|sum| sum.saturating_add(added));
        let with: Vec<i64> = with.collect();
        if surely {
            sums = with;
        } else {
            sums = sorted_once([sums, with].concat());
        }
        if sums.len() > MOST {
            break;
        }
    }
    Guesses::all(
        sums.iter()
            .map(|sum| Value::Int(number.saturating_sub(*sum))),
    )
}

/// The guesses are exhaustive as long as the numbers have 64 bits.
pub(super) fn starts(operations: &[&Recorded]) -> Starts {
    let mut values = operations
        .iter()
        .flat_map(|op| [op.input.value.as_ref(), returned_value(op), result(op)]);
    let mut starts = Starts::from(guesses(operations));
    starts.are_all &= !values.any(|value| matches!(value, Some(Value::Number(_))));
    starts
}

/// The number that was there when an operation took effect.
fn told_of_counter(op: &Recorded) -> Option<i64> {
    let answer = answer(op)?;
    match (&answer.value, &answer.result) {
        (Some(Value::Int(read)), _) if op.input.f == Function::Read => Some(*read),
        (_, Some(Value::Int(balance))) => balance.checked_sub(added(op)?),
        _ => None,
    }
}
