//! The times of EDN, which count nanoseconds from the start of a test unless they show otherwise.

use testimony_core::ReadError;

use super::interpreter::{Interpreter, RecordShape};
use crate::account::{Concern, Doubt};
use crate::reading::definition::Entry;
use crate::reading::fields::Unit;

impl Interpreter<'_> {
    /// Converts all times to non-negative nanoseconds, once the file has ended. Asks the user about
    /// their unit if they look like dates in another unit. O(n).
    pub(crate) fn normalize_times(&mut self) -> Result<(), ReadError> {
        self.flush()?;
        let Some((earliest, latest)) = self.packed.time_range() else {
            return Ok(());
        };

        // Our own files count nanoseconds in all 64 bits, and have no time below zero.
        if self.shape == RecordShape::Unambiguous {
            return Ok(());
        }

        self.convert_to_nanoseconds(earliest);
        if let Some(unit) = suspected_unit(earliest, latest) {
            self.doubt_time_unit(unit);
        }
        Ok(())
    }

    /// Scales all times from the user's unit. Negative times, and scaled dates, then start at 0.
    fn convert_to_nanoseconds(&mut self, earliest: i64) {
        let nanoseconds_per_unit = match self.ledger.user_reading.unit() {
            Some(unit) => u64::try_from(unit.nanoseconds()).unwrap_or(1),
            None => 1,
        };
        if earliest >= 0 && nanoseconds_per_unit <= 1 {
            return;
        }

        let is_date = Unit::of_date(earliest.into()).is_some();
        let origin = if earliest < 0 || is_date {
            earliest.cast_unsigned()
        } else {
            0
        };
        self.packed.change_times(|time| {
            time.wrapping_sub(origin)
                .saturating_mul(nanoseconds_per_unit)
        });
    }

    /// Raises the doubt that the times are dates in `unit`, and not nanoseconds.
    fn doubt_time_unit(&mut self, unit: Unit) {
        let question = format!(
            "the times look like {} since 1970, and were read as nanoseconds",
            unit.name()
        );
        let line = self.packed.line(0);
        let doubt = Doubt::new(Concern::Durations, line, question, Entry::Unit(unit));
        self.ledger
            .doubt(doubt.confirmed_by(Entry::Unit(Unit::Nanoseconds)));
    }
}

/// Returns the unit in which these times look like dates, unless nanoseconds are plausible.
fn suspected_unit(earliest: i64, latest: i64) -> Option<Unit> {
    const MILLISECOND: i64 = 1_000_000;

    match Unit::of_date(earliest.into())? {
        Unit::Nanoseconds => None,
        // Two seconds in nanoseconds look like a date in seconds. Nanoseconds are plausible if
        // the test then lasts at least a millisecond.
        Unit::Seconds if latest - earliest >= MILLISECOND => None,
        unit => Some(unit),
    }
}
