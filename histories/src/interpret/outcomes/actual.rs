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
    pub(crate) has_default: bool,
    /// The first line whose null was read as an absent key.
    first_kept: Option<u32>,
    /// The first line whose null was dropped, although it may mean that.
    first_dropped: Option<u32>,
}

impl NullActuals {
    /// Drops the null `actual` of an operation, unless it says that a comparison found nothing.
    pub(crate) fn read(
        &mut self,
        pair: &mut Pair,
        said: &SuggestedOutcome,
        failed_cas: FailedCas,
        ledger: &Ledger,
    ) {
        if let Some(call) = &mut pair.call {
            self.has_default |= take_null(&mut call.event);
        }
        let Some(placed) = &mut pair.end else { return };
        let end = &mut placed.event;
        if !take_null(end) {
            return;
        }

        // A table has an empty cell on every failure, so only a mismatch may mean something by it.
        let has_failed = match said {
            Some((meaning, _)) => *meaning != Meaning::Completed,
            None => end.kind == Kind::Fail,
        };
        let is_mismatch = is_mismatch(end, said, failed_cas, ledger);
        let may_have_found = is_mismatch || (has_failed && !self.are_empty_cells);
        if end.f != Function::Cas || !may_have_found {
            self.has_default = true;
            return;
        }

        let told = ledger.told.find(|entry| match entry {
            Entry::MissingAnswerIsNull(is_null) => Some(*is_null),
            _ => None,
        });
        let is_stated = !self.are_empty_cells && (is_mismatch || has_no_other_cause(end, said));
        if told.unwrap_or(is_stated) {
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
        if self.has_default
            && let Some(line) = self.first_kept
        {
            ledger.doubt(doubt_null(Concern::Violation, line));
        }
    }
}

/// Removes an event's `actual` if it is null, and returns whether it was.
fn take_null(event: &mut Event) -> bool {
    event
        .actual
        .take_if(|actual| matches!(actual, Value::Null))
        .is_some()
}

/// Whether a completion says that its comparison found another value than it expected.
fn is_mismatch(
    end: &Event,
    said: &SuggestedOutcome,
    failed_cas: FailedCas,
    ledger: &Ledger,
) -> bool {
    let answer = end.result.as_ref().or(end.value.as_ref());
    let swapped = end.swapped.or(answer.and_then(truth));
    if swapped == Some(false) || matches!(said, Some((Meaning::Refused, _))) {
        return true;
    }
    if end.kind != Kind::Fail && !matches!(said, Some((Meaning::Failed, _))) {
        return false;
    }
    if failed_cas == FailedCas::Mismatch {
        return true;
    }

    let Some(error) = &end.error else {
        return false;
    };
    let word = word_of(error);
    NAMES_THE_VALUE.contains(&&*word) || ledger.told_meaning(&word) == Some(Meaning::Refused)
}

/// Whether a failure names no cause but its comparison, as Jepsen's plain `:fail` does.
fn has_no_other_cause(end: &Event, said: &SuggestedOutcome) -> bool {
    match &end.error {
        Some(error) => MISMATCHES.contains(&&*word_of(error)),
        None => said.is_none(),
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
