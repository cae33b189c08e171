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

/// Drops a prefix on which all reads agree from the history of a log with `initial_length` initial
/// elements. O(n log n).
pub(super) fn folded(
    initial_length: usize,
    operations: &[Recorded],
) -> Option<Folded<Call, Answer>> {
    FoldedLog {
        initial_length,
        operations,
    }
    .without_prefix()
}

struct FoldedLog<'a> {
    /// How many elements there are from the start.
    initial_length: usize,
    operations: &'a [Recorded],
}

/// The part of a log, right after its initial elements, that may be left out.
struct DroppablePrefix<'a> {
    /// The elements of the prefix to drop, if a read returned them.
    seen: Option<&'a [Value]>,
    length: usize,
    /// The position in the history by which the whole prefix had been appended.
    appended_by: Position,
}

impl<'a> FoldedLog<'a> {
    /// Shrinks a counterexample by dropping the appends of a prefix on which all reads agree, and
    /// rewrites the other operations for the shorter log. `None` if no append can be dropped.
    fn without_prefix(&self) -> Option<Folded<Call, Answer>> {
        let prefix = self.droppable_prefix()?;

        // Drop an append for each element of the beginning, until one has no append left.
        let mut droppable_appends = self.droppable_appends(&prefix);
        let mut keep = vec![true; self.operations.len()];
        let mut dropped = 0;
        while dropped < prefix.length {
            let element = prefix.seen.map(|seen| canonical(&seen[dropped]));
            let Some(append) = droppable_appends.get_mut(&element).and_then(Vec::pop) else {
                break;
            };
            keep[append] = false;
            dropped += 1;
        }
        if dropped == 0 {
            return None;
        }

        let mut operations = self.operations.to_vec();
        for (operation, keep) in operations.iter_mut().zip(&mut keep) {
            let is_still_valid = self.shift_offsets(operation, dropped);
            if !is_still_valid {
                *keep = false;
            }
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

    /// Finds the part of the log that a counterexample can do without: the longest prefix on which
    /// all whole reads agree, and which ends before any offset that an append returned. The initial
    /// elements do not count. `None` if it cannot be determined.
    fn droppable_prefix(&self) -> Option<DroppablePrefix<'a>> {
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

        let lowest_offset = self.lowest_appended_offset();

        let Some(first_read_return) = reads().map(|(_, returned)| returned).min() else {
            let (offset, returned) = lowest_offset?;
            return self.unread_prefix(offset, returned);
        };

        let (shortest, _) = reads().min_by_key(|(seen, _)| seen.len())?;
        let mut end = reads()
            .map(|(other, _)| common_prefix_length(shortest, other))
            .min()?;
        if let Some((offset, _)) = lowest_offset {
            end = end.min(offset);
        }
        Some(DroppablePrefix {
            seen: Some(shortest.get(self.initial_length..)?),
            length: end.checked_sub(self.initial_length)?,
            appended_by: first_read_return,
        })
    }

    /// The lowest offset that an append returned, and when it did.
    fn lowest_appended_offset(&self) -> Option<(usize, Position)> {
        self.operations
            .iter()
            .filter(|op| is_append(op))
            .filter_map(|op| Some((offset(result(op)?)?, op.returned?)))
            .min()
    }

    /// The prefix below the offset `end` of a log without whole reads. `None` if a read saw an
    /// element, since the appends are then not interchangeable.
    fn unread_prefix(&self, end: usize, appended_by: Position) -> Option<DroppablePrefix<'a>> {
        let has_read_element = self
            .operations
            .iter()
            .any(|op| op.input.f == Function::Read && result(op).is_some());
        if has_read_element {
            return None;
        }
        Some(DroppablePrefix {
            seen: None,
            length: end.checked_sub(self.initial_length)?,
            appended_by,
        })
    }

    /// The appends that may have made the beginning, grouped by element if it was read. Each list
    /// is sorted so that `pop` yields the append that returns first.
    fn droppable_appends(
        &self,
        prefix: &DroppablePrefix<'_>,
    ) -> FxHashMap<Option<Value>, Vec<usize>> {
        let mut droppable_appends: FxHashMap<Option<Value>, Vec<usize>> = FxHashMap::default();
        for (place, operation) in self.operations.iter().enumerate() {
            if is_append(operation)
                && result(operation).is_none()
                && operation.called <= prefix.appended_by
            {
                let element = if prefix.seen.is_some() {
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
    fn shift_offsets(&self, operation: &mut Recorded, gone: usize) -> bool {
        let end = self.initial_length + gone;
        if let Some(asked) = operation.input.value.as_ref().and_then(offset)
            && operation.input.f == Function::Read
        {
            if asked >= end {
                operation.input.value = value(asked - gone);
            }
            return asked >= end || asked < self.initial_length;
        }
        let Outcome::Completed(answer) = &mut operation.outcome else {
            return true;
        };
        if let Some(told) = answer.result.as_ref().and_then(offset) {
            answer.result = told.checked_sub(gone).and_then(value);
        }
        if let Some(Value::List(seen)) = &answer.value {
            let left = seen[..self.initial_length].iter().chain(&seen[end..]);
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

fn common_prefix_length(first: &[Value], second: &[Value]) -> usize {
    first.iter().zip(second).take_while(|(a, b)| a == b).count()
}
