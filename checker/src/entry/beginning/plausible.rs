//! Which first values a system is likely to have had, where a file does not say.
//!
//! A lost increment fits a counter that started at -1, and a write that took effect twice fits a
//! register that started with its value. Such a coincidence must not excuse the usual bugs.

use testimony_core::{Answer, Function, Outcome, Value};

use crate::objects::guesses::{added, precedes};
use crate::spec::operations::{Recorded, answer};
use crate::spec::values::items;

/// Whether the key of these operations may well have started as `value`. O(n) for each element.
pub(super) fn is_plausible(value: &Value, operations: &[Recorded]) -> bool {
    // A value that shows only after its first write began is likely to come from that write.
    if let Some(write) = operations.iter().find(|op| writes(op, value))
        && !is_shown_before(value, write, operations)
    {
        return false;
    }

    // The same goes for an element whose insertion failed. The guesses of a collection already
    // leave out what was added or may have been.
    for op in operations {
        let inserts = matches!(
            op.input.f,
            Function::Add | Function::Append | Function::Enqueue
        );
        if inserts
            && op.outcome == Outcome::Failed
            && let Some(element) = &op.input.value
            && items(value).contains(element)
            && !is_shown_before(element, op, operations)
        {
            return false;
        }
    }

    !is_below_a_growing_counter(value, operations)
}

/// Whether `op` is a write or an append of `value`, or a swap to it that may have succeeded.
fn writes(op: &Recorded, value: &Value) -> bool {
    let is_update = matches!(op.input.f, Function::Write | Function::Append)
        || op.input.f == Function::Cas && op.outcome == Outcome::Unknown
        || answer(op).is_some_and(|told| told.swapped == Some(true));
    let written = match &op.input.value {
        Some(pair) if op.input.f == Function::Cas => items(pair).last(),
        argument => argument.as_ref(),
    };
    is_update && written == Some(value)
}

/// Whether an answer showed `value` before `call`. If no answer shows it at all, whether any answer
/// came before `call`.
fn is_shown_before(value: &Value, call: &Recorded, operations: &[Recorded]) -> bool {
    let shows = |op: &Recorded, told: &Answer| {
        let expected = if told.swapped == Some(true) {
            op.input.value.as_ref()
        } else {
            None
        };
        let found = told.value.iter().chain(&told.actual);
        let mut found = found.chain(expected.and_then(|pair| items(pair).first()));
        found.any(|shown| shown == value || items(shown).contains(value))
    };
    let first = |counts: &dyn Fn(&Recorded, &Answer) -> bool| {
        let answered = operations
            .iter()
            .filter(|op| answer(op).is_some_and(|told| counts(op, told)));
        answered.map(|op| precedes(op, call)).max()
    };
    let any = || first(&|_, told| *told != Answer::default());
    first(&shows).or_else(any).unwrap_or(false)
}

/// Whether a number is negative, though the key is only added to and no answer is negative.
fn is_below_a_growing_counter(value: &Value, operations: &[Recorded]) -> bool {
    let is_negative = |value: &Value| matches!(value, Value::Int(..0));
    let mut amounts = operations.iter().filter_map(added).peekable();
    let answers = operations.iter().filter_map(answer);
    let mut told =
        answers.flat_map(|told| told.value.iter().chain(&told.result).chain(&told.actual));
    is_negative(value)
        && amounts.peek().is_some()
        && amounts.all(|amount| amount >= 0)
        && !told.any(is_negative)
}
