//! The values of a history, each kept once.

use std::hash::{BuildHasher, Hash};

use hashbrown::HashTable;
use rustc_hash::FxBuildHasher;

use crate::events::place::index32;
use crate::value::Value;

/// The number of a value in its history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ValueId(u32);

impl ValueId {
    /// No value.
    pub const ABSENT: ValueId = ValueId(u32::MAX);
    /// `null`, in every history.
    pub const NULL: ValueId = ValueId(0);

    /// The number as an index; dense from 0 for all but [`ValueId::ABSENT`].
    #[inline]
    pub fn at(self) -> usize {
        self.0 as usize
    }
}

/// Values by number. Number 0 is `null`; the others are numbered as they first appear.
///
/// An integer takes some 12 bytes. Integers are what most histories write, often counted up; those
/// that are small for their number are found through an array instead of a hash table.
#[derive(Clone, Debug)]
pub struct Values {
    /// For each id, the integer itself, or else the value's index in `others`.
    plain: Vec<i64>,
    /// A bit for each id, set if the value is not an integer and so is stored in `others`.
    is_other: Vec<u64>,
    /// Values that are no integers.
    others: Vec<Value>,
    /// The id of each small non-negative integer, indexed by the integer.
    small: Vec<ValueId>,
    /// The ids of all values except small integers, with their hashes. To hash a million lists
    /// again whenever the table grows would take as long as to read them.
    table: HashTable<(ValueId, u32)>,
    /// How many integers are in the table.
    large: usize,
}

impl Default for Values {
    fn default() -> Self {
        let mut values = Values {
            plain: Vec::new(),
            is_other: Vec::new(),
            others: Vec::new(),
            small: Vec::new(),
            table: HashTable::new(),
            large: 0,
        };
        values.intern(&Value::Null);
        values
    }
}

impl Values {
    /// How many different values there are, `null` included.
    pub fn len(&self) -> usize {
        self.plain.len()
    }

    /// Always false, because `null` is always present.
    pub fn is_empty(&self) -> bool {
        self.plain.is_empty()
    }

    /// The value with this id. O(1), because strings and lists are shared.
    ///
    /// # Panics
    /// If it is absent, or the number is another history's.
    pub fn get(&self, id: ValueId) -> Value {
        let plain = self.plain[id.at()];
        match self.other(id) {
            None => Value::Int(plain),
            Some(other) => other.clone(),
        }
    }

    /// Whether `id` stands for `value`.
    #[inline]
    pub(crate) fn is(&self, id: ValueId, value: &Value) -> bool {
        match (self.other(id), value) {
            (None, Value::Int(integer)) => self.plain[id.at()] == *integer,
            (other, _) => other == Some(value),
        }
    }

    /// The value of that number, if it is an integer of 64 bits. O(1).
    #[inline]
    pub fn integer(&self, id: ValueId) -> Option<i64> {
        let plain = *self.plain.get(id.at())?;
        (self.is_other[id.at() / 64] >> (id.at() % 64) & 1 == 0).then_some(plain)
    }

    /// Whether a number also occurs as a string, such as 523 and `"523"`. O(n) in the size of the
    /// values that are not integers.
    pub fn spells_alike(&self) -> bool {
        let is_numeral =
            |value: &Value| matches!(value, Value::Str(text) if text.parse::<i64>().is_ok());
        let has_numerals = self.others.iter().any(is_numeral);
        self.others
            .iter()
            .any(|value| self.has_other_spelling(value, has_numerals))
    }

    fn has_other_spelling(&self, value: &Value, has_numerals: bool) -> bool {
        match value {
            Value::Str(text) => match text.parse::<i64>() {
                Ok(integer) => self.find_integer(integer).is_some(),
                Err(_) => self.find(&Value::Number(text.clone())).is_some(),
            },
            Value::List(parts) => parts
                .iter()
                .any(|part| self.has_other_spelling(part, has_numerals)),
            // An integer inside a list may have no id of its own, so look for its string.
            Value::Int(integer) if has_numerals => {
                self.find(&Value::str(&integer.to_string())).is_some()
            }
            _ => false,
        }
    }

    /// The number of a value, if the history has it. Maps must be canonical.
    pub fn find(&self, value: &Value) -> Option<ValueId> {
        match value {
            Value::Int(integer) => self.find_integer(*integer),
            other => self.find_other(hash(other), other),
        }
    }

    /// The number of a value, a new one if it has none yet. Maps must be canonical.
    pub fn intern(&mut self, value: &Value) -> ValueId {
        let Value::Int(integer) = value else {
            let hash = hash(value);
            let known = self.find_other(hash, value);
            return known.unwrap_or_else(|| self.add_other(hash, value.clone()));
        };
        self.intern_integer(*integer)
    }

    /// The id of a value, or [`ValueId::ABSENT`] for none.
    pub fn intern_some(&mut self, value: Option<&Value>) -> ValueId {
        value.map_or(ValueId::ABSENT, |value| self.intern(value))
    }

    /// The number of an integer, a new one if it has none yet.
    pub fn intern_integer(&mut self, integer: i64) -> ValueId {
        let known = self.find_integer(integer);
        known.unwrap_or_else(|| self.add_integer(integer))
    }

    /// The number of an integer, if the history has it.
    pub fn find_integer(&self, integer: i64) -> Option<ValueId> {
        let small = usize::try_from(integer)
            .ok()
            .and_then(|at| self.small.get(at));
        if let Some(&id) = small.filter(|&&id| id != ValueId::ABSENT) {
            return Some(id);
        }
        if self.large == 0 {
            return None;
        }
        // The array's bound grows, so an integer within it may have been hashed earlier.
        let same = |id: ValueId| self.plain[id.at()] == integer && self.other(id).is_none();
        self.find_hashed(hash(&integer), same)
    }

    fn find_other(&self, hash: u32, value: &Value) -> Option<ValueId> {
        self.find_hashed(hash, |id| self.other(id) == Some(value))
    }

    fn find_hashed(&self, hash: u32, same: impl Fn(ValueId) -> bool) -> Option<ValueId> {
        let found = self.table.find(widened(hash), |&(id, stored_hash)| {
            stored_hash == hash && same(id)
        });
        found.map(|&(id, _)| id)
    }

    fn add_integer(&mut self, integer: i64) -> ValueId {
        let id = self.add(integer, false);
        // This bound keeps the array's size proportional to the number of values.
        let bound = 2 * self.plain.len() + 1024;
        match usize::try_from(integer) {
            Ok(small) if small < bound => {
                if self.small.len() <= small {
                    self.small.resize(small + 1, ValueId::ABSENT);
                }
                self.small[small] = id;
            }
            _ => {
                self.large += 1;
                self.enter(hash(&integer), id);
            }
        }
        id
    }

    fn add_other(&mut self, hash: u32, value: Value) -> ValueId {
        let place = i64::from(index32(self.others.len()));
        self.others.push(value);
        let id = self.add(place, true);
        self.enter(hash, id);
        id
    }

    fn add(&mut self, plain: i64, is_other: bool) -> ValueId {
        let id = index32(self.plain.len());
        self.plain.push(plain);
        if id.is_multiple_of(64) {
            self.is_other.push(0);
        }
        if let Some(bits) = self.is_other.last_mut() {
            *bits |= u64::from(is_other) << (id % 64);
        }
        ValueId(id)
    }

    fn enter(&mut self, hash: u32, id: ValueId) {
        self.table
            .insert_unique(widened(hash), (id, hash), |&(_, hash)| widened(hash));
    }

    fn other(&self, id: ValueId) -> Option<&Value> {
        let bits = self.is_other[id.at() / 64];
        let place = || usize::try_from(self.plain[id.at()]).expect("places are small");
        (bits >> (id.at() % 64) & 1 == 1).then(|| &self.others[place()])
    }
}

fn hash(value: &impl Hash) -> u32 {
    let wide = FxBuildHasher.hash_one(value);
    ((wide ^ wide << 32) >> 32) as u32
}

/// Repeats a 32-bit hash in both halves, because the hash table uses the lowest and the highest
/// bits.
fn widened(hash: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(hash)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_has_one_number_whenever_it_comes() {
        let mut values = Values::default();
        let mut given: Vec<Value> = (0..3000).rev().map(|i| Value::Int(i * 3 - 9)).collect();
        given.extend([Value::Null, Value::str("1"), Value::from(true)]);
        given.extend((0..3000).map(Value::Int));
        given.extend([Value::from(u64::MAX), Value::Int(i64::MIN)]);
        let ids: Vec<ValueId> = given.iter().map(|value| values.intern(value)).collect();
        for (value, id) in given.iter().zip(ids) {
            assert_eq!((values.find(value), &values.get(id)), (Some(id), value));
            assert_eq!(values.intern(value), id);
        }
        let different: std::collections::HashSet<&Value> = given.iter().collect();
        assert_eq!(values.len(), different.len());
        assert_eq!(values.find(&Value::Int(-10)), None);
        assert_eq!(values.get(ValueId::NULL), Value::Null);
    }
}
