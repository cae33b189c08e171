//! A call as the user's system sees it, and the shapes that its answer may have. Pure.

use serde_json::Value as Json;
use testimony_core::{Answer, Call, Function, Model, Value};
use testimony_engine::json::to_value;
use testimony_engine::workload::steps::{self, Access, Step};
use testimony_engine::workload::watches;
use testimony_engine::{ProcessId, WorkloadKind};

use crate::client::text;

/// The name and the arguments of an operation.
#[derive(Clone, Debug)]
pub(crate) struct Question<'a> {
    pub(crate) name: &'a str,
    pub(crate) arguments: Vec<(&'static str, Value)>,
}

impl<'a> Question<'a> {
    /// Translates a call of `workload`. A declared operation keeps its name and its argument, also
    /// if a bundled one has that name.
    pub(crate) fn in_workload(
        workload: WorkloadKind,
        call: &'a Call,
        process: ProcessId,
        prefix: &str,
    ) -> Self {
        if workload != WorkloadKind::Own {
            return Question::from_call(call, process, prefix);
        }
        let key = call
            .key
            .iter()
            .map(|key| ("key", Value::str(&format!("{prefix}{}", plain(key)))));
        Question {
            name: call.f.name(),
            arguments: key
                .chain(call.value.clone().map(|value| ("value", value)))
                .collect(),
        }
    }

    /// Translates a call of a bundled workload. Every key gets the `prefix`.
    pub(crate) fn from_call(call: &'a Call, process: ProcessId, prefix: &str) -> Self {
        // A transaction names its keys in its steps.
        if let Some(steps) = steps::of(call) {
            let triples = Value::list(steps.iter().map(|step| encode_step(step, prefix)));
            return Question {
                name: "txn",
                arguments: vec![("value", triples)],
            };
        }

        let mut arguments = Vec::new();
        if let Some(key) = &call.key {
            arguments.push(("key", Value::str(&format!("{prefix}{}", plain(key)))));
        }

        let mut name = call.f.name();
        match (&call.f, &call.value) {
            (Function::Cas, Some(Value::List(pair))) if pair.len() == 2 => {
                // A compare-and-set from null is sent as `create`, because systems disagree about
                // comparing with null: in SQL it never matches.
                match &pair[0] {
                    Value::Null => name = "create",
                    old => arguments.push(("old", old.clone())),
                }
                arguments.push(("new", pair[1].clone()));
            }
            (Function::Read, Some(offset @ Value::Int(_))) => {
                name = "read_at";
                arguments.push(("value", offset.clone()));
            }
            (Function::Acquire | Function::Release | Function::Renew, _) => {
                // The process is the holder of the lock.
                arguments.push(("value", Value::str(&format!("p{}", process.0))));
            }
            (Function::Batch, Some(Value::Map(changes))) => {
                let changes = changes
                    .iter()
                    .map(|(key, value)| (format!("{prefix}{key}").into(), value.clone()));
                arguments.push(("value", Value::Map(changes.collect())));
            }
            (_, Some(value)) => arguments.push(("value", value.clone())),
            (_, None) => {}
        }

        Question { name, arguments }
    }

    pub(crate) fn argument(&self, word: &str) -> Option<&Value> {
        let found = self.arguments.iter().find(|(name, _)| *name == word);
        found.map(|(_, value)| value)
    }
}

/// A value as text, without quotes around a string.
pub(crate) fn plain(value: &Value) -> String {
    match value {
        Value::Str(text) => text.to_string(),
        other => other.to_string(),
    }
}

/// The start of an answer's text, safe to print on a terminal.
pub(crate) fn excerpt(text: &str) -> String {
    let mut letters = text
        .chars()
        .map(|letter| if letter.is_control() { ' ' } else { letter });
    let mut start: String = letters.by_ref().take(200).collect();
    start.extend(letters.next().map(|_| '…'));
    start
}

/// Converts JSON to a value, and a string of digits to a number, since a store of texts returns
/// numbers so. No workload writes such a string, so nothing is confused.
pub(crate) fn value(json: &Json) -> Value {
    json.as_str().map_or_else(|| to_value(json), text::decode)
}

/// Decodes the JSON that the user's system returned into the answer to `call`.
///
/// A value of a shape that no workload writes is refused as the client's mistake, since it would
/// make a correct system look faulty. Offsets, totals and tokens must be named fields, because
/// drivers also return bare row counts and lengths.
///
/// # Errors
/// The shape that was expected.
pub(crate) fn answer(
    call: &Call,
    workload: WorkloadKind,
    json: &Json,
) -> Result<Answer, &'static str> {
    let mut answer = Answer::default();
    let boolean = json.as_bool().map(Value::Bool);
    let model = workload.model();

    match (&call.f, model) {
        (_, Model::Own) => answer.result = Some(to_value(json)),
        (_, Model::Txn) => return transaction_answer(call, workload, json),
        (_, Model::Watch) => return watches::answer(call, json),
        (Function::Read, Model::Log) if call.value.is_some() => {
            answer.result = Some(decode_key_value(json, model)?);
        }
        (Function::Read, Model::Set | Model::Log) => {
            answer.value = Some(decode_numbers(json).ok_or("a list of whole numbers")?);
        }
        (Function::Read | Function::Dequeue, _) => {
            answer.value = Some(decode_key_value(json, model)?);
        }
        (Function::Cas, _) => return cas_answer(json, model),
        (Function::Generate, _) if json.is_null() => return Err("an id"),
        (Function::Generate, _) => answer.value = Some(to_value(json)),
        (Function::Echo, _) => answer.result = Some(to_value(json)),
        (Function::Send, _) => {
            let offset = number_field(json, "offset").filter(|offset| offset.to_u64().is_some());
            answer.result = Some(offset.ok_or(r#"{"offset": NUMBER}"#)?);
        }
        (Function::Poll, _) => {
            answer.result = Some(decode_messages(json).ok_or("a list of pairs [offset, message]")?);
        }
        (Function::CommittedOffset, _) => answer.result = Some(decode_key_value(json, model)?),
        (Function::Contains | Function::Renew, _) => {
            answer.result = Some(boolean.ok_or("true or false")?);
        }
        (Function::Acquire, _) => {
            let granted = boolean.or_else(|| number_field(json, "token"));
            answer.result = Some(granted.ok_or(r#"true, false or {"token": NUMBER}"#)?);
        }
        (Function::Remove, _) | (Function::Add, Model::Set) => answer.result = boolean,

        // The remaining calls are updates, whose result is optional.
        _ if *json == Json::Bool(false) => return Err("anything but false, which is no success"),
        (Function::Add, _) => answer.result = number_field(json, "total"),
        (Function::Append, Model::Log) => answer.result = number_field(json, "offset"),
        _ => {}
    }
    Ok(answer)
}

/// Decodes the answer to a compare-and-set: whether it swapped, or an object with nothing but the
/// key's actual value, which reports a mismatch.
fn cas_answer(json: &Json, model: Model) -> Result<Answer, &'static str> {
    let actual = match json.get("actual") {
        Some(actual) => Some(decode_key_value(actual, model)?),
        None => None,
    };
    let swapped = match json {
        Json::Bool(swapped) => *swapped,
        Json::Object(fields) if fields.len() == 1 && actual.is_some() => false,
        _ => return Err(r#"true, false or {"actual": VALUE}"#),
    };
    Ok(Answer {
        swapped: Some(swapped),
        actual,
        ..Answer::default()
    })
}

fn number_field(json: &Json, name: &str) -> Option<Value> {
    number(json.get(name)?)
}

fn number(json: &Json) -> Option<Value> {
    // Languages with one type of number may print 7 as 7.0.
    let found = match json.as_f64() {
        Some(float) if json.is_f64() => text::decode(&float.to_string()),
        _ => value(json),
    };
    matches!(found, Value::Int(_)).then_some(found)
}

/// Decodes the value of one key. Null and the empty text mean that the key is absent.
fn decode_key_value(json: &Json, model: Model) -> Result<Value, &'static str> {
    let is_absent = json.is_null() || json == "";
    match model {
        Model::Counter if is_absent => Ok(Value::Int(0)),
        _ if is_absent => Ok(Value::Null),
        Model::Kv if json.is_string() => Ok(value(json)),
        Model::Kv => number(json).ok_or("a whole number, a string or null"),
        _ => number(json).ok_or("a whole number or null"),
    }
}

fn decode_numbers(json: &Json) -> Option<Value> {
    let items = if json.is_null() {
        &[][..]
    } else {
        json.as_array()?
    };
    let numbers: Option<Vec<Value>> = items.iter().map(number).collect();
    numbers.map(Value::list)
}

fn decode_messages(json: &Json) -> Option<Value> {
    let pair = |pair: &Json| {
        if pair.as_array()?.len() == 2 {
            decode_numbers(pair)
        } else {
            None
        }
    };
    let pairs: Option<Vec<Value>> = match json {
        Json::Null => Some(Vec::new()),
        _ => json.as_array()?.iter().map(pair).collect(),
    };
    pairs.map(Value::list)
}

/// A step as `[verb, key, value]`.
fn encode_step(step: &Step, prefix: &str) -> Value {
    let (verb, value) = match step.access {
        Access::Read => ("r", Value::Null),
        Access::Select => ("select", Value::Null),
        Access::Write(value) => ("w", value.into()),
        Access::Append(element) => ("append", element.into()),
        Access::Add(amount) => ("add", amount.into()),
        Access::Insert(row) => ("insert", row.into()),
        Access::Delete => ("delete", Value::Null),
    };
    Value::list([
        verb.into(),
        Value::str(&format!("{prefix}{}", step.key)),
        value,
    ])
}

fn transaction_answer(
    call: &Call,
    workload: WorkloadKind,
    json: &Json,
) -> Result<Answer, &'static str> {
    const RESULTS: &str = "a list with one result for each step";
    let steps = steps::of(call).unwrap_or_default();
    let results = json
        .as_array()
        .filter(|results| results.len() == steps.len())
        .ok_or(RESULTS)?;
    let mut reads = Vec::new();
    for (step, result) in steps.iter().zip(results) {
        if !step.access.reads() {
            continue;
        }
        let read = if step.access == Access::Select || workload == WorkloadKind::Txn {
            decode_numbers(result).ok_or("a list in which each read is a list of whole numbers")?
        } else {
            decode_key_value(result, Model::Txn)
                .or(Err("a list in which each read is a whole number or null"))?
        };
        reads.push(read);
    }
    steps::answer(call, &reads).or(Err(RESULTS))
}
