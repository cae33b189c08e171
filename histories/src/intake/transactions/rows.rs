//! Turns micro-operations into steps where first values, deletes or predicates have a say.
//!
//! A predicate read becomes a read of each row that it found, and of each row that it left out
//! although some version of that row matches. Any other row tells nothing.

use rustc_hash::{FxHashMap, FxHashSet};

use super::builder::{ColumnBuilder, shown};
use crate::compact::transactions::{NONE, Transaction};
use crate::models::micro::{FirstValues, Micro, Predicate, Verb, database_of};
use crate::operations::history::Outcome;
use crate::value::Value;

type KeyAndValue<'a> = (&'a Value, &'a Value);

/// What a history does to its registers.
pub(super) struct RowVersions<'a> {
    first_values: &'a FirstValues,
    /// The keys that are written or deleted, each with whether it is deleted.
    registers: FxHashMap<&'a Value, bool>,
    /// The values that rows may have had, if there is a predicate read.
    all: Vec<KeyAndValue<'a>>,
    by_value: FxHashMap<&'a Value, Vec<KeyAndValue<'a>>>,
    by_database: FxHashMap<&'a Value, Vec<KeyAndValue<'a>>>,
}

/// Whether a micro-operation replaces the value of its key.
pub(super) fn overwrites(micro: &Micro) -> bool {
    matches!(micro.verb, Verb::Write | Verb::Insert | Verb::Delete)
}

impl<'a> RowVersions<'a> {
    pub(super) fn of(transactions: &'a [Transaction], first_values: &'a FirstValues) -> Self {
        let mut rows = RowVersions {
            first_values,
            registers: FxHashMap::default(),
            all: Vec::new(),
            by_value: FxHashMap::default(),
            by_database: FxHashMap::default(),
        };
        let micros = || transactions.iter().flat_map(|it| &it.input);
        let has_queries = micros().any(|micro| micro.verb == Verb::Select);
        if has_queries || !first_values.is_empty() || micros().any(Micro::deletes) {
            for micro in micros().filter(|it| overwrites(it)) {
                *rows.registers.entry(&micro.key).or_default() |= micro.deletes();
            }
        }
        if has_queries {
            let possible = transactions
                .iter()
                .filter(|it| it.outcome != Outcome::Failed);
            let writes = possible
                .flat_map(|it| &it.input)
                .filter(|it| overwrites(it));
            let first = first_values.iter();
            let first = first.filter(|it| rows.first_elements(it.0).is_none());
            rows.all = first.chain(writes.map(|it| (&it.key, &it.value))).collect();
        }
        for &(key, value) in &rows.all {
            rows.by_value.entry(value).or_default().push((key, value));
            if let Some(database) = database_of(key) {
                rows.by_database
                    .entry(database)
                    .or_default()
                    .push((key, value));
            }
        }
        rows
    }

    /// What a list starts with, if it has a first value.
    fn first_elements(&self, key: &Value) -> Option<&'a [Value]> {
        match self.first_values.get(key)? {
            Value::List(elements) if !self.registers.contains_key(key) => Some(elements),
            _ => None,
        }
    }

    /// Whether a write has no value, or one that its key has from the start.
    pub(super) fn is_nothing_new(&self, write: &Micro) -> bool {
        write.value == Value::Null || self.first_values.get(&write.key) == Some(&write.value)
    }

    /// Adds a micro-operation, or the row that a predicate read found.
    pub(super) fn add(&self, micro: &Micro, to: &mut ColumnBuilder) -> Result<(), String> {
        let Micro { verb, key, value } = micro;
        let first = self.first_values.get(key);
        let again = || {
            let (key, value) = (shown(key), shown(value));
            Err(format!(
                "key {key} has {value} from the start, and is given it again here; the workload \
                 must use each value once for a key, or a read cannot tell which it saw"
            ))
        };
        if let Some(first) = self.first_elements(key) {
            return match (verb, value) {
                (Verb::Append, _) if first.contains(value) => again(),
                (Verb::Read, Value::List(all)) if all.starts_with(first) => {
                    to.list(key, &all[first.len()..])
                }
                (Verb::Read, Value::Null) if first.is_empty() => to.list(key, &[]),
                (Verb::Read, Value::Null | Value::List(_)) => to.unexplained_list(key, value),
                (Verb::Append, _) => to.micro(micro),
                _ => Err(format!(
                    "key {} starts as a list, but is none here",
                    shown(key)
                )),
            };
        }
        let is_deleted = self.registers.get(key) == Some(&true);
        match verb {
            _ if first.is_none() && !is_deleted => to.micro(micro),
            Verb::Append if first.is_some() => Err(format!(
                "key {} is a list here, but does not start as one",
                shown(key)
            )),
            Verb::Append => Err(format!(
                "key {} is a list and is deleted; only registers and rows can be deleted",
                shown(key)
            )),
            _ if micro.deletes() => to.delete(key, *verb),
            Verb::Read if *value == Value::Null => to.absent(Verb::Read, key, NONE),
            _ if first != Some(value) => to.single(*verb, key, value),
            Verb::Read | Verb::Select => to.single(*verb, key, &Value::Null),
            _ => again(),
        }
    }

    /// Adds a predicate read.
    pub(super) fn select(&self, select: &Micro, to: &mut ColumnBuilder) -> Result<(), String> {
        let (predicate, database) = select.query().ok_or_else(|| {
            let found = shown(&select.key);
            format!("a predicate is true, [\"=\", value], [\"mod\", m, r] or null, found {found}")
        })?;
        let found = select.rows().ok_or_else(|| {
            let found = shown(&select.value);
            format!("a predicate read answers with a map or with pairs [key, value], found {found}")
        })?;
        let matches = |value: &Value| match predicate {
            Predicate::Unstated => *value != Value::Null,
            _ => predicate.admits(value),
        };
        if let Some((key, _)) = found.iter().find(|row| !matches(&row.1)) {
            return Err(format!(
                "row {} does not match the predicate of its read",
                shown(key)
            ));
        }
        let candidates = match (&predicate, database) {
            (Predicate::Unstated, _) => None,
            (_, Some(database)) => self.by_database.get(database),
            (Predicate::Equals(value), _) => self.by_value.get(value),
            _ => Some(&self.all),
        };
        let mut keys: FxHashSet<&Value> = found.iter().map(|row| &row.0).collect();
        if keys.len() < found.len() {
            return Err("a predicate read lists a row twice".to_owned());
        }
        let (start, number) = to.begin_query(&select.key, &predicate);
        for &(key, value) in candidates.into_iter().flatten() {
            if predicate.admits(value) && keys.insert(key) {
                to.absent(Verb::Select, key, number)?;
            }
        }
        let left_out = to.history.steps.len();
        for (key, value) in &found {
            self.add(&Micro::new(Verb::Select, key.clone(), value.clone()), to)?;
        }
        to.end_query(start, left_out);
        Ok(())
    }
}
