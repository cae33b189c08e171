//! How far counters ended below or above what their adds allow.

use testimony_core::compact::{Action, Fate, Row};
use testimony_core::{CompactHistory, Position, Value};

use super::key::{FinalReads, KeyOperations, LossTally};

pub(super) fn only_increments(history: &CompactHistory) -> bool {
    let mut adds = history
        .rows()
        .iter()
        .filter(|row| row.action == Action::Add);
    adds.all(|add| history.values().integer(add.argument) == Some(1))
}

/// Counts the losses of a counter as amounts, since a sum does not say which adds are in it.
///
/// If the acknowledged adds make 10 and the highest final read is 7, then 3 are lost. With a
/// decrement by 2 of unknown outcome, 1 is lost and 2 are excused.
pub(super) fn count(key: &KeyOperations<'_>) -> LossTally {
    let adds = integer_adds(key);
    let acknowledged = adds.iter().filter(|add| add.row.fate.happened());
    LossTally {
        acknowledged: clamp_to_u64(acknowledged.map(|add| add.amount.max(0)).sum()),
        ..compare_with_final_reads(key, &adds).unwrap_or_default()
    }
}

/// An operation that adds `amount` to a counter.
struct CounterAdd<'a> {
    number: u32,
    row: &'a Row,
    amount: i128,
}

/// Lists the adds whose argument is an integer.
fn integer_adds<'a>(key: &KeyOperations<'a>) -> Vec<CounterAdd<'a>> {
    let mut adds = Vec::new();
    for (number, row) in key.rows() {
        if row.action == Action::Add
            && let Some(amount) = key.history.values().integer(row.argument)
        {
            adds.push(CounterAdd {
                number,
                row,
                amount: amount.into(),
            });
        }
    }
    adds
}

/// Measures how far the final reads are from the sum of the adds. Returns `None` unless there are
/// final reads, and they and the initial value are all numbers.
fn compare_with_final_reads(key: &KeyOperations<'_>, adds: &[CounterAdd<'_>]) -> Option<LossTally> {
    let initial = match key.setting.initial {
        None | Some(Value::Null) => 0,
        Some(Value::Int(initial)) => i128::from(*initial),
        Some(_) => return None,
    };
    let reads = key.final_reads(1)?;
    let mut values = Vec::new();
    for read in &reads.rows {
        values.push(i128::from(key.history.values().integer(read.answer)?));
    }

    let expected = ExpectedSum::at(reads.first_call, initial, adds);
    let mut tally = expected.compare(*values.iter().min()?, *values.iter().max()?);

    // An amount that only early reads lack may have come back unread, and that of the latest adds
    // may still be on its way. Either is unchecked.
    let unchecked = if reads.can_show_loss {
        tally.lost.min(amount_on_its_way(key, adds, &reads))
    } else {
        tally.lost
    };
    tally.checked = tally.checked.saturating_sub(unchecked);
    tally.lost -= unchecked;
    Some(tally)
}

/// The sum of the increments that had returned before the final reads, but too shortly before them.
fn amount_on_its_way(
    key: &KeyOperations<'_>,
    adds: &[CounterAdd<'_>],
    reads: &FinalReads<'_>,
) -> u64 {
    let mut amount = 0;
    for add in adds {
        if add.row.returned < reads.first_call && reads.come_too_soon_after(add.number, key) {
            amount += add.amount.max(0);
        }
    }
    clamp_to_u64(amount)
}

/// The range `min..=max` in which the final reads of a counter must lie.
#[derive(Default)]
struct ExpectedSum {
    min: i128,
    max: i128,
    /// The sum of the increments that every final read must include.
    checked: i128,
    /// The shortfall below `min` that decrements of unknown outcome can explain.
    excusable: i128,
    unknown_decrements: u64,
}

impl ExpectedSum {
    /// Computes the range for reads that begin at `reads_start` or later.
    fn at(reads_start: Position, initial: i128, adds: &[CounterAdd<'_>]) -> Self {
        let mut expected = ExpectedSum {
            min: initial,
            max: initial,
            ..ExpectedSum::default()
        };
        for &CounterAdd { row, amount, .. } in adds {
            // An add that returned before the reads is in all of them. Any other may or may not
            // be, and so moves only one bound.
            if row.returned < reads_start {
                expected.min += amount;
                expected.max += amount;
                expected.checked += amount.max(0);
            } else if amount >= 0 {
                expected.max += amount;
            } else if row.fate == Fate::Unknown {
                expected.excusable -= amount;
                expected.unknown_decrements += 1;
            } else {
                expected.min += amount;
            }
        }
        expected
    }

    /// Counts by how much all reads fall short of the range, or exceed it.
    fn compare(&self, lowest_read: i128, highest_read: i128) -> LossTally {
        let shortfall = self.min - highest_read;
        let lost = clamp_to_u64(shortfall - self.excusable);
        let excused = clamp_to_u64(shortfall) - lost;
        LossTally {
            checked: clamp_to_u64(self.checked),
            lost,
            excused,
            unknown: if excused > 0 {
                self.unknown_decrements
            } else {
                0
            },
            surplus: clamp_to_u64(lowest_read - self.max),
            ..LossTally::default()
        }
    }
}

/// Clamps an amount to the range of `u64`.
fn clamp_to_u64(amount: i128) -> u64 {
    u64::try_from(amount.max(0)).unwrap_or(u64::MAX)
}
