//! Keys with JSON values.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::revisions::{Revisions, Watch};
use super::transaction::Transaction;
use super::{Comparison, MalformedSnapshot, StateMachine, from_bytes, to_bytes};
use crate::bug::Bug;

/// A map from keys to values. No value is `null`: that is how an absent key compares and is shown.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Store {
    values: BTreeMap<String, Value>,
    revisions: Revisions,
}

/// Changes the store. Later versions may add variants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Command {
    /// Sets the key. Writing `null` removes it.
    Write {
        /// The key.
        key: String,
        /// The value to write.
        value: Value,
    },
    /// Sets the key to `new` if its value is `old`.
    Cas {
        /// The key.
        key: String,
        /// The expected value; `null` for an absent key.
        old: Value,
        /// The value to write.
        new: Value,
    },
    /// Removes the key.
    Remove {
        /// The key.
        key: String,
    },
    /// Appends to the text of the key; an absent key is an empty text.
    Append {
        /// The key.
        key: String,
        /// The text to append.
        value: String,
    },
    /// Adds to the number of the key; an absent key is 0. Wraps around.
    Add {
        /// The key.
        key: String,
        /// The amount to add.
        amount: i64,
    },
    /// Commits a transaction. The response is the list of the values that it read.
    Transact(Box<Transaction>),
    /// Sets keys at one revision; `null` removes one. Watches see only these changes. The response
    /// is `{"revision": 7}`, or false if nothing changed.
    Batch(BTreeMap<String, Value>),
}

/// Asks about keys. Later versions may add variants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Query {
    /// Asks for the value of a key.
    Read {
        /// The key.
        key: String,
    },
    /// Asks whether a key has a value.
    Contains {
        /// The key.
        key: String,
    },
    /// The list of the values that a read-only transaction reads.
    Transact(Box<Transaction>),
    /// A list of events `[revision, key, value]` and a bookmark, or `{"compacted": 7}`.
    Watch(Watch),
}

/// An answer from the store. Later versions may add variants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Response {
    /// The answer to a read: the value, or `null` if the key is absent.
    Value(Value),
    /// A write or an append was done.
    Done,
    /// A compare-and-set held and was done.
    Swapped,
    /// A compare-and-set failed: this is the value, `null` if the key is absent.
    Mismatch(Value),
    /// The answer to `Contains` and `Remove`: whether the key was there.
    Found(bool),
    /// The answer to `Add`: the new sum.
    Sum(i64),
    /// Nothing was done: the key holds a value of another type. The text says which.
    WrongType(String),
    /// The transaction was aborted: another one changed its keys first.
    Conflict,
}

impl Command {
    /// The key that the command changes; of a transaction, the first.
    pub fn key(&self) -> &str {
        match self {
            Command::Write { key, .. }
            | Command::Cas { key, .. }
            | Command::Remove { key }
            | Command::Append { key, .. }
            | Command::Add { key, .. } => key,
            Command::Transact(transaction) => transaction.updated().next().unwrap_or_default(),
            Command::Batch(changes) => changes.keys().next().map_or("", String::as_str),
        }
    }
}

impl Store {
    /// The value of a key, `null` if it is absent. Logarithmic in the number of keys.
    pub fn get(&self, key: &str) -> &Value {
        self.values.get(key).unwrap_or(&Value::Null)
    }

    fn put(&mut self, key: &str, value: Value) {
        match value {
            Value::Null => drop(self.values.remove(key)),
            value => drop(self.values.insert(key.to_owned(), value)),
        }
    }

    fn append(&mut self, key: &str, text: &str) -> Response {
        let old = match self.get(key) {
            Value::Null => "",
            Value::String(old) => old,
            other => return wrong_type(key, other, "a text"),
        };
        let new = format!("{old}{text}");
        self.put(key, Value::from(new));
        Response::Done
    }

    fn commit(&mut self, transaction: &Transaction) -> Response {
        if transaction.conflicts(&self.values) {
            return Response::Conflict;
        }
        let executed = transaction.execute(&self.values);
        executed.map_or_else(Response::WrongType, |executed| {
            for (key, value) in executed.writes {
                self.put(&key, value);
            }
            Response::Value(executed.reads.into())
        })
    }

    fn batch(&mut self, changes: &BTreeMap<String, Value>) -> Response {
        let mut changes = Vec::from_iter(changes.clone());
        changes.retain(|(key, value)| !value.is_null() || self.values.contains_key(key));
        for (key, value) in &changes {
            self.put(key, value.clone());
        }
        Response::Value(self.revisions.record(changes))
    }

    fn add(&mut self, key: &str, amount: i64) -> Response {
        let old = match self.get(key) {
            Value::Null => Some(0),
            other => other.as_i64(),
        };
        let Some(old) = old else {
            return wrong_type(key, self.get(key), "a whole number of 64 bits");
        };
        let sum = old.wrapping_add(amount);
        self.put(key, Value::from(sum));
        Response::Sum(sum)
    }
}

impl StateMachine for Store {
    type Command = Command;
    type Query = Query;
    type Response = Response;

    fn apply(&mut self, command: &Command) -> Response {
        match self.compare(command) {
            Comparison::Fails(response) => response,
            Comparison::Holds | Comparison::None => self.set(command),
        }
    }

    fn query(&self, query: &Query) -> Response {
        match query {
            Query::Read { key } => Response::Value(self.get(key).clone()),
            Query::Contains { key } => Response::Found(self.values.contains_key(key)),
            Query::Watch(watch) => Response::Value(self.revisions.answer(watch)),
            Query::Transact(transaction) => match transaction.execute(&self.values) {
                Ok(executed) => Response::Value(executed.reads.into()),
                Err(why) => Response::WrongType(why),
            },
        }
    }

    /// A store without revisions is a plain map, as older snapshots have it.
    fn snapshot(&self) -> Vec<u8> {
        if self.revisions == Revisions::default() {
            to_bytes(&self.values)
        } else {
            to_bytes(&(&self.values, &self.revisions))
        }
    }

    fn restore(bytes: &[u8]) -> Result<Self, MalformedSnapshot> {
        let (values, revisions) = if bytes.starts_with(b"[") {
            from_bytes(bytes)?
        } else {
            (from_bytes(bytes)?, Revisions::default())
        };
        Ok(Store { values, revisions })
    }

    /// Lets a transaction take its snapshot of the current values before the leader logs it.
    fn prepare(&self, command: &mut Command, bug: Option<Bug>) {
        if let Command::Transact(transaction) = command {
            transaction.begin(&self.values, bug);
        }
    }

    fn prepare_query(&self, query: &mut Query, bug: Option<Bug>) {
        match query {
            Query::Transact(transaction) => transaction.begin_read_only(&self.values, bug),
            Query::Watch(watch) => watch.misses_removal = bug == Some(Bug::WatchMissesRemoval),
            Query::Read { .. } | Query::Contains { .. } => {}
        }
    }

    fn may_lag(query: &Query) -> bool {
        matches!(query, Query::Watch(_))
    }

    fn is_transaction(query: &Query) -> bool {
        matches!(query, Query::Transact(_))
    }

    fn compare(&self, command: &Command) -> Comparison<Response> {
        match command {
            Command::Cas { key, old, .. } if self.get(key) == old => Comparison::Holds,
            Command::Cas { key, .. } => {
                Comparison::Fails(Response::Mismatch(self.get(key).clone()))
            }
            _ => Comparison::None,
        }
    }

    fn set(&mut self, command: &Command) -> Response {
        match command {
            Command::Write { key, value } => {
                self.put(key, value.clone());
                Response::Done
            }
            Command::Cas { key, new, .. } => {
                self.put(key, new.clone());
                Response::Swapped
            }
            Command::Remove { key } => Response::Found(self.values.remove(key).is_some()),
            Command::Append { key, value } => self.append(key, value),
            Command::Add { key, amount } => self.add(key, *amount),
            Command::Transact(transaction) => self.commit(transaction),
            Command::Batch(changes) => self.batch(changes),
        }
    }
}

/// About how many bytes a value takes on a wire.
pub(crate) fn about_bytes(value: &Value) -> usize {
    match value {
        Value::Null | Value::Bool(_) => 1,
        Value::Number(_) => size_of::<i64>(),
        Value::String(text) => text.len(),
        Value::Array(_) | Value::Object(_) => value.to_string().len(),
    }
}

fn wrong_type(key: &str, value: &Value, wanted: &str) -> Response {
    Response::WrongType(format!("`{key}` holds {value}, not {wanted}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn key() -> String {
        "k".to_owned()
    }

    fn cas(old: Value, new: Value) -> Command {
        Command::Cas {
            key: key(),
            old,
            new,
        }
    }

    #[test]
    fn a_cas_from_null_creates_and_a_mismatch_tells_the_value() {
        let mut store = Store::default();
        assert_eq!(
            store.apply(&cas(json!(1), json!(2))),
            Response::Mismatch(json!(null))
        );
        assert_eq!(store.apply(&cas(json!(null), json!(2))), Response::Swapped);
        assert_eq!(
            store.apply(&cas(json!(null), json!(3))),
            Response::Mismatch(json!(2))
        );
        assert_eq!(store.apply(&cas(json!(2), json!(3))), Response::Swapped);
        assert_eq!(
            store.query(&Query::Read { key: key() }),
            Response::Value(json!(3))
        );
    }

    #[test]
    fn append_and_add_refuse_other_types_and_change_nothing() {
        let mut store = Store::default();
        let append = Command::Append {
            key: key(),
            value: "a".to_owned(),
        };
        let add = Command::Add {
            key: key(),
            amount: 4,
        };
        assert_eq!(store.apply(&append), Response::Done);
        assert!(matches!(store.apply(&add), Response::WrongType(_)));
        assert_eq!(store.get("k"), "a");
        assert_eq!(
            store.apply(&Command::Remove { key: key() }),
            Response::Found(true)
        );
        assert_eq!(
            store.apply(&Command::Remove { key: key() }),
            Response::Found(false)
        );
        assert_eq!(store.apply(&add), Response::Sum(4));
        assert!(matches!(store.apply(&append), Response::WrongType(_)));
        assert_eq!(store.get("k"), 4);
    }

    #[test]
    fn a_snapshot_restores_everything() {
        let mut store = Store::default();
        store.apply(&Command::Write {
            key: key(),
            value: json!({"a": [1, 2.5, "x"]}),
        });
        assert_eq!(Store::restore(&store.snapshot()).as_ref(), Ok(&store));
        store.apply(&Command::Batch([(key(), json!(null))].into()));
        assert_eq!(Store::restore(&store.snapshot()), Ok(store));
        assert!(Store::restore(b"[]").is_err());
    }
}
