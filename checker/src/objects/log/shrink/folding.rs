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
    /// Shortens a counterexample by cutting off the start of the log on which all reads agree. For
    /// example, reads of `[1, 2, 3]` and `[1, 2, 4]` become reads of `[3]` and `[4]`.
    ///
    /// Returns `None` if nothing can be cut off.
    fn without_prefix(&self) -> Option<Folded<Call, Answer>> {
        let prefix = self.droppable_prefix()?;
        let mut keep = vec![true; self.operations.len()];
        let dropped_count = self.drop_appends_of(&prefix, &mut keep);
        if dropped_count == 0 {
            return None;
        }

        // The log is shorter now, so rewrite the other operations to match it.
        let mut operations = self.operations.to_vec();
        for (index, operation) in operations.iter_mut().enumerate() {
            let is_still_valid = self.shift_offsets(operation, dropped_count);
            keep[index] &= is_still_valid;
            self.remove_link_to_append(operation);
        }

        Some(Folded {
            operations,
            keep,
            text: ELIDED,
            exact: false,
        })
    }

    /// Clears `keep` for one append per element of `prefix`, until an element has no append left.
    /// Returns the number of dropped appends.
    fn drop_appends_of(&self, prefix: &DroppablePrefix<'_>, keep: &mut [bool]) -> usize {
        let mut appends_by_element = self.droppable_appends(prefix);
        for index in 0..prefix.length {
            let element = prefix.seen.map(|seen| canonical(&seen[index]));
            match appends_by_element.get_mut(&element).and_then(Vec::pop) {
                Some(append) => keep[append] = false,
                None => return index,
            }
        }
        prefix.length
    }

    /// Frees `operation` from having to follow an append, which may move to a later offset.
    fn remove_link_to_append(&self, operation: &mut Recorded) {
        if let Some(predecessor) = operation.after
            && is_append(&self.operations[predecessor as usize])
        {
            operation.after = None;
        }
    }

    /// Finds the part of the log that a counterexample can do without: the longest prefix on which
    /// all whole reads agree, and which ends before any offset that an append returned. The initial
    /// elements do not count. Returns `None` if it cannot be determined.
    fn droppable_prefix(&self) -> Option<DroppablePrefix<'a>> {
        // Give up on a null element, because a read past the end of the log returns null too.
        if self.has_null_element() {
            return None;
        }

        let lowest_offset = self.lowest_appended_offset();
        let Some(first_read_return) = self.first_return_of_whole_read() else {
            let (offset, returned) = lowest_offset?;
            return self.unread_prefix(offset, returned);
        };

        let agreed_elements = self.common_prefix_of_whole_reads()?;
        let end = match lowest_offset {
            Some((offset, _)) => agreed_elements.len().min(offset),
            None => agreed_elements.len(),
        };
        let droppable_elements = agreed_elements.get(self.initial_length..end)?;
        Some(DroppablePrefix {
            seen: Some(droppable_elements),
            length: droppable_elements.len(),
            appended_by: first_read_return,
        })
    }

    /// The elements that each completed read of the whole log returned.
    fn whole_reads(&self) -> impl Iterator<Item = &'a [Value]> {
        self.operations
            .iter()
            .filter(|op| op.returned.is_some())
            .filter_map(whole)
    }

    /// Whether a null was appended, or is among the elements of a whole read.
    fn has_null_element(&self) -> bool {
        let appends_null = |op: &Recorded| is_append(op) && op.input.value == Some(Value::Null);
        self.operations.iter().any(appends_null)
            || self.whole_reads().any(|read| read.contains(&Value::Null))
    }

    /// When the first read of the whole log returned, if there is one.
    fn first_return_of_whole_read(&self) -> Option<Position> {
        let reads = self.operations.iter().filter(|op| whole(op).is_some());
        reads.filter_map(|op| op.returned).min()
    }

    /// The elements with which every read of the whole log begins, if there is such a read.
    fn common_prefix_of_whole_reads(&self) -> Option<&'a [Value]> {
        let shortest = self.whole_reads().min_by_key(|read| read.len())?;
        let length = self
            .whole_reads()
            .map(|read| common_prefix_length(shortest, read))
            .min()?;
        Some(&shortest[..length])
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
