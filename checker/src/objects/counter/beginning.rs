//! Guesses the value of a counter before its first recorded operation.

use testimony_core::{Function, Value};

use crate::objects::guesses::{Guesses, MOST_GUESSES, added};
use crate::objects::starts::Starts;
use crate::sorting::sorted_once;
use crate::spec::operations::{Recorded, answer, result, returned_value};

/// Guesses a counter's initial value from the first value that was observed. For example, if a read
/// returned 10 while an add of 3 was in progress, the guesses are 10 and 7.
pub(super) fn guesses(operations: &[&Recorded]) -> Guesses {
    if let Some(observer) = operations.iter().find(|op| value_found(op).is_some())
        && let Some(observed) = value_found(observer)
        && observer.returned.is_some()
    {
        let sums = possible_sums_before(observer, operations);
        Guesses::all(
            sums.iter()
                .map(|&sum| Value::Int(observed.saturating_sub(sum))),
        )
    } else {
        Guesses::all([])
    }
}

/// Lists the totals that other operations may have added before `observer` took effect. Stops early
/// if there are too many to try.
fn possible_sums_before(observer: &Recorded, operations: &[&Recorded]) -> Vec<i64> {
    let mut sums = vec![0_i64];
    for op in operations {
        if op.call == observer.call || ends_before(observer, op) {
            continue;
        }
        let Some(amount) = added(op) else {
            continue;
        };

        // An earlier add always counts. A concurrent one may or may not, so keep both cases.
        let with_add: Vec<i64> = sums.iter().map(|sum| sum.saturating_add(amount)).collect();
        sums = if ends_before(op, observer) {
            with_add
        } else {
            sorted_once([sums, with_add].concat())
        };
        if sums.len() > MOST_GUESSES {
            break;
        }
    }
    sums
}

/// Whether `first` returned before `second` was called.
fn ends_before(first: &Recorded, second: &Recorded) -> bool {
    first.returned.is_some_and(|end| end < second.called)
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
