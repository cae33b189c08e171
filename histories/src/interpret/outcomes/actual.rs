//! The value that a compare-and-set found. A null there means an absent key in one file, and is the
//! default of an unused field in another.

use testimony_core::{Event, Function, Kind, Value};

use super::SuggestedOutcome;
use crate::account::ledger::Ledger;
use crate::account::{Concern, Doubt};
use crate::interpret::packed::Pair;
use crate::reading::definition::Entry;
use crate::reading::options::FailedCas;
use crate::reading::outcomes::{MISMATCHES, Meaning, NAMES_THE_VALUE, truth, word_of};

/// The nulls that a file has in the field `actual`.
#[derive(Default)]
pub(crate) struct NullActuals {
    /// Whether they are the empty cells of a table, which has no way to leave a field out.
    pub(crate) are_empty_cells: bool,
    /// Whether one stands where no comparison can have found it, as on a read.
    pub(crate) has_null_as_default: bool,
    /// The first line whose null was read as an absent key.
    first_kept: Option<u32>,
    /// The first line whose null was dropped, although it may mean that.
    first_dropped: Option<u32>,
}

impl NullActuals {
    /// Resolves an ambiguous `actual: null` in a logged operation.
    ///
    /// `actual` is the value that a failed compare-and-set found. The null is kept if it means "the
    /// key was absent", and dropped if it is just the logger's default for an unused field.
    ///
    /// Which it is depends on whether the comparison failed. The evidence is the outcome that the
    /// record suggests, what the user says a failure means, and the user's other instructions.
    pub(crate) fn resolve_null(
        &mut self,
        operation: &mut Pair,
        likely_outcome: &SuggestedOutcome,
        meaning_of_failure: FailedCas,
        instructions: &Ledger,
    ) {
        // A call has not found anything yet, so its null must be a default.
        if let Some(call) = &mut operation.call
            && has_null_actual(&call.event)
        {
            call.event.actual = None;
            self.has_null_as_default = true;
        }

        let Some(end) = &mut operation.end else {
            return;
        };
        if !has_null_actual(&end.event) {
            return;
        }

        // Remember the line of the first guess of each kind, to point the user to it later.
        match self.meaning_of_null(&end.event, likely_outcome, meaning_of_failure, instructions) {
            NullActual::CertainDefault => {
                end.event.actual = None;
                self.has_null_as_default = true;
            }
            NullActual::LikelyDefault => {
                end.event.actual = None;
                self.first_dropped.get_or_insert(end.line);
            }
            NullActual::LikelyAbsentKey => {
                self.first_kept.get_or_insert(end.line);
            }
        }
    }

    /// Guesses what `actual: null` means on the completion `end`.
    fn meaning_of_null(
        &self,
        end: &Event,
        suggested: &SuggestedOutcome,
        failed_cas: FailedCas,
        ledger: &Ledger,
    ) -> NullActual {
        // A table has an empty cell on every failure, so only a mismatch may mean something by it.
        let is_explicit = !self.are_empty_cells;
        let is_mismatch = is_mismatch(end, suggested, failed_cas, ledger);
        let may_be_found_value = is_mismatch || (is_explicit && has_failed(end, suggested));
        if end.f != Function::Cas || !may_be_found_value {
            return NullActual::CertainDefault;
        }

        // Unless the user has decided, trust only an explicit null after a failed comparison.
        let means_absent = match ledger.user_reading.missing_answer_is_null() {
            Some(user_choice) => user_choice,
            None => is_explicit && (is_mismatch || has_no_other_cause(end, suggested)),
        };
        if means_absent {
            NullActual::LikelyAbsentKey
        } else {
            NullActual::LikelyDefault
        }
    }

    /// Doubts a pass if a null was dropped, and a violation if one that was kept may be a default.
    /// A field that is always null is no exception, since a store that has lost its keys leaves it
    /// so.
    pub(crate) fn doubt(&self, ledger: &mut Ledger) {
        if let Some(line) = self.first_dropped {
            ledger.doubt(doubt_null(Concern::Pass, line));
        }
        if self.has_null_as_default
            && let Some(line) = self.first_kept
        {
            ledger.doubt(doubt_null(Concern::Violation, line));
        }
    }
}

/// What a null in the field `actual` stands for.
enum NullActual {
    /// No comparison can have found the null, so it is the default of an unused field.
    CertainDefault,
    LikelyDefault,
    LikelyAbsentKey,
}

/// Whether a completion has a status other than success, or else the type `fail`.
fn has_failed(end: &Event, suggested: &SuggestedOutcome) -> bool {
    match suggested {
        Some((meaning, _)) => *meaning != Meaning::Completed,
        None => end.kind == Kind::Fail,
    }
}

/// Whether an event has the field `actual`, with null in it.
fn has_null_actual(event: &Event) -> bool {
    matches!(event.actual, Some(Value::Null))
}

/// Whether a completion says that its comparison found another value than it expected.
fn is_mismatch(
    end: &Event,
    suggested: &SuggestedOutcome,
    failed_cas: FailedCas,
    ledger: &Ledger,
) -> bool {
    let answer = end.result.as_ref().or(end.value.as_ref());
    let swapped = end.swapped.or(answer.and_then(truth));
    if swapped == Some(false) || matches!(suggested, Some((Meaning::Refused, _))) {
        return true;
    }
    if end.kind != Kind::Fail && !matches!(suggested, Some((Meaning::Failed, _))) {
        return false;
    }
    if failed_cas == FailedCas::Mismatch {
        return true;
    }

    let Some(error) = &end.error else {
        return false;
    };
    let word = word_of(error);
    NAMES_THE_VALUE.contains(&&*word) || ledger.user_meaning(&word) == Some(Meaning::Refused)
}

/// Whether a failure names no cause but its comparison, as Jepsen's plain `:fail` does.
fn has_no_other_cause(end: &Event, suggested: &SuggestedOutcome) -> bool {
    match &end.error {
        Some(error) => MISMATCHES.contains(&&*word_of(error)),
        None => suggested.is_none(),
    }
}

fn doubt_null(concern: Concern, line: u32) -> Doubt {
    let question = "this cas may have found nothing, or may not say what it found".to_owned();
    let is_kept = concern == Concern::Violation;
    Doubt::new(
        concern,
        line,
        question,
        Entry::MissingAnswerIsNull(!is_kept),
    )
    .confirmed_by(Entry::MissingAnswerIsNull(is_kept))
}
