//! A call as the user's system sees it, and the shapes that its answer may have. Pure.

use serde_json::Value as Json;
use testimony_core::words::shortened;
use testimony_core::{Answer, Call, Function, Model, Value};
use testimony_engine::json::to_value;
use testimony_engine::workload::steps::{self, Access, Step};
use testimony_engine::workload::{PADDING_MARK, watches};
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

    /// Translates a call of a bundled workload into an operation with named arguments, such as
    /// `cas` with `key`, `old` and `new`. Every key gets the `prefix`.
    pub(crate) fn from_call(call: &'a Call, process: ProcessId, prefix: &str) -> Self {
        // A transaction needs no `key`, because it names its keys in its steps.
        if let Some(steps) = steps::of(call) {
            let encoded_steps = Value::list(steps.iter().map(|step| encode_step(step, prefix)));
            return Question {
                name: "txn",
                arguments: vec![("value", encoded_steps)],
            };
        }

        let mut arguments = Vec::new();
        if let Some(key) = &call.key {
            arguments.push(("key", Value::str(&format!("{prefix}{}", plain(key)))));
        }
        if let Some([old, new]) = cas_arguments(call) {
            if *old != Value::Null {
                arguments.push(("old", old.clone()));
            }
            arguments.push(("new", new.clone()));
        } else if let Some(value) = value_argument(call, process, prefix) {
            arguments.push(("value", value));
        }

        let name = operation_name(call);
        Question { name, arguments }
    }

    pub(crate) fn argument(&self, word: &str) -> Option<&Value> {
        let found = self.arguments.iter().find(|(name, _)| *name == word);
        found.map(|(_, value)| value)
    }
}

/// The name under which the user's system knows the operation of `call`.
fn operation_name(call: &Call) -> &str {
    // A compare-and-set from null is sent as `create`, because systems disagree about comparing
    // with null: in SQL it never matches.
    if let Some([Value::Null, _new]) = cas_arguments(call) {
        return "create";
    }
    let has_offset = matches!(call.value, Some(Value::Int(_)));
    match &call.f {
        Function::Read if has_offset => "read_at",
        function => function.name(),
    }
}

/// The list `[old, new]`, if `call` is a compare-and-set.
fn cas_arguments(call: &Call) -> Option<&[Value]> {
    match &call.value {
        Some(Value::List(pair)) if call.f == Function::Cas => Some(&pair[..]),
        _ => None,
    }
}

/// The argument `value` of a call, if it has one. The keys of a batch get the `prefix`.
fn value_argument(call: &Call, process: ProcessId, prefix: &str) -> Option<Value> {
    match &call.f {
        // The process is the holder of the lock.
        Function::Acquire | Function::Release | Function::Renew => {
            Some(Value::str(&format!("p{}", process.0)))
        }
        Function::Batch if let Some(Value::Map(changes)) = &call.value => {
            let prefixed = changes
                .iter()
                .map(|(key, value)| (format!("{prefix}{key}").into(), value.clone()));
            Some(Value::Map(prefixed.collect()))
        }
        _ => call.value.clone(),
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
    shortened(text, 200, "…").replace(char::is_control, " ")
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
    match workload.model() {
        // The user's own model may return anything.
        Model::Own => Ok(Answer {
            result: Some(to_value(json)),
            ..Answer::default()
        }),
        Model::Txn => transaction_answer(call, workload, json),
        Model::Watch => watches::answer(call, json),
        model => single_key_answer(call, model, json),
    }
}

/// Decodes the answer to a call on one object, such as a register, a queue or a lock.
fn single_key_answer(call: &Call, model: Model, json: &Json) -> Result<Answer, &'static str> {
    let has_offset = model == Model::Log && call.value.is_some();
    let is_collection = matches!(model, Model::Set | Model::Log);

    let mut answer = Answer::default();
    match &call.f {
        Function::Read if has_offset => answer.result = Some(decode_key_value(json, model)?),
        Function::Read if is_collection => {
            answer.value = Some(decode_numbers(json).ok_or("a list of whole numbers")?);
        }
        Function::Read | Function::Dequeue => answer.value = Some(decode_key_value(json, model)?),
        Function::Cas => return cas_answer(json, model),
        Function::Generate if json.is_null() => return Err("an id"),
        Function::Generate => answer.value = Some(to_value(json)),
        function => answer.result = decode_result(function, model, json)?,
    }
    Ok(answer)
}

/// Decodes what `function` returned, such as the offset of a sent message or a lock's token.
fn decode_result(
    function: &Function,
    model: Model,
    json: &Json,
) -> Result<Option<Value>, &'static str> {
    let boolean = json.as_bool().map(Value::Bool);
    let required_result = match function {
        Function::Echo => to_value(json),
        Function::Send => number_field(json, "offset")
            .filter(|offset| offset.to_u64().is_some())
            .ok_or(r#"{"offset": NUMBER}"#)?,
        Function::Poll => decode_messages(json).ok_or("a list of pairs [offset, message]")?,
        Function::CommittedOffset => decode_key_value(json, model)?,
        Function::Contains | Function::Renew => boolean.ok_or("true or false")?,
        Function::Acquire => boolean
            .or_else(|| number_field(json, "token"))
            .ok_or(r#"true, false or {"token": NUMBER}"#)?,
        update => return decode_optional_result(update, model, json),
    };
    Ok(Some(required_result))
}

/// Decodes the result of an update that need not return one, such as a counter's new total.
fn decode_optional_result(
    update: &Function,
    model: Model,
    json: &Json,
) -> Result<Option<Value>, &'static str> {
    let boolean = json.as_bool();
    match update {
        // For these two, `false` only means that there was nothing to change.
        Function::Remove => Ok(boolean.map(Value::Bool)),
        Function::Add if model == Model::Set => Ok(boolean.map(Value::Bool)),

        _ if boolean == Some(false) => Err("anything but false, which is no success"),
        Function::Add => Ok(number_field(json, "total")),
        Function::Append if model == Model::Log => Ok(number_field(json, "offset")),
        _ => Ok(None),
    }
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

/// Decodes the value of one key. Null and the empty text mean that the key is absent. Under
/// `value_size` a register holds texts too.
fn decode_key_value(json: &Json, model: Model) -> Result<Value, &'static str> {
    let is_absent = json.is_null() || json == "";
    let text = json.as_str().unwrap_or_default();
    match model {
        Model::Counter if is_absent => Ok(Value::Int(0)),
        _ if is_absent => Ok(Value::Null),
        Model::Kv if json.is_string() => Ok(value(json)),
        Model::Register | Model::CasRegister if text.starts_with(PADDING_MARK) => Ok(value(json)),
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
