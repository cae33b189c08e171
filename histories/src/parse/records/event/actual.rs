//! The value that a compare-and-set found. A null there means an absent key in one file, and is the
//! default of an unused field in another.

use testimony_core::{Event, Function, Kind, Value};

use crate::account::{Concern, Doubt};
use crate::interpret::SuggestedOutcome;
use crate::parse::records::RecordCollector;
use crate::parse::records::record::Record;
use crate::reading::definition::Entry;
use crate::reading::fields::Part;
use crate::reading::options::FailedCas;
use crate::reading::outcomes::{Meaning, NAMES_THE_VALUE, word_of};

impl RecordCollector<'_, '_> {
    /// Takes the value that a completion says was found.
    pub(in crate::parse::records) fn actual(
        &mut self,
        record: &mut Record,
        end: &Event,
        said: &SuggestedOutcome,
    ) -> Option<Value> {
        let actual = record.take(Part::Actual)?;
        if actual != Value::Null {
            return Some(actual);
        }

        // A table has an empty cell on every failure, so only a mismatch may mean something by it.
        let has_failed = match said {
            Some((meaning, _)) => *meaning != Meaning::Completed && self.layout.spells_null,
            None => end.kind == Kind::Fail && self.layout.spells_null,
        };
        if end.f != Function::Cas
            || !(has_failed || self.is_mismatch(end, said))
            || self.outcomes.are_ours
        {
            return None;
        }

        let is_as_in_our_format = self.layout.spells_null && end.kind == Kind::Ok;
        let is_told = self
            .raw
            .ledger
            .told
            .entries()
            .contains(&Entry::MissingAnswerIsNull(true));
        if is_as_in_our_format || is_told {
            return Some(actual);
        }
        self.dropped_null.get_or_insert(record.line);
        None
    }

    /// Whether a completion says that its comparison found another value than it expected.
    fn is_mismatch(&self, end: &Event, said: &SuggestedOutcome) -> bool {
        if end.swapped == Some(false) || matches!(said, Some((Meaning::Refused, _))) {
            return true;
        }
        if end.kind != Kind::Fail && !matches!(said, Some((Meaning::Failed, _))) {
            return false;
        }
        if self.raw.options.failed_cas == FailedCas::Mismatch {
            return true;
        }

        let Some(error) = &end.error else {
            return false;
        };
        let word = word_of(error);
        NAMES_THE_VALUE.contains(&&*word)
            || self.raw.ledger.told_meaning(&word) == Some(Meaning::Refused)
    }

    /// Doubts a pass if a null was dropped. A column that is always empty is no exception, since a
    /// store that has lost its keys leaves it so.
    pub(in crate::parse::records) fn doubt_actuals(&mut self) {
        let Some(line) = self.dropped_null else {
            return;
        };

        let question = "this cas may have found nothing, or may not say what it found".to_owned();
        let doubt = Doubt::new(
            Concern::Pass,
            line,
            question,
            Entry::MissingAnswerIsNull(true),
        );
        self.raw
            .ledger
            .doubt(doubt.confirmed_by(Entry::MissingAnswerIsNull(false)));
    }
}
