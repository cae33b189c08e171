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

/// Parses the JSON body of a client's request, whose field `f` names the operation, into a query or
/// an update of the store.
pub(crate) fn operation(body: &[u8], has_sessions: bool) -> Result<Request<Store>, Malformed> {
    let Operation {
        f,
        key,
        value,
        session,
        sequence,
    } = parse(body)?;

    // A transaction or a batch names its keys in `value`.
    if key.is_none() && f != "txn" && f != "batch" {
        return malformed("missing field `key`");
    }
    let key = key.unwrap_or_default();

    // A query needs no session, so it is returned at once.
    let command = match f.as_str() {
        "read" => return Ok(Request::Query(Query::Read { key })),
        "contains" => return Ok(Request::Query(Query::Contains { key })),
        "watch" => {
            let Some(from) = required(value)?.as_u64() else {
                return malformed("the value of a watch must be its first revision");
            };
            return Ok(Request::Query(Query::Watch(Watch::new(key, from))));
        }
        "batch" => match required(value)? {
            Value::Object(changes) => Command::Batch(changes.into_iter().collect()),
            _ => return malformed("the value of a batch must be a map from keys to values"),
        },
        "write" => Command::Write {
            key,
            value: required(value)?,
        },
        "cas" => cas(key, required(value)?)?,
        "remove" => Command::Remove { key },
        "append" => append(key, &required(value)?)?,
        "add" => add(key, &required(value)?)?,
        "txn" => {
            let transaction = Transaction::from_json(required(value)?).map_err(Malformed)?;
            if transaction.is_read_only() {
                return Ok(Request::Query(Query::Transact(Box::new(transaction))));
            }
            Command::Transact(Box::new(transaction))
        }
        other => return malformed(format!("no operation is called `{other}`")),
    };

    // A protocol without sessions gets session 0, and `sequence` is then the client's clock.
    let session = if has_sessions { session } else { Some(0) };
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
