//! Shrinks a log's history by dropping a prefix of the log on which all reads agree.
//!
//! Let an order of the history be given, each operation at a moment between its call and its
//! return.
//!
//! The *beginning* is a prefix on which all reads agree, and which ends before the first offset
//! that an append returned. Suppose it has an element *n* times. Those appends returned no offset,
//! and were called before the first read returned. Of all such appends, drop the *n* that return
//! first, unknown ones last.
//!
//! Some remaining appends may have been in the beginning, and have lost their place. Just as many
//! later places have lost their append. Let each take one of these: it is later, but not too late,
//! since the dropped append returns no later. If a dropped append is unknown and did not happen,
//! then all that lost their place are unknown too, and one of them need not happen. Later elements
//! keep their order, at lower offsets. If no operation saw any element, all appends without an
//! offset are interchangeable.

use rustc_hash::FxHashMap;
use testimony_core::{Answer, Call, Function, Outcome, Position, Value};

use crate::shrink::reductions::{ELIDED, Folded};
use crate::sorting::Sorting;
use crate::spec::operations::{Recorded, answer, result};
use crate::spec::values::canonical;

/// Drops a prefix on which all reads agree from the history of a log with `start` initial elements.
/// O(n log n).
pub(super) fn folded(start: usize, operations: &[Recorded]) -> Option<Folded<Call, Answer>> {
    FoldedLog { start, operations }.without_beginning()
}

struct FoldedLog<'a> {
    /// How many elements there are from the start.
    start: usize,
    operations: &'a [Recorded],
}

/// The part of a log, right after its initial elements, that may be left out.
struct Beginning<'a> {
    /// The elements of the prefix to drop, if a read returned them.
    seen: Option<&'a [Value]>,
    length: usize,
    /// The position in the history by which the whole prefix had been appended.
    by: Position,
}

impl<'a> FoldedLog<'a> {
    /// Shrinks a counterexample by dropping the appends of a prefix on which all reads agree, and
    /// rewrites the other operations for the shorter log. `None` if no append can be dropped.
    fn without_beginning(&self) -> Option<Folded<Call, Answer>> {
        let beginning = self.beginning()?;

        // Drop an append for each element of the beginning, until one has no append left.
        let mut droppable_appends = self.droppable_appends(&beginning);
        let mut keep = vec![true; self.operations.len()];
        let mut dropped = 0;
        while dropped < beginning.length {
            let element = beginning.seen.map(|seen| canonical(&seen[dropped]));
            let Some(place) = droppable_appends.get_mut(&element).and_then(Vec::pop) else {
                break;
            };
            keep[place] = false;
            dropped += 1;
        }
        if dropped == 0 {
            return None;
        }

        let mut operations = self.operations.to_vec();
        for (operation, keep) in operations.iter_mut().zip(&mut keep) {
            *keep &= self.shift(operation, dropped);
        }

        // A remaining append may move to a later offset, so links to appends no longer hold.
        for operation in &mut operations {
            if let Some(before) = operation.after
                && is_append(&self.operations[before as usize])
            {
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

    /// The part of the log that a counterexample can do without: the longest prefix on which all
    /// whole reads agree, and which ends before any offset that an append returned. The initial
    /// elements do not count. `None` if it cannot be determined.
    fn beginning(&self) -> Option<Beginning<'a>> {
        let reads = || {
            self.operations
                .iter()
                .filter_map(|op| Some((whole(op)?, op.returned?)))
        };

        // A null in the log cannot be told from the answer to a read past its end.
        let appends_null = self
            .operations
            .iter()
            .any(|op| is_append(op) && op.input.value == Some(Value::Null));
        if appends_null || reads().any(|(seen, _)| seen.contains(&Value::Null)) {
            return None;
        }

        let lowest_offset = self
            .operations
            .iter()
            .filter(|op| is_append(op))
            .filter_map(|op| Some((offset(result(op)?)?, op.returned?)))
            .min();

        // The prefix had been appended by the return of the first whole read, or else by that of
        // the append with the lowest offset.
        let first_read_return = reads().map(|(_, returned)| returned).min();
        let (seen, length, by) = if let Some(by) = first_read_return {
            let (shortest, _) = reads().min_by_key(|(seen, _)| seen.len())?;
            let agreed = reads()
                .map(|(other, _)| {
                    shortest
                        .iter()
                        .zip(other)
                        .take_while(|(a, b)| a == b)
                        .count()
                })
                .min()?;
            let max_length = lowest_offset.map_or(usize::MAX, |(offset, _)| offset);
            (
                Some(shortest.get(self.start..)?),
                agreed.min(max_length),
                by,
            )
        } else {
            // The appends below that offset are interchangeable only if no read saw an element.
            let (offset, by) = lowest_offset?;
            if self
                .operations
                .iter()
                .any(|op| op.input.f == Function::Read && result(op).is_some())
            {
                return None;
            }
            (None, offset, by)
        };

        let length = length.checked_sub(self.start)?;
        Some(Beginning { seen, length, by })
    }

    /// The appends that may have made the beginning, grouped by element if it was read. Each list
    /// is sorted so that `pop` yields the append that returns first.
    fn droppable_appends(&self, beginning: &Beginning<'_>) -> FxHashMap<Option<Value>, Vec<usize>> {
        let mut droppable_appends: FxHashMap<Option<Value>, Vec<usize>> = FxHashMap::default();
        for (place, operation) in self.operations.iter().enumerate() {
            if is_append(operation)
                && result(operation).is_none()
                && operation.called <= beginning.by
            {
                let element = if beginning.seen.is_some() {
                    operation.input.value.as_ref().map(canonical)
                } else {
                    None
                };
                droppable_appends.entry(element).or_default().push(place);
            }
        }
        let end = |&place: &usize| self.operations[place].returned.unwrap_or(Position::MAX);
        for places in droppable_appends.values_mut() {
            places.order_by_key(|place| std::cmp::Reverse((end(place), *place)));
        }
        droppable_appends
    }

    /// Rewrites an operation for the log without its first `gone` appended elements. Returns false
    /// if it read one of them by offset, and so must be dropped.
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
    let has_no_offset = operation
        .input
        .value
        .as_ref()
        .is_none_or(|offset| *offset == Value::Null);
    if operation.input.f != Function::Read || !has_no_offset {
        return None;
    }
    match &answer(operation)?.value {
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
