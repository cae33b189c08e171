//! Reads the call and the answer in an event, as the table of models describes them.
//!
//! Arguments and answers are checked for their shape only, so that a recording mistake is told
//! apart from a system that answers wrongly.

mod misplaced;
mod own;

use crate::events::event::{Answer, Call, Event};
use crate::events::recording::Columns;
use crate::models::function::Function;
use crate::models::row::{Shape, Takes, Tells};
use crate::models::table::Model;
use crate::pairing::errors::HistoryProblem;
use crate::value::Value;

pub use misplaced::{is_unjudged, misplaced};

/// A problem, and the part of the event that has it.
pub struct Complaint {
    /// Selects the column of the faulty part.
    pub part: fn(&Columns) -> u32,
    /// What is wrong with that part.
    pub problem: HistoryProblem,
}

impl Complaint {
    pub(crate) fn at(part: fn(&Columns) -> u32, problem: HistoryProblem) -> Self {
        Complaint { part, problem }
    }
}

/// The invocation that a completion must match.
pub struct Invocation<'a> {
    /// The function as the invocation spells it, before synonyms are resolved.
    pub f: &'a Function,
    /// The invocation's function, key and argument, with synonyms resolved.
    pub call: &'a Call,
    /// A value that the invocation has though the function takes none.
    pub unused: Option<&'a Value>,
    /// The line of the invocation.
    pub line: u32,
}

const AT_F: fn(&Columns) -> u32 = |columns| columns.f;
const AT_VALUE: fn(&Columns) -> u32 = |columns| columns.value;
const AT_RESULT: fn(&Columns) -> u32 = |columns| columns.result;

/// Whether the value of a completion says nothing about its invocation's argument.
pub fn is_silent(f: &Function, with_argument: bool) -> bool {
    match f {
        Function::Read | Function::Contains | Function::Remove => !with_argument,
        Function::Dequeue | Function::Acquire | Function::Release | Function::Txn => true,
        Function::Generate | Function::Renew | Function::Subscribe => true,
        f => f.is_drain(),
    }
}

/// The call that an invocation makes, in canonical words.
pub fn call(model: Model, event: &Event) -> Result<Call, Complaint> {
    if model == Model::Own {
        return Ok(own::call(event));
    }
    let f = model
        .function(&event.f)
        .ok_or_else(|| Complaint::at(AT_F, unknown(model, &event.f)))?;
    let key = key(event);
    if key.is_none() && model.row().needs_key {
        return Err(Complaint::at(AT_F, HistoryProblem::MissingKey { f }));
    }
    let value = argument(model, &f, event)?;
    let f = match f {
        Function::Increment | Function::Decrement => Function::Add,
        f => f,
    };
    Ok(Call { f, key, value })
}

/// The key that an event names; null is none.
pub(crate) fn key(event: &Event) -> Option<Value> {
    canonical_non_null(event.key.as_ref())
}

fn argument(model: Model, f: &Function, event: &Event) -> Result<Option<Value>, Complaint> {
    match model.takes(f) {
        Takes::Nothing => Ok(None),
        Takes::Needed(shape) => {
            let given = event.value.as_ref().map(Value::canonical);
            let given = given.ok_or_else(|| missing_argument(f, shape))?;
            expect(f, given, shape.expected(), |value| shape.admits(value)).map(Some)
        }
        Takes::Optional(shape) => canonical_non_null(event.value.as_ref())
            .map(|value| expect(f, value, shape.expected(), |value| shape.admits(value)))
            .transpose(),
        Takes::Steps(by) => {
            let given = canonical_non_null(event.value.as_ref()).unwrap_or(Value::Int(1));
            let sum = |value: &Value| steps(value, by);
            let given = expect(f, given, Shape::Int.expected(), |value| {
                sum(value).is_some()
            })?;
            Ok(sum(&given))
        }
        Takes::Step(by) => {
            let given = canonical_non_null(event.value.as_ref()).unwrap_or(Value::Int(1));
            expect(f, given, "absent (use add)", |value| {
                *value == Value::Int(1)
            })?;
            Ok(Some(Value::Int(by)))
        }
    }
}

/// Multiplies a count by the step `by`; `None` if it is not an integer or the product overflows.
pub(crate) fn steps(number: &Value, by: i64) -> Option<Value> {
    match number {
        Value::Int(number) => number.checked_mul(by).map(Value::Int),
        _ => None,
    }
}

/// Extracts the answer from an `ok` completion. The model says which field holds the answer to this
/// call, and which shape it has. Fails if a required field is missing, or if the shape is wrong.
pub fn answer(model: Model, call: &Call, event: &Event) -> Result<Answer, Complaint> {
    if model == Model::Own {
        return own::answer(call, event);
    }

    let has_argument = call.value.is_some();
    match model.tells(&call.f, has_argument) {
        Tells::Nothing => Ok(Answer::default()),
        Tells::Value(shape) => required_value_answer(&call.f, shape, event),
        Tells::Element => Ok(Answer {
            result: Some(required_field(&call.f, "result", event.result.as_ref())?),
            ..Answer::default()
        }),
        Tells::Result(shape) => optional_result_answer(&call.f, shape, event),
        Tells::Comparison => cas_answer(call, event),
    }
}

/// Reads an answer from the field `value`, which must be present and have this shape.
fn required_value_answer(f: &Function, shape: Shape, event: &Event) -> Result<Answer, Complaint> {
    let value = required_field(f, "value", event.value.as_ref())?;
    if !shape.admits(&value) {
        let problem = wrong_answer(f, "value", shape, &value);
        return Err(Complaint::at(AT_VALUE, problem));
    }
    Ok(Answer {
        value: Some(value),
        ..Answer::default()
    })
}

/// Reads an answer from the field `result`, which must have this shape unless it is absent or null.
fn optional_result_answer(f: &Function, shape: Shape, event: &Event) -> Result<Answer, Complaint> {
    let result = canonical_non_null(event.result.as_ref());
    if let Some(found) = &result
        && !shape.admits(found)
    {
        let problem = wrong_answer(f, "result", shape, found);
        return Err(Complaint::at(AT_RESULT, problem));
    }
    Ok(Answer {
        result,
        ..Answer::default()
    })
}

/// Whether a completion repeats its invocation's argument, as far as it says anything about it.
pub(crate) fn repeats(call: &Call, event: &Event) -> bool {
    is_silent(&call.f, call.value.is_some())
        || matches!(event.f, Function::Increment | Function::Decrement)
        || canonical_non_null(event.value.as_ref()).is_none_or(|told| call.value == Some(told))
}

/// A value in canonical form; null is none.
fn canonical_non_null(value: Option<&Value>) -> Option<Value> {
    let told = value.filter(|value| **value != Value::Null);
    told.map(Value::canonical)
}

fn required_field(
    f: &Function,
    field: &'static str,
    value: Option<&Value>,
) -> Result<Value, Complaint> {
    let value = value.map(Value::canonical);
    value.ok_or_else(|| missing(f, field))
}

fn cas_answer(call: &Call, event: &Event) -> Result<Answer, Complaint> {
    let swapped = event.swapped.ok_or_else(|| missing(&call.f, "swapped"))?;
    let expected = match &call.value {
        Some(Value::List(pair)) => pair.first(),
        _ => None,
    };
    let another =
        canonical_non_null(event.actual.as_ref()).filter(|actual| Some(actual) != expected);
    if swapped && let Some(another) = another {
        let problem = HistoryProblem::SwappedFromAnother {
            f: call.f.clone(),
            found: excerpt(&another),
        };
        return Err(Complaint::at(AT_F, problem));
    }
    let actual = if swapped { None } else { event.actual.as_ref() };
    let actual = actual.map(Value::canonical);
    Ok(Answer {
        swapped: Some(swapped),
        actual,
        ..Answer::default()
    })
}

fn missing_argument(f: &Function, shape: Shape) -> Complaint {
    let problem = HistoryProblem::MissingArgument {
        f: f.clone(),
        expected: shape.expected(),
    };
    Complaint::at(AT_F, problem)
}

fn expect(
    f: &Function,
    given: Value,
    expected: &'static str,
    fits: impl Fn(&Value) -> bool,
) -> Result<Value, Complaint> {
    if fits(&given) {
        return Ok(given);
    }
    let problem = HistoryProblem::WrongArgument {
        f: f.clone(),
        expected,
        found: excerpt(&given),
    };
    Err(Complaint::at(AT_VALUE, problem))
}

fn missing(f: &Function, field: &'static str) -> Complaint {
    Complaint::at(
        AT_F,
        HistoryProblem::MissingAnswer {
            f: f.clone(),
            field,
        },
    )
}

fn wrong_answer(f: &Function, field: &'static str, shape: Shape, found: &Value) -> HistoryProblem {
    HistoryProblem::WrongAnswer {
        f: f.clone(),
        field,
        expected: shape.expected(),
        found: excerpt(found),
    }
}

fn unknown(model: Model, f: &Function) -> HistoryProblem {
    let known: Vec<&str> = model.words().collect();
    HistoryProblem::UnknownFunction {
        f: crate::events::place::excerpt(f.name()),
        model,
        known: known.join(", ").into(),
    }
}

/// The beginning of a value, for a message.
fn excerpt(value: &Value) -> Box<str> {
    crate::events::place::excerpt(&value.to_string())
}
