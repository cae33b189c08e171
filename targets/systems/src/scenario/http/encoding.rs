//! Keys and values in base64, as gateways from JSON to gRPC have them. Pure.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value as Json;
use testimony_engine::scenario::{Description, Heard, Operation, Place};
use testimony_history::Value;

use crate::scenario::question::{Question, plain};

fn is_base64(system: &Description) -> bool {
    system.connection.as_ref().is_some_and(|it| it.base64)
}

/// The question with its arguments as the system wants them.
pub(crate) fn encoded<'a>(mut question: Question<'a>, system: &Description) -> Question<'a> {
    for (_, argument) in question.arguments.iter_mut().filter(|_| is_base64(system)) {
        *argument = Value::str(&STANDARD.encode(plain(argument)));
    }
    question
}

/// The answer with its values as they were written. A value that is no base64 is taken out, so that
/// the answer counts as not understood, and accuses no system.
pub(super) fn decoded(mut heard: Heard, operation: &Operation, system: &Description) -> Heard {
    let places = operation.value.iter().chain(&operation.actual);
    for place in places.filter(|_| is_base64(system)) {
        let Some(found) = place.of(&heard).filter(|it| !it.is_null()) else {
            continue;
        };
        let bytes = found.as_str().and_then(|it| STANDARD.decode(it).ok());
        let text = bytes.and_then(|it| String::from_utf8(it).ok());
        match (place, text) {
            (Place::Body, Some(text)) => heard.json = Some(text.into()),
            // The text of an object is never taken for a value.
            (Place::Body, None) => heard.json = Some("{}".into()),
            (Place::Pointer(pointer), text) => {
                let slot = heard.json.as_mut().and_then(|it| it.pointer_mut(pointer));
                if let Some((slot, text)) = slot.zip(text) {
                    *slot = Json::from(text);
                } else {
                    heard.json = None;
                }
            }
        }
    }
    heard
}

#[cfg(test)]
mod tests {
    use testimony_engine::{Draft, ProcessId};
    use testimony_history::{Call, Function};

    use super::*;

    #[test]
    fn what_is_written_in_base64_is_read_back_and_other_text_is_no_value() {
        let scenario = "system.connection.base64 = true\n\
                        system.http.read = { path = '/{key}', value = '/v', ok = 200 }";
        let system = Draft::from_toml(scenario).unwrap().description().unwrap();
        let (f, key, value) = (Function::Write, Some("k".into()), Some(Value::Int(17)));
        let call = Call { f, key, value };
        let question = encoded(Question::of(&call, ProcessId(0), ""), &system);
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
