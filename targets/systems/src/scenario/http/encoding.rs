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

/// Decodes the values of an answer from base64, if the scenario asks for that. An invalid value is
/// removed, so that the answer counts as not understood, and not as the system's mistake.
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
        let Some(base64_value) = location.of(&response).filter(|value| !value.is_null()) else {
            continue;
        };
        let decoded_text = base64_value
            .as_str()
            .and_then(|encoded| STANDARD.decode(encoded).ok())
            .and_then(|bytes| String::from_utf8(bytes).ok());

        match (location, decoded_text) {
            (Place::Body, Some(decoded_text)) => response.json = Some(decoded_text.into()),
            // Replace an invalid body by `{}`, which is never accepted as a value, so that the
            // answer counts as not understood.
            (Place::Body, None) => response.json = Some("{}".into()),
            (Place::Pointer(pointer), decoded_text) => {
                let slot = response
                    .json
                    .as_mut()
                    .and_then(|json| json.pointer_mut(pointer));
                match (slot, decoded_text) {
                    (Some(slot), Some(decoded_text)) => *slot = Json::from(decoded_text),
                    _ => response.json = None,
                }
            }
        }
    }

    response
}

#[cfg(test)]
mod tests {
    use testimony_core::{Call, Function};
    use testimony_engine::{Draft, ProcessId};

    use super::*;

    #[test]
    fn what_is_written_in_base64_is_read_back_and_other_text_is_no_value() {
        let scenario = "system.connection.base64 = true\n\
                        system.http.read = { path = '/{key}', value = '/v', ok = 200 }";
        let system = Draft::from_toml(scenario).unwrap().description().unwrap();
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
