//! Doubts the answers of updates that systems mean in different ways.

use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::{Function, Value};

use super::evidence::{Sampled, Written, ends_in};
use super::inference::ClauseInference;
use crate::account::words::{NOVELTY, OFFSETS};
use crate::account::{Concern, Doubt};
use crate::interpret::rules::roles::Role;
use crate::reading::definition::{Clause, Entry};
use crate::reading::outcomes::truth;

impl ClauseInference<'_> {
    /// Doubts a field that may say whether an element was new, or where it was appended. Returns
    /// whether only such updates have the field.
    pub(super) fn doubt_insertions(
        &mut self,
        name: &Arc<str>,
        role: Role,
        samples: &[Sampled],
    ) -> bool {
        let inserts = |update: &Sampled| {
            matches!(
                update.call.f,
                Function::Add | Function::Append | Function::Send
            )
        };
        let updates = Vec::from_iter(
            samples
                .iter()
                .filter(|update| update.end.is_some() && inserts(update)),
        );
        let Some(first) = updates.first() else {
            return false;
        };
        let is_set = first.call.f == Function::Add;
        let is_answer = role == Role::Answers;
        let is_constant = updates.iter().all(|update| update.value == first.value);
        let echoes = updates
            .iter()
            .all(|update| update.call.value.as_ref() == Some(&update.value));
        // An answer that never changes is a code for success.
        let is_code = is_answer
            && is_constant
            && if is_set {
                truth(&first.value) != Some(true)
            } else {
                updates.len() > 2
            };
        let is_named = is_answer || ends_in(name, if is_set { NOVELTY } else { OFFSETS });
        if !is_named || is_code || (is_answer && echoes && !is_constant) {
            return samples.iter().all(inserts);
        }
        let fits_model = if is_set {
            updates.iter().all(|update| truth(&update.value).is_some())
        } else {
            count_elements(&updates) || first.call.f == Function::Send
        };
        if fits_model {
            let question = format!("{name:?} is not read here, and may be the answer of an update");
            self.doubt(Concern::Pass, Clause::Answer, name, first.line, question);
        } else if !is_set && let Some(update) = first_out_of_order(&updates, self.clock_error) {
            let question = format!(
                "{name:?} may be the position of an element, and {} is not behind the earlier ones",
                update.value
            );
            let none = Entry::Updates(Clause::Answer, Vec::new());
            self.ledger
                .doubt(Doubt::new(Concern::Untested, update.line, question, none));
        }
        samples.iter().all(inserts)
    }

    /// Withholds a pass if a conditional write counts as unknown because it echoes its argument.
    /// That answer shows the key's value, which an unknown outcome does not keep.
    fn doubt_echo(&mut self) {
        if self.clauses.echoes_on_success
            && let Some(line) = self.updates.first_echo
        {
            let question = "this update answers with its own argument, which it may have stored or \
                            found, so the answer is not judged";
            let none = Entry::Updates(Clause::Answer, Vec::new());
            let doubt = Doubt::new(Concern::Untested, line, question.to_owned(), none);
            self.ledger.doubt(doubt);
        }
    }

    /// Raises doubts if the answers of conditional writes may be the values that they found, as
    /// with Java's `putIfAbsent`. Adopts that meaning if the user gave it.
    pub(super) fn found_values(&mut self, updates: &[Sampled], written: &Written) {
        let name = Arc::clone(&self.clauses.answers);
        let replies = self.updates.conditional;
        if replies.has_yes || self.clauses.tell_found {
            return;
        }
        if self.ledger.told.clause_of(&name) == Some(Clause::Previous) {
            self.clauses.tell_found = true;
            self.clauses.are_bits = false;
            self.clauses.echoes_on_success = replies.silent.is_none();
            self.clauses.silence_refuses_update = false;
            self.doubt_echo();
            return;
        }
        let echoes = |update: &Sampled| update.call.value.as_ref() == Some(&update.value);
        let is_written = |update: &&Sampled| {
            written
                .values
                .get(&(update.call.key.clone(), update.value.clone()))
                == Some(&true)
        };
        // A revision may equal a written number by chance, so only a string puts a pass in doubt.
        let is_text = |update: &&Sampled| matches!(update.value, Value::Str(_));
        let of_others = updates
            .iter()
            .filter(is_written)
            .filter(is_text)
            .find(|update| !echoes(update));
        // What was found may also be the initial value, or the same as the argument. But 1 is yes,
        // unless something else shows that a key may have held it.
        let may_be_found = |update: &&Sampled| {
            if !self.clauses.are_bits {
                return if is_text(update) {
                    written.has_texts
                } else {
                    written.has_others
                };
            }
            let has_other_writer = self.updates.completed > 0 || !updates.iter().any(echoes);
            // In a store of numbers that starts with 1, every `putIfAbsent` finds 1.
            let may_start_filled =
                self.starts_filled || (self.updates.has_put_if_absent && written.has_others);
            update.value == Value::Int(1)
                && (may_start_filled
                    || written.reads_one
                    || (is_written(update) && has_other_writer))
        };
        let any = updates.iter().find(may_be_found);
        for (concern, update) in [(Concern::Pass, of_others), (Concern::Violation, any)] {
            if let Some(Sampled { value, line, .. }) = update {
                let question =
                    format!("the answer {value} may be the value that this update found");
                self.doubt(concern, Clause::Previous, &name, *line, question);
            }
        }
    }
}

/// The first update whose number repeats on its key, or is below one that was returned before.
fn first_out_of_order<'a>(updates: &[&'a Sampled], clock_error: u64) -> Option<&'a Sampled> {
    let mut seen = FxHashSet::default();
    let mut previous = FxHashMap::default();
    let mut numbered = updates
        .iter()
        .copied()
        .filter(|update| update.value.to_u64().is_some());
    numbered.find(|&update| {
        let key = &update.call.key;
        let called = update
            .call
            .time
            .map(|time| time.saturating_sub(clock_error.saturating_mul(2)));
        let is_behind = previous.insert(key, update).is_some_and(|before| {
            before.value > update.value && before.end.as_ref().is_some_and(|end| end.time < called)
        });
        is_behind || !seen.insert((key, &update.value))
    })
}

/// Whether numbers count the elements of each key from 0, as the model's offsets do. Lengths,
/// offsets in bytes and positions in a log of all keys do not, but they rise too.
fn count_elements(updates: &[&Sampled]) -> bool {
    let offsets: FxHashSet<u64> = updates
        .iter()
        .filter_map(|update| update.value.to_u64())
        .collect();
    let has_one_key = updates
        .iter()
        .all(|update| update.call.key == updates[0].call.key);
    let has_steps = offsets.len() == 1
        || offsets
            .iter()
            .any(|offset| offsets.contains(&offset.wrapping_add(1)));
    offsets.contains(&0) && has_steps && (has_one_key || offsets.len() < updates.len())
}
