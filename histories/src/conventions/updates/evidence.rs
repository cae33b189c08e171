//! Compares the values of a field with those written to the same keys.

use rustc_hash::{FxHashMap, FxHashSet};

use super::Updates;
use crate::conventions::rules::roles::{Role, Usage, is_blank};
use crate::conventions::rules::synonyms::{removes, writes};
use crate::events::event::Event;
use crate::models::function::Function;
use crate::reading::fields::words;
use crate::reading::outcomes::lists;
use crate::value::Value;

/// A value of a field, and the update that has it.
pub(super) struct Sampled {
    pub(super) value: Value,
    pub(super) call: Event,
    /// The completion, if the update completed.
    pub(super) end: Option<Event>,
    pub(super) line: u32,
}

/// The writes, in the whole file, to the keys and values of some samples.
#[derive(Default)]
pub(super) struct Written {
    /// For each key and value that a sample has, whether an update writes it.
    pub(super) values: FxHashMap<(Option<Value>, Value), bool>,
    pub(super) has_texts: bool,
    pub(super) has_others: bool,
    /// Whether a read returns 1, which is then more than a word for yes.
    pub(super) reads_one: bool,
    /// How many writes may have replaced nothing: one for each key, and one for each `remove`.
    pub(super) firsts: u64,
}

/// Whether a function replaces the value of a key.
pub(super) fn is_of_value(f: &Function) -> bool {
    writes(f) || removes(f)
}

pub(super) fn ends_in(name: &str, list: &str) -> bool {
    words(name).last().is_some_and(|it| lists(list, it))
}

/// How the values that writes and removals have in a field compare with those that were written.
pub(super) struct Evidence {
    /// How many there are, how many were written, and how many repeat their own argument.
    count: usize,
    written: usize,
    echoes: usize,
    pub(super) are_bits: bool,
    pub(super) are_texts: bool,
    /// Whether they are of a type that is written.
    pub(super) are_alike: bool,
    /// Whether they vary, and yet one recurs, as no revision does.
    pub(super) recur: bool,
    /// Whether some writes lack one, and no more than may have replaced nothing.
    pub(super) has_firsts: bool,
    pub(super) zeros: Vec<Value>,
    pub(super) functions: Vec<Function>,
}

impl Evidence {
    pub(super) fn of(
        samples: &[Sampled],
        usage: &Usage,
        written: &Written,
        updates: &Updates,
    ) -> Self {
        let is_written = |it: &&Sampled| {
            written.values.get(&(it.call.key.clone(), it.value.clone())) == Some(&true)
        };
        let all = samples.iter().filter(|it| is_of_value(&it.call.f));
        let (zeros, samples): (Vec<&Sampled>, Vec<&Sampled>) =
            all.partition(|it| is_blank(&it.value));
        // Where every write has the field, 0 stands for none.
        let lacking = updates.writes.saturating_sub(usage.writes);
        let zeros = zeros
            .iter()
            .copied()
            .filter(|it| lacking > 0 && is_written(it));
        let samples: Vec<&Sampled> = samples.into_iter().chain(zeros.clone()).collect();
        let different: FxHashSet<&Value> = samples.iter().map(|it| &it.value).collect();
        let of_keys: FxHashSet<_> = samples.iter().map(|it| (&it.call.key, &it.value)).collect();
        let is_text = |it: &&Value| matches!(it, Value::Str(_));
        let is_alike = |it: &&Value| {
            if is_text(it) {
                written.has_texts
            } else {
                written.has_others && !matches!(it, Value::Bool(_))
            }
        };
        let functions: FxHashSet<&Function> = samples.iter().map(|it| &it.call.f).collect();
        let mut plain = usage.writes;
        if usage.role == Role::Answers {
            plain = plain.saturating_sub(updates.conditional_answers);
        }
        let silent = updates.completed.saturating_sub(plain);
        Evidence {
            count: samples.len(),
            written: samples.iter().copied().filter(is_written).count(),
            echoes: samples
                .iter()
                .filter(|it| it.call.value.as_ref() == Some(&it.value))
                .count(),
            are_bits: different
                .iter()
                .all(|it| matches!(it, Value::Bool(_) | Value::Int(0 | 1))),
            are_texts: different.iter().all(is_text),
            are_alike: !different.is_empty() && different.iter().all(is_alike),
            recur: different.len() > 1 && of_keys.len() < samples.len(),
            has_firsts: (1..=2 * written.firsts).contains(&silent),
            zeros: zeros
                .map(|it| it.value.clone())
                .collect::<FxHashSet<_>>()
                .into_iter()
                .collect(),
            functions: functions.into_iter().cloned().collect(),
        }
    }

    /// Whether so many in a hundred were written, and most not by their own update.
    pub(super) fn are_values(&self, percent: usize) -> bool {
        self.count > 0
            && 100 * self.written >= percent * self.count
            && 2 * self.echoes <= self.count
    }
}
