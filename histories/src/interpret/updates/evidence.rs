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
    pub(super) has_others: bool,
    /// Whether any read returns 1, so that an answer of 1 may be a stored value and not "yes".
    pub(super) reads_one: bool,
    /// How many writes may have replaced nothing: one for each key, and one for each `remove`.
    pub(super) firsts: u64,
}

impl Written {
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
    pub(super) are_bits: bool,
    pub(super) are_texts: bool,
    /// Whether all sampled values are of a type that the file writes.
    pub(super) are_alike: bool,
    /// Whether the values vary and one repeats on its key, which a revision never does.
    pub(super) recur: bool,
    /// Whether some writes lack the field, and few enough that they may have found the key absent.
    pub(super) has_firsts: bool,
    pub(super) zeros: Vec<Value>,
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
        let (mut zeros, mut samples): (Vec<&Sampled>, Vec<&Sampled>) = samples
            .iter()
            .filter(|sample| replaces_value(&sample.call.f))
            .partition(|sample| is_blank(&sample.value));

        // Where every write has the field, 0 stands for none.
        let is_optional = usage.writes < updates.writes;
        zeros.retain(|sample| is_optional && written.has(sample));
        samples.extend(&zeros);
        let zeros: FxHashSet<Value> = zeros.iter().map(|sample| sample.value.clone()).collect();

        let different: FxHashSet<&Value> = samples.iter().map(|sample| &sample.value).collect();
        let of_keys: FxHashSet<_> = samples
            .iter()
            .map(|sample| (&sample.call.key, &sample.value))
            .collect();
        let functions: FxHashSet<&Function> = samples.iter().map(|sample| &sample.call.f).collect();
        let are_alike = !different.is_empty()
            && different.iter().all(|value| match value {
                Value::Str(_) => written.has_texts,
                Value::Bool(_) => false,
                _ => written.has_others,
            });

        // A completed plain write that lacks the field may have found its key absent.
        let mut plain = usage.writes;
        if usage.role == Role::Answers {
            plain = plain.saturating_sub(updates.conditional_answers);
        }
        let silent = updates.completed.saturating_sub(plain);

        Evidence {
            count: samples.len(),
            written: samples.iter().filter(|sample| written.has(sample)).count(),
            echoes: samples
                .iter()
                .filter(|sample| sample.call.value.as_ref() == Some(&sample.value))
                .count(),
            are_bits: different
                .iter()
                .all(|value| matches!(value, Value::Bool(_) | Value::Int(0 | 1))),
            are_texts: different.iter().all(|value| matches!(value, Value::Str(_))),
            are_alike,
            recur: different.len() > 1 && of_keys.len() < samples.len(),
            has_firsts: (1..=2 * written.firsts).contains(&silent),
            zeros: zeros.into_iter().collect(),
            functions: functions.into_iter().cloned().collect(),
        }
    }

    /// Whether at least `percent` of the samples are written values, and at most half are echoes.
    pub(super) fn are_values(&self, percent: usize) -> bool {
        self.count > 0
            && 100 * self.written >= percent * self.count
            && 2 * self.echoes <= self.count
    }
}
