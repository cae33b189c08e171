//! Turns a predicate read into reads of the rows that it found or missed.
//!
//! That is exact because each row is inserted once and never changes.

use rustc_hash::{FxHashMap, FxHashSet};

use super::builder::{Mistake, shown};
use crate::compact::transactions::Transaction;
use crate::models::micro::{Micro, Predicate, Verb};
use crate::operations::history::Outcome;
use crate::value::Value;

/// The rows that a history inserts.
#[derive(Default)]
pub(super) struct InsertedRows<'a> {
    all: Vec<&'a Micro>,
    by_value: FxHashMap<&'a Value, Vec<&'a Micro>>,
}

impl<'a> InsertedRows<'a> {
    /// Those of a history; none unless it has a predicate read.
    pub(super) fn of(transactions: &'a [Transaction]) -> Result<Self, Mistake> {
        let mut rows = InsertedRows::default();
        let mut micros = transactions.iter().flat_map(|it| &it.input);
        if !micros.any(|micro| micro.verb == Verb::Select) {
            return Ok(rows);
        }
        let mut keys = FxHashSet::default();
        for transaction in transactions
            .iter()
            .filter(|it| it.outcome != Outcome::Failed)
        {
            for micro in &transaction.input {
                if !matches!(micro.verb, Verb::Insert | Verb::Write) {
                    continue;
                }
                if !keys.insert(&micro.key) {
                    let text = format!(
                        "row {} is written again; with predicate reads, insert each row once",
                        shown(&micro.key)
                    );
                    return Err((transaction.call, text));
                }
                rows.all.push(micro);
                rows.by_value.entry(&micro.value).or_default().push(micro);
            }
        }
        Ok(rows)
    }

    /// Each row with the value that the read saw: null if it missed the row. Missed rows come
    /// first, since one statement does not promise to find the rest of a transaction's rows.
    pub(super) fn read_by(&self, select: &Micro) -> Result<Vec<(Value, Value)>, String> {
        let predicate = Predicate::of(&select.key).ok_or_else(|| {
            let found = shown(&select.key);
            format!("a predicate is true, [\"=\", value] or [\"mod\", m, r], found {found}")
        })?;
        let found = select.rows().ok_or_else(|| {
            let found = shown(&select.value);
            format!("a predicate read answers with pairs [key, value], found {found}")
        })?;
        if let Some((key, _)) = found.iter().find(|row| !predicate.admits(&row.1)) {
            return Err(format!(
                "row {} does not match the predicate of its read",
                shown(key)
            ));
        }
        let candidates = match &predicate {
            Predicate::Equals(value) => self.by_value.get(value).map_or(&[][..], Vec::as_slice),
            _ => &self.all,
        };
        let keys: FxHashSet<&Value> = found.iter().map(|row| &row.0).collect();
        if keys.len() < found.len() {
            return Err("a predicate read lists a row twice".to_owned());
        }
        let missed = candidates
            .iter()
            .filter(|row| predicate.admits(&row.value) && !keys.contains(&row.key));
        let missed = missed.map(|row| (row.key.clone(), Value::Null));
        Ok(missed.chain(found.iter().cloned()).collect())
    }
}
