//! Reads an answer of a compare-and-set that is neither true nor false.

use testimony_core::pairing::answers::denies;
use testimony_core::{Event, Kind, Value};

use super::SuggestedOutcome;
use crate::account::ledger::{Ledger, Why};
use crate::interpret::packed::{Pair, Placed};
use crate::reading::outcomes::{
    Meaning, is_zero, looks_like_refusal, says_swapped, truth, word_of,
};

/// What the answers of a file's compare-and-sets have shown.
#[derive(Default)]
pub(crate) struct SwapAnswers {
    /// Whether the first records answer with values that were written.
    pub(crate) are_values: bool,
    /// How many successes were answered with the value that they expected, and how many otherwise.
    as_expected: u64,
    otherwise: u64,
}

impl SwapAnswers {
    /// Takes the answer out of a completion, and returns the outcome as the answer corrects it.
    pub(in crate::interpret) fn read(
        &mut self,
        pair: &mut Pair,
        said: SuggestedOutcome,
        ledger: &mut Ledger,
    ) -> SuggestedOutcome {
        let (Some(call), Some(end)) = (&pair.call, &mut pair.end) else {
            return said;
        };
        // Beside the type `ok`, a revision or a record leaves no doubt about the success.
        let Some(answer) = end.event.result.take_if(|answer| match answer {
            Value::Null | Value::Bool(_) => false,
            Value::Str(_) | Value::Int(..=0) => true,
            _ => said.is_some() || self.are_values,
        }) else {
            return said;
        };
        if answer == Value::str("") {
            return said;
        }

        let has_succeeded = match &said {
            Some((meaning, _)) => *meaning == Meaning::Completed,
            None => end.event.kind == Kind::Ok,
        };
        if !has_succeeded || end.event.swapped == Some(false) {
            if end.event.actual.is_none() && self.was_found(&answer, &call.event) {
                end.event.actual = Some(answer);
            }
            return said;
        }

        let is_value = (self.are_values || truth(&answer).is_none())
            && ledger.told_meaning(&word_of(&answer)).is_none();
        if is_value && arguments(&call.event).first() == Some(&answer) {
            self.as_expected += 1;
            return said;
        }
        self.otherwise += 1;
        if end.event.swapped.is_some() {
            return said;
        }
        Some(self.read_word(&answer, end, ledger))
    }

    /// Whether the answer of a comparison without success is the value that it found, and no echo,
    /// default, message or revision.
    fn was_found(&self, answer: &Value, call: &Event) -> bool {
        let arguments = arguments(call);
        let is_shown = match (answer, arguments.last()) {
            (Value::Str(_), Some(Value::Str(_))) => self.as_expected >= self.otherwise,
            (Value::Int(_), Some(Value::Int(_))) => self.as_expected > self.otherwise,
            _ => false,
        };
        let is_message = denies(answer) || looks_like_refusal(&word_of(answer));
        self.are_values
            && is_shown
            && !is_message
            && !is_zero(answer)
            && !arguments.contains(answer)
    }

    /// Reads the answer of a success as a word for its outcome.
    fn read_word(&self, answer: &Value, end: &mut Placed, ledger: &mut Ledger) -> (Meaning, Why) {
        let word = word_of(answer);
        let familiar =
            Meaning::of_familiar(&word).or(says_swapped(&word).then_some(Meaning::Completed));
        let (meaning, why) = match (familiar, answer) {
            (Some(meaning), Value::Str(_)) if ledger.told_meaning(&word).is_none() => {
                (meaning, Why::Word(word))
            }
            _ => ledger.unfamiliar(word),
        };

        // Among codes, only a text or 1 may mean success. Any value may come with a wrong swap.
        if let Why::Unfamiliar(word) = &why
            && (self.are_values || matches!(answer, Value::Str(_) | Value::Int(1)))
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
