//! Keys and values in base64, as gateways from JSON to gRPC have them. Pure.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value as Json;
use testimony_core::Value;
use testimony_engine::scenario::{Description, Heard, Operation, Place};

use crate::scenario::question::{Question, plain};

fn is_base64(system: &Description) -> bool {
    system
        .connection
        .as_ref()
        .is_some_and(|connection| connection.base64)
}

/// Encodes the arguments of a call in base64, if the scenario asks for that.
pub(crate) fn encode_arguments<'a>(
    mut question: Question<'a>,
    system: &Description,
) -> Question<'a> {
    if !is_base64(system) {
        return question;
    }
    for (_, argument) in &mut question.arguments {
        *argument = Value::str(&STANDARD.encode(plain(argument)));
    }
    question
}

/// Decodes the values of a response from base64, if the scenario asks for that. An invalid value is
/// removed, so that the response counts as not understood, and not as the system's mistake.
pub(super) fn decode_values(
    mut response: Heard,
    operation: &Operation,
    system: &Description,
) -> Heard {
    if !is_base64(system) {
        return response;
    }

    // The scenario says where a response has its value, and the actual value after a failed
    // compare-and-set.
    for location in operation.value.iter().chain(&operation.actual) {
        let Some(encoded) = location.of(&response).filter(|value| !value.is_null()) else {
            continue;
        };
        response.json = match decode_text(&encoded) {
            Some(text) => replace_value(response.json.take(), location, text),
            None => body_without_value(location),
        };
    }
    response
}

/// Decodes a JSON string that holds UTF-8 text in base64.
fn decode_text(encoded: &Json) -> Option<String> {
    let bytes = STANDARD.decode(encoded.as_str()?).ok()?;
    String::from_utf8(bytes).ok()
}

/// Returns `body` with `text` at `location`, or `None` if it has no such location.
fn replace_value(mut body: Option<Json>, location: &Place, text: String) -> Option<Json> {
    match location {
        Place::Body => Some(text.into()),
        Place::Pointer(pointer) => {
            *body.as_mut()?.pointer_mut(pointer)? = text.into();
            body
        }
    }
}

/// A body that has no acceptable value at `location`.
fn body_without_value(location: &Place) -> Option<Json> {
    match location {
        // `{}` is never accepted as a value.
        Place::Body => Some("{}".into()),
        Place::Pointer(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use testimony_core::{Call, Function};
    use testimony_engine::{ProcessId, Scenario};

    use super::*;

    #[test]
    fn what_is_written_in_base64_is_read_back_and_other_text_is_no_value() {
        let scenario = "system.connection.base64 = true\n\
                        system.http.read = { path = '/{key}', value = '/v', ok = 200 }";
        let system = Scenario::from_toml(scenario).unwrap().system.unwrap();
        let call = Call {
            f: Function::Write,
            key: Some("k".into()),
            value: Some(Value::Int(17)),
        };
        let question = encode_arguments(Question::from_call(&call, ProcessId(0), ""), &system);
        assert_eq!(question.argument("key"), Some(&Value::str("aw==")));
        let read = system.http.get("read").unwrap();
        let answered = |value: &Value| {
            let heard = Heard::new(200, format!("{{\"v\":{value}}}"));
            read.value
                .as_ref()?
                .of(&decode_values(heard, read, &system))
        };
        assert_eq!(
            answered(question.argument("value").unwrap()),
            Some("17".into())
        );
        assert_eq!(answered(&Value::str("17")), None);
    }
}
