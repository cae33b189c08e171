//! Turns the HTTP answers of the user's system into answers of a history. Pure.

use serde_json::{Value as Json, json};
use testimony_core::{Answer, Call, Function, Model, Value};
use testimony_engine::WorkloadKind;
use testimony_engine::json::parse;
use testimony_engine::scenario::{Heard, Meaning, Operation, Place};

use crate::scenario::question::{self, value};

/// Decodes an HTTP response into the answer to `call`. `meaning` says whether the response is a
/// success, a failed comparison or a "not found".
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
    if let Some(answer) = answer_from_status(call, model, operation, meaning) {
        return Ok(answer);
    }
    if !has_structured_answer(call, model) {
        return scalar_answer(call, model, operation, meaning, response);
    }

    // Only a successful response has a value, so decode any other as if its value were null.
    let value_location = match meaning {
        Meaning::Ok => operation.value.as_ref(),
        _ => None,
    };
    structured_answer(call, workload, value_location, response)
}

/// The answer to `call`, if success or failure alone decides it, as for the renewal of a lock.
fn answer_from_status(
    call: &Call,
    model: Model,
    operation: &Operation,
    meaning: Meaning,
) -> Option<Answer> {
    let is_success = meaning == Meaning::Ok;
    let has_value = is_success && operation.value.is_some();
    match call.f {
        Function::Remove if !is_success => Some(with_result(false)),
        Function::Watch if !is_success => Some(with_result(Value::list([]))),
        _ if has_only_structured_answers(model) => None,
        Function::Renew => Some(with_result(is_success)),
        Function::Acquire if !has_value => Some(with_result(is_success)),
        _ => None,
    }
}

/// Whether `call` returns something other than a key's plain value, such as a list or a token.
fn has_structured_answer(call: &Call, model: Model) -> bool {
    if has_only_structured_answers(model) {
        return true;
    }
    match call.f {
        Function::Acquire | Function::Dequeue => true,
        Function::Read | Function::Add | Function::Append => model.contents().has_elements(),
        _ => false,
    }
}

/// Whether no call of `model` returns a key's plain value.
fn has_only_structured_answers(model: Model) -> bool {
    matches!(
        model,
        Model::Txn | Model::Stream | Model::UniqueIds | Model::Echo | Model::Watch
    )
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
    match &call.f {
        Function::Read => Ok(Answer {
            value: Some(value_of_read(model, operation, meaning, response)?),
            ..Answer::default()
        }),
        Function::Cas => Ok(cas_answer(operation, meaning, response)),
        Function::Contains => contains_answer(operation, meaning, response),
        Function::Remove => remove_answer(operation, response),
        Function::Add => add_answer(operation, response),
        _ => Ok(Answer::default()),
    }
}

/// Decodes whether a key exists. A success without a value means that it does.
fn contains_answer(
    operation: &Operation,
    meaning: Meaning,
    response: &Heard,
) -> Result<Answer, String> {
    let is_success = meaning == Meaning::Ok;
    match &operation.value {
        Some(place) if is_success => parse_bool(&required_value(place, response)?).map(with_result),
        _ => Ok(with_result(is_success)),
    }
}

/// Decodes whether a removed key had existed, if the response shows that.
fn remove_answer(operation: &Operation, response: &Heard) -> Result<Answer, String> {
    match &operation.value {
        Some(place) => parse_bool(&required_value(place, response)?).map(with_result),
        None if operation.absent.any.is_empty() => Ok(Answer::default()),
        // An absent key has a response of its own, so a plain success means that the key existed.
        None => Ok(with_result(true)),
    }
}

/// Decodes a counter's new total, if the scenario says where the response has it.
fn add_answer(operation: &Operation, response: &Heard) -> Result<Answer, String> {
    let Some(place) = &operation.value else {
        return Ok(Answer::default());
    };
    match required_value(place, response)? {
        total @ Value::Int(_) => Ok(with_result(total)),
        other => Err(format!("the value in the answer is {other}, not a number")),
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
    meaning: Meaning,
    response: &Heard,
) -> Result<Value, String> {
    let value = match &operation.value {
        Some(place) if meaning == Meaning::Ok => required_value(place, response)?,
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
