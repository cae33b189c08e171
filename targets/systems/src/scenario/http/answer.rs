//! Turns the HTTP answers of the user's system into answers of a history. Pure.

use serde_json::{Value as Json, json};
use testimony_core::{Answer, Call, Function, Model, Value};
use testimony_engine::WorkloadKind;
use testimony_engine::json::parse;
use testimony_engine::scenario::{Heard, Meaning, Operation, Place};

use crate::scenario::question::{self, value};

/// Decodes a response that means `Ok`, `NoMatch` or `Absent` into the answer to a call.
///
/// # Errors
/// If a part of it is missing or of the wrong kind. The outcome is then unknown.
pub(crate) fn answer(
    call: &Call,
    workload: WorkloadKind,
    operation: &Operation,
    meaning: Meaning,
    response: &Heard,
) -> Result<Answer, String> {
    let model = workload.model();
    let is_success = meaning == Meaning::Ok;
    // The scenario says where a successful response has its value. Any other response is decoded as
    // if its value were null.
    let value_location = if is_success {
        operation.value.as_ref()
    } else {
        None
    };

    match (&call.f, model) {
        (Function::Remove, _) if !is_success => Ok(with_result(false)),
        (Function::Watch, _) if !is_success => Ok(with_result(Value::list([]))),
        (_, Model::Txn | Model::Stream | Model::UniqueIds | Model::Echo | Model::Watch) => {
            structured_answer(call, workload, value_location, response)
        }

        // Locks and collections.
        (Function::Renew, _) => Ok(with_result(is_success)),
        (Function::Acquire, _) if value_location.is_none() => Ok(with_result(is_success)),
        (Function::Acquire | Function::Dequeue, _) => {
            structured_answer(call, workload, value_location, response)
        }
        (Function::Read | Function::Add | Function::Append, _)
            if model.contents().has_elements() =>
        {
            structured_answer(call, workload, value_location, response)
        }

        _ => scalar_answer(call, model, operation, meaning, response),
    }
}

/// Decodes the response to a call on a register, a map or a counter, which returns at most one
/// plain value.
fn scalar_answer(
    call: &Call,
    model: Model,
    operation: &Operation,
    meaning: Meaning,
    response: &Heard,
) -> Result<Answer, String> {
    let is_success = meaning == Meaning::Ok;
    // This is `None` if the scenario expects no value, and an error if the response lacks the
    // expected one. Only the calls that need the value return that error.
    let returned = operation
        .value
        .as_ref()
        .map(|location| required_value(location, response));

    match &call.f {
        Function::Read => Ok(Answer {
            value: Some(value_of_read(model, operation, is_success, returned)?),
            ..Answer::default()
        }),
        Function::Cas => Ok(cas_answer(operation, meaning, response)),
        Function::Contains => match returned {
            Some(returned) if is_success => parse_bool(&returned?).map(with_result),
            _ => Ok(with_result(is_success)),
        },
        Function::Remove => match returned {
            None if operation.absent.any.is_empty() => Ok(Answer::default()),
            // If the scenario describes the answer for an absent key, a plain success means that
            // the key existed.
            None => Ok(with_result(true)),
            Some(returned) => parse_bool(&returned?).map(with_result),
        },
        Function::Add => match returned.transpose()? {
            None => Ok(Answer::default()),
            Some(sum @ Value::Int(_)) => Ok(with_result(sum)),
            Some(other) => Err(format!("the value in the answer is {other}, not a number")),
        },
        _ => Ok(Answer::default()),
    }
}

fn with_result(result: impl Into<Value>) -> Answer {
    Answer {
        result: Some(result.into()),
        ..Answer::default()
    }
}

/// The answer of a collection, a lock or a transaction: what stands at `place`, or else nothing.
fn structured_answer(
    call: &Call,
    workload: WorkloadKind,
    place: Option<&Place>,
    response: &Heard,
) -> Result<Answer, String> {
    let Some(place) = place else {
        return question::answer(call, workload, &Json::Null).map_err(str::to_owned);
    };
    let found = place
        .of(response)
        .ok_or_else(|| place.missing_in(response))?;
    let parsed = found.as_str().and_then(|text| parse(text).ok());
    let told = match (&call.f, parsed.unwrap_or(found)) {
        (Function::Acquire | Function::Append | Function::Send, other) if !other.is_i64() => {
            return Err(place.unlike_in(response, "a whole number"));
        }
        (Function::Acquire, token) => json!({ "token": token }),
        (Function::Append | Function::Send, offset) => json!({ "offset": offset }),
        (Function::Write | Function::Remove | Function::Batch, found) if found.is_i64() => {
            json!({ "revision": found })
        }
        (_, found) => found,
    };
    question::answer(call, workload, &told).map_err(|shape| place.unlike_in(response, shape))
}

fn value_of_read(
    model: Model,
    operation: &Operation,
    is_success: bool,
    told: Option<Result<Value, String>>,
) -> Result<Value, String> {
    let value = match told {
        Some(told) if is_success => told?,
        _ => Value::Null,
    };
    // Read an empty text as an absent key: many servers answer so, and no workload writes one. This
    // does not apply if the scenario defines another answer for absent keys.
    let is_nothing = operation.absent.any.is_empty() && value == Value::str("");
    let value = if is_nothing { Value::Null } else { value };
    match value {
        Value::Null if model == Model::Counter => Ok(Value::Int(0)),
        Value::Int(_) => Ok(value),
        other if model == Model::Counter => {
            Err(format!("the value in the answer is {other}, not a number"))
        }
        value => Ok(value),
    }
}

fn cas_answer(operation: &Operation, meaning: Meaning, response: &Heard) -> Answer {
    let actual = match meaning {
        Meaning::Ok => None,
        Meaning::Absent => Some(Value::Null),
        // After a failed compare-and-set, record the key's actual value if the response has it.
        _ => operation
            .actual
            .as_ref()
            .and_then(|place| place.of(response))
            .map(|json| value(&json)),
    };
    Answer {
        swapped: Some(meaning == Meaning::Ok),
        actual,
        ..Answer::default()
    }
}

fn required_value(place: &Place, response: &Heard) -> Result<Value, String> {
    let found = place
        .of(response)
        .ok_or_else(|| place.missing_in(response))?;
    if is_object(&found) {
        Err(place.too_much_in(response))
    } else {
        Ok(value(&found))
    }
}

/// Whether the value is a JSON object, or a string that holds one. No workload writes either.
fn is_object(json: &Json) -> bool {
    let is_one = |text: &str| {
        text.starts_with('{') && serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok()
    };
    json.as_str().map_or(json.is_object(), is_one)
}

fn parse_bool(value: &Value) -> Result<Value, String> {
    match value {
        Value::Bool(truth) => Ok((*truth).into()),
        Value::Str(text) if **text == *"true" => Ok(true.into()),
        Value::Str(text) if **text == *"false" => Ok(false.into()),
        other => Err(format!(
            "the value in the answer is {other}, not true or false"
        )),
    }
}
