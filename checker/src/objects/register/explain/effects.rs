//! The values that operations write and read in a cell.

use testimony_core::{Answer, Call, Function, Operation, Outcome, Value};

use crate::spec::operations::answer;

/// The value that an operation makes, if it takes effect.
pub(super) fn made(operation: &Operation<Call, Answer>) -> Option<Value> {
    let call = &operation.input;
    let answer = answer(operation);
    match (&call.f, answer) {
        (_, _) if operation.outcome == Outcome::Failed => None,
        (Function::Write, _) => call.value.clone(),
        (
            Function::Cas,
            Some(Answer {
                swapped: Some(false),
                ..
            }),
        ) => None,
        (Function::Cas, _) => pair(call).map(|(_, new)| new),
        (Function::Remove, Some(answer)) if answer.result == Some(Value::Bool(false)) => None,
        (Function::Remove, _) => Some(Value::Null),
        (Function::Add, Some(answer)) => answer.result.clone(),
        _ => None,
    }
}

/// Whether an operation is an add that did not return its sum, so that the new value is unknown.
pub(super) fn made_unknown(operation: &Operation<Call, Answer>) -> bool {
    let is_sum = operation.input.f == Function::Add && operation.outcome != Outcome::Failed;
    is_sum && !matches!(made(operation), Some(Value::Int(_)))
}

/// The value that a completed operation saw.
pub(super) fn seen(operation: &Operation<Call, Answer>) -> Option<Value> {
    let call = &operation.input;
    let answer = answer(operation)?;
    match (&call.f, &answer.result) {
        (Function::Read, _) => Some(answer.value.clone().unwrap_or_default()),
        (Function::Cas, _) if answer.swapped == Some(true) => pair(call).map(|(old, _)| old),
        (Function::Cas, _) => answer.actual.clone(),
        (Function::Contains | Function::Remove, Some(Value::Bool(false))) => Some(Value::Null),
        (Function::Add, Some(Value::Int(sum))) => match call.value {
            // A previous value of 0 cannot be distinguished from an absent one.
            Some(Value::Int(more)) if more != *sum => sum.checked_sub(more).map(Value::Int),
            _ => None,
        },
        _ => None,
    }
}

/// The old and the new value of a compare-and-set.
pub(super) fn pair(call: &Call) -> Option<(Value, Value)> {
    match &call.value {
        Some(Value::List(pair)) if pair.len() == 2 => Some((pair[0].clone(), pair[1].clone())),
        _ => None,
    }
}
