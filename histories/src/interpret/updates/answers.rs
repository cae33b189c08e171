//! Doubts the answers of conditional writes, which systems mean in different ways.

use std::sync::Arc;

use testimony_core::Value;

use super::evidence::{Sampled, Written};
use super::inference::ClauseInference;
use crate::account::{Concern, Doubt};
use crate::reading::definition::{Clause, Entry};
use crate::reading::fields::Part;

impl ClauseInference<'_> {
    /// Decides whether conditional writes answer with the value that they found, as Java's
    /// `putIfAbsent` does, or with a sign of success. The user's reading decides if it can.
    /// Otherwise an answer that may mean either raises a doubt.
    pub(super) fn infer_found_values(&mut self, updates: &[Sampled], written: &Written) {
        self.doubt_repeats();

        let answer_field = Arc::clone(self.field_of_answers());
        if self.updates.conditional_replies.has_yes || self.clauses.answers_are_found_values {
            return;
        }

        if self.ledger.user_reading.clause_of(&answer_field) == Some(Clause::Previous) {
            self.adopt_found_values();
            return;
        }

        for concern in [Concern::Pass, Concern::Violation] {
            if let Some(line) = self.first_ambiguous_answer(concern, updates, written) {
                self.doubt_found(concern, line, Arc::clone(&answer_field));
            }
        }
    }

    /// Reads the answers of conditional writes as the values that they found, as the user has
    /// asked.
    fn adopt_found_values(&mut self) {
        self.clauses.answers_are_found_values = true;
        self.clauses.are_zero_or_one = false;
        self.clauses.unanswered_update_is_refused = false;

        // Unless null tells of success, an update's own argument keeps both meanings: Go's
        // `LoadOrStore` answers with it whether it stored or found it.
        if self.updates.conditional_replies.first_unanswered.is_none()
            && let Some(line) = self.updates.first_echo
        {
            let ignore_answers = Entry::Updates(Clause::Answer, Vec::new());
            self.clauses.echoes_on_success = self.ledger.user_reading.settles(&ignore_answers);
            // That would excuse any `putIfAbsent` of a file that merely repeats arguments.
            if !self.updates.slots.has_only_repeats() {
                self.ledger
                    .doubt(two_meanings(Concern::Violation, line, ignore_answers));
            }
        }
    }

    /// Doubts a completion of `putIfAbsent` that repeats its argument. It counts as a success, but
    /// may have found an equal value.
    fn doubt_repeats(&mut self) {
        let slots = &self.updates.slots;
        let replies = self.updates.conditional_replies;
        let Some(line) = slots.first_repeat else {
            return;
        };
        let has_other_answers =
            replies.has_yes || replies.has_no || (slots.has_results && !slots.has_other_values);
        if !self.updates.has_put_if_absent || has_other_answers {
            return;
        }

        self.doubt_found(Concern::Violation, line, self.field_of_values());
        if slots.has_other_values && !(self.clauses.are_zero_or_one && replies.has_bits[0]) {
            self.doubt_found(Concern::Pass, line, self.field_of_values());
        }
    }

    fn doubt_found(&mut self, concern: Concern, line: u32, name: Arc<str>) {
        let found = Entry::Updates(Clause::Previous, vec![name]);
        let as_read = Entry::Updates(Clause::Previous, Vec::new());
        let mut doubt = two_meanings(concern, line, found).confirmed_by(as_read);

        // A store that answers with the current value needs a second entry.
        let updates = self.updates;
        let echoes =
            updates.first_echo.is_some() && updates.conditional_replies.first_unanswered.is_none();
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
            _ => &self.clauses.answer_field,
        }
    }

    pub(super) fn field_of_values(&self) -> Arc<str> {
        match self.ledger.account.reading.fields(Part::Value) {
            Some([name, ..]) => Arc::clone(name),
            _ => "value".into(),
        }
    }

    /// Returns the line of the first conditional write whose answer may be either the value that it
    /// found or a sign of success. `concern` is the verdict in question: doubting a pass takes
    /// stronger evidence than doubting a violation.
    fn first_ambiguous_answer(
        &self,
        concern: Concern,
        updates: &[Sampled],
        written: &Written,
    ) -> Option<u32> {
        let is_clear_enough =
            concern == Concern::Pass && self.answers_are_yes_and_no(updates, written);
        if self.updates.has_put_if_absent && !is_clear_enough {
            return self.first_ambiguous_put_if_absent(updates, written);
        }

        let first = if concern == Concern::Pass {
            // A revision may equal a written number by chance, so only a text puts a pass in doubt.
            first_with_written_text(updates, written)
        } else if self.clauses.are_zero_or_one {
            self.first_that_may_have_found_one(updates, written)
        } else {
            first_with_written_type(updates, written)
        };
        first.map(|update| update.line)
    }

    /// Returns the line of the first answer that could come from Java's `putIfAbsent`, which
    /// answers with the value that it found, or with null.
    fn first_ambiguous_put_if_absent(&self, updates: &[Sampled], written: &Written) -> Option<u32> {
        let has_only_nulls = updates.is_empty() && self.clauses.unanswered_update_is_refused;
        if has_only_nulls {
            return self.updates.conditional_replies.first_unanswered_if_absent;
        }
        first_with_written_type(updates, written).map(|update| update.line)
    }

    /// Whether the answers plainly mean yes and no: both 1 and 0 occur, and no update wrote 0 to a
    /// key that answered 0.
    fn answers_are_yes_and_no(&self, updates: &[Sampled], written: &Written) -> bool {
        let [has_zero, has_one] = self.updates.conditional_replies.has_bits;
        let may_have_found_zero =
            |update: &Sampled| update.value == Value::Int(0) && was_written(update, written);
        self.clauses.are_zero_or_one
            && has_zero
            && has_one
            && !updates.iter().any(may_have_found_zero)
    }

    /// Finds the first update whose answer 1 need not mean yes, because its key may have held 1.
    fn first_that_may_have_found_one<'s>(
        &self,
        updates: &'s [Sampled],
        written: &Written,
    ) -> Option<&'s Sampled> {
        let has_other_writer =
            self.updates.completed_plain_writes > 0 || !updates.iter().any(is_echo);
        updates.iter().find(|update| {
            let is_written_by_another = has_other_writer && was_written(update, written);
            update.value == Value::Int(1)
                && (self.starts_filled || written.any_read_returns_one || is_written_by_another)
        })
    }
}

/// Finds the first update whose answer has the type of a written value.
fn first_with_written_type<'s>(updates: &'s [Sampled], written: &Written) -> Option<&'s Sampled> {
    updates
        .iter()
        .find(|update| written.has_type_of(&update.value))
}

/// Finds the first update whose answer is a text that was written to its key, other than its own.
fn first_with_written_text<'s>(updates: &'s [Sampled], written: &Written) -> Option<&'s Sampled> {
    updates.iter().find(|update| {
        written.has_texts
            && matches!(update.value, Value::Str(_))
            && was_written(update, written)
            && !is_echo(update)
    })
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
