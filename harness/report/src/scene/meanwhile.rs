//! What else happened to the key of a wrong answer: a value that vanished, and updates that timed
//! out or were refused. The proof does not need them, but one of them has often done the harm.

use std::collections::HashSet;

use testimony_core::{Function, Model, Outcome, Recording, Value};
use testimony_engine::workload::steps;

use super::original_operations::{events_of_calls, pair_events, set_line_numbers};
use super::surroundings::client_calls_on_key;
use super::{Scene, Shown};
use crate::words::phrase;

/// How many calls on the key are looked at, before and after that of the wrong answer.
const NEAR: usize = 100;
/// The most updates that are named.
const UPDATES_MAX: usize = 2;
/// The most characters of a value in a sentence.
const VALUE_MAX: usize = 24;

impl Scene {
    /// Sentences on the operations around the last one of the contradiction. O(n).
    pub(super) fn meanwhile(&self, model: Model, recording: &Recording) -> Vec<String> {
        let Some(wrong) = self.contradicting().last() else {
            return Vec::new();
        };
        let around = operations_around(wrong, model, recording);
        // Positions count only within one list of operations.
        let mut own = around.iter();
        let Some(own) = own.find(|other| other.invocation.index == wrong.invocation.index) else {
            return Vec::new();
        };

        let mut sentences = Vec::new();
        let first = self.contradicting().next().unwrap_or(wrong);
        let mut since = first.invocation.index;
        if let Some((last_good, first_empty)) = vanishing(own, &around, model) {
            since = last_good.invocation.index;
            sentences.push(format!(
                "The value vanished between {} and {}.",
                self.name(last_good),
                self.name(first_empty)
            ));
        }

        // The update whose value was seen says most, and then the latest that may have been done.
        let seen = shown_value(wrong);
        let mut updates = Vec::new();
        for update in &around {
            let mut rows = self.operations.iter();
            let has_row = rows.any(|row| row.invocation.index == update.invocation.index);
            let is_earlier = own.returned.is_none_or(|end| update.called < end);
            if has_row || !is_earlier || steps::only_reads(&update.call) {
                continue;
            }

            let is_seen = seen.is_some() && written_value(update) == seen;
            let is_near = update.end.is_none_or(|end| end.index > since);
            let (rank, fate) = match &update.outcome {
                Outcome::Unknown if is_seen || is_near => (1, "got no answer"),
                Outcome::Failed if is_seen || is_near => (0, "was refused"),
                Outcome::Completed(answer) if is_seen && answer.swapped == Some(false) => {
                    (0, "was refused")
                }
                _ => continue,
            };
            updates.push(((is_seen, rank, update.called), update, fate));
        }
        updates.sort_by_key(|(order, ..)| std::cmp::Reverse(*order));
        updates.truncate(UPDATES_MAX);
        updates.sort_by_key(|(_, update, _)| update.called);
        for (_, update, fate) in updates {
            sentences.push(format!("Meanwhile, {} {fate}.", self.name(update)));
        }
        sentences
    }

    /// Names an operation that may have no row: `p1's write k=3 (called at 6.100 s)`.
    fn name(&self, operation: &Shown) -> String {
        let label = match operation.outcome {
            Outcome::Completed(_) => operation.label(VALUE_MAX),
            Outcome::Failed | Outcome::Unknown => phrase::call(&operation.call, VALUE_MAX),
        };
        let (called, _) = self.span(operation);
        let has_time = operation.from.is_some() && self.is_timed();

        // The story above gives the times of answers, so a bare time would be taken for one.
        let when = if has_time {
            format!("called at {called} s")
        } else {
            called
        };
        phrase::printable(&format!("p{}'s {label} ({when})", operation.process))
    }
}

/// The operations on the key of `wrong` that were called near it, in the order of their calls.
fn operations_around(wrong: &Shown, model: Model, recording: &Recording) -> Vec<Shown> {
    let calls = client_calls_on_key(wrong.call.key.as_ref(), recording);
    let Some(at) = calls
        .iter()
        .position(|call| *call == wrong.invocation.index)
    else {
        return Vec::new();
    };
    let near = &calls[at.saturating_sub(NEAR)..calls.len().min(at + NEAR)];
    let events = events_of_calls(&HashSet::from_iter(near.iter().copied()), &recording.events);

    let mut paired = pair_events(&events, Some(model));
    set_line_numbers(&mut paired, recording);
    let mut operations = Vec::from_iter(paired.values().map(Shown::of));
    operations.sort_by_key(|operation| (operation.called, operation.invocation.index));
    operations
}

/// If `wrong` has found nothing where a value had been: the last operation that had the value, and
/// the first read without it. `None` if something removed the value, or a later read has it again.
fn vanishing<'a>(
    wrong: &'a Shown,
    around: &'a [Shown],
    model: Model,
) -> Option<(&'a Shown, &'a Shown)> {
    let holds_one_value = matches!(model, Model::Register | Model::CasRegister | Model::Kv);
    if !holds_one_value || !is_empty_read(wrong) {
        return None;
    }

    let earlier = around.iter().filter(|other| other.called < wrong.called);
    let mut first_empty = wrong;
    for other in earlier.rev() {
        let removes = other.call.f == Function::Remove
            || (other.call.f == Function::Write && written_value(other).is_none());
        if removes && other.outcome != Outcome::Failed {
            return None;
        }
        if is_empty_read(other) {
            first_empty = other;
            continue;
        }

        let is_done =
            matches!(&other.outcome, Outcome::Completed(answer) if answer.swapped != Some(false));
        let left = if is_done { written_value(other) } else { None };
        let value = shown_value(other).or(left);
        if value.is_some() && other.returned.is_some_and(|end| end < first_empty.called) {
            let mut later = around
                .iter()
                .filter(|next| next.called > first_empty.called);
            let is_back = later.any(|next| shown_value(next) == value);
            return (!is_back).then_some((other, first_empty));
        }
    }
    None
}

fn is_empty_read(operation: &Shown) -> bool {
    let is_answered = matches!(operation.outcome, Outcome::Completed(_));
    operation.call.f == Function::Read && is_answered && shown_value(operation).is_none()
}

/// The value that an answer shows, unless that is null.
fn shown_value(operation: &Shown) -> Option<&Value> {
    let Outcome::Completed(answer) = &operation.outcome else {
        return None;
    };
    let value = answer.value.as_ref().or(answer.actual.as_ref());
    value.filter(|value| **value != Value::Null)
}

/// The value that a write or a swap is to leave, unless that is null.
fn written_value(operation: &Shown) -> Option<&Value> {
    let value = match (&operation.call.f, operation.call.value.as_ref()?) {
        (Function::Write, value) => value,
        (Function::Cas, Value::List(pair)) => pair.get(1)?,
        _ => return None,
    };
    (*value != Value::Null).then_some(value)
}
