//! The lost elements of sets and logs.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::Position;
use testimony_core::compact::{Action, Fate, Row, ValueId};

use super::key::{FinalReads, KeyOperations, LossTally, returned_value};
use crate::spec::values::{canonical, items};

/// Counts the acknowledged adds that one set has lost: no final read has their element, and no
/// remove explains that.
pub(super) fn count_set(key: &KeyOperations<'_>) -> LossTally {
    let mut tally = LossTally::of(key.completed(Action::Add).count());
    let Some(reads) = key.final_reads(1) else {
        return tally;
    };
    let final_elements = elements_in_any_read(key, &reads);
    let mut removes = SetRemoves::of(key);

    // The final reads have to show only the adds that had returned before them.
    let adds = key.completed(Action::Add);
    for (number, add) in adds.filter(|(_, add)| add.returned < reads.first_call) {
        tally.checked += 1;
        if removes.may_have_undone(add) || final_elements.contains(&add.argument) {
            continue;
        }
        match removes.unknown_counts.get_mut(&add.argument) {
            // Removes of unknown outcome count once, however many adds they excuse.
            Some(uncounted_removes) => {
                tally.excused += 1;
                tally.unknown += std::mem::take(uncounted_removes);
            }
            None => tally.count_missing(number, &reads, key),
        }
    }
    tally
}

/// Collects the elements that at least one of the reads returned.
fn elements_in_any_read(key: &KeyOperations<'_>, reads: &FinalReads<'_>) -> FxHashSet<ValueId> {
    reads
        .rows
        .iter()
        .flat_map(|read| elements(key, read))
        .map(|(_, element)| element)
        .collect()
}

/// The removes from one set, by element.
#[derive(Default)]
struct SetRemoves {
    /// When the last completed remove returned.
    last_returns: FxHashMap<ValueId, Position>,
    /// How many removes have an unknown outcome.
    unknown_counts: FxHashMap<ValueId, u64>,
}

impl SetRemoves {
    /// Collects the removes that may have removed something.
    fn of(key: &KeyOperations<'_>) -> Self {
        let mut removes = SetRemoves::default();
        for (_, row) in key.rows().filter(|(_, row)| key.removes(row)) {
            if row.fate == Fate::Unknown {
                *removes.unknown_counts.entry(row.argument).or_insert(0) += 1;
            } else {
                let last = removes.last_returns.entry(row.argument).or_insert(0);
                *last = row.returned.max(*last);
            }
        }
        removes
    }

    /// Whether a completed remove of the same element can have come after `add`.
    fn may_have_undone(&self, add: &Row) -> bool {
        self.last_returns
            .get(&add.argument)
            .is_some_and(|&returned| returned >= add.called)
    }
}

/// An append is lost if no final read has its value at any offset.
pub(super) fn count_log(key: &KeyOperations<'_>) -> LossTally {
    let mut tally = LossTally::of(key.completed(Action::Append).count());
    let Some(reads) = read_one_by_one(key).or_else(|| key.final_reads(1)) else {
        return tally;
    };
    let shown = reads.rows.iter().flat_map(|read| match offset(key, read) {
        Some(offset) => vec![(offset, returned_value(read))],
        None => elements(key, read),
    });
    let mut copies: FxHashMap<ValueId, u64> = FxHashMap::default();
    for (_, value) in shown.collect::<FxHashSet<_>>() {
        *copies.entry(value).or_default() += 1;
    }
    let appends = key.completed(Action::Append);
    for (number, append) in appends.filter(|(_, append)| append.returned < reads.first_call) {
        tally.checked += 1;
        match copies.get_mut(&append.argument) {
            Some(left @ 1..) => *left -= 1,
            _ => tally.count_missing(number, &reads, key),
        }
    }
    tally
}

/// The reads after the last update, if they went through every offset up to one that was empty.
fn read_one_by_one<'a>(key: &KeyOperations<'a>) -> Option<FinalReads<'a>> {
    let reads = key.completed(Action::Read);
    let reads: Vec<_> = reads
        .filter(|(number, _)| key.follows_updates(*number))
        .collect();

    let mut filled = FxHashSet::default();
    for (_, read) in &reads {
        if returned_value(read) != ValueId::NULL {
            filled.extend(offset(key, read));
        }
    }
    let end = (0..).find(|offset| !filled.contains(offset))?;

    // Only a read that reached the end lacks an append. One that found an earlier entry says
    // nothing about it, however late it came.
    let mut last_empty = None;
    let mut last_whole = None;
    for &(number, read) in &reads {
        if read.argument == ValueId::ABSENT {
            last_whole = Some(number);
        } else if returned_value(read) == ValueId::NULL
            && offset(key, read).is_some_and(|offset| offset <= end)
        {
            last_empty = Some(number);
        }
    }
    let last = last_empty?.max(last_whole.unwrap_or(0));
    FinalReads::ending_with(last, key, &reads)
}

fn offset(key: &KeyOperations<'_>, read: &Row) -> Option<usize> {
    usize::try_from(key.history.values().integer(read.argument)?).ok()
}

/// The elements of a whole read that any operation names, each with its offset.
fn elements(key: &KeyOperations<'_>, read: &Row) -> Vec<(usize, ValueId)> {
    let values = key.history.values();
    let list = values.get(returned_value(read));
    let all = items(&list).iter().enumerate();
    all.filter_map(|(offset, element)| Some((offset, values.find(&canonical(element))?)))
        .collect()
}
