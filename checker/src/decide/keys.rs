//! The keys of a history in columns, numbered.

use testimony_core::compact::{Fate, ValueId};
use testimony_core::{CompactHistory, Value};

use crate::parallel;
use crate::sorting::Sorting;
use crate::spec::partition::narrow;

/// The keys of all operations that did not fail, numbered in sorted order. The absent key comes
/// first.
pub(crate) struct Keys {
    ids: Vec<ValueId>,
    /// The number of each key, by its id; the last entry is for the absent key. Empty if all
    /// operations have the same key.
    numbers: Vec<u32>,
    /// By key: how many of its operations did not fail.
    operations: Vec<usize>,
}

impl Keys {
    /// Numbers the keys of a history, using `threads` threads. O(n + k log k) for k keys.
    pub(crate) fn in_history(history: &CompactHistory, threads: usize) -> Self {
        let first = history
            .rows()
            .first()
            .map_or(ValueId::ABSENT, |row| row.key);
        let parts = parallel::ranges(history.len(), threads);
        let parts = parallel::side_by_side(parts, |part| {
            let mut same = true;
            let mut operations = 0;
            for row in &history.rows()[part] {
                same &= row.key == first;
                operations += usize::from(row.fate != Fate::Failed);
            }
            (same, operations)
        });
        let same = parts.iter().all(|(same, _)| *same);
        let operations = parts.iter().map(|(_, operations)| operations).sum();
        if !same || operations == 0 {
            return Keys::several(history);
        }
        Keys {
            ids: vec![first],
            numbers: Vec::new(),
            operations: vec![operations],
        }
    }

    /// Numbers the keys in sorted order and counts their operations, for a history with any number
    /// of keys.
    fn several(history: &CompactHistory) -> Self {
        let mut counts = vec![0_u32; history.values().len() + 1];
        let none = history.values().len();
        let place = |key: ValueId| key.at().min(none);
        let mut ids = Vec::new();
        for row in history.rows() {
            if row.fate != Fate::Failed {
                let count = &mut counts[place(row.key)];
                if *count == 0 {
                    ids.push(row.key);
                }
                *count += 1;
            }
        }
        ids.order_by_key(|&key| (key != ValueId::ABSENT).then(|| history.values().get(key)));
        let operations = ids.iter().map(|&key| counts[place(key)] as usize);
        let operations = operations.collect();
        let mut numbers = counts;
        for (number, &key) in ids.iter().enumerate() {
            numbers[place(key)] = narrow(number);
        }
        Keys {
            ids,
            numbers,
            operations,
        }
    }

    pub(crate) fn len(&self) -> u32 {
        narrow(self.ids.len())
    }

    /// The number of a key that an operation which may have happened was called on.
    pub(crate) fn number(&self, key: ValueId) -> u32 {
        match self.numbers.len().checked_sub(1) {
            Some(none) => self.numbers[key.at().min(none)],
            None => 0,
        }
    }

    /// How many operations may have happened on a key.
    pub(crate) fn operations(&self, key: u32) -> usize {
        self.operations[key as usize]
    }

    /// The key with the number `key`; `None` stands for operations without a key.
    pub(crate) fn value(&self, history: &CompactHistory, key: u32) -> Option<Value> {
        let id = self.ids[key as usize];
        (id != ValueId::ABSENT).then(|| history.values().get(id))
    }
}
