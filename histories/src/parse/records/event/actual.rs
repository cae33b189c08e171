//! The value that a compare-and-set found. A null there means an absent key in one file, and is the
//! default of an unused field in another.

use testimony_core::{Event, Function, Kind, Value};

use crate::account::{Concern, Doubt};
use crate::interpret::SuggestedOutcome;
use crate::parse::records::RecordCollector;
use crate::parse::records::record::Record;
use crate::reading::definition::Entry;
use crate::reading::fields::Part;
use crate::reading::outcomes::Meaning;

/// What the field of found values holds in a file.
#[derive(Default)]
pub(in crate::parse::records) struct Actuals {
    has_values: bool,
    /// The first comparison without a swap whose null was dropped.
    dropped_null: Option<u32>,
}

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
            self.actuals.has_values = true;
            return Some(actual);
        }

        // A table has an empty cell on every failure, so only a mismatch may mean something by it.
        let has_failed = match said {
            Some((meaning, _)) => *meaning != Meaning::Completed && self.layout.spells_null,
            None => end.kind == Kind::Fail && self.layout.spells_null,
        };
        let is_mismatch = end.swapped == Some(false) || matches!(said, Some((Meaning::Refused, _)));
        if end.f != Function::Cas || !(is_mismatch || has_failed) || self.outcomes.are_ours {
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
        self.actuals.dropped_null.get_or_insert(record.line);
        None
    }

    /// Doubts a pass if a null was dropped, unless it stood in a column that is always empty.
    pub(in crate::parse::records) fn doubt_actuals(&mut self) {
        if let Some(line) = self.actuals.dropped_null
            && (self.actuals.has_values || self.layout.spells_null)
        {
            let question =
                "this cas may have found nothing, or may not say what it found".to_owned();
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
}
