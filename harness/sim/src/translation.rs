//! Translates a history's calls into requests to the replicated state machine, and its responses
//! into answers.

pub(crate) mod own;
pub(crate) mod vocabulary;

use testimony_consensus::NodeId;
use testimony_consensus::machine::revisions::Watch;
use testimony_consensus::machine::store::{Command, Query, Response, Store};
use testimony_consensus::machine::transaction::Transaction;
use testimony_core::{Answer, Call, Function, Model, Value};
use testimony_engine::json::{from_value, to_value};
use testimony_engine::workload::{steps, watches};

/// The key of a call that names none.
const ONLY_KEY: &str = "object";

/// A call, translated for the replicated machine.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Asked {
    /// A command, which may change the map.
    Command(Command),
    /// A query, which changes nothing, so that no client can tell whether it was executed.
    Query(Query),
    /// An operation of the user's own state machine. It stays a [`Call`] until it reaches code that
    /// knows the machine's types.
    Own { call: Box<Call>, is_query: bool },
}

/// Translates a workload's call into a query or a command of the replicated key-value map.
///
/// # Errors
/// If a map has no such operation.
pub(super) fn to_map_request(call: &Call, model: Model) -> Result<Asked, String> {
    if model == Model::Watch
        && let Some(serde_json::Value::Object(changes)) = watches::changes(call)
    {
        let batch = Command::Batch(changes.into_iter().collect());
        return Ok(Asked::Command(batch));
    }

    if let Some(steps) = steps::of(call) {
        let transaction = Transaction::from_json(steps::to_json(&steps))?;
        return Ok(transaction_request(transaction));
    }
    single_key_request(call)
}

/// Wraps a transaction in a query if it only reads, and in a command otherwise.
fn transaction_request(transaction: Transaction) -> Asked {
    if transaction.is_read_only() {
        Asked::Query(Query::Transact(Box::new(transaction)))
    } else {
        Asked::Command(Command::Transact(Box::new(transaction)))
    }
}

/// Translates a call on one key into a query or a command.
fn single_key_request(call: &Call) -> Result<Asked, String> {
    let key = match &call.key {
        None => ONLY_KEY.to_owned(),
        Some(Value::Str(key)) => key.to_string(),
        Some(other) => other.to_string(),
    };
    let argument = call.value.clone().unwrap_or_default();

    match &call.f {
        Function::Read => Ok(Asked::Query(Query::Read { key })),
        Function::Contains => Ok(Asked::Query(Query::Contains { key })),
        Function::Watch if let Some(revision) = argument.to_u64() => {
            Ok(Asked::Query(Query::Watch(Watch::new(key, revision))))
        }
        function => update_command(function, key, &argument).map(Asked::Command),
    }
}

/// The command that applies `function` to `key`, or an error if a map has no such update.
fn update_command(function: &Function, key: String, argument: &Value) -> Result<Command, String> {
    match (function, argument) {
        (Function::Write, value) => Ok(Command::Write {
            key,
            value: from_value(value),
        }),
        (Function::Cas, Value::List(pair)) if pair.len() == 2 => Ok(Command::Cas {
            key,
            old: from_value(&pair[0]),
            new: from_value(&pair[1]),
        }),
        (Function::Remove, _) => Ok(Command::Remove { key }),
        (Function::Append, Value::Str(text)) => Ok(Command::Append {
            key,
            value: text.to_string(),
        }),
        (Function::Add, &Value::Int(amount)) => Ok(Command::Add { key, amount }),
        (Function::Increment, _) => Ok(Command::Add { key, amount: 1 }),
        (Function::Decrement, _) => Ok(Command::Add { key, amount: -1 }),
        _ => Err(format!(
            "a map has no operation `{function}` with value {argument}"
        )),
    }
}

impl Asked {
    pub(super) fn is_pure(&self) -> bool {
        matches!(self, Asked::Query(_) | Asked::Own { is_query: true, .. })
    }
}

/// Why a response is no answer to a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ResponseError {
    /// The map refuses the call: it has not happened.
    Refused(String),
    /// The response does not fit the call, which only a planted bug causes.
    Mismatched,
}

/// Translates the replicated state machine's response into the answer that the history records.
///
/// # Errors
/// If the response refuses the call, or does not fit its function.
pub(super) fn answer(
    call: &Call,
    model: Model,
    response: &Response,
) -> Result<Answer, ResponseError> {
    match response {
        // These models encode their whole answer in one JSON value, so each has its own decoder.
        Response::Value(json) if model == Model::Own => Ok(own::answer(json)),
        Response::Value(json) if model == Model::Txn => transaction_answer(call, json),
        Response::Value(json) if model == Model::Watch => {
            watches::answer(call, json).map_err(|_| ResponseError::Mismatched)
        }
        _ if can_answer(response, &call.f) => plain_answer(call, model, response),
        _ => Err(ResponseError::Mismatched),
    }
}

/// Decodes a transaction's answer from the JSON array of the values that it has read.
fn transaction_answer(call: &Call, json: &serde_json::Value) -> Result<Answer, ResponseError> {
    let array = json.as_array().ok_or(ResponseError::Mismatched)?;
    let reads: Vec<Value> = array.iter().map(to_value).collect();
    steps::answer(call, &reads).map_err(|_| ResponseError::Mismatched)
}

/// Copies a response into the matching fields of an answer. An absent counter reads as 0.
fn plain_answer(call: &Call, model: Model, response: &Response) -> Result<Answer, ResponseError> {
    let mut answer = Answer::default();
    match response {
        Response::Value(json) if json.is_null() && model == Model::Counter => {
            answer.value = Some(Value::Int(0));
        }
        Response::Value(json) => answer.value = Some(to_value(json)),
        Response::Done => {}
        Response::Swapped => answer.swapped = Some(true),
        Response::Mismatch(actual) => {
            answer.swapped = Some(false);
            answer.actual = Some(to_value(actual));
        }
        Response::Found(found) => answer.result = Some((*found).into()),
        Response::Sum(sum) => answer.result = Some(Value::Int(*sum)),
        Response::Conflict => return Err(ResponseError::Refused("conflict".to_owned())),
        Response::WrongType(why) => {
            return Err(ResponseError::Refused(format!("{}: {why}", call.f)));
        }
    }
    Ok(answer)
}

fn can_answer(response: &Response, function: &Function) -> bool {
    match response {
        Response::Value(_) => *function == Function::Read,
        Response::Swapped | Response::Mismatch(_) => *function == Function::Cas,
        Response::Found(_) => matches!(function, Function::Contains | Function::Remove),
        Response::Sum(_) => !matches!(function, Function::Read | Function::Cas),
        Response::Done => !matches!(
            function,
            Function::Read | Function::Cas | Function::Contains
        ),
        Response::WrongType(_) | Response::Conflict => true,
    }
}

/// A [request](testimony_consensus::replica::Request) to a node of any machine.
#[derive(Debug)]
pub(super) enum Request {
    OpenSession,
    Call {
        session: u64,
        sequence: u64,
        asked: Asked,
    },
    AddNode(NodeId),
    RemoveNode(NodeId),
    Transfer(NodeId),
    Snapshot,
}

/// A node's reply, in the types of the built-in map. A user's own machine wraps its response in it
/// as a JSON value.
pub(super) type Reply = testimony_consensus::replica::Reply<Store>;

#[cfg(test)]
mod tests {
    use testimony_consensus::machine::StateMachine;

    use super::*;

    fn call(f: &str, value: Value) -> Call {
        Call {
            f: Function::from_name(f),
            key: Some("x".into()),
            value: Some(value),
        }
    }

    #[test]
    fn a_map_answers_calls_in_the_words_of_a_history() {
        let mut store = Store::default();
        let mut said = |f: &str, value: Value| {
            let call = call(f, value);
            let response = match to_map_request(&call, Model::Kv).unwrap() {
                Asked::Command(command) => store.apply(&command),
                Asked::Query(query) => store.query(&query),
                Asked::Own { .. } => unreachable!("the model is a map"),
            };
            answer(&call, Model::Kv, &response).unwrap()
        };
        said("write", 3.into());
        assert_eq!(said("read", Value::Null).value, Some(3.into()));
        let pair = |old: i64, new: i64| Value::list([old.into(), new.into()]);
        assert_eq!(said("cas", pair(3, 4)).swapped, Some(true));
        assert_eq!(said("cas", pair(3, 5)).actual, Some(4.into()));
        assert_eq!(said("contains", Value::Null).result, Some(true.into()));
        assert_eq!(said("add", 2.into()).result, Some(6.into()));
        assert_eq!(said("remove", Value::Null).result, Some(true.into()));
    }

    #[test]
    fn what_a_map_lacks_is_refused() {
        assert!(to_map_request(&call("dequeue", Value::Null), Model::Kv).is_err());
        assert!(to_map_request(&call("append", 3.into()), Model::Kv).is_err());
    }
}
