//! Values that clients write and read back: JSON, with exact equality.

pub(crate) mod decimal;
pub(crate) mod json;

use std::fmt;
use std::sync::Arc;

/// A value as a history carries it. Equality is that of what is written, so that a file is kept as
/// it is: here `1` and `1.0` differ. To ask whether two values are equal to a client, compare their
/// [`canonical`](Value::canonical) forms.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Value {
    /// Nothing: an absent key, an empty queue, an unwritten register.
    #[default]
    Null,
    /// A truth value.
    Bool(bool),
    /// A whole number that fits 64 bits.
    Int(i64),
    /// Any other number, kept as it was written, so that nothing is rounded.
    Number(Arc<str>),
    /// A string.
    Str(Arc<str>),
    /// A list.
    List(Arc<[Value]>),
    /// A map, in the order it was written.
    Map(Arc<[(Arc<str>, Value)]>),
}

/// How deep lists and maps may nest in a file. Enough for any history, and little enough for any
/// stack.
pub const DEPTH_MAX: usize = 128;

impl Value {
    /// A string value.
    pub fn str(text: &str) -> Self {
        Value::Str(Arc::from(text))
    }

    /// The member of a map that has this name.
    pub fn member(&self, name: &str) -> Option<&Value> {
        let Value::Map(members) = self else {
            return None;
        };
        // The keywords of EDN keep their colon.
        let has_name = |key: &str| key == name || key.strip_prefix(':') == Some(name);
        members
            .iter()
            .find(|(key, _)| has_name(key))
            .map(|(_, value)| value)
    }

    /// A list value.
    pub fn list(items: impl IntoIterator<Item = Value>) -> Self {
        Value::List(items.into_iter().collect())
    }

    /// The number, if it is a whole one from 0 to 2^64 - 1.
    pub fn to_u64(&self) -> Option<u64> {
        match self.canonical() {
            Value::Int(number) => u64::try_from(number).ok(),
            Value::Number(digits) => digits.parse().ok(),
            _ => None,
        }
    }

    /// The same value in the one form that all equal ones share: the entries of every map in the
    /// order of their keys, and numbers by what they are worth, so that `1.0` is `1`.
    pub fn canonical(&self) -> Self {
        if self.is_canonical() {
            return self.clone();
        }
        match self {
            Value::Number(digits) => decimal::canonical(digits),
            Value::List(items) => Value::list(items.iter().map(Value::canonical)),
            Value::Map(entries) => {
                let canonical = |(key, value): &(Arc<str>, Value)| (key.clone(), value.canonical());
                let mut entries: Vec<_> = entries.iter().map(canonical).collect();
                entries.sort();
                Value::Map(entries.into())
            }
            plain => plain.clone(),
        }
    }

    /// Whether the value contains no map and no `Number`, and so has only one form.
    fn is_canonical(&self) -> bool {
        match self {
            Value::Map(_) | Value::Number(_) => false,
            Value::List(items) => items.iter().all(Value::is_canonical),
            Value::Null | Value::Bool(_) | Value::Int(_) | Value::Str(_) => true,
        }
    }
}

impl From<i64> for Value {
    fn from(number: i64) -> Self {
        Value::Int(number)
    }
}

impl From<i32> for Value {
    fn from(number: i32) -> Self {
        Value::Int(i64::from(number))
    }
}

impl From<u64> for Value {
    fn from(number: u64) -> Self {
        let text = || Value::Number(Arc::from(number.to_string()));
        i64::try_from(number).map_or_else(|_| text(), Value::Int)
    }
}

impl From<bool> for Value {
    fn from(truth: bool) -> Self {
        Value::Bool(truth)
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Value::str(text)
    }
}

/// Compact JSON.
impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut json = Vec::new();
        json::value(&mut json, self);
        f.write_str(std::str::from_utf8(&json).map_err(|_| fmt::Error)?)
    }
}
