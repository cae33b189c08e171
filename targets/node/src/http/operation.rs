//! Parses the JSON requests of clients. Pure.

use serde::Deserialize;
use serde_json::Value;
use testimony_consensus::NodeId;
use testimony_consensus::machine::revisions::Watch;
use testimony_consensus::machine::store::{Command, Query, Store};
use testimony_consensus::machine::transaction::Transaction;
use testimony_consensus::replica::Request;

/// Why a request is not understood.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Malformed(String);

/// The body of `POST /v1/operation`.
#[derive(Debug, Deserialize)]
struct Operation {
    f: String,
    /// A transaction or a batch names its keys in `value`.
    key: Option<String>,
    value: Option<Value>,
    session: Option<u64>,
    sequence: Option<u64>,
}

/// The body of `POST /admin/members`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Members {
    add: Option<NodeId>,
    remove: Option<NodeId>,
}

/// The body of `POST /admin/transfer`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Transfer {
    to: NodeId,
}

/// Parses the JSON body of a client's request, such as `{"f": "read", "key": "x"}`, into a query or
/// an update of the store.
pub(crate) fn operation(body: &[u8], has_sessions: bool) -> Result<Request<Store>, Malformed> {
    let fields: Operation = parse(body)?;
    let name = fields.f.as_str();
    let key = required_key(name, fields.key)?;
    let value = fields.value;

    // A query needs no session, so it is returned at once.
    let command = match name {
        "read" => return Ok(Request::Query(Query::Read { key })),
        "contains" => return Ok(Request::Query(Query::Contains { key })),
        "watch" => return watch(key, &required(value)?).map(Request::Query),
        "txn" => {
            let transaction = Transaction::from_json(required(value)?).map_err(Malformed)?;
            if transaction.is_read_only() {
                return Ok(Request::Query(Query::Transact(Box::new(transaction))));
            }
            Command::Transact(Box::new(transaction))
        }
        _ => update_command(name, key, value)?,
    };

    // A protocol without sessions gets session 0, and `sequence` is then the client's clock.
    let session = if has_sessions {
        fields.session
    } else {
        Some(0)
    };
    update_request(command, session, fields.sequence)
}

/// Rejects a missing key, except in a transaction or a batch, which names its keys in `value`.
fn required_key(operation_name: &str, key: Option<String>) -> Result<String, Malformed> {
    match key {
        Some(key) => Ok(key),
        None if matches!(operation_name, "txn" | "batch") => Ok(String::new()),
        None => malformed("missing field `key`"),
    }
}

/// Builds the query for the changes of `key` from the revision in `value` on.
fn watch(key: String, value: &Value) -> Result<Query, Malformed> {
    match value.as_u64() {
        Some(revision) => Ok(Query::Watch(Watch::new(key, revision))),
        None => malformed("the value of a watch must be its first revision"),
    }
}

/// Builds the command for the update called `name`, which is not a transaction.
fn update_command(name: &str, key: String, value: Option<Value>) -> Result<Command, Malformed> {
    match name {
        "batch" => match required(value)? {
            Value::Object(changes) => Ok(Command::Batch(changes.into_iter().collect())),
            _ => malformed("the value of a batch must be a map from keys to values"),
        },
        "write" => Ok(Command::Write {
            key,
            value: required(value)?,
        }),
        "cas" => cas(key, required(value)?),
        "remove" => Ok(Command::Remove { key }),
        "append" => append(key, &required(value)?),
        "add" => add(key, &required(value)?),
        _ => malformed(format!("no operation is called `{name}`")),
    }
}

/// Wraps a command in a request, which needs both a session and a sequence number.
fn update_request(
    command: Command,
    session: Option<u64>,
    sequence: Option<u64>,
) -> Result<Request<Store>, Malformed> {
    let (Some(session), Some(sequence)) = (session, sequence) else {
        return malformed(
            "an update needs `session` and `sequence`; without sessions only the latter",
        );
    };
    Ok(Request::Apply {
        session,
        sequence,
        command,
    })
}

/// Parses a change of the members, and the node that it names.
pub(crate) fn members(body: &[u8]) -> Result<(Request<Store>, NodeId), Malformed> {
    match parse(body)? {
        Members {
            add: Some(node),
            remove: None,
        } => Ok((Request::AddNode(node), node)),
        Members {
            add: None,
            remove: Some(node),
        } => Ok((Request::RemoveNode(node), node)),
        _ => malformed("give either `add` or `remove`"),
    }
}

/// Parses the node that leadership is to be transferred to.
pub(crate) fn transfer(body: &[u8]) -> Result<(Request<Store>, NodeId), Malformed> {
    let Transfer { to } = parse(body)?;
    Ok((Request::Transfer(to), to))
}

fn parse<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, Malformed> {
    serde_json::from_slice(body).map_err(|error| Malformed(error.to_string()))
}

/// Rejects a missing or null value. An absent key reads as `null`, so no key can be set to it.
fn required(value: Option<Value>) -> Result<Value, Malformed> {
    match value {
        None | Some(Value::Null) => malformed("`value` is missing, or null"),
        Some(value) => Ok(value),
    }
}

fn cas(key: String, value: Value) -> Result<Command, Malformed> {
    let Ok([old, new]) = serde_json::from_value::<[Value; 2]>(value) else {
        return malformed("the value of a cas must be [old, new]");
    };
    Ok(Command::Cas {
        key,
        old,
        new: required(Some(new))?,
    })
}

fn append(key: String, value: &Value) -> Result<Command, Malformed> {
    match value.as_str() {
        Some(text) => Ok(Command::Append {
            key,
            value: text.to_owned(),
        }),
        None => malformed("the value of an append must be a string"),
    }
}

fn add(key: String, value: &Value) -> Result<Command, Malformed> {
    match value.as_i64() {
        Some(amount) => Ok(Command::Add { key, amount }),
        None => malformed("the value of an add must be a whole number"),
    }
}

fn malformed<T>(why: impl Into<String>) -> Result<T, Malformed> {
    Err(Malformed(why.into()))
}
