//! Notes where the completions of `putIfAbsent` have their answers. An event may have its answer in
//! `value`, where one that equals the argument looks like no answer.

use std::sync::Arc;

use testimony_core::{Event, Value};

use crate::interpret::packed::LocatedEvent;
use crate::interpret::rules::clauses::field;
use crate::interpret::rules::synonyms::{PUT_IF_ABSENT, writes};
use crate::reading::definition::{Clause, Entry, Reading};
use crate::reading::fields::{Named, Part};
use crate::reading::outcomes::Meaning;

#[derive(Default)]
pub(super) struct AnswerSlots {
    /// The field of values, if the user's reading says that it holds the answers.
    pub(super) told: Option<Arc<str>>,
    /// The first line on which a success only repeats its argument.
    pub(super) first_repeat: Option<u32>,
    /// Whether a success has anything else as its value, and whether one has null.
    pub(super) has_other_values: bool,
    pub(super) has_null_values: bool,
    /// Whether the success of a write has a `result`, which may be null.
    pub(super) has_results: bool,
}

impl AnswerSlots {
    pub(super) fn new(reading: &Reading) -> Self {
        let told = reading.find(|entry| {
            let name = match entry {
                Entry::Updates(Clause::Previous, names) => &**names.first()?,
                Entry::Outcome(word, Meaning::Refused) => word.strip_suffix('=')?,
                _ => return None,
            };
            let named = reading.part_of(name).or_else(|| Named::of(name))?;
            if named.part != Part::Value {
                return None;
            }
            Some(name.into())
        });
        AnswerSlots {
            told,
            ..AnswerSlots::default()
        }
    }

    /// Notes the event that completes an update with success.
    pub(super) fn observe(&mut self, call: &Event, placed: &LocatedEvent) {
        let end = &placed.event;
        self.has_results |= writes(&call.f) && end.result.is_some();
        if !may_answer_in_value(call, end) || end.swapped.is_some() {
            return;
        }

        if end.value == call.value {
            self.first_repeat.get_or_insert(placed.line);
            return;
        }
        self.has_other_values = true;
        self.has_null_values |= end.value == Some(Value::Null);
    }

    /// Whether the value of a completion is read as its answer.
    pub(super) fn is_in_value(&self, call: &Event, end: &Event) -> bool {
        may_answer_in_value(call, end) && (end.value != call.value || self.told.is_some())
    }

    /// Whether each success repeats its argument, as it does in a file without answers.
    pub(super) fn has_only_repeats(&self) -> bool {
        self.first_repeat.is_some() && !self.has_other_values
    }
}

fn may_answer_in_value(call: &Event, end: &Event) -> bool {
    end.result.is_none()
        && field(end, PUT_IF_ABSENT).is_some()
        && matches!(call.value, Some(Value::Int(_) | Value::Str(_)))
}
