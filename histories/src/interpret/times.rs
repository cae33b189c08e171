//! The times of EDN, which count nanoseconds from the start of a test unless they show otherwise.

use testimony_core::ReadError;

use super::raw::{Raw, RecordShape};
use crate::account::{Concern, Doubt};
use crate::reading::definition::Entry;
use crate::reading::fields::Unit;

impl Raw<'_> {
    /// The file has ended. Makes its times nanoseconds from zero on, and doubts their unit if they
    /// look like dates. O(n).
    pub(crate) fn settle_times(&mut self) -> Result<(), ReadError> {
        self.flush()?;
        let Some((earliest, latest)) = self.packed.time_range() else {
            return Ok(());
        };

        let unit_if_dates = Unit::of_date(earliest.into());
        let stated_unit = if self.shape == RecordShape::Settled {
            None
        } else {
            self.ledger.told.unit()
        };
        let factor = stated_unit.map_or(1, |unit| u64::try_from(unit.nanoseconds()).unwrap_or(1));

        // Our own files have all 64 bits, and no time below zero.
        let is_below_zero = earliest < 0 && self.shape != RecordShape::Settled;
        if is_below_zero || factor > 1 {
            let zero = if is_below_zero || unit_if_dates.is_some() {
                earliest.cast_unsigned()
            } else {
                0
            };
            self.packed
                .change_times(|time| time.wrapping_sub(zero).saturating_mul(factor));
        }

        // Two seconds in nanoseconds look like a date in seconds. But no test ends within a
        // millisecond.
        let plausible_unit = unit_if_dates.filter(|unit| match unit {
            Unit::Nanoseconds => false,
            Unit::Seconds => latest - earliest < 1_000_000,
            _ => true,
        });
        if let Some(unit) = plausible_unit
            && self.shape != RecordShape::Settled
        {
            let question = format!(
                "the times look like {} since 1970, and were read as nanoseconds",
                unit.name()
            );
            let doubt = Doubt::new(
                Concern::Durations,
                self.packed.line(0),
                question,
                Entry::Unit(unit),
            );
            self.ledger
                .doubt(doubt.confirmed_by(Entry::Unit(Unit::Nanoseconds)));
        }
        Ok(())
    }
}
