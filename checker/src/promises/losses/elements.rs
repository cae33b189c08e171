//! The lost elements of sets and logs.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::compact::{Action, Fate, Row, ValueId};

use super::key::{FinalReads, KeyOperations, LossTally, returned_value};
use crate::spec::values::{canonical, items};

/// Counts the lost adds of one set. An add is lost if no final read has its element, and no remove
/// can have come after it. It is excused if only a remove of unknown outcome can have.
pub(super) fn count_set(key: &KeyOperations<'_>) -> LossTally {
    let mut tally = LossTally::of(key.completed(Action::Add).count());
    let Some(reads) = key.final_reads(1) else {
        return tally;
    };
    let final_elements: FxHashSet<ValueId> = reads
        .rows
        .iter()
        .flat_map(|read| elements(key, read))
        .map(|(_, element)| element)
        .collect();

    // By element: the last return of a completed remove, and how many removes have no outcome.
    let mut last_removes = FxHashMap::default();
    let mut unknown_removes = FxHashMap::default();
    for (_, row) in key.rows().filter(|(_, row)| key.removes(row)) {
        if row.fate == Fate::Unknown {
            *unknown_removes.entry(row.argument).or_insert(0) += 1;
        } else {
            let last = last_removes.entry(row.argument).or_insert(0);
            *last = row.returned.max(*last);
        }
    }

    // The final reads have to show only the adds that had returned before them.
    let adds = key.completed(Action::Add);
    for (number, add) in adds.filter(|(_, add)| add.returned < reads.first_call) {
        tally.checked += 1;
        let may_be_removed = last_removes
            .get(&add.argument)
            .is_some_and(|&remove_returned| remove_returned >= add.called);
        if may_be_removed || final_elements.contains(&add.argument) {
            continue;
        }
        match unknown_removes.get_mut(&add.argument) {
            Some(removes) => {
                tally.excused += 1;
                // These removes count once, however many adds they excuse.
                tally.unknown += std::mem::take(removes);
            }
            None => tally.count_missing(number, &reads),
        }
    }
    tally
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
            _ => tally.count_missing(number, &reads),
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
    let empty = reads
        .iter()
        .filter(|(_, read)| returned_value(read) == ValueId::NULL);
    let end = empty.filter_map(|(_, read)| offset(key, read)).min()?;
    let offsets: FxHashSet<usize> = reads
        .iter()
        .filter_map(|(_, read)| offset(key, read))
        .collect();
    let is_whole = (0..end).all(|offset| offsets.contains(&offset));
    if !is_whole {
        return None;
    }
    FinalReads::of(key, &reads)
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
