//! Guesses the value of a counter before its first recorded operation.

use testimony_core::{Function, Value};

use crate::objects::guesses::{Guesses, MOST_GUESSES, added};
use crate::objects::starts::Starts;
use crate::sorting::sorted_once;
use crate::spec::operations::{Recorded, answer, result, returned_value};

/// Guesses the initial value from the first value that was observed. That is the initial value,
/// plus the adds that had returned, plus a subset of the concurrent ones.
pub(super) fn guesses(operations: &[&Recorded]) -> Guesses {
    let Some(first_observer) = operations.iter().find(|op| value_found(op).is_some()) else {
        return Guesses::all([]);
    };
    let (Some(observed_value), Some(observed_by)) =
        (value_found(first_observer), first_observer.returned)
    else {
        return Guesses::all([]);
    };

    // Collect every total that may have been added before that observation.
    let mut sums = vec![0_i64];
    for op in operations {
        if op.called > observed_by || op.call == first_observer.call {
            continue;
        }
        let Some(added) = added(op) else {
            continue;
        };

        let is_certain = op
            .returned
            .is_some_and(|returned| returned < first_observer.called);
        let with_add: Vec<i64> = sums.iter().map(|sum| sum.saturating_add(added)).collect();
        if is_certain {
            sums = with_add;
        } else {
            sums = sorted_once([sums, with_add].concat());
        }
        if sums.len() > MOST_GUESSES {
            break;
        }
    }

    Guesses::all(
        sums.iter()
            .map(|sum| Value::Int(observed_value.saturating_sub(*sum))),
    )
}

/// The counter's possible initial values. The list counts as incomplete if the history has a number
/// that is no 64-bit integer.
pub(super) fn starts(operations: &[&Recorded]) -> Starts {
    let mut values = operations
        .iter()
        .flat_map(|op| [op.input.value.as_ref(), returned_value(op), result(op)]);
    let mut starts = Starts::from(guesses(operations));
    starts.is_exhaustive &= !values.any(|value| matches!(value, Some(Value::Number(_))));
    starts
}

/// The counter's value just before an operation took effect, if its answer shows that.
fn value_found(op: &Recorded) -> Option<i64> {
    let answer = answer(op)?;
    match (&answer.value, &answer.result) {
        (Some(Value::Int(read)), _) if op.input.f == Function::Read => Some(*read),
        (_, Some(Value::Int(balance))) => balance.checked_sub(added(op)?),
        _ => None,
    }
}
