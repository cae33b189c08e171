//! The registers of a history in columns, told to their [zones](crate::objects::register::zones)
//! all at once: row `n` is operation `n`.

mod conflict;
pub(crate) mod replay;

use std::ops::Range;

use testimony_history::compact;
use testimony_history::compact::{Action, CompactHistory, Fate, ValueId};

use super::zones::{INITIAL, StretchBorder, Times, ZoneRow, ZoneStretch, Zones};
use crate::decide::keys::Keys;
use crate::parallel;
use crate::spec::partition::narrow;

/// Zones that were told the operations, on so many threads. `initial` is what registers start with;
/// `None` is a value that the history lacks. O(n).
pub(crate) fn zones(
    history: &CompactHistory,
    keys: &Keys,
    initial: Option<ValueId>,
    threads: usize,
) -> Zones {
    let mut zones = Zones::new(keys.len(), history.values().len(), history.len());
    for &(later, _) in history.links() {
        let row = &history.rows()[later as usize];
        if row.fate != Fate::Failed {
            zones.excuse(keys.number(row.key));
        }
    }
    let teller = Teller {
        history,
        keys,
        initial: initial.map_or(INITIAL, |value| narrow(value.at())),
    };
    let stretches = zones.stretches(&cuts(history, threads));
    let left = parallel::side_by_side(stretches, |stretch| teller.tell(stretch));
    // Of a single register there is no more to tell once it is excused.
    let over = |zones: &Zones| keys.len() == 1 && zones.is_excused(0);
    for number in left.into_iter().flatten() {
        if over(&zones) {
            break;
        }
        teller.tell_one(number, &mut zones);
    }
    zones
}

/// Whether the first rows show that zones do not cover the history's only register, which saves
/// telling them all.
pub(crate) fn is_plainly_not_covered(history: &CompactHistory, keys: &Keys) -> bool {
    let mut written = [false; 64];
    let mut first = history
        .rows()
        .iter()
        .filter(|row| row.fate.happened())
        .take(written.len());
    keys.len() == 1
        && first.any(|row| {
            role(row).is_none_or(|(_, made)| {
                written
                    .get_mut(made.at())
                    .is_some_and(|it| std::mem::replace(it, true))
            })
        })
}

/// Where threads begin: everything that was said by then is among the values before.
fn cuts(history: &CompactHistory, threads: usize) -> Vec<StretchBorder> {
    let mut stretches = parallel::ranges(history.len(), threads);
    stretches.pop();
    // Each stretch in as many parts as there are threads, so that all have something to do.
    let part = |at: usize| {
        let stretch = &stretches[at / threads];
        let parts = parallel::ranges(stretch.len(), threads);
        let Range { start, end } = parts[at % threads];
        stretch.start + start..stretch.start + end
    };
    let parts: Vec<Range<usize>> = (0..stretches.len() * threads).map(part).collect();
    let said = parallel::map(threads, &parts, |part| {
        values_in(&history.rows()[part.clone()])
    });
    let mut values = 0;
    let cut = |(stretch, said): (&Range<usize>, &[u32])| {
        values = said.iter().copied().fold(values, u32::max);
        StretchBorder {
            rows: stretch.end,
            values: values as usize,
        }
    };
    stretches
        .iter()
        .zip(said.chunks(threads))
        .map(cut)
        .collect()
}

/// How many values there are up to the last that some rows say.
fn values_in(rows: &[compact::Row]) -> u32 {
    // None is the highest number, which comes to 0.
    let up_to = |value: ValueId| narrow(value.at()).wrapping_add(1);
    let said = |row: &compact::Row| [row.argument, row.replacement, row.answer].map(up_to);
    rows.iter().flat_map(said).fold(0, u32::max)
}

struct Teller<'a> {
    history: &'a CompactHistory,
    keys: &'a Keys,
    /// A number that no value has, if the initial one is not in the history.
    initial: u32,
}

impl Teller<'_> {
    /// Tells a stretch its operations. Answers those that are not for it.
    fn tell(&self, mut stretch: ZoneStretch<'_>) -> Vec<u32> {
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

    fn tell_one(&self, number: u32, zones: &mut Zones) {
        let row = &self.history.rows()[number as usize];
        match role(row) {
            _ if row.fate == Fate::Failed => {}
            Some(role) => zones.tell(number, self.row(row, role)),
            None => zones.excuse(self.keys.number(row.key)),
        }
    }

    fn row(&self, row: &compact::Row, (saw, made): (ValueId, ValueId)) -> ZoneRow {
        let id = |value: ValueId| {
            let id = narrow(value.at());
            if id == self.initial { INITIAL } else { id }
        };
        ZoneRow {
            called: row.called + 1,
            returned: row.returned.saturating_add(1),
            register: self.keys.number(row.key),
            saw: id(saw),
            made: id(made),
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

/// The values that an operation read and wrote; `None` if they do not describe it fully.
fn role(row: &compact::Row) -> Option<(ValueId, ValueId)> {
    let (argument, answer) = (row.argument, row.answer);
    match (row.action, row.fate) {
        (Action::Read, Fate::Completed) => Some((answer, ValueId::ABSENT)),
        (Action::Write, Fate::Completed | Fate::Unknown) => Some((ValueId::ABSENT, argument)),
        (Action::Read | Action::Contains, Fate::Unknown) => {
            Some((ValueId::ABSENT, ValueId::ABSENT))
        }
        (Action::Cas, Fate::Swapped | Fate::Unknown) => Some((argument, row.replacement)),
        (Action::Cas, Fate::NotSwapped) if answer != ValueId::ABSENT && answer != argument => {
            Some((answer, ValueId::ABSENT))
        }
        _ => None,
    }
}
