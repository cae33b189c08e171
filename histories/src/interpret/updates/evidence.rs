//! Compares the values of a field with those written to the same keys.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::words::{lists, words};
use testimony_core::{Event, Function, Value};

use super::Updates;
use crate::interpret::rules::roles::{Role, Usage, is_blank};
use crate::interpret::rules::synonyms::{removes, writes};

/// A value of a field, and the update that has it.
pub(super) struct Sampled {
    /// The number of the operation.
    pub(super) number: u32,
    pub(super) value: Value,
    pub(super) call: Event,
    /// The completion, if the update completed.
    pub(super) end: Option<Event>,
    pub(super) line: u32,
}

/// What the whole file writes, for comparison with the sampled values of a field.
#[derive(Default)]
pub(super) struct Written {
    /// For each key and value that a sample has, whether an update writes it.
    pub(super) values: FxHashMap<(Option<Value>, Value), bool>,
    pub(super) has_texts: bool,
    pub(super) has_non_texts: bool,
    /// Whether any read returns 1, so that an answer of 1 may be a stored value and not "yes".
    pub(super) any_read_returns_one: bool,
    /// How many writes may have replaced nothing: one for each key, and one for each `remove`.
    pub(super) possible_first_writes: u64,
}

impl Written {
    /// Whether the file writes values of this type. A boolean is always taken for a flag.
    pub(super) fn has_type_of(&self, value: &Value) -> bool {
        match value {
            Value::Str(_) => self.has_texts,
            Value::Bool(_) => false,
            _ => self.has_non_texts,
        }
    }

    /// Whether an update writes a sample's value to the sample's key.
    fn has(&self, sample: &Sampled) -> bool {
        let row = (sample.call.key.clone(), sample.value.clone());
        self.values.get(&row) == Some(&true)
    }
}

/// Whether a function replaces the value of a key.
pub(super) fn replaces_value(f: &Function) -> bool {
    writes(f) || removes(f)
}

pub(super) fn ends_in(name: &str, list: &str) -> bool {
    words(name).last().is_some_and(|word| lists(list, word))
}

/// How the values that writes and removals have in a field compare with those that were written.
pub(super) struct Evidence {
    /// How many values were sampled.
    count: usize,
    /// How many sampled values were written to their key.
    written: usize,
    /// How many sampled values repeat the argument of their own update.
    echoes: usize,
    pub(super) are_zero_or_one: bool,
    pub(super) are_texts: bool,
    /// Whether all sampled values are of a type that the file writes.
    pub(super) have_written_types: bool,
    /// Whether the values vary and one repeats on its key, which a revision never does.
    pub(super) repeats_on_a_key: bool,
    /// Whether some writes lack the field, and few enough that they may have found the key absent.
    pub(super) is_missing_on_first_writes: bool,
    pub(super) real_blanks: Vec<Value>,
    pub(super) functions: Vec<Function>,
}

impl Evidence {
    /// Compares a field's sampled values with the file's writes, to see if it holds expected or
    /// replaced values.
    pub(super) fn gather(
        samples: &[Sampled],
        usage: &Usage,
        written: &Written,
        updates: &Updates,
    ) -> Self {
        let (mut blanks, mut samples): (Vec<&Sampled>, Vec<&Sampled>) = samples
            .iter()
            .filter(|sample| replaces_value(&sample.call.f))
            .partition(|sample| is_blank(&sample.value));

        // A blank value such as 0 counts only if it was written to its key, and some writes omit
        // the field. Otherwise it is a placeholder.
        let is_optional = usage.writes < updates.writes;
        blanks.retain(|sample| is_optional && written.has(sample));
        samples.extend(&blanks);
        let real_blanks: FxHashSet<Value> =
            blanks.iter().map(|sample| sample.value.clone()).collect();

        let distinct_values: FxHashSet<&Value> =
            samples.iter().map(|sample| &sample.value).collect();
        let distinct_per_key: FxHashSet<_> = samples
            .iter()
            .map(|sample| (&sample.call.key, &sample.value))
            .collect();
        let functions: FxHashSet<&Function> = samples.iter().map(|sample| &sample.call.f).collect();
        let have_written_types = !distinct_values.is_empty()
            && distinct_values
                .iter()
                .all(|value| written.has_type_of(value));

        // A completed plain write that lacks the field may have found its key absent.
        let mut plain_writes_with_field = usage.writes;
        if usage.role == Role::Answers {
            plain_writes_with_field =
                plain_writes_with_field.saturating_sub(updates.conditional_answers);
        }
        let plain_writes_without_field = updates
            .completed_plain_writes
            .saturating_sub(plain_writes_with_field);

        Evidence {
            count: samples.len(),
            written: samples.iter().filter(|sample| written.has(sample)).count(),
            echoes: samples
                .iter()
                .filter(|sample| sample.call.value.as_ref() == Some(&sample.value))
                .count(),
            are_zero_or_one: distinct_values
                .iter()
                .all(|value| matches!(value, Value::Bool(_) | Value::Int(0 | 1))),
            are_texts: distinct_values
                .iter()
                .all(|value| matches!(value, Value::Str(_))),
            have_written_types,
            repeats_on_a_key: distinct_values.len() > 1 && distinct_per_key.len() < samples.len(),
            is_missing_on_first_writes: (1..=2 * written.possible_first_writes)
                .contains(&plain_writes_without_field),
            real_blanks: real_blanks.into_iter().collect(),
            functions: functions.into_iter().cloned().collect(),
        }
    }

    /// Whether at least `percent` of the samples are written values, and at most half are echoes.
    pub(super) fn written_percent_at_least(&self, percent: usize) -> bool {
        self.count > 0
            && 100 * self.written >= percent * self.count
            && 2 * self.echoes <= self.count
    }
}
