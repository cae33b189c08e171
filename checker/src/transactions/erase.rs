//! Erases from every answer the writes that a part of a history lacks.
//!
//! An order that explains the whole history explains what is left, so erasing keeps every level
//! that holds. A violation that survives it is real.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::{FirstValues, Micro, Transaction, Value, Verb};

/// The facts about the whole history that erasing needs.
#[derive(Default)]
pub(super) struct Eraser {
    /// Registers, whose value stays whole even if it is a list.
    pub(super) registers: FxHashSet<Value>,
    /// A key, and a value that was read from it although no transaction wrote it. It is never
    /// erased, because it is the anomaly.
    pub(super) garbage: Option<(Value, Value)>,
    pub(super) first_values: FirstValues,
    /// The possible causes of each read that found nothing, by the index of its transaction and by
    /// its key or predicate.
    pub(super) absence_causes: FxHashMap<(u64, Value), Vec<CauseNeeded>>,
}

/// A write that may be why a read found nothing. Without it, the read would be blamed.
pub(super) struct CauseNeeded {
    /// The index of the writing transaction; `None` if the read has too many possible causes to
    /// keep.
    pub(super) writer: Option<u64>,
    pub(super) key: Value,
    pub(super) value: Value,
    /// How often the writing transaction writes this value to the key.
    pub(super) times: usize,
}

/// The writes of a part: by key, the index of each writer with its value.
type PartWrites<'a> = FxHashMap<&'a Value, Vec<(u64, &'a Value)>>;

impl CauseNeeded {
    fn is_among(&self, writes: &PartWrites<'_>) -> bool {
        let writes = writes.get(&self.key).into_iter().flatten();
        let same =
            writes.filter(|&&(writer, value)| Some(writer) == self.writer && *value == self.value);
        same.count() >= self.times
    }
}

impl Eraser {
    /// Makes a `part` of a history self-contained, by erasing from its reads whatever the other
    /// transactions wrote. A violation that remains is then one of the whole history.
    pub(super) fn erase(&self, part: &[Transaction]) -> Vec<Transaction> {
        let mut kept = KeptWrites::of(part);
        if let Some((key, value)) = &self.garbage {
            kept.values.insert((key, value));
        }

        let mut erased: Vec<Transaction> = part
            .iter()
            .map(|transaction| self.erase_plain_reads(transaction, &kept))
            .collect();

        // Predicate reads come last, since they keep the first values only of the keys that are
        // left.
        let with_rows = false;
        let first_values = self.first_values_of(&erased, with_rows);
        kept.values.extend(&first_values);
        for (reader, copy) in part.iter().zip(&mut erased) {
            copy.input.retain_mut(|micro| match micro.verb {
                Verb::Select => self.erase_rows(reader, micro, &kept, &first_values),
                _ => true,
            });
        }
        erased
    }

    /// Copies a transaction, so that its reads of single keys show only the `kept` writes.
    fn erase_plain_reads(&self, transaction: &Transaction, kept: &KeptWrites<'_>) -> Transaction {
        let micros = transaction.input.iter().filter_map(|micro| {
            let value = match micro.verb {
                Verb::Read => self.erase_value(transaction, micro, kept)?,
                _ => micro.value.clone(),
            };
            Some(Micro::new(micro.verb, micro.key.clone(), value))
        });
        transaction.with(micros.collect(), transaction.outcome.clone())
    }

    /// What `read` shows once only the `kept` writes are left, or `None` if it must be dropped. For
    /// example, a read of `[1, 2, 3]` becomes `[1, 3]` without the append of 2.
    fn erase_value(
        &self,
        reader: &Transaction,
        read: &Micro,
        kept: &KeptWrites<'_>,
    ) -> Option<Value> {
        let first_value = self.first_values.get(&read.key);
        match &read.value {
            value if first_value == Some(value) => Some(value.clone()),
            Value::Null => {
                // A read that found nothing stays only with every write that may be the cause.
                let mut causes = self.absence_causes_of(reader, read);
                let is_explained = causes.all(|cause| cause.is_among(&kept.by_key));
                is_explained.then_some(Value::Null)
            }
            Value::List(elements) if !self.registers.contains(&read.key) => {
                let remaining = elements.iter().filter(|&element| {
                    kept.contains(&read.key, element)
                        || matches!(first_value, Some(Value::List(all)) if all.contains(element))
                });
                Some(Value::list(remaining.cloned()))
            }
            value if kept.contains(&read.key, value) => Some(value.clone()),
            _ => None,
        }
    }

    /// Removes from a query's result the rows whose writes are gone. Returns whether the query can
    /// stay, which it cannot if it would now seem to have missed a row.
    fn erase_rows(
        &self,
        reader: &Transaction,
        select: &mut Micro,
        kept: &KeptWrites<'_>,
        first_values: &FirstValues,
    ) -> bool {
        let rows = select.rows().unwrap_or_default().into_iter();
        let (kept_rows, dropped_rows): (Vec<_>, Vec<_>) =
            rows.partition(|(key, value)| kept.contains(key, value));

        // Nothing is left to explain why the result lacks these keys. The query would be blamed for
        // that if one of their remaining values matches.
        let mut unexplained_keys = self
            .absence_causes_of(reader, select)
            .filter(|cause| !cause.is_among(&kept.by_key))
            .map(|cause| &cause.key)
            .chain(dropped_rows.iter().map(|(key, _)| key));
        let would_be_blamed = unexplained_keys.any(|key| kept.has_match(select, key, first_values));

        if !dropped_rows.is_empty() {
            *select = select.with_rows(kept_rows);
        }
        !would_be_blamed
    }

    fn absence_causes_of(
        &self,
        reader: &Transaction,
        read: &Micro,
    ) -> std::slice::Iter<'_, CauseNeeded> {
        let absence_causes = self
            .absence_causes
            .get(&(reader.call.index, read.key.clone()));
        absence_causes.map_or(&[][..], Vec::as_slice).iter()
    }

    /// The first values of the keys that a part names, in the answers of predicates too if asked.
    /// Leaving a key out altogether keeps every level that holds.
    pub(super) fn first_values_of(&self, part: &[Transaction], with_rows: bool) -> FirstValues {
        if self.first_values.is_empty() {
            return FirstValues::new();
        }
        let mut keys = Vec::from_iter(self.garbage.as_ref().map(|(key, _)| key.clone()));
        for micro in part.iter().flat_map(|transaction| &transaction.input) {
            if micro.verb != Verb::Select {
                keys.push(micro.key.clone());
            } else if with_rows {
                keys.extend(micro.rows().into_iter().flatten().map(|(key, _)| key));
            }
        }
        let first = |key: Value| Some((key.clone(), self.first_values.get(&key)?.clone()));
        keys.into_iter().filter_map(first).collect()
    }
}

/// The writes that remain in a part of a history.
#[derive(Default)]
struct KeptWrites<'a> {
    by_key: PartWrites<'a>,
    /// The pairs of key and value that reads may still show.
    values: FxHashSet<(&'a Value, &'a Value)>,
}

impl<'a> KeptWrites<'a> {
    fn of(part: &'a [Transaction]) -> Self {
        let mut kept = Self::default();
        for transaction in part {
            for write in transaction.input.iter().filter(|micro| !micro.verb.reads()) {
                kept.values.insert((&write.key, &write.value));
                let of_key = kept.by_key.entry(&write.key).or_default();
                of_key.push((transaction.call.index, &write.value));
            }
        }
        kept
    }

    /// Whether a read of `key` may still show `value`.
    fn contains(&self, key: &Value, value: &Value) -> bool {
        self.values.contains(&(key, value))
    }

    /// Whether the predicate of `select` matches a remaining write of `key`, or its first value.
    fn has_match(&self, select: &Micro, key: &Value, first_values: &FirstValues) -> bool {
        let writes = self.by_key.get(key).into_iter().flatten();
        writes
            .map(|&(_, value)| value)
            .chain(first_values.get(key))
            .any(|value| select.selects(key, value))
    }
}
