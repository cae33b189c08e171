//! The micro-operations of a transaction, and a bank's transfer, as values spell them.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::value::Value;

/// The values of keys before the first transaction. Any other key was absent.
pub type FirstValues = BTreeMap<Value, Value>;

/// The kind of a micro-operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Verb {
    /// `["r", key, answer]`: reads a list or a register.
    Read,
    /// `["append", key, element]`.
    Append,
    /// `["w", key, value]`.
    Write,
    /// `["insert", key, value]`: adds a row that predicates can find.
    Insert,
    /// `["rp", ["=", value], [[key, value], ...]]`: reads the rows that match a predicate.
    Select,
    /// `["delete", key]`: makes a register or a row absent.
    Delete,
}

impl Verb {
    /// The word in a history file.
    pub fn name(self) -> &'static str {
        match self {
            Verb::Read => "r",
            Verb::Append => "append",
            Verb::Write => "w",
            Verb::Insert => "insert",
            Verb::Select => "rp",
            Verb::Delete => "delete",
        }
    }

    /// The verb of that word, which may be a keyword of EDN.
    pub fn from_name(word: &str) -> Option<Self> {
        Some(match word.strip_prefix(':').unwrap_or(word) {
            "r" | "read" => Verb::Read,
            "append" => Verb::Append,
            "w" | "write" => Verb::Write,
            "insert" => Verb::Insert,
            "rp" => Verb::Select,
            "delete" | "remove" => Verb::Delete,
            _ => return None,
        })
    }

    /// Whether the micro-operation's value is an answer.
    #[inline]
    pub fn reads(self) -> bool {
        matches!(self, Verb::Read | Verb::Select)
    }
}

/// One step of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Micro {
    /// The kind of access.
    pub verb: Verb,
    /// The micro-operation's key, or its predicate.
    pub key: Value,
    /// The value written or read: null in a read's call, for an absent key and for a delete.
    pub value: Value,
}

impl Micro {
    /// A micro-operation.
    pub fn new(verb: Verb, key: Value, value: Value) -> Self {
        Micro { verb, key, value }
    }

    /// The micro-operation that a value spells. A call may leave out the null of a read.
    pub fn of(value: &Value) -> Option<Self> {
        let Value::List(parts) = value else {
            return None;
        };
        let [Value::Str(word), key, rest @ ..] = &parts[..] else {
            return None;
        };
        let verb = Verb::from_name(word)?;
        let value = match rest {
            [] | [_] if verb == Verb::Delete => Value::Null,
            [value] => value.clone(),
            [] if verb.reads() => Value::Null,
            _ => return None,
        };
        Some(Micro::new(verb, key.clone(), value))
    }

    /// The micro-operations in the `value` of a transaction, if it is a list of them.
    pub fn decode(value: &Value) -> Option<Vec<Self>> {
        match value {
            Value::List(parts) => parts.iter().map(Micro::of).collect(),
            _ => None,
        }
    }

    /// The `value` of a transaction.
    pub fn encode(micros: &[Micro]) -> Value {
        Value::list(micros.iter().map(|Micro { verb, key, value }| {
            Value::list([Value::str(verb.name()), key.clone(), value.clone()])
        }))
    }

    /// The `value` of a transaction's call, which has no answers yet.
    pub fn encode_call(micros: &[Micro]) -> Value {
        let mut asked = micros.to_vec();
        for read in asked.iter_mut().filter(|micro| micro.verb.reads()) {
            read.value = Value::Null;
        }
        Micro::encode(&asked)
    }

    /// Whether the micro-operation makes its key absent, as a write of null does too.
    pub fn deletes(&self) -> bool {
        matches!(self.verb, Verb::Delete | Verb::Write) && self.value == Value::Null
    }

    /// The keys and values that a predicate read found, if its answer is a map or a list of pairs.
    pub fn rows(&self) -> Option<Vec<(Value, Value)>> {
        rows_of(&self.value)
    }

    /// The same read with these rows as its answer.
    #[must_use]
    pub fn with_rows(&self, rows: impl IntoIterator<Item = (Value, Value)>) -> Self {
        Micro::new(self.verb, self.key.clone(), encode_rows(rows))
    }

    /// The predicate of a predicate read, and its database if the history has several. Such a read
    /// is `[database, predicate]`, and covers the keys `[database, key]`.
    pub fn query(&self) -> Option<(Predicate, Option<&Value>)> {
        match (self.verb, Predicate::of(&self.key), &self.key) {
            (Verb::Select, Some(predicate), _) => Some((predicate, None)),
            (Verb::Select, None, Value::List(pair)) if pair.len() == 2 => {
                Some((Predicate::of(&pair[1])?, Some(&pair[0])))
            }
            _ => None,
        }
    }

    /// Whether the micro-operation is a predicate read that must find a row with this key and
    /// value.
    pub fn selects(&self, key: &Value, value: &Value) -> bool {
        self.query().is_some_and(|(predicate, database)| {
            predicate.admits(value) && (database.is_none() || database == database_of(key))
        })
    }
}

/// The first part of a key `[database, key]`.
pub(crate) fn database_of(key: &Value) -> Option<&Value> {
    match key {
        Value::List(pair) if pair.len() == 2 => Some(&pair[0]),
        _ => None,
    }
}

/// The rows in a list of pairs, or in a map. A map has texts for keys, so `"7"` there is taken
/// for 7.
pub fn rows_of(value: &Value) -> Option<Vec<(Value, Value)>> {
    let row = |row: &Value| match row {
        Value::List(pair) if pair.len() == 2 => Some((pair[0].clone(), pair[1].clone())),
        _ => None,
    };
    let entry = |(text, value): &(Arc<str>, Value)| {
        let key = text.parse().ok().map(Value::Int);
        let key = key.filter(|number| number.to_string() == **text);
        (key.unwrap_or(Value::Str(Arc::clone(text))), value.clone())
    };
    match value {
        Value::Null => Some(Vec::new()),
        Value::List(rows) => rows.iter().map(row).collect(),
        Value::Map(entries) => Some(entries.iter().map(entry).collect()),
        _ => None,
    }
}

/// Rows as a list of pairs.
pub(crate) fn encode_rows(rows: impl IntoIterator<Item = (Value, Value)>) -> Value {
    Value::list(
        rows.into_iter()
            .map(|(key, value)| Value::list([key, value])),
    )
}

/// A condition on the value of a row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Predicate {
    /// `true`: matches every row.
    Any,
    /// `["=", value]`.
    Equals(Value),
    /// `["mod", divisor, remainder]`.
    Modulo(i64, i64),
    /// Null: a query that says nothing about the rows that it left out.
    Unstated,
}

impl Predicate {
    /// The predicate that a value spells.
    pub fn of(value: &Value) -> Option<Self> {
        let is = |value: &Value, word: &str| match value {
            Value::Str(text) => text.trim_start_matches(':') == word,
            _ => false,
        };
        if *value == Value::Null {
            return Some(Predicate::Unstated);
        }
        let Value::List(parts) = value else {
            return (*value == Value::Bool(true) || is(value, "true")).then_some(Predicate::Any);
        };
        match &parts[..] {
            [f, value] if is(f, "=") => Some(Predicate::Equals(value.clone())),
            [f, Value::Int(m @ 1..), Value::Int(r)] if is(f, "mod") => {
                Some(Predicate::Modulo(*m, *r))
            }
            _ => None,
        }
    }

    /// Whether a row with this value must be found.
    pub fn admits(&self, value: &Value) -> bool {
        match (self, value) {
            (Predicate::Unstated, _) | (_, Value::Null) => false,
            (Predicate::Any, _) => true,
            (Predicate::Equals(wanted), _) => wanted == value,
            (Predicate::Modulo(m, r), Value::Int(n)) => n.checked_rem_euclid(*m) == Some(*r),
            (Predicate::Modulo(..), _) => false,
        }
    }
}

/// The argument of a bank's `transfer`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transfer {
    /// The account that pays.
    pub from: Value,
    /// The account that receives.
    pub to: Value,
    /// The amount that is transferred.
    pub amount: i64,
}

impl Transfer {
    /// The transfer that `{"from": 0, "to": 1, "amount": 5}` spells.
    pub fn decode(value: &Value) -> Option<Self> {
        let Value::Map(entries) = value else {
            return None;
        };
        let part = |name: &str| {
            let (_, value) = entries.iter().find(|(key, _)| **key == *name)?;
            Some(value.clone())
        };
        let Value::Int(amount) = part("amount")? else {
            return None;
        };
        let from = part("from")?;
        let to = part("to")?;
        Some(Transfer { from, to, amount })
    }

    /// The transfer as the `value` of an event.
    pub fn encode(&self) -> Value {
        Value::Map(Arc::from([
            (Arc::from("amount"), Value::Int(self.amount)),
            (Arc::from("from"), self.from.clone()),
            (Arc::from("to"), self.to.clone()),
        ]))
    }
}
