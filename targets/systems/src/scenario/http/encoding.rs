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
pub(crate) fn encoded<'a>(mut question: Question<'a>, system: &Description) -> Question<'a> {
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
pub(super) fn decoded(mut heard: Heard, operation: &Operation, system: &Description) -> Heard {
    if !is_base64(system) {
        return heard;
    }

    for place in operation.value.iter().chain(&operation.actual) {
        let Some(found) = place.of(&heard).filter(|value| !value.is_null()) else {
            continue;
        };
        let text = found
            .as_str()
            .and_then(|encoded| STANDARD.decode(encoded).ok())
            .and_then(|bytes| String::from_utf8(bytes).ok());

        match (place, text) {
            (Place::Body, Some(text)) => heard.json = Some(text.into()),
            // Replace an invalid body by `{}`, which is never accepted as a value, so that the
            // answer counts as not understood.
            (Place::Body, None) => heard.json = Some("{}".into()),
            (Place::Pointer(pointer), text) => {
                let slot = heard
                    .json
                    .as_mut()
                    .and_then(|json| json.pointer_mut(pointer));
                match (slot, text) {
                    (Some(slot), Some(text)) => *slot = Json::from(text),
                    _ => heard.json = None,
                }
            }
        }
    }

    heard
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
        let question = encoded(Question::from_call(&call, ProcessId(0), ""), &system);
        assert_eq!(question.argument("key"), Some(&Value::str("aw==")));
        let read = system.http.get("read").unwrap();
        let answered = |value: &Value| {
            let heard = Heard::new(200, format!("{{\"v\":{value}}}"));
            read.value.as_ref()?.of(&decoded(heard, read, &system))
        };
        assert_eq!(
            answered(question.argument("value").unwrap()),
            Some("17".into())
        );
        assert_eq!(answered(&Value::str("17")), None);
    }
}
