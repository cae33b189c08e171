//! The promises in the header of a history. The keys live among its `extra` ones, because programs
//! construct headers.

use std::sync::Arc;

use crate::events::recording::Header;
use crate::models::level::Level;
use crate::models::micro::{FirstValues, encode_rows, rows_of};
use crate::models::promise::Promise;
use crate::models::property::Property;
use crate::models::table::Model;
use crate::value::Value;

const FIRST_VALUES: &str = "initial-by-key";

impl Property {
    /// The property of a history with this model and header. A level or a promise that the header
    /// misspells counts as absent; [`Header::level`] and [`Header::promise`] report it.
    pub fn of(model: Model, header: &Header) -> Self {
        match (model, header.promise()) {
            (Model::Txn, _) => Property::Isolation(header.level().ok().flatten()),
            (Model::Own, _) => Property::ModelProgram,
            (_, Ok(Some(promise))) => Property::Promise(promise),
            _ => Promise::only_for(model).map_or(Property::Linearizable, Property::Promise),
        }
    }
}

impl Header {
    /// The isolation level that the system promises.
    ///
    /// # Errors
    /// Says that `level` names none.
    pub fn level(&self) -> Result<Option<Level>, String> {
        match self.get("level") {
            None | Some(Value::Null) => Ok(None),
            Some(Value::Str(name)) => name.parse().map(Some),
            Some(other) => other.to_string().parse().map(Some),
        }
    }

    /// Promises an isolation level.
    pub fn set_level(&mut self, level: Level) {
        self.set("level", Value::str(level.name()));
    }

    /// The system's promise about its objects, if it is weaker than linearizability.
    ///
    /// # Errors
    /// Says that `promise` names none.
    pub fn promise(&self) -> Result<Option<Promise>, String> {
        let name = match self.get("promise") {
            None | Some(Value::Null) => return Ok(None),
            Some(Value::Str(name)) => name.to_string(),
            Some(other) => other.to_string(),
        };
        name.parse().map(Promise::if_weaker)
    }

    /// Names the promise that the history is judged by.
    pub fn set_promise(&mut self, promise: Promise) {
        self.set("promise", Value::str(&promise.to_string()));
    }

    /// The `index` from which on reads are final, if the header says so.
    pub fn final_from(&self) -> Option<u64> {
        self.get("final-from").and_then(Value::to_u64)
    }

    /// Says that the reads from this `index` on are final.
    pub fn set_final_from(&mut self, index: u64) {
        self.set("final-from", index.into());
    }

    /// The parts of the original recording that the history leaves out.
    pub fn not_judged(&self) -> Vec<Arc<str>> {
        let parts = match self.get("not-judged") {
            Some(Value::List(parts)) => &parts[..],
            _ => &[],
        };
        let text = |part: &Value| match part {
            Value::Str(text) => Arc::clone(text),
            other => other.to_string().into(),
        };
        parts.iter().map(text).collect()
    }

    /// Whether the order of events is real time. Otherwise it orders each process alone.
    pub fn has_real_time(&self) -> bool {
        self.get("real-time") != Some(&Value::Bool(false))
    }

    /// The largest error of a client's clock, in nanoseconds. One client's return precedes
    /// another's call only if their times are more than twice as far apart.
    pub fn clock_error(&self) -> u64 {
        match self.get("clock-error") {
            Some(Value::Int(error)) => u64::try_from(*error).unwrap_or(0),
            _ => 0,
        }
    }

    /// Says how large the error of a client's clock may be, in nanoseconds.
    pub fn set_clock_error(&mut self, error: u64) {
        self.set(
            "clock-error",
            Value::Int(i64::try_from(error).unwrap_or(i64::MAX)),
        );
    }

    /// The initial value of each key of transactions, from `initial-by-key`.
    ///
    /// # Errors
    /// Says that it is neither a map nor a list of pairs.
    pub fn first_values(&self) -> Result<FirstValues, String> {
        let stated = self.get(FIRST_VALUES).map(Value::canonical);
        let rows = rows_of(&stated.unwrap_or_default());
        rows.map(FirstValues::from_iter).ok_or_else(|| {
            format!("{FIRST_VALUES} is a map such as {{\"x\":10}}, or a list of pairs [key, value]")
        })
    }

    /// Replaces the first values.
    pub fn set_first_values(&mut self, first_values: FirstValues) {
        self.extra.retain(|(name, _)| **name != *FIRST_VALUES);
        if !first_values.is_empty() {
            self.set(FIRST_VALUES, encode_rows(first_values));
        }
    }

    /// Whether the transactions are a part of a longer history.
    pub fn is_excerpt(&self) -> bool {
        self.get("excerpt") == Some(&Value::Bool(true))
    }

    /// Whether keys may start differently from each other: with first values, or in an excerpt.
    pub fn starts_by_key(&self) -> bool {
        self.is_excerpt() || self.get(FIRST_VALUES).is_some()
    }

    /// Notes that the order of the events is not that of real time.
    pub fn deny_real_time(&mut self) {
        self.set("real-time", Value::Bool(false));
    }

    /// The value of a header key for which the struct has no field of its own.
    pub fn get(&self, key: &str) -> Option<&Value> {
        let entry = self.extra.iter().find(|(name, _)| **name == *key);
        entry.map(|(_, value)| value)
    }

    /// Sets a header key for which the struct has no field of its own, such as a bank's `total`.
    pub fn set(&mut self, key: &str, value: Value) {
        self.extra.retain(|(name, _)| **name != *key);
        self.extra.push((Arc::from(key), value));
    }
}
