//! How far counters ended below or above what their adds allow.

use testimony_core::compact::{Action, Fate};
use testimony_core::{CompactHistory, Value};

use super::key::{KeyOperations, LossTally};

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
    let integer = |id| key.history.values().integer(id).map(i128::from);
    let adds: Vec<_> = key
        .rows()
        .filter(|(_, row)| row.action == Action::Add)
        .filter_map(|(_, row)| Some((row, integer(row.argument)?)))
        .collect();
    let acknowledged = adds.iter().filter(|(row, _)| row.fate.happened());
    let mut tally = LossTally {
        acknowledged: clamp_to_u64(acknowledged.map(|(_, amount)| *amount.max(&0)).sum()),
        ..LossTally::default()
    };

    // Nothing can be checked unless the initial value and all final reads are numbers.
    let initial = match key.setting.initial {
        None | Some(Value::Null) => 0,
        Some(Value::Int(initial)) => i128::from(*initial),
        Some(_) => return tally,
    };
    let Some(reads) = key.final_reads(1) else {
        return tally;
    };
    let sums = reads
        .rows
        .iter()
        .map(|read| integer(read.answer))
        .collect::<Option<Vec<i128>>>()
        .unwrap_or_default();
    let (Some(lowest_read), Some(highest_read)) = (sums.iter().min(), sums.iter().max()) else {
        return tally;
    };

    // The final reads must lie in `min_expected..=max_expected`. Decrements of unknown outcome can
    // excuse a further shortfall of `excusable`.
    let mut min_expected = initial;
    let mut max_expected = initial;
    let mut checked = 0;
    let mut excusable = 0;
    let mut unknown_decrements = 0;
    for (row, amount) in adds {
        // An add that returned before the final reads is in all of them. Any other may or may not
        // be, and so moves only one bound.
        if row.returned < reads.first_call {
            min_expected += amount;
            max_expected += amount;
            checked += amount.max(0);
        } else if amount >= 0 {
            max_expected += amount;
        } else if row.fate == Fate::Unknown {
            excusable -= amount;
            unknown_decrements += 1;
        } else {
            min_expected += amount;
        }
    }

    tally.checked = clamp_to_u64(checked);
    tally.lost = clamp_to_u64(min_expected - excusable - highest_read);
    tally.excused = clamp_to_u64(min_expected - highest_read) - tally.lost;
    tally.unknown = if tally.excused > 0 {
        unknown_decrements
    } else {
        0
    };
    tally.surplus = clamp_to_u64(lowest_read - max_expected);

    // An amount that only early reads lack may have come back unread, so it is unchecked.
    if !reads.can_show_loss {
        tally.checked = tally.checked.saturating_sub(tally.lost);
        tally.lost = 0;
    }
    tally
}

/// Clamps an amount to the range of `u64`.
fn clamp_to_u64(amount: i128) -> u64 {
    u64::try_from(amount.max(0)).unwrap_or(u64::MAX)
}
