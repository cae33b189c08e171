//! A log without some of its elements.
//!
//! Take an order of a history, and drop from it every append of some elements, and these elements
//! from all that was read: a log that was read is still the log. Offsets count without the elements
//! that are gone: where one of them stands, if an answer tells, it stands in every order. Where no
//! answer tells, offsets are left out. The elements that a log starts with cannot be left out.

#[cfg(test)]
mod tests;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::{Answer, Call, Function, Operation, Outcome, Value};

use super::folding::is_append;
use crate::sorting::Sorting;
use crate::spec::operations::{Recorded, returned_value, select};
use crate::spec::values::{canonical, distinct, items};

/// The elements that can be left out; first those that can go while offsets are kept.
pub(super) fn elements(initial: &[Value], operations: &[Recorded]) -> Vec<Value> {
    let named = operations.iter().flat_map(|op| {
        if is_append(op) {
            op.input.value.as_slice()
        } else {
            returned_value(op).map_or(&[][..], items)
        }
    });
    let mut elements = distinct(named, initial);
    let placed: FxHashSet<Value> = operations
        .iter()
        .flat_map(known_offsets)
        .map(|(element, _)| element)
        .collect();
    elements.order_by_key(|element| !placed.contains(element));
    elements
}

/// Drops the appends of the elements `gone`, removes them from reads, and lowers later offsets.
pub(super) fn without(operations: &[Recorded], gone: &FxHashSet<Value>) -> Vec<Recorded> {
    let offsets = Offsets::without(operations, gone);
    let is_gone = |value: &Value| gone.contains(&canonical(value));
    let shorten = |operation: &mut Recorded| {
        if is_append(operation) && operation.input.value.as_ref().is_some_and(is_gone) {
            return false;
        }
        let Outcome::Completed(answer) = &mut operation.outcome else {
            return true;
        };
        if let Some(Value::List(read)) = &answer.value {
            let rest = read.iter().filter(|element| !is_gone(element));
            answer.value = Some(Value::list(rest.cloned()));
        }
        offsets.shift(&mut operation.input, answer, is_gone)
    };
    let mut left = operations.to_vec();
    let keep: Vec<bool> = left.iter_mut().map(shorten).collect();
    select(&left, &keep)
}

/// The sorted offsets of the erased elements; `None` if one of them is unknown.
struct Offsets(Option<Vec<u64>>);

impl Offsets {
    /// Looks up the offsets of the elements `gone`. They are unknown if no answer reveals one, or
    /// if its element was appended twice.
    fn without(operations: &[Operation<Call, Answer>], gone: &FxHashSet<Value>) -> Self {
        let mut places: FxHashMap<Value, u64> = FxHashMap::default();
        let mut appended: FxHashSet<Value> = FxHashSet::default();
        for operation in operations {
            let call = &operation.input;
            if call.f == Function::Append
                && let Some(element) = &call.value
                && !appended.insert(canonical(element))
                && gone.contains(&canonical(element))
            {
                return Offsets(None);
            }
            for (element, place) in known_offsets(operation) {
                places.entry(element).or_insert(place);
            }
        }
        let places: Option<Vec<u64>> = gone
            .iter()
            .map(|element| places.get(element).copied())
            .collect();
        Offsets(places.map(|mut places| {
            places.sort_unstable();
            places
        }))
    }

    /// The new offset of a remaining element, after the erased ones before it are gone.
    fn of(&self, offset: u64) -> Option<u64> {
        let places = self.0.as_ref()?;
        let before = places.partition_point(|&place| place < offset);
        offset.checked_sub(before as u64)
    }

    /// Adjusts the offset of an operation. Returns false if the operation must be dropped too.
    fn shift(&self, call: &mut Call, answer: &mut Answer, gone: impl Fn(&Value) -> bool) -> bool {
        if call.f == Function::Append {
            let offset = answer.result.as_ref().and_then(as_offset);
            answer.result = offset.and_then(|offset| self.of(offset)).and_then(value);
            return true;
        }
        let Some(asked) = call.value.as_ref().and_then(as_offset) else {
            return true;
        };
        let is_kept = answer
            .result
            .as_ref()
            .is_some_and(|element| *element != Value::Null && !gone(element));
        call.value = if is_kept {
            self.of(asked).and_then(value)
        } else {
            None
        };
        call.value.is_some()
    }
}

/// The elements whose offsets an answer reveals, each with its offset.
fn known_offsets(operation: &Operation<Call, Answer>) -> Vec<(Value, u64)> {
    let (call, Outcome::Completed(answer)) = (&operation.input, &operation.outcome) else {
        return Vec::new();
    };
    match (&call.f, &call.value, &answer.value) {
        (Function::Append, Some(element), _) => {
            let offset = answer.result.as_ref().and_then(as_offset);
            offset
                .map(|offset| (canonical(element), offset))
                .into_iter()
                .collect()
        }
        (Function::Read, None, Some(Value::List(read))) => {
            read.iter().map(canonical).zip(0..).collect()
        }
        _ => Vec::new(),
    }
}

fn as_offset(value: &Value) -> Option<u64> {
    match value {
        Value::Int(number) => u64::try_from(*number).ok(),
        _ => None,
    }
}

fn value(offset: u64) -> Option<Value> {
    i64::try_from(offset).ok().map(Value::Int)
}
