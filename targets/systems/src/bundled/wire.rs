//! Calls as JSON requests of a bundled server, and its JSON answers as answers of a history. Pure.

use std::sync::Arc;

use serde_json::{Map, Value as Json, json};
use testimony_core::{Answer, Call, Function, Model, Reach, Value};
use testimony_engine::json::{from_value as to_json, to_value as from_json};
use testimony_engine::workload::{steps, watches};

/// The key of a call that names none.
const ONLY_KEY: &str = "object";

/// Builds the JSON body for a call, such as `{"f": "write", "key": "x", "value": 1}`. The caller
/// adds the session and the sequence number.
///
/// # Errors
/// If the target has no such operation.
pub(crate) fn request(call: &Call, model: Model) -> Result<Map<String, Json>, String> {
    let mut body = Map::new();

    // A batch or a transaction needs no `key`, because it names its keys inside its value.
    if let Some((name, value)) = multi_key_operation(call, model) {
        body.insert("f".to_owned(), name.into());
        body.insert("value".to_owned(), value);
        return Ok(body);
    }

    let (name, value) = single_key_operation(call)?;
    body.insert("f".to_owned(), name.into());
    body.insert("key".to_owned(), key_text(call).into());
    if !value.is_null() {
        body.insert("value".to_owned(), value);
    }
    Ok(body)
}

/// The server's name and argument for `call`, if that is a batch or a transaction.
fn multi_key_operation(call: &Call, model: Model) -> Option<(&'static str, Json)> {
    match model {
        Model::Watch => Some(("batch", watches::changes(call)?)),
        _ => Some(("txn", steps::to_json(&steps::of(call)?))),
    }
}

/// The server's name and argument for a call on one key. The argument is null if there is none.
fn single_key_operation(call: &Call) -> Result<(&str, Json), String> {
    match &call.f {
        Function::Read | Function::Contains | Function::Remove => Ok((call.f.name(), Json::Null)),
        Function::Write | Function::Cas | Function::Append | Function::Add | Function::Watch => {
            let argument = call.value.as_ref().map_or(Json::Null, to_json);
            Ok((call.f.name(), argument))
        }
        Function::Increment => Ok(("add", json!(1))),
        Function::Decrement => Ok(("add", json!(-1))),
        other => Err(format!("the bundled servers have no operation `{other}`")),
    }
}

/// The call's key as the server names it.
fn key_text(call: &Call) -> String {
    match &call.key {
        None => ONLY_KEY.to_owned(),
        Some(Value::Str(key)) => key.to_string(),
        Some(other) => other.to_string(),
    }
}

/// Decodes the JSON body of a successful response to `call`.
///
/// # Errors
/// If a part of the answer is missing or of the wrong type.
pub(crate) fn answer(call: &Call, model: Model, body: &Json) -> Result<Answer, String> {
    match model {
        Model::Watch => {
            watches::answer(call, &body["value"]).map_err(|shape| format!("`value` is not {shape}"))
        }
        Model::Txn => match required_field(body, "value")? {
            Value::List(reads) => steps::answer(call, &reads),
            other => Err(format!("`value` is {other}, not a list")),
        },
        _ => single_key_answer(call, model, body),
    }
}

/// Decodes the response to a call on one key, such as `{"value": 1}` for a read.
fn single_key_answer(call: &Call, model: Model, body: &Json) -> Result<Answer, String> {
    let mut answer = Answer::default();
    match &call.f {
        Function::Read => answer.value = Some(value_of_read(body, model)?),
        Function::Cas => {
            let swapped = required_bool(body, "swapped")?;
            answer.swapped = Some(swapped);
            if !swapped {
                answer.actual = body.get("actual").map(from_json);
            }
        }
        Function::Contains | Function::Remove => {
            answer.result = Some(required_bool(body, "result")?.into());
        }
        Function::Add | Function::Increment | Function::Decrement => {
            answer.result = Some(required_number(body, "result")?);
        }
        // The other calls return nothing, so any object acknowledges them.
        _ if body.is_object() => {}
        _ => return Err(format!("the answer is {body}")),
    }
    Ok(answer)
}

/// The value that a read returned. An absent counter reads as 0.
fn value_of_read(body: &Json, model: Model) -> Result<Value, String> {
    match required_field(body, "value")? {
        Value::Null if model == Model::Counter => Ok(Value::Int(0)),
        value => Ok(value),
    }
}

/// The field `name`, which must be a whole number.
fn required_number(body: &Json, name: &str) -> Result<Value, String> {
    match required_field(body, name)? {
        number @ Value::Int(_) => Ok(number),
        other => Err(format!("`{name}` is {other}, not a number")),
    }
}

fn required_field(body: &Json, name: &str) -> Result<Value, String> {
    body.get(name)
        .map(from_json)
        .ok_or_else(|| format!("an answer without `{name}`"))
}

fn required_bool(body: &Json, name: &str) -> Result<bool, String> {
    match required_field(body, name)? {
        Value::Bool(truth) => Ok(truth),
        other => Err(format!("`{name}` is {other}, not true or false")),
    }
}

/// The internals that the target reports: its term, and how many commands it had applied.
pub(crate) fn internals(body: &Json) -> Vec<(Arc<str>, Value)> {
    let number = |name: &str| body.get(name)?.as_u64();
    let term = number("term").map(|term| ("term".into(), Value::from(term)));
    let reach = number("applied").map(|applied| Reach::new("index", applied).to_entry());
    term.into_iter().chain(reach).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(f: &str, value: Option<Value>) -> Call {
        Call {
            f: Function::from_name(f),
            key: Some("x".into()),
            value,
        }
    }

    fn asked(call: &Call) -> String {
        Json::Object(request(call, Model::Kv).unwrap()).to_string()
    }

    fn answered(call: &Call, body: &str) -> Result<Answer, String> {
        answer(call, Model::Kv, &serde_json::from_str(body).unwrap())
    }

    #[test]
    fn every_operation_is_asked_as_the_target_takes_it() {
        let pair = Value::list([Value::Null, Value::Int(2)]);
        let cases = [
            (call("read", None), r#"{"f":"read","key":"x"}"#),
            (call("contains", None), r#"{"f":"contains","key":"x"}"#),
            (
                call("write", Some(5.into())),
                r#"{"f":"write","key":"x","value":5}"#,
            ),
            (
                call("cas", Some(pair)),
                r#"{"f":"cas","key":"x","value":[null,2]}"#,
            ),
            (
                call("append", Some("a,".into())),
                r#"{"f":"append","key":"x","value":"a,"}"#,
            ),
            (
                call("add", Some(3.into())),
                r#"{"f":"add","key":"x","value":3}"#,
            ),
            (
                call("decrement", None),
                r#"{"f":"add","key":"x","value":-1}"#,
            ),
        ];
        for (call, body) in cases {
            assert_eq!(asked(&call), body);
        }
        assert!(request(&call("enqueue", Some(1.into())), Model::Kv).is_err());
        let only = Call {
            f: Function::Read,
            key: None,
            value: None,
        };
        assert_eq!(asked(&only), r#"{"f":"read","key":"object"}"#);
    }

    #[test]
    fn a_cas_that_does_not_match_tells_what_it_found() {
        let cas = call("cas", Some(Value::list([Value::Int(1), Value::Int(2)])));
        let answer = answered(&cas, r#"{"swapped":false,"actual":7}"#).unwrap();
        assert_eq!(
            (answer.swapped, answer.actual),
            (Some(false), Some(Value::Int(7)))
        );
        let absent = answered(&cas, r#"{"swapped":false,"actual":null}"#).unwrap();
        assert_eq!(absent.actual, Some(Value::Null));
        assert_eq!(answered(&cas, r#"{"swapped":true}"#).unwrap().actual, None);
    }

    #[test]
    fn an_absent_key_reads_as_null_but_as_0_in_a_counter() {
        let read = call("read", None);
        let body = json!({"value": null});
        assert_eq!(
            answer(&read, Model::Kv, &body).unwrap().value,
            Some(Value::Null)
        );
        assert_eq!(
            answer(&read, Model::Counter, &body).unwrap().value,
            Some(Value::Int(0))
        );
    }

    #[test]
    fn an_answer_that_lacks_its_result_is_refused() {
        let cas = call("cas", None);
        for (call, body) in [
            (call("read", None), "{}"),
            (cas, r#"{"swapped":1}"#),
            (call("contains", None), r#"{"result":null}"#),
            (call("add", None), r#"{"result":"3"}"#),
            (call("write", None), "[]"),
        ] {
            assert!(answered(&call, body).is_err(), "{body}");
        }
    }

    #[test]
    fn term_and_reach_are_kept_where_they_are_told() {
        let extra = internals(&json!({"value": 1, "applied": 9, "term": 2}));
        assert_eq!(
            extra,
            [
                ("term".into(), Value::Int(2)),
                Reach::new("index", 9).to_entry()
            ]
        );
        assert!(internals(&json!({"applied": null})).is_empty());
    }
}
