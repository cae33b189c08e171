//! Reads an answer of a compare-and-set that is neither true nor false.

use std::sync::Arc;

use testimony_core::pairing::answers::denies;
use testimony_core::{Event, Kind, Value};

use super::{SuggestedOutcome, has_succeeded};
use crate::account::ledger::{Ledger, Why};
use crate::account::{Concern, Doubt};
use crate::interpret::packed::{Pair, Placed};
use crate::reading::definition::{Clause, Entry};
use crate::reading::outcomes::{
    Meaning, is_zero, looks_like_refusal, says_swapped, truth, word_of,
};

/// What the answers of a file's compare-and-sets have shown.
#[derive(Default)]
pub(crate) struct SwapAnswers {
    /// Whether the first records answer with values that were written.
    pub(crate) answers_are_values: bool,
    /// How many successes were answered with the value that they expected, and how many otherwise.
    successes_with_expected: u64,
    successes_with_other: u64,
    /// Whether a success has found 0, which is then no mere default.
    has_found_zero: bool,
    /// The first failure whose answer came before any success had shown what answers are.
    unjudged: Option<u32>,
}

impl SwapAnswers {
    /// Interprets an answer of a compare-and-set that is neither true nor false, and takes it out
    /// of the completion. It may be the value that was found, or a word for the outcome.
    ///
    /// `suggested` is the outcome that the rest of the record suggests. It is returned unchanged,
    /// unless an apparent success is answered with such a word. `field` names the field of the
    /// answer.
    pub(in crate::interpret) fn read(
        &mut self,
        pair: &mut Pair,
        suggested: SuggestedOutcome,
        field: &str,
        ledger: &mut Ledger,
    ) -> SuggestedOutcome {
        let (Some(call), Some(end)) = (&pair.call, &mut pair.end) else {
            return suggested;
        };
        let Some(answer) = self.take_unclear_answer(&mut end.event, &suggested) else {
            return suggested;
        };

        if !has_succeeded(&end.event, &suggested) || end.event.swapped == Some(false) {
            let user_named_field = ledger.user_reading.clause_of(field) == Some(Clause::Answer);
            self.read_failure(answer, &call.event, end, user_named_field);
            return suggested;
        }

        // A success that answers with the value that it expected suggests that the file's answers
        // are found values. The counts decide how the answers of failures are read.
        let is_value = (self.answers_are_values || truth(&answer).is_none())
            && ledger.user_meaning(&word_of(&answer)).is_none();
        if is_value && arguments(&call.event).first() == Some(&answer) {
            self.successes_with_expected += 1;
            self.has_found_zero |= answer == Value::Int(0);
            return suggested;
        }
        self.successes_with_other += 1;

        // The answer decides the outcome only if no flag says whether the swap happened.
        if end.event.swapped.is_some() {
            return suggested;
        }
        Some(self.read_word(&answer, end, ledger))
    }

    /// Takes the `result` out of a completion if it needs interpreting. An empty text is dropped.
    fn take_unclear_answer(&self, end: &mut Event, suggested: &SuggestedOutcome) -> Option<Value> {
        let is_unclear = match end.result.as_ref()? {
            Value::Null | Value::Bool(_) => false,
            Value::Str(_) | Value::Int(..=0) => true,
            // Beside the type `ok`, a revision or a record leaves no doubt about the success.
            _ => suggested.is_some() || self.answers_are_values,
        };
        if !is_unclear {
            return None;
        }
        end.result.take().filter(|answer| *answer != Value::str(""))
    }

    /// Keeps the answer of a comparison without success as the value that it found, unless it may
    /// be a message, a default, an echo or a revision.
    fn read_failure(
        &mut self,
        answer: Value,
        call: &Event,
        end: &mut Placed,
        is_named_by_user: bool,
    ) {
        let [expected, new] = arguments(call) else {
            return;
        };
        let is_message = denies(&answer) || looks_like_refusal(&word_of(&answer));
        let is_default = is_zero(&answer) && !(self.has_found_zero && answer == Value::Int(0));

        // Such an answer suggests that the comparison was made, so it is doubted as an error is.
        let is_unexplained = end.event.kind == Kind::Fail && end.event.error.is_none();
        if is_unexplained && (is_message || (answer == *expected && !is_default)) {
            end.event.error = Some(answer);
            return;
        }

        let is_alike = std::mem::discriminant(&answer) == std::mem::discriminant(new);
        if is_message || is_default || !is_alike || end.event.actual.is_some() {
            return;
        }
        if is_named_by_user || (self.answers_are_found_values() && answer != *expected) {
            end.event.actual = Some(answer);
        } else if answer != *expected {
            self.unjudged.get_or_insert(end.line);
        }
    }

    /// Whether the successes so far answer with the values that they found.
    fn answers_are_found_values(&self) -> bool {
        self.answers_are_values && self.successes_with_expected > self.successes_with_other
    }

    /// Doubts a pass if the whole file suggests that a dropped answer in `field` was a found value.
    pub(in crate::interpret) fn doubt(&self, field: Arc<str>, ledger: &mut Ledger) {
        if self.successes_with_expected <= self.successes_with_other {
            return;
        }
        let Some(line) = self.unjudged else {
            return;
        };
        let question = format!("{field:?} may be the value that this cas found");
        let found = Entry::Updates(Clause::Answer, vec![field]);
        let doubt = Doubt::new(Concern::Pass, line, question, found);
        ledger.doubt(doubt.confirmed_by(Entry::Updates(Clause::Answer, Vec::new())));
    }

    /// Reads the answer of a success as a word for its outcome.
    fn read_word(&self, answer: &Value, end: &mut Placed, ledger: &mut Ledger) -> (Meaning, Why) {
        let word = word_of(answer);
        let familiar =
            Meaning::of_familiar(&word).or(says_swapped(&word).then_some(Meaning::Completed));
        let (meaning, why) = match (familiar, answer) {
            (Some(meaning), Value::Str(_)) if ledger.user_meaning(&word).is_none() => {
                (meaning, Why::Word(word))
            }
            _ => ledger.unfamiliar(word),
        };

        // Among codes, only a text or 1 may mean success. Any value may come with a wrong swap.
        if let Why::Unfamiliar(word) = &why
            && (self.answers_are_values || matches!(answer, Value::Str(_) | Value::Int(1)))
        {
            ledger.note_answer(word, end.line);
        }
        end.event.swapped = (meaning == Meaning::Completed).then_some(true);
        (meaning, why)
    }
}

/// The expected and the new value of a call, also behind a key.
fn arguments(call: &Event) -> &[Value] {
    let Some(Value::List(parts)) = &call.value else {
        return &[];
    };
    match &parts[..] {
        [_, Value::List(inner)] if call.key.is_none() => inner,
        whole => whole,
    }
}
