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
    /// Decides what a null in the field `actual` means. That field holds the value that a failed
    /// compare-and-set found. The null is kept if it says that the key was absent, and dropped if
    /// it is only the default of an unused field.
    pub(crate) fn read(
        &mut self,
        pair: &mut Pair,
        suggested: &SuggestedOutcome,
        failed_cas: FailedCas,
        ledger: &Ledger,
    ) {
        if let Some(call) = &mut pair.call {
            self.has_null_as_default |= remove_null_actual(&mut call.event);
        }
        let Some(placed) = &mut pair.end else { return };
        let end = &mut placed.event;
        let had_null = remove_null_actual(end);
        if !had_null {
            return;
        }

        // A table has an empty cell on every failure, so only a mismatch may mean something by it.
        let has_failed = match suggested {
            Some((meaning, _)) => *meaning != Meaning::Completed,
            None => end.kind == Kind::Fail,
        };
        let is_mismatch = is_mismatch(end, suggested, failed_cas, ledger);
        let may_report_found_value = is_mismatch || (has_failed && !self.are_empty_cells);
        if end.f != Function::Cas || !may_report_found_value {
            self.has_null_as_default = true;
            return;
        }

        // The user's choice comes first. Without one, the null has to be written out, and the
        // comparison has to be what failed.
        let means_absent = match ledger.user_reading.missing_answer_is_null() {
            Some(is_null) => is_null,
            None => !self.are_empty_cells && (is_mismatch || has_no_other_cause(end, suggested)),
        };
        if means_absent {
            end.actual = Some(Value::Null);
            self.first_kept.get_or_insert(placed.line);
        } else {
            self.first_dropped.get_or_insert(placed.line);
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

/// Removes an event's `actual` if it is null, and returns whether it was.
fn remove_null_actual(event: &mut Event) -> bool {
    event
        .actual
        .take_if(|actual| matches!(actual, Value::Null))
        .is_some()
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
