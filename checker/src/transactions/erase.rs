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
    /// Erases from the answers of `part` what no transaction of `part` wrote. A list loses such
    /// elements, a predicate read loses such rows, and a read of such a register value is dropped.
    /// So is a read that found nothing, if the part lacks a write that may be the cause.
    ///
    /// This lets a part of a history be judged alone: a violation that remains is one of the whole.
    pub(super) fn erase(&self, part: &[Transaction]) -> Vec<Transaction> {
        let mut writes = PartWrites::default();
        let mut kept_values = FxHashSet::default();
        for transaction in part {
            for write in transaction.input.iter().filter(|micro| !micro.verb.reads()) {
                kept_values.insert((&write.key, &write.value));
                let of_key = writes.entry(&write.key).or_default();
                of_key.push((transaction.call.index, &write.value));
            }
        }
        kept_values.extend(self.garbage.as_ref().map(|(key, value)| (key, value)));

        let mut erased = Vec::with_capacity(part.len());
        for transaction in part {
            let micros = transaction.input.iter().filter_map(|micro| {
                let value = self.erase_value(transaction, micro, &kept_values, &writes)?;
                Some(Micro::new(micro.verb, micro.key.clone(), value))
            });
            erased.push(transaction.with(micros.collect(), transaction.outcome.clone()));
        }

        // Predicate reads come last, since they keep the first values only of the keys that are
        // left.
        let with_rows = false;
        let first_values = self.first_values_of(&erased, with_rows);
        kept_values.extend(&first_values);
        for (reader, erased) in part.iter().zip(&mut erased) {
            erased.input.retain_mut(|micro| {
                if micro.verb != Verb::Select {
                    return true;
                }
                self.erase_rows(reader, micro, &kept_values, &writes, &first_values)
            });
        }
        erased
    }

    /// The value of a micro-operation once all writes but the `kept` pairs of key and value are
    /// gone, or `None` if it must be dropped. Only plain reads change: a read of `[1, 2, 3]`
    /// becomes `[1, 3]` without the append of 2.
    fn erase_value(
        &self,
        reader: &Transaction,
        micro: &Micro,
        kept: &FxHashSet<(&Value, &Value)>,
        writes: &PartWrites<'_>,
    ) -> Option<Value> {
        let first_value = self.first_values.get(&micro.key);
        if micro.verb != Verb::Read || first_value == Some(&micro.value) {
            return Some(micro.value.clone());
        }

        match &micro.value {
            Value::Null => {
                // A read that found nothing stays only with every write that may be the cause.
                let is_explained = self
                    .absence_causes_of(reader, micro)
                    .all(|cause| cause.is_among(writes));
                is_explained.then_some(Value::Null)
            }
            Value::List(elements) if !self.registers.contains(&micro.key) => {
                let remaining = elements.iter().filter(|&element| {
                    kept.contains(&(&micro.key, element))
                        || matches!(first_value, Some(Value::List(all)) if all.contains(element))
                });
                Some(Value::list(remaining.cloned()))
            }
            value if kept.contains(&(&micro.key, value)) => Some(value.clone()),
            _ => None,
        }
    }

    /// Removes from a predicate read's answer the rows whose writes were dropped. Returns whether
    /// the read can stay: no remaining value may match the predicate on a key whose row, or whose
    /// cause of absence, was dropped.
    fn erase_rows(
        &self,
        reader: &Transaction,
        select: &mut Micro,
        kept: &FxHashSet<(&Value, &Value)>,
        writes: &PartWrites<'_>,
        first_values: &FirstValues,
    ) -> bool {
        let (rows, dropped_rows): (Vec<_>, Vec<_>) = select
            .rows()
            .unwrap_or_default()
            .into_iter()
            .partition(|(key, value)| kept.contains(&(key, value)));

        // Nothing is left to explain why the answer lacks these keys. The read would be blamed for
        // that if one of their remaining values matches.
        let mut unexplained_keys = self
            .absence_causes_of(reader, select)
            .filter(|cause| !cause.is_among(writes))
            .map(|cause| &cause.key)
            .chain(dropped_rows.iter().map(|(key, _)| key));
        let would_be_blamed = unexplained_keys.any(|key| {
            writes
                .get(key)
                .into_iter()
                .flatten()
                .map(|&(_, value)| value)
                .chain(first_values.get(key))
                .any(|value| select.selects(key, value))
        });

        if !dropped_rows.is_empty() {
            *select = select.with_rows(rows);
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
