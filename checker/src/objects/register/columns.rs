//! Feeds all registers of a history in columns to the [zone
//! algorithm](crate::objects::register::zones) at once. Row `n` is operation `n`.

mod conflict;
pub(crate) mod replay;

use std::ops::Range;

use testimony_core::compact;
use testimony_core::compact::{Action, CompactHistory, Fate, ValueId};

use super::zones::{INITIAL, StretchBorder, Times, ZoneRow, ZoneStretch, Zones};
use crate::decide::keys::Keys;
use crate::parallel;
use crate::spec::partition::narrow;

/// Computes the zone of each value of each register: the time between the first return and the last
/// call of the operations that wrote or saw it. O(n).
///
/// `initial` is the value that registers start with, or `None` if it occurs nowhere in the history.
pub(crate) fn zones(
    history: &CompactHistory,
    keys: &Keys,
    initial: Option<ValueId>,
    threads: usize,
) -> Zones {
    let mut zones = Zones::new(keys.len(), history.values().len(), history.len());
    exclude_keys_with_links(&mut zones, history, keys);

    // Each thread adds a chunk of the rows, and returns those that must be added sequentially.
    let feeder = ZoneFeeder {
        history,
        keys,
        initial: initial.map_or(INITIAL, |value| narrow(value.at())),
    };
    let chunks = zones.stretches(&cuts(history, threads));
    let remaining_rows = parallel::side_by_side(chunks, |chunk| feeder.feed_stretch(chunk));

    for row in remaining_rows.into_iter().flatten() {
        // Stop early if the only register has to be left to another algorithm anyway.
        if keys.len() == 1 && zones.is_not_covered(0) {
            break;
        }
        feeder.feed_row(row, &mut zones);
    }
    zones
}

/// Leaves each key with an `after` link to the other algorithms, because zones know only times.
fn exclude_keys_with_links(zones: &mut Zones, history: &CompactHistory, keys: &Keys) {
    for &(later, _) in history.links() {
        let row = &history.rows()[later as usize];
        if row.fate != Fate::Failed {
            zones.mark_not_covered(keys.number(row.key));
        }
    }
}

/// Whether the first rows already show that zones do not cover the history's only register, which
/// saves building them.
pub(crate) fn is_plainly_not_covered(history: &CompactHistory, keys: &Keys) -> bool {
    let mut written = [false; 64];
    let mut first = history
        .rows()
        .iter()
        .filter(|row| row.fate.happened())
        .take(written.len());
    keys.len() == 1
        && first.any(|row| {
            role(row).is_none_or(|RowValues { made, .. }| {
                written
                    .get_mut(made.at())
                    .is_some_and(|is_written| std::mem::replace(is_written, true))
            })
        })
}

/// Splits the rows among the threads. Each border also counts the values that occur before it.
fn cuts(history: &CompactHistory, threads: usize) -> Vec<StretchBorder> {
    let mut stretches = parallel::ranges(history.len(), threads);
    stretches.pop();
    // To count values, split each stretch again, so that every thread has work.
    let part = |at: usize| {
        let stretch = &stretches[at / threads];
        let parts = parallel::ranges(stretch.len(), threads);
        let Range { start, end } = parts[at % threads];
        stretch.start + start..stretch.start + end
    };
    let parts: Vec<Range<usize>> = (0..stretches.len() * threads).map(part).collect();
    let value_counts = parallel::map(threads, &parts, |part| {
        values_in(&history.rows()[part.clone()])
    });
    let mut values = 0;
    let cut = |(stretch, value_counts): (&Range<usize>, &[u32])| {
        values = value_counts.iter().copied().fold(values, u32::max);
        StretchBorder {
            rows: stretch.end,
            values: values as usize,
        }
    };
    stretches
        .iter()
        .zip(value_counts.chunks(threads))
        .map(cut)
        .collect()
}

/// One more than the highest value id in these rows.
fn values_in(rows: &[compact::Row]) -> u32 {
    // The id of an absent value is the highest number, and wraps to 0.
    let up_to = |value: ValueId| narrow(value.at()).wrapping_add(1);
    let value_counts = |row: &compact::Row| [row.argument, row.replacement, row.answer].map(up_to);
    rows.iter().flat_map(value_counts).fold(0, u32::max)
}

struct ZoneFeeder<'a> {
    history: &'a CompactHistory,
    keys: &'a Keys,
    /// The id of the initial value, or an unused id if that value is not in the history.
    initial: u32,
}

impl ZoneFeeder<'_> {
    /// Adds one thread's range of rows to the zones. Returns the rows that must be added
    /// sequentially afterwards.
    fn feed_stretch(&self, mut stretch: ZoneStretch<'_>) -> Vec<u32> {
        let mut left = Vec::new();
        let rows = stretch.rows.clone();
        for (number, row) in (narrow(rows.start)..).zip(&self.history.rows()[rows]) {
            let taken = role(row).is_some_and(|role| stretch.take(number, self.row(row, role)));
            if !taken {
                left.push(number);
            }
        }
        left
    }

    /// Adds one operation to the zones, unless it failed. If the zone algorithm cannot express it,
    /// its key is left to the search.
    fn feed_row(&self, number: u32, zones: &mut Zones) {
        let row = &self.history.rows()[number as usize];
        match role(row) {
            _ if row.fate == Fate::Failed => {}
            Some(role) => zones.add_row(number, self.row(row, role)),
            None => zones.mark_not_covered(self.keys.number(row.key)),
        }
    }

    fn row(&self, row: &compact::Row, values: RowValues) -> ZoneRow {
        let id = |value: ValueId| {
            let id = narrow(value.at());
            if id == self.initial { INITIAL } else { id }
        };
        ZoneRow {
            called: row.called + 1,
            returned: row.returned.saturating_add(1),
            register: self.keys.number(row.key),
            saw: id(values.saw),
            made: id(values.made),
        }
    }
}

/// The times of the operations.
pub(crate) struct Columns<'a>(pub(crate) &'a CompactHistory);

impl Times for Columns<'_> {
    fn called(&self, row: u32) -> u32 {
        self.0.rows()[row as usize].called + 1
    }

    fn returned(&self, row: u32) -> u32 {
        self.0.rows()[row as usize].returned.saturating_add(1)
    }
}

/// The value that an operation read and the one that it wrote. Either may be absent.
#[derive(Clone, Copy)]
struct RowValues {
    saw: ValueId,
    made: ValueId,
}

/// The values that an operation read and wrote; `None` if they do not describe it fully.
fn role(row: &compact::Row) -> Option<RowValues> {
    let argument = row.argument;
    let answer = row.answer;
    let (saw, made) = match (row.action, row.fate) {
        (Action::Read, Fate::Completed) => (answer, ValueId::ABSENT),
        (Action::Write, Fate::Completed | Fate::Unknown) => (ValueId::ABSENT, argument),
        (Action::Read | Action::Contains, Fate::Unknown) => (ValueId::ABSENT, ValueId::ABSENT),
        (Action::Cas, Fate::Swapped | Fate::Unknown) => (argument, row.replacement),
        (Action::Cas, Fate::NotSwapped) if answer != ValueId::ABSENT && answer != argument => {
            (answer, ValueId::ABSENT)
        }
        _ => return None,
    };
    Some(RowValues { saw, made })
}
