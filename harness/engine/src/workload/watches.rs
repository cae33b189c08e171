//! The calls and answers of the workload `watch`, as every client exchanges them in JSON.

use serde_json::{Value as Json, json};
use testimony_core::{Answer, Call, Function, Value};

/// The new value of each key that an update changes, or null for one that it removes.
pub fn changes(call: &Call) -> Option<Json> {
    let value: Option<Json> = call
        .value
        .as_ref()
        .and_then(|value| value.to_string().parse().ok());
    match (&call.f, &call.key) {
        (Function::Write | Function::Remove, Some(Value::Str(key))) => {
            Some(json!({ &**key: value }))
        }
        (Function::Batch, _) => value,
        _ => None,
    }
}

/// Converts a system's JSON `response` to the answer of a call. Numbers may come as text.
///
/// # Errors
/// The shape that was expected.
pub fn answer(call: &Call, response: &Json) -> Result<Answer, &'static str> {
    let result = match (&call.f, response.get("compacted")) {
        (Function::Watch, Some(oldest)) => {
            let answer = |oldest| Value::Map([("compacted".into(), oldest)].into());
            revision(oldest)
                .map(answer)
                .ok_or(r#"{"compacted": NUMBER}"#)?
        }
        (Function::Watch, None) => {
            let all = response
                .as_array()
                .and_then(|all| all.iter().map(|json| event(call, json)).collect());
            Value::List(all.ok_or("a list of events [revision, key, number or null]")?)
        }
        (Function::Remove, _) if *response == false => false.into(),
        _ => revision(&response["revision"]).ok_or(r#"{"revision": NUMBER}"#)?,
    };
    Ok(Answer {
        result: Some(result),
        ..Answer::default()
    })
}

fn number(response: &Json) -> Option<i64> {
    response
        .as_i64()
        .or_else(|| response.as_str()?.parse().ok())
}

fn revision(response: &Json) -> Option<Value> {
    number(response)
        .filter(|revision| (0..i64::MAX).contains(revision))
        .map(Value::Int)
}

/// An event or a bookmark. A run may have put a name of its own before the key.
fn event(call: &Call, response: &Json) -> Option<Value> {
    Some(match (&response.as_array()?[..], &call.key) {
        ([bookmark], _) => Value::list([revision(bookmark)?]),
        ([at, Json::String(key), value], Some(Value::Str(prefix))) => {
            let key = &key[key.rfind(&**prefix).unwrap_or(0)..];
            let value = match value {
                Json::Null => Value::Null,
                value => number(value)?.into(),
            };
            Value::list([revision(at)?, key.into(), value])
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_of_another_shape_never_enters_the_history() {
        let result = |f: &str, response: Json| {
            let call = Call {
                f: Function::from_name(f),
                key: Some("w1/".into()),
                value: None,
            };
            let answer = answer(&call, &response).ok()?;
            answer.result.map(|result| result.to_string())
        };
        let events = json!([["4", "run7-w1/a", "9"], [5, "w1/b", null], [5]]);
        let recorded = r#"[[4,"w1/a",9],[5,"w1/b",null],[5]]"#;
        assert_eq!(result("watch", events).as_deref(), Some(recorded));
        assert_eq!(result("remove", json!(false)).as_deref(), Some("false"));
        for (f, response) in [
            ("watch", json!([[4, "w1/a"]])),
            ("watch", json!([[4, "w1/a", ""]])),
            ("watch", json!({ "compacted": true })),
            ("write", json!(1)),
            ("write", json!(false)),
            ("remove", json!(true)),
        ] {
            assert_eq!(result(f, response), None, "{f}");
        }
    }
}
