//! Erases from every answer the writes that a part of a history lacks.
//!
//! An order that explains the whole history explains what is left, so erasing keeps every level
//! that holds. A violation that survives it is real.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_history::{FirstValues, Micro, Transaction, Value, Verb};

/// The facts about the whole history that erasing needs.
#[derive(Default)]
pub(super) struct Eraser {
    /// Registers, whose value stays whole even if it is a list.
    pub(super) registers: FxHashSet<Value>,
    /// A key, and a value that no transaction of the whole history wrote to it. It stays.
    pub(super) garbage: Option<(Value, Value)>,
    pub(super) first_values: FirstValues,
    /// By the index of a transaction, and the key or predicate of a read that found nothing.
    pub(super) needs: FxHashMap<(u64, Value), Vec<CauseNeeded>>,
}

/// A write that may be why a read found nothing. Without it, the read would be blamed.
pub(super) struct CauseNeeded {
    /// The index of its transaction; `None` stands for more causes than a part should have.
    pub(super) writer: Option<u64>,
    pub(super) key: Value,
    pub(super) value: Value,
    /// How often its transaction makes it.
    pub(super) times: usize,
}

/// The writes of a part: by key, the index of each writer with its value.
type PartWrites<'a> = FxHashMap<&'a Value, Vec<(u64, &'a Value)>>;

impl CauseNeeded {
    fn is_among(&self, writes: &PartWrites<'_>) -> bool {
        let writes = writes.get(&self.key).into_iter().flatten();
        let same = writes.filter(|it| Some(it.0) == self.writer && *it.1 == self.value);
        same.count() >= self.times
    }
}

impl Eraser {
    /// A list loses the elements that no transaction here appends, a predicate such rows, and a
    /// read of such a register's value goes altogether. So does a read that found nothing, if the
    /// part lacks a write that may be the cause.
    pub(super) fn erase(&self, part: &[Transaction]) -> Vec<Transaction> {
        let (mut writes, mut kept) = (PartWrites::default(), FxHashSet::default());
        for transaction in part {
            for write in transaction.input.iter().filter(|it| !it.verb.reads()) {
                kept.insert((&write.key, &write.value));
                let of_key = writes.entry(&write.key).or_default();
                of_key.push((transaction.call.index, &write.value));
            }
        }
        kept.extend(self.garbage.as_ref().map(|(key, value)| (key, value)));
        let erased = |reader: &Transaction, micro: &Micro| {
            let first = self.first_values.get(&micro.key);
            let is_kept = |value: &&Value| kept.contains(&(&micro.key, *value));
            let value = match &micro.value {
                value if micro.verb != Verb::Read || first == Some(value) => value.clone(),
                Value::Null => {
                    let mut needs = self.needs_of(reader, micro);
                    needs
                        .all(|it| it.is_among(&writes))
                        .then_some(Value::Null)?
                }
                Value::List(elements) if !self.registers.contains(&micro.key) => {
                    let is_first = |it| matches!(first, Some(Value::List(all)) if all.contains(it));
                    let elements = elements.iter().filter(|it| is_kept(it) || is_first(it));
                    Value::list(elements.cloned())
                }
                value => Some(value).filter(is_kept)?.clone(),
            };
            Some(Micro::new(micro.verb, micro.key.clone(), value))
        };
        let of = |it: &Transaction| {
            let micros = it.input.iter().filter_map(|micro| erased(it, micro));
            it.with(micros.collect(), it.outcome.clone())
        };
        let mut erased: Vec<Transaction> = part.iter().map(of).collect();
        let first = self.first_values_of(&erased, false);
        kept.extend(&first);
        for (reader, erased) in part.iter().zip(&mut erased) {
            erased.input.retain_mut(|it| {
                it.verb != Verb::Select || self.erase_rows(reader, it, &kept, (&writes, &first))
            });
        }
        erased
    }

    /// Erases rows from the answer of a predicate read. Whether it still tells the truth: a row
    /// that it lacks now, or lacked without the cause, must have no value here that matches.
    fn erase_rows(
        &self,
        reader: &Transaction,
        select: &mut Micro,
        kept: &FxHashSet<(&Value, &Value)>,
        (writes, first): (&PartWrites<'_>, &FirstValues),
    ) -> bool {
        let rows = select.rows().unwrap_or_default().into_iter();
        let (rows, gone): (Vec<_>, Vec<_>) = rows.partition(|it| kept.contains(&(&it.0, &it.1)));
        let unexplained = self.needs_of(reader, select);
        let unexplained = unexplained.filter(|it| !it.is_among(writes));
        let mut lacking = unexplained
            .map(|it| &it.key)
            .chain(gone.iter().map(|it| &it.0));
        let is_true = !lacking.any(|key| {
            let values = writes.get(key).into_iter().flatten().map(|it| it.1);
            values
                .chain(first.get(key))
                .any(|it| select.selects(key, it))
        });
        if !gone.is_empty() {
            *select = select.with_rows(rows);
        }
        is_true
    }

    fn needs_of(&self, reader: &Transaction, read: &Micro) -> std::slice::Iter<'_, CauseNeeded> {
        let needs = self.needs.get(&(reader.call.index, read.key.clone()));
        needs.map_or(&[][..], Vec::as_slice).iter()
    }

    /// The first values of the keys that a part names, in the answers of predicates too if asked.
    /// Leaving a key out altogether keeps every level that holds.
    pub(super) fn first_values_of(&self, part: &[Transaction], with_rows: bool) -> FirstValues {
        if self.first_values.is_empty() {
            return FirstValues::new();
        }
        let mut keys = Vec::from_iter(self.garbage.as_ref().map(|it| it.0.clone()));
        for micro in part.iter().flat_map(|it| &it.input) {
            if micro.verb != Verb::Select {
                keys.push(micro.key.clone());
            } else if with_rows {
                keys.extend(micro.rows().into_iter().flatten().map(|it| it.0));
            }
        }
        let first = |key: Value| Some((key.clone(), self.first_values.get(&key)?.clone()));
        keys.into_iter().filter_map(first).collect()
    }
}
