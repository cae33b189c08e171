//! Calls and answers of a user's own model: any word, at most one argument and one answer.

use super::{AT_VALUE, Complaint, excerpt, key, told};
use crate::events::event::{Answer, Call, Event};
use crate::pairing::errors::HistoryProblem;
use crate::value::Value;

pub(super) fn call(event: &Event) -> Call {
    Call {
        f: event.f.clone(),
        key: key(event),
        value: told(event.value.as_ref()),
    }
}

pub(super) fn answer(call: &Call, event: &Event) -> Result<Answer, Complaint> {
    let result = told(event.result.as_ref()).or(event.swapped.map(Value::Bool));
    if call.value.is_none() {
        let value = result.or_else(|| {
            event
                .value
                .as_ref()
                .or(event.result.as_ref())
                .map(Value::canonical)
        });
        return Ok(Answer {
            value,
            ..Answer::default()
        });
    }
    // `value` cannot hold the answer here, since one equal to the argument would look like an echo.
    match told(event.value.as_ref()).filter(|value| Some(value) != call.value.as_ref()) {
        Some(value) if result.is_none() => Err(Complaint::at(
            AT_VALUE,
            HistoryProblem::MisplacedAnswer {
                f: call.f.clone(),
                field: "result",
                expected: "its value can only repeat the argument",
                right: format!("\"result\":{}", excerpt(&value)).into(),
            },
        )),
        _ => Ok(Answer {
            result,
            ..Answer::default()
        }),
    }
}
