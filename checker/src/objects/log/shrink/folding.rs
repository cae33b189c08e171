//! Leaves out the beginning of a log, which all operations that are left came after.
//!
//! Let an order of the history be given, each operation at a moment between its call and its
//! return.
//!
//! *The beginning of a log*, of which all reads saw the same, and that ends before the first offset
//! told. Let *n* of these elements be equal. Their appends were told nothing and were called before
//! the first of those reads returned. Of all such appends leave out the *n* that return first,
//! unknown ones last. Then of those left, some that made one of the *n* elements have lost their
//! place, and as many places behind these are free, whose appends are left out. Let each take one:
//! it is later, and not too late, since the operation that had it returns no later. If one that is
//! left out is unknown and did not happen, then all that lost their place are unknown, and one of
//! them need not happen. What comes later in the log has its place as before, counted from a later
//! start. Where no operation saw any element, but offsets were told, all appends that were told
//! nothing are alike.

use rustc_hash::FxHashMap;
use testimony_history::{Answer, Call, Function, Outcome, Position, Value};

use crate::shrink::reductions::{ELIDED, Folded};
use crate::sorting::Sorting;
use crate::spec::operations::{Recorded, answer, result};
use crate::spec::values::canonical;

/// Folds the operations of a log that starts with `start` elements. O(n log n).
pub(super) fn folded(start: usize, operations: &[Recorded]) -> Option<Folded<Call, Answer>> {
    FoldedLog { start, operations }.without_beginning()
}

struct FoldedLog<'a> {
    /// How many elements there are from the start.
    start: usize,
    operations: &'a [Recorded],
}

/// The beginning of a log behind its start, as far as it may be left out.
struct Beginning<'a> {
    /// The elements, if any read saw them.
    seen: Option<&'a [Value]>,
    length: usize,
    /// All of it was there when this operation returned.
    by: Position,
}

impl<'a> FoldedLog<'a> {
    fn without_beginning(&self) -> Option<Folded<Call, Answer>> {
        let beginning = self.beginning()?;
        let mut spare = self.spare(&beginning);
        let mut keep = vec![true; self.operations.len()];
        let mut gone = 0;
        while gone < beginning.length {
            let element = beginning.seen.map(|seen| canonical(&seen[gone]));
            let Some(place) = spare.get_mut(&element).and_then(Vec::pop) else {
                break;
            };
            keep[place] = false;
            gone += 1;
        }
        if gone == 0 {
            return None;
        }
        let mut operations = self.operations.to_vec();
        for (operation, keep) in operations.iter_mut().zip(&mut keep) {
            *keep &= self.shift(operation, gone);
        }
        // One that takes a later place may come after what had to come after it.
        for operation in &mut operations {
            let before = operation
                .after
                .map(|before| &self.operations[before as usize]);
            if before.is_some_and(is_append) {
                operation.after = None;
            }
        }
        Some(Folded {
            operations,
            keep,
            text: ELIDED,
            exact: false,
        })
    }

    fn beginning(&self) -> Option<Beginning<'a>> {
        let null = |op: &Recorded| is_append(op) && op.input.value.as_ref() == Some(&Value::Null);
        let offsets = self.operations.iter().filter(|op| is_append(op));
        let offsets = offsets.filter_map(|op| Some((offset(result(op)?)?, op.returned?)));
        let first = offsets.min();
        let reads = || {
            self.operations
                .iter()
                .filter_map(|op| Some((whole(op)?, op.returned?)))
        };
        if self.operations.iter().any(null) || reads().any(|(seen, _)| seen.contains(&Value::Null))
        {
            return None;
        }
        let most = first.map_or(usize::MAX, |(offset, _)| offset);
        let (seen, length, by) = if let Some(by) = reads().map(|(_, by)| by).min() {
            let (seen, _) = reads().min_by_key(|(seen, _)| seen.len())?;
            let same = |other: &[Value]| seen.iter().zip(other).take_while(|(a, b)| a == b).count();
            let length = reads().map(|(other, _)| same(other)).min()?;
            (Some(seen.get(self.start..)?), length.min(most), by)
        } else {
            let asked = |op: &Recorded| op.input.f == Function::Read && result(op).is_some();
            let (offset, by) = first.filter(|_| !self.operations.iter().any(asked))?;
            (None, offset, by)
        };
        let length = length.checked_sub(self.start)?;
        Some(Beginning { seen, length, by })
    }

    /// The appends that may have made the beginning, by element if that matters, the one that
    /// returns first last.
    fn spare(&self, beginning: &Beginning<'_>) -> FxHashMap<Option<Value>, Vec<usize>> {
        let mut spare: FxHashMap<Option<Value>, Vec<usize>> = FxHashMap::default();
        for (place, operation) in self.operations.iter().enumerate() {
            if is_append(operation)
                && result(operation).is_none()
                && operation.called <= beginning.by
            {
                let element = operation.input.value.as_ref().map(canonical);
                let element = element.filter(|_| beginning.seen.is_some());
                spare.entry(element).or_default().push(place);
            }
        }
        let end = |&place: &usize| self.operations[place].returned.unwrap_or(Position::MAX);
        for places in spare.values_mut() {
            places.order_by_key(|place| std::cmp::Reverse((end(place), *place)));
        }
        spare
    }

    /// Takes an operation to the log without so many elements. Not if it asked for one of these.
    fn shift(&self, operation: &mut Recorded, gone: usize) -> bool {
        let end = self.start + gone;
        if let Some(asked) = operation.input.value.as_ref().and_then(offset)
            && operation.input.f == Function::Read
        {
            if asked >= end {
                operation.input.value = value(asked - gone);
            }
            return asked >= end || asked < self.start;
        }
        let Outcome::Completed(answer) = &mut operation.outcome else {
            return true;
        };
        if let Some(told) = answer.result.as_ref().and_then(offset) {
            answer.result = told.checked_sub(gone).and_then(value);
        }
        if let Some(Value::List(seen)) = &answer.value {
            let left = seen[..self.start].iter().chain(&seen[end..]);
            answer.value = Some(Value::list(left.cloned()));
        }
        true
    }
}

pub(super) fn is_append(operation: &Recorded) -> bool {
    operation.input.f == Function::Append
}

/// The elements that a read of a whole log returned.
pub(super) fn whole(operation: &Recorded) -> Option<&[Value]> {
    let all = operation
        .input
        .value
        .as_ref()
        .is_none_or(|it| *it == Value::Null);
    let whole = operation.input.f == Function::Read && all;
    match &answer(operation).filter(|_| whole)?.value {
        Some(Value::List(elements)) => Some(elements),
        _ => None,
    }
}

pub(super) fn offset(value: &Value) -> Option<usize> {
    match value {
        Value::Int(offset) => usize::try_from(*offset).ok(),
        _ => None,
    }
}

pub(super) fn value(offset: usize) -> Option<Value> {
    i64::try_from(offset).ok().map(Value::Int)
}
