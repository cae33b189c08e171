//! Multi-key transactions under optimistic concurrency control.
//!
//! The leader copies the values of a transaction's keys when the request arrives, and logs this
//! snapshot with the steps. Every node commits the transaction only if those keys still have the
//! same values at its place in the log. A read-only transaction is a query and is never logged.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::bug::Bug;

/// A batch of log entries must fit into one message. A transaction with a larger snapshot logs
/// none, and reads the values at its place in the log.
const SNAPSHOT_BYTES_MAX: usize = 32 * 1024;

type Values = BTreeMap<String, Value>;

/// Steps that take effect together or not at all.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transaction {
    steps: Vec<(Verb, String, Value)>,
    /// The values that the steps see. Other keys are read from the current state.
    snapshot: Values,
    /// The keys of the snapshot that must be unchanged at the commit.
    guarded: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Verb {
    #[serde(rename = "r")]
    Read,
    #[serde(rename = "w")]
    Write,
    Append,
    Add,
    /// Adds a row to an index entry. Inserts commute, so this uses the current entry.
    Insert,
}

/// The result of a transaction that may commit.
#[derive(Default)]
pub(super) struct Executed {
    /// One value for each read.
    pub(super) reads: Vec<Value>,
    pub(super) writes: Values,
}

impl Transaction {
    /// Parses a list of `[f, key, value]`, where `f` is `r`, `w`, `append` (to a list), `add` or
    /// `insert` (into an index entry).
    ///
    /// # Errors
    /// If `steps` has another shape.
    pub fn from_json(steps: Value) -> Result<Self, String> {
        let malformed = |error| format!("a transaction must be a list of [f, key, value]: {error}");
        Ok(Transaction {
            steps: serde_json::from_value(steps).map_err(malformed)?,
            snapshot: Values::new(),
            guarded: Vec::new(),
        })
    }

    /// Whether the transaction only reads.
    pub fn is_read_only(&self) -> bool {
        self.updated().next().is_none()
    }

    /// The keys that the transaction changes.
    pub(super) fn updated(&self) -> impl Iterator<Item = &str> {
        let updates = self.steps.iter().filter(|(verb, ..)| *verb != Verb::Read);
        updates.map(|(_, key, _)| key.as_str())
    }

    /// Takes the snapshot of an updating transaction. A single step needs none.
    pub(super) fn begin(&mut self, values: &Values, bug: Option<Bug>) {
        if self.steps.len() < 2 {
            return;
        }
        self.copy(values, self.steps.len());
        let is_updated = |key: &str| {
            let mut steps = self.steps.iter().filter(|(_, step_key, _)| step_key == key);
            steps.any(|(verb, ..)| !matches!(verb, Verb::Read | Verb::Insert))
        };
        let guarded = self.snapshot.keys().filter(|key| match bug {
            Some(Bug::TxnLostUpdate) => !is_updated(key),
            Some(Bug::TxnWriteSkew) => is_updated(key),
            _ => true,
        });
        self.guarded = guarded.cloned().collect();
    }

    /// With the planted bug `TxnReadOutsideSnapshot`, reads the first half of the keys early. A
    /// correct read-only transaction reads nothing until the leader has confirmed that it still
    /// leads.
    pub(super) fn begin_read_only(&mut self, values: &Values, bug: Option<Bug>) {
        if bug == Some(Bug::TxnReadOutsideSnapshot) {
            self.copy(values, self.steps.len() / 2);
        }
    }

    /// Copies the keys of the first `steps` into the snapshot.
    fn copy(&mut self, values: &Values, steps: usize) {
        let mut bytes = 0;
        for (_, key, _) in &self.steps[..steps] {
            let value = get(values, key);
            bytes += 2 * key.len() + value.to_string().len();
            if bytes > SNAPSHOT_BYTES_MAX {
                return self.snapshot.clear();
            }
            self.snapshot.insert(key.clone(), value.clone());
        }
    }

    /// Whether another transaction has changed a guarded key since the snapshot.
    pub(super) fn conflicts(&self, values: &Values) -> bool {
        let mut guarded = self.guarded.iter();
        guarded.any(|key| get(&self.snapshot, key) != get(values, key))
    }

    /// Runs the steps without changing `values`. The error names a key of the wrong type.
    pub(super) fn execute(&self, values: &Values) -> Result<Executed, String> {
        let mut executed = Executed::default();
        for (verb, key, argument) in &self.steps {
            let pinned = if *verb == Verb::Insert {
                None
            } else {
                self.snapshot.get(key)
            };
            let seen = executed.writes.get(key).or(pinned);
            let old = seen.unwrap_or_else(|| get(values, key));
            let new = match verb {
                Verb::Read => {
                    executed.reads.push(old.clone());
                    continue;
                }
                Verb::Write => Some(argument.clone()),
                Verb::Append | Verb::Insert => appended(old, argument),
                Verb::Add => added(old, argument),
            };
            let new =
                new.ok_or_else(|| format!("`{key}` holds {old} and cannot take {argument}"))?;
            executed.writes.insert(key.clone(), new);
        }
        Ok(executed)
    }
}

fn get<'a>(values: &'a Values, key: &str) -> &'a Value {
    values.get(key).unwrap_or(&Value::Null)
}

fn appended(old: &Value, element: &Value) -> Option<Value> {
    let list: &[Value] = if old.is_null() { &[] } else { old.as_array()? };
    Some(list.iter().chain([element]).cloned().collect())
}

fn added(old: &Value, amount: &Value) -> Option<Value> {
    let old = if old.is_null() { 0 } else { old.as_i64()? };
    Some(old.wrapping_add(amount.as_i64()?).into())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::machine::StateMachine;
    use crate::machine::store::{Command, Query, Response, Store};

    fn command(steps: Value) -> Command {
        Command::Transact(Box::new(Transaction::from_json(steps).unwrap()))
    }

    /// Whether two transactions that began on the same state both commit.
    fn both_commit(pair: [Value; 2], bug: Option<Bug>) -> bool {
        let mut store = Store::default();
        let mut pair = pair.map(command);
        for command in &mut pair {
            store.prepare(command, bug);
        }
        assert_ne!(store.apply(&pair[0]), Response::Conflict);
        store.apply(&pair[1]) != Response::Conflict
    }

    #[test]
    fn each_conflict_aborts_unless_its_bug_is_planted() {
        let steps = |read, written| json!([["r", read, null], ["w", written, 1]]);
        for bug in [None, Some(Bug::TxnLostUpdate), Some(Bug::TxnWriteSkew)] {
            let lost = both_commit([steps("x", "x"), steps("x", "x")], bug);
            assert_eq!(lost, bug == Some(Bug::TxnLostUpdate));
            let skewed = both_commit([steps("x", "y"), steps("y", "x")], bug);
            assert_eq!(skewed, bug == Some(Bug::TxnWriteSkew));
            assert!(both_commit([steps("x", "x"), steps("y", "y")], bug));
        }
    }

    #[test]
    fn a_query_reads_the_confirmed_state_unless_a_bug_reads_earlier() {
        for (bug, seen) in [
            (None, json!([1, 2])),
            (Some(Bug::TxnReadOutsideSnapshot), json!([null, 2])),
        ] {
            let mut store = Store::default();
            let reads = Transaction::from_json(json!([["r", "x", null], ["r", "y", null]]));
            let mut query = Query::Transact(Box::new(reads.unwrap()));
            store.prepare_query(&mut query, bug);
            store.apply(&command(json!([["w", "x", 1], ["add", "y", 2]])));
            assert_eq!(store.query(&query), Response::Value(seen));
        }
    }

    #[test]
    fn a_transaction_sees_its_own_updates_and_a_refused_one_leaves_none() {
        let mut store = Store::default();
        let refused = store.apply(&command(json!([["append", "x", 1], ["add", "x", 1]])));
        assert!(matches!(refused, Response::WrongType(_)));
        let seen = store.apply(&command(json!([["append", "x", 2], ["r", "x", null]])));
        assert_eq!(seen, Response::Value(json!([[2]])));
        assert!(Transaction::from_json(json!([["drop", "x", null]])).is_err());
    }
}
