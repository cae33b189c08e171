//! Reads an operation's outcome from its record. Only an explicit success completes one: what
//! others call failed is often a time-out, behind which a write may still take effect.

use std::sync::Arc;

use testimony_core::pairing::answers::{is_error_text, looks_like_failure};
use testimony_core::{Function, Value, Warning};

use super::layout::Layout;
use super::record::Record;
use crate::account::ledger::{Ledger, Why};
use crate::account::{Concern, Doubt};
use crate::interpret::{is_read, looks_up};
use crate::reading::definition::Entry;
use crate::reading::fields::Part;
use crate::reading::outcomes::{Meaning, is_no_error, is_vague, says_aborted, word_of};

/// The word of an error that is an empty record.
pub(super) const EMPTY_ERROR: &str = "{}";

/// How the records of a file express outcomes.
#[derive(Default)]
pub(super) struct RecordOutcomes {
    /// Whether the file is a table that Testimony wrote.
    pub(super) are_ours: bool,
    /// Whether an answer that looks like an error may be a value.
    pub(super) writes_error_texts: bool,
    /// Whether `{}` is a real error, because the file spells "no error" in another way.
    pub(super) has_empty_errors: bool,
    /// Whether any record says that its operation succeeded. Many programs write errors only.
    has_successes: bool,
    /// Whether any record says that its operation failed or has an unknown outcome.
    has_failures: bool,
    /// The first line that states no outcome, in a file that never states a success.
    ended: Option<u32>,
    /// The first line of an update that counts as completed only because it ended.
    ended_update: Option<u32>,
    /// The first read with neither an outcome nor an answer other than null.
    null_read: Option<u32>,
    /// The latest status that meant success, as it stands in the file.
    success: Option<Value>,
}

impl RecordOutcomes {
    /// Notes whether a sampled record states a success, before any record is read.
    pub(super) fn preview(&mut self, record: &Record, f: &Function, ledger: &mut Ledger) {
        let said = self.words(record, f, ledger);
        self.has_successes |= matches!(said, Some((Meaning::Completed, Why::Word(_))));
    }

    /// The outcome that a record gives for a call of `f`.
    pub(super) fn read(
        &mut self,
        record: &Record,
        f: &Function,
        layout: &Layout,
        ledger: &mut Ledger,
    ) -> (Meaning, Why) {
        // Our own tables state each outcome by its name.
        if self.are_ours {
            let meaning = match record.value(Part::Status) {
                Some(Value::Str(word)) => Meaning::from_name(word),
                _ => None,
            };
            return (meaning.unwrap_or(Meaning::Unknown), Why::Stated);
        }

        let said = self.words_remembering_success(record, f, ledger);
        self.has_failures |= matches!(said, Some((Meaning::Unknown | Meaning::Failed, _)));
        let (meaning, why) = said.unwrap_or_else(|| self.of_unstated(record, f, ledger));

        // Where one struct serves all operations, a write also says that it did not swap.
        if let Some(flag) = record.cell(Part::Swapped)
            && flag.value == Value::Bool(false)
            && !is_read(f)
            && !matches!(f, Function::Cas | Function::Acquire)
            && meaning == Meaning::Completed
        {
            let field = &layout.fields[flag.field as usize];
            if !field.is_called(&["swapped", "matched", "acquired", "granted"]) {
                return ledger.unfamiliar(format!("{}=false", field.name).into());
            }
        }
        (meaning, why)
    }

    fn is_no_error(&self, error: &Value) -> bool {
        is_no_error(error) && !(self.has_empty_errors && matches!(error, Value::Map(_)))
    }

    /// A status that is known to mean success.
    pub(super) fn success(&self) -> Option<Value> {
        if self.are_ours {
            Some(Value::str(Meaning::Completed.name()))
        } else {
            self.success.clone()
        }
    }

    /// Whether further records without a stated outcome can count as completed without any more
    /// checks.
    pub(super) fn trusts_silence(&self, ledger: &Ledger) -> bool {
        self.ended_update.is_some() && !self.has_successes && ledger.told_meaning("").is_none()
    }

    /// Like `words`, but caches the latest status of success, which nearly all records repeat.
    #[inline]
    fn words_remembering_success(
        &mut self,
        record: &Record,
        f: &Function,
        ledger: &mut Ledger,
    ) -> Option<(Meaning, Why)> {
        let is_alone = record
            .value(Part::Error)
            .is_none_or(|error| self.is_no_error(error))
            && record.outranked(Part::Status).next().is_none();
        let status = if is_alone {
            record.value(Part::Status)
        } else {
            None
        };
        if status.is_some() && status == self.success.as_ref() {
            return Some((Meaning::Completed, Why::Stated));
        }
        let said = self.words(record, f, ledger);
        if let (Some(status), Some((Meaning::Completed, Why::Word(word)))) = (status, &said)
            && !word.is_empty()
        {
            self.success = Some(status.clone());
        }
        said
    }

    /// The outcome of a record that states none.
    fn of_unstated(&mut self, record: &Record, f: &Function, ledger: &Ledger) -> (Meaning, Why) {
        let none: Arc<str> = Arc::default();
        // If the file never states a success, an answer implies one.
        let has_answer = record.value(Part::Swapped).is_some()
            || (record.asks() && *f != Function::Acquire && record.value(Part::Value).is_some());
        match ledger.told_meaning("") {
            Some(_) if has_answer && !self.has_successes => {
                return (Meaning::Completed, Why::Stated);
            }
            Some(meaning) => return (meaning, Why::Word(none)),
            None => {}
        }
        if self.has_successes {
            return ledger.unfamiliar(none);
        }
        self.ended.get_or_insert(record.line);
        if !has_answer && !is_read(f) && *f != Function::Dequeue && *f != Function::Txn {
            self.ended_update.get_or_insert(record.line);
        }
        // Without a stated success, null may be the default that a failed read leaves.
        if is_read(f) && record.value(Part::Value).is_none() && record.answers_null() {
            self.null_read.get_or_insert(record.line);
            (Meaning::Unknown, Why::Word(none))
        } else {
            (Meaning::Completed, Why::Stated)
        }
    }

    /// The outcome given by a record's status, its error or else its answer, if any.
    ///
    /// Each of these fields holds a word, such as `ok` or `timeout`. A meaning of `None` below
    /// stands for a word that is unfamiliar. Its outcome is unknown, unless the user has explained
    /// it.
    fn words(&self, record: &Record, f: &Function, ledger: &mut Ledger) -> Option<(Meaning, Why)> {
        let error = record.cell(Part::Error).map(|cell| &cell.value);
        let error_word = error.filter(|error| !self.is_no_error(error)).map(word_of);
        let status_word = record
            .value(Part::Status)
            .map(word_of)
            .filter(|word| !word.is_empty());
        if error_word.is_none() && status_word.is_none() {
            return match error {
                // An error field that is present but nil means success, as in Go.
                Some(_) => Some((Meaning::Completed, Why::Word(Arc::default()))),
                None => self.read_answer(record, f, ledger),
            };
        }

        // If the record has both, the error counts, with three exceptions.
        let has_error = error_word.is_some();
        let by_error = error_word.map(|word| (meaning(&word, f, record, ledger), word));
        let by_status = status_word.map(|word| (meaning(&word, f, record, ledger), word));
        let (mut meant, mut word) = match (by_error, by_status) {
            // The status says "no such key".
            (_, Some(absent @ (Some(Meaning::Absent), _))) => absent,
            // The error is unfamiliar, and the status says exactly what went wrong.
            (Some((None, _)), Some((Some(meaning), word)))
                if meaning != Meaning::Completed && !is_vague(&word) =>
            {
                (Some(meaning), word)
            }
            // The error itself tells of success.
            (Some((Some(Meaning::Completed), _)), Some(status)) => status,
            (error, status) => error.or(status)?,
        };

        // Check further status fields: one may explain a bare `false`, and a timeout in one
        // outweighs a success.
        for other in record.outranked(Part::Status).map(word_of) {
            let other_meant = meaning(&other, f, record, ledger);
            let outweighs = match (meant, other_meant) {
                (None, _) => !has_error && other_meant != Some(Meaning::Completed),
                (Some(Meaning::Completed), Some(Meaning::Unknown)) => true,
                // If an update has no other answer, `"succeeded":false` counts even beside the
                // status 200.
                (Some(Meaning::Completed), Some(Meaning::Failed | Meaning::Refused)) => {
                    is_bare_update(record, f)
                }
                (Some(Meaning::Completed), None) => {
                    is_bare_update(record, f) && looks_like_failure(&other)
                }
                _ => false,
            };
            if outweighs {
                meant = other_meant;
                word = other;
                break;
            }
        }

        Some(match meant {
            // "No such key" answers only a lookup, and the user may explain it for one function.
            Some(Meaning::Absent)
                if !looks_up(f) || ledger.told_meaning(&format!("{f} {word}")).is_some() =>
            {
                ledger.unfamiliar(format!("{f} {word}").into())
            }
            Some(meaning) => (meaning, Why::Word(word)),
            None => ledger.unfamiliar(word),
        })
    }

    /// The outcome that an answer alone implies: `"result":"timeout"` is no answer, and an update
    /// that was answered has succeeded.
    fn read_answer(
        &self,
        record: &Record,
        f: &Function,
        ledger: &mut Ledger,
    ) -> Option<(Meaning, Why)> {
        let answer = record.value(Part::Output)?;
        let success = if record.asks() {
            (Meaning::Completed, Why::Stated)
        } else {
            (Meaning::Completed, Why::Word(Arc::default()))
        };
        let Value::Str(text) = answer else {
            return Some(success);
        };

        // The answer of a call that asks for a value may be any text, so fewer texts are errors.
        let fails = if record.asks() {
            !self.writes_error_texts && *f != Function::Acquire && is_error_text(text)
        } else {
            is_error_text(text) || looks_like_failure(text)
        };
        if !fails || record.value(Part::Value) == Some(answer) {
            return Some(success);
        }

        let word = word_of(answer);
        if let Some(meaning) = meaning(&word, f, record, ledger)
            && (meaning != Meaning::Absent || looks_up(f))
        {
            return Some((meaning, Why::Word(word)));
        }
        // Raise no doubt here, or every file with error texts as answers would be undecided.
        if is_read(f) {
            return Some((Meaning::Unknown, Why::Word(word)));
        }
        Some(ledger.unfamiliar(word))
    }

    /// Doubts the operations without an outcome, and returns the warning about those that count as
    /// completed although nothing says so.
    pub(super) fn doubt(&self, ledger: &mut Ledger) -> Option<Warning> {
        if let Some(line) = self.null_read {
            let question = "nothing says whether this read failed or found nothing".to_owned();
            let entry = |meaning| Entry::Outcome(Arc::default(), meaning);
            ledger.doubt(Doubt::new(
                Concern::Pass,
                line,
                question,
                entry(Meaning::Completed),
            ));
        }
        if self.has_failures {
            return None;
        }
        let line = self.ended?;
        if let Some(line) = self.ended_update {
            let question = "nothing says whether this update succeeded".to_owned();
            let entry = |meaning| Entry::Outcome(Arc::default(), meaning);
            let doubt = Doubt::new(Concern::Violation, line, question, entry(Meaning::Unknown));
            ledger.doubt(doubt.confirmed_by(entry(Meaning::Completed)));
        }
        Some(Warning::SuccessUntold { line })
    }
}

/// Whether a record is of an update that has neither a flag nor an answer.
fn is_bare_update(record: &Record, f: &Function) -> bool {
    !is_read(f) && record.value(Part::Swapped).is_none() && record.value(Part::Output).is_none()
}

fn meaning(word: &Arc<str>, f: &Function, record: &Record, ledger: &mut Ledger) -> Option<Meaning> {
    let meaning = ledger
        .meaning(word)
        .or((&**word == EMPTY_ERROR).then_some(Meaning::Unknown));
    let is_txn = || *f == Function::Txn || record.has_micros();
    meaning.or_else(|| (is_txn() && says_aborted(word)).then_some(Meaning::Failed))
}
