//! Calls and answers of a user's own model: any word, at most one argument and one answer.

use super::{AT_VALUE, Complaint, canonical_non_null, excerpt, key};
use crate::events::event::{Answer, Call, Event};
use crate::pairing::errors::HistoryProblem;
use crate::value::Value;

pub(super) fn call(event: &Event) -> Call {
    Call {
        f: event.f.clone(),
        key: key(event),
        value: canonical_non_null(event.value.as_ref()),
    }
}

/// Extracts the answer of an `ok` completion under a model of the user's own. It becomes the
/// `value` if the call has no argument, and the `result` otherwise.
pub(super) fn answer(call: &Call, event: &Event) -> Result<Answer, Complaint> {
    let result = canonical_non_null(event.result.as_ref()).or(event.swapped.map(Value::Bool));

    // A call without an argument may have its answer in either field.
    if call.value.is_none() {
        let written = event.value.as_ref().or(event.result.as_ref());
        let value = result.or_else(|| written.map(Value::canonical));
        return Ok(Answer {
            value,
            ..Answer::default()
        });
    }

    if result.is_none() {
        reject_answer_in_value_field(call, event)?;
    }
    Ok(Answer {
        result,
        ..Answer::default()
    })
}

/// Fails if a completion's `value` differs from the call's argument. That field cannot hold the
/// answer, since one equal to the argument would look like an echo.
fn reject_answer_in_value_field(call: &Call, event: &Event) -> Result<(), Complaint> {
    if let Some(value) = canonical_non_null(event.value.as_ref())
        && Some(&value) != call.value.as_ref()
    {
        let problem = HistoryProblem::MisplacedAnswer {
            f: call.f.clone(),
            field: "result",
            expected: "its value can only repeat the argument",
            right: format!("\"result\":{}", excerpt(&value)).into(),
        };
        return Err(Complaint::at(AT_VALUE, problem));
    }
    Ok(())
}
