//! Doubts the answers of conditional writes, which systems mean in different ways.

use std::sync::Arc;

use testimony_core::Value;

use super::evidence::{Sampled, Written};
use super::inference::ClauseInference;
use crate::account::{Concern, Doubt};
use crate::reading::definition::{Clause, Entry};
use crate::reading::fields::Part;

impl ClauseInference<'_> {
    /// Doubts the answers of conditional writes that may be the values that they found, as with
    /// Java's `putIfAbsent`, and may as well tell of success. Adopts the user's meaning.
    pub(super) fn found_values(&mut self, updates: &[Sampled], written: &Written) {
        self.doubt_repeats();

        let name = Arc::clone(self.field_of_answers());
        let replies = self.updates.conditional;
        if replies.has_yes || self.clauses.tell_found {
            return;
        }

        if self.ledger.told.clause_of(&name) == Some(Clause::Previous) {
            self.clauses.tell_found = true;
            self.clauses.are_bits = false;
            self.clauses.silence_refuses_update = false;

            // Unless null tells of success, an update's own argument keeps both meanings: Go's
            // `LoadOrStore` answers with it whether it stored or found it.
            if replies.silent.is_none()
                && let Some(line) = self.updates.first_echo
            {
                let unjudged = Entry::Updates(Clause::Answer, Vec::new());
                self.clauses.echoes_on_success = self.ledger.told.settles(&unjudged);
                // That would excuse any `putIfAbsent` of a file that merely repeats arguments.
                if !self.updates.slots.has_only_repeats() {
                    self.ledger
                        .doubt(two_meanings(Concern::Violation, line, unjudged));
                }
            }
            return;
        }

        for concern in [Concern::Pass, Concern::Violation] {
            if let Some(line) = self.first_with_two_meanings(concern, updates, written) {
                self.doubt_found(concern, line, Arc::clone(&name));
            }
        }
    }

    /// Doubts a completion of `putIfAbsent` that repeats its argument. It counts as a success, but
    /// may have found an equal value.
    fn doubt_repeats(&mut self) {
        let slots = &self.updates.slots;
        let replies = self.updates.conditional;
        let Some(line) = slots.first_repeat else {
            return;
        };
        let has_other_answers =
            replies.has_yes || replies.has_no || (slots.has_results && !slots.has_other_values);
        if !self.updates.has_put_if_absent || has_other_answers {
            return;
        }

        self.doubt_found(Concern::Violation, line, self.field_of_values());
        if slots.has_other_values && !(self.clauses.are_bits && replies.has_bits[0]) {
            self.doubt_found(Concern::Pass, line, self.field_of_values());
        }
    }

    fn doubt_found(&mut self, concern: Concern, line: u32, name: Arc<str>) {
        let found = Entry::Updates(Clause::Previous, vec![name]);
        let as_read = Entry::Updates(Clause::Previous, Vec::new());
        let mut doubt = two_meanings(concern, line, found).confirmed_by(as_read);

        // A store that answers with the current value needs a second entry.
        let updates = self.updates;
        let echoes = updates.first_echo.is_some() && updates.conditional.silent.is_none();
        let repeats = updates.slots.first_repeat.is_some() && !updates.slots.has_null_values;
        if echoes || repeats {
            doubt
                .further
                .push(Entry::Updates(Clause::Answer, Vec::new()));
        }
        self.ledger.doubt(doubt);
    }

    /// The name by which a reading refers to the answers of conditional writes.
    pub(super) fn field_of_answers(&self) -> &Arc<str> {
        match &self.updates.slots.told {
            Some(name) if self.updates.has_answers_in_value(name) => name,
            _ => &self.clauses.answers,
        }
    }

    pub(super) fn field_of_values(&self) -> Arc<str> {
        match self.ledger.account.reading.fields(Part::Value) {
            Some([name, ..]) => Arc::clone(name),
            _ => "value".into(),
        }
    }

    /// The line of the first conditional write whose answer may be what it found.
    fn first_with_two_meanings(
        &self,
        concern: Concern,
        updates: &[Sampled],
        written: &Written,
    ) -> Option<u32> {
        let replies = self.updates.conditional;
        let are_bits = self.clauses.are_bits;
        let mut alike = updates.iter().filter(|update| match update.value {
            Value::Str(_) => written.has_texts,
            Value::Bool(_) => false,
            _ => written.has_others,
        });

        // Under Java's name, that is any answer of the type of the values, and null. Only 0 beside
        // 1 is plainly no beside yes, if no update wrote 0.
        let is_yes_and_no = are_bits
            && replies.has_bits == [true; 2]
            && !updates
                .iter()
                .any(|update| update.value == Value::Int(0) && was_written(update, written));
        if self.updates.has_put_if_absent && !(is_yes_and_no && concern == Concern::Pass) {
            let has_only_nulls = updates.is_empty() && self.clauses.silence_refuses_update;
            if has_only_nulls {
                return replies.silent_if_absent;
            }
            return alike.next().map(|update| update.line);
        }

        let first = if concern == Concern::Pass {
            // A revision may equal a written number by chance, so only a text puts a pass in doubt.
            alike.find(|update| {
                matches!(update.value, Value::Str(_))
                    && was_written(update, written)
                    && !is_echo(update)
            })
        } else if are_bits {
            // 1 is yes, unless something else shows that a key may have held it.
            let has_other_writer = self.updates.completed > 0 || !updates.iter().any(is_echo);
            updates.iter().find(|update| {
                let is_of_another = has_other_writer && was_written(update, written);
                update.value == Value::Int(1)
                    && (self.starts_filled || written.reads_one || is_of_another)
            })
        } else {
            alike.next()
        };
        first.map(|update| update.line)
    }
}

fn two_meanings(concern: Concern, line: u32, otherwise: Entry) -> Doubt {
    let question =
        "this answer may be the value that its update found, or say whether it was stored";
    Doubt::new(concern, line, question.to_owned(), otherwise)
}

pub(super) fn is_echo(update: &Sampled) -> bool {
    update.call.value.as_ref() == Some(&update.value)
}

/// Whether any update wrote this one's answer to its key.
fn was_written(update: &Sampled, written: &Written) -> bool {
    written
        .values
        .get(&(update.call.key.clone(), update.value.clone()))
        == Some(&true)
}
