//! Detects answers that were recorded in the wrong field.
//!
//! People put the answer of `contains` under `value`, as for a read. Ignoring it could let a broken
//! system pass, since nothing contradicts a missing answer. Our own format says where each answer
//! belongs, so such an event is refused.

use std::sync::Arc;

use super::{AT_RESULT, AT_VALUE, Complaint, canonical_non_null, excerpt, steps};
use crate::events::event::{Event, Process};
use crate::models::function::Function;
use crate::models::row::{Shape, Tells};
use crate::models::table::Model;
use crate::pairing::answers::{denies, is_plain_ack};
use crate::pairing::errors::HistoryProblem;
use crate::pairing::vocabulary::Invocation;
use crate::value::Value;

/// Returns an error if an `ok` completion has its answer in the wrong field. The error shows the
/// corrected event.
///
/// An example is a `contains` with its answer under `value` instead of `result`. Ignoring that
/// answer could let a broken system pass.
pub fn misplaced(model: Model, invocation: &Invocation<'_>, event: &Event) -> Option<Complaint> {
    let call = invocation.call;
    // An update may also be recorded as `ok` while its answer says that it failed.
    if let Some(denial) = denial(model, invocation, event) {
        return Some(denial);
    }

    // An answer is misplaced if its own field is empty, and another field has a value.
    let answer_kind = model.tells(&call.f, call.value.is_some());
    let (right_field, shape) = empty_answer_field(answer_kind, event)?;
    let (found_at, answer) = match answer_kind {
        Tells::Value(_) => (AT_RESULT, canonical_non_null(event.result.as_ref())?),
        Tells::Comparison => match (&event.value, &event.result) {
            (Some(swapped @ Value::Bool(_)), _) => (AT_VALUE, swapped.clone()),
            (_, Some(swapped @ Value::Bool(_))) => (AT_RESULT, swapped.clone()),
            _ => return None,
        },
        _ => (AT_VALUE, value_other_than_argument(invocation, event)?),
    };

    let problem = HistoryProblem::MisplacedAnswer {
        f: model.function(&event.f).unwrap_or_else(|| call.f.clone()),
        field: right_field,
        expected: shape.expected(),
        right: corrected_event(invocation, event, right_field, &shape.like(answer)),
    };
    Some(Complaint::at(found_at, problem))
}

/// Returns the name and the shape of the field that should hold the answer, if that field is empty.
fn empty_answer_field(answer_kind: Tells, event: &Event) -> Option<(&'static str, Shape)> {
    match answer_kind {
        // A null in `value` is an answer, so only a missing field is suspect.
        Tells::Value(shape) if event.value.is_none() => Some(("value", shape)),
        Tells::Element if event.result.is_none() => Some(("result", Shape::Any)),
        Tells::Result(shape) if is_missing_or_null(event.result.as_ref()) => {
            Some(("result", shape))
        }
        Tells::Comparison if event.swapped.is_none() => Some(("swapped", Shape::Truth)),
        _ => None,
    }
}

/// The value of a completion, unless it may only repeat the argument.
fn value_other_than_argument(invocation: &Invocation<'_>, event: &Event) -> Option<Value> {
    canonical_non_null(event.value.as_ref()).filter(|value| !repeats(invocation, event, value))
}

/// An update that is `ok`, and whose answer says otherwise where the model would not look.
fn denial(model: Model, invocation: &Invocation<'_>, event: &Event) -> Option<Complaint> {
    let call = invocation.call;
    let is_passed_over = match model.tells(&call.f, call.value.is_some()) {
        // A model of the user's own judges every answer.
        _ if model == Model::Own => false,
        // A `remove` that found nothing has happened all the same.
        Tells::Nothing => call.f != Function::Remove,
        Tells::Comparison => event.swapped == Some(true),
        _ => call.f == Function::Txn,
    };
    let is_denial = |answer: &&Value| {
        is_passed_over && denies(answer) && !repeats(invocation, event, &answer.canonical())
    };
    let in_value = event
        .value
        .as_ref()
        .filter(|value| **value == Value::Bool(false));
    let (place, found) = match event.result.as_ref().filter(is_denial) {
        Some(found) => (AT_RESULT, found),
        None => (AT_VALUE, in_value.filter(is_denial)?),
    };
    let f = call.f.clone();
    let found = excerpt(found);
    Some(Complaint::at(
        place,
        HistoryProblem::DeniedSuccess { f, found },
    ))
}

/// Whether a completion has an informative answer that the model does not judge.
pub fn is_unjudged(
    tells: Tells,
    value: Option<&Value>,
    result: Option<&Value>,
    swapped: Option<bool>,
) -> bool {
    let says_more = |answer: &Value| {
        !is_plain_ack(answer) && *answer != Value::Bool(true) && Some(answer) != value
    };
    match tells {
        Tells::Comparison => false,
        Tells::Element | Tells::Result(_) => swapped == Some(false),
        Tells::Nothing | Tells::Value(_) => swapped == Some(false) || result.is_some_and(says_more),
    }
}

fn is_missing_or_null(value: Option<&Value>) -> bool {
    value.is_none_or(|value| *value == Value::Null)
}

/// Whether the value of a completion may be the argument of its call once more.
fn repeats(invocation: &Invocation<'_>, event: &Event, value: &Value) -> bool {
    let call = invocation.call;
    call.value.as_ref() == Some(value)
        || invocation.unused.map(Value::canonical).as_ref() == Some(value)
        || (event.f == Function::Decrement && call.value == steps(value, -1))
}

/// The completion as it should be, as far as it is judged.
fn corrected_event(
    invocation: &Invocation<'_>,
    event: &Event,
    field: &str,
    answer: &Value,
) -> Box<str> {
    let process = match &event.process {
        Process::Client(number) => Value::from(*number),
        Process::Named(name) => Value::Str(Arc::clone(name)),
    };
    let argument = match (&event.f, &invocation.call.value) {
        (Function::Increment, Some(Value::Int(1)))
        | (Function::Decrement, Some(Value::Int(-1))) => None,
        (Function::Decrement, Some(sum)) => steps(sum, -1),
        (_, argument) => argument.clone(),
    };
    let argument = if field == "value" { None } else { argument };
    let parts = [
        ("process", Some(process)),
        ("type", Some(event.kind.name().into())),
        ("f", Some(event.f.name().into())),
        ("key", event.key.as_ref().map(short)),
        ("value", argument.as_ref().map(short)),
        (field, Some(short(answer))),
    ];
    let parts = parts.into_iter();
    let entries = parts.filter_map(|(name, value)| Some((Arc::from(name), value?)));
    Value::Map(entries.collect()).to_string().into()
}

/// Shortens a value for a message. The result is still valid JSON, since people copy it.
fn short(value: &Value) -> Value {
    let text = value.to_string();
    match excerpt(value) {
        whole if *whole == *text => value.clone(),
        beginning => Value::Str(beginning.into()),
    }
}
