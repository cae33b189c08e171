//! The writes of registers that were missing after a restart, and that no final read can show. They
//! need not be lost: a node that answers before it has loaded its data gives the same history.
//!
//! A node that lags after its restart gives old values too. So a write counts only if no answer
//! shows it again, nor any write to any key that was called after it returned, and if two clients
//! have read the values from before.

use std::ops::Range;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::compact::{Action, Fate, NEVER, Row, ValueId};
use testimony_core::{CompactHistory, Contents, Position, Value};

use super::key::{KeyOperations, LossTally, Setting, returned_value};
use super::registers::written_value;
use super::{Losses, Updates, by_key};
use crate::promises::timed::{call_time, return_time};
use crate::spec::values::canonical;

/// The writes to one key that survived the kill, according to later answers.
#[derive(Default)]
struct Survivors {
    /// The latest call and the latest return of a write whose value was seen again.
    last_call: Option<Position>,
    last_return: Option<Position>,
    /// The reads that returned a value from before the kill, made after the kill and before any
    /// fault that could make them stale.
    old_reads: Vec<u32>,
}

/// The writes that a restart may have lost, if there are any. `calm` is the time from the kill
/// until a fault begins that can make a read stale. O(n).
///
/// A write from before the kill is a survivor if an answer after the kill shows its value. The
/// writes that count as lost are newer than all survivors, on keys where a read then returned an
/// old value.
pub fn lost_in_restart(
    history: &CompactHistory,
    setting: Setting<'_>,
    calm: &Range<u64>,
) -> Option<Losses> {
    let model = history.model();
    if model.contents() != Contents::Value || model.spans_keys() || model.needs_program() {
        return None;
    }

    let keys = by_key(history, setting);
    let survivors: Vec<_> = keys.iter().map(|key| Survivors::find(key, calm)).collect();
    let last_surviving_call = survivors
        .iter()
        .flatten()
        .filter_map(|of_key| of_key.last_call)
        .max();

    let mut sum = LossTally::default();
    let mut old_readers = FxHashSet::default();
    for (key, survivors) in keys.iter().zip(&survivors) {
        let mut tally =
            count_missing_writes(key, survivors.as_ref(), calm.start, last_surviving_call);

        if tally.lost > 0
            && let Some(survivors) = survivors
        {
            let reads = survivors.old_reads.iter();
            old_readers.extend(reads.map(|&read| history.process(read as usize)));
        }
        tally.checked = tally.lost;
        sum = sum.and(tally);
    }

    // One client may just have asked a node that lags after its restart.
    if old_readers.len() < 2 {
        return None;
    }
    Some(Losses::of(history, Updates::Writes, sum))
}

/// Counts the acknowledged writes to one key, and those that were missing after the kill. A
/// survivor is a write whose value was seen after the kill, and `last_surviving_call` is the latest
/// call of one on any key.
fn count_missing_writes(
    key: &KeyOperations<'_>,
    survivors: Option<&Survivors>,
    kill_time: u64,
    last_surviving_call: Option<Position>,
) -> LossTally {
    let history = key.history;
    let writes = key
        .rows()
        .filter(|(_, row)| row.fate.happened() && written_value(key, row).is_some());
    let mut tally = LossTally::default();
    for (number, write) in writes {
        tally.acknowledged += 1;
        let Some(survivors) = survivors else {
            continue;
        };
        let Some(&read) = survivors.old_reads.first() else {
            continue;
        };

        // A write before the kill is missing if no survivor can have overwritten it, and no
        // later write to any key has survived.
        let is_before_kill =
            return_time(history, number as usize).is_some_and(|end| end < kill_time);
        let may_be_overwritten = survivors
            .last_return
            .is_some_and(|returned| returned >= write.called);
        let has_later_survivor = last_surviving_call.is_some_and(|called| called >= write.returned);
        if is_before_kill && !may_be_overwritten && !has_later_survivor {
            tally.lost += 1;
            tally.example.get_or_insert([number, read]);
        }
    }
    tally
}

impl Survivors {
    /// Finds the writes to a key that survived the kill at the start of `fault_free_time`, and the
    /// reads during `fault_free_time` that returned a value from before the kill. `None` if appends
    /// or adds give the key values that no argument names.
    fn find(key: &KeyOperations<'_>, fault_free_time: &Range<u64>) -> Option<Self> {
        if key
            .rows()
            .any(|(_, row)| matches!(row.action, Action::Append | Action::Add))
        {
            return None;
        }

        // The values that answers have shown since the kill.
        let is_after_kill = |&(number, _): &(u32, &Row)| {
            call_time(key.history, number as usize)
                .is_some_and(|called| called >= fault_free_time.start)
        };
        let seen_after_kill: FxHashSet<ValueId> = key
            .rows()
            .filter(is_after_kill)
            .filter_map(|(_, row)| observed_value(row))
            .collect();

        // A write from before the kill has survived if its value is among them.
        let initial = canonical(key.setting.initial.unwrap_or(&Value::Null));
        let mut old_values: FxHashSet<ValueId> =
            key.history.values().find(&initial).into_iter().collect();
        let mut survivors = Survivors::default();
        let mut first_new_writes = FxHashMap::default();
        for (number, row) in key.rows() {
            let Some(value) = written_value(key, row) else {
                continue;
            };
            if is_after_kill(&(number, row)) {
                first_new_writes.entry(value).or_insert(row.called);
            } else if seen_after_kill.contains(&value) {
                old_values.insert(value);
                survivors.add_write(row);
            }
        }

        // A read of an old value says nothing if a new write may have made that value again.
        for (number, read) in key.completed(Action::Read).filter(is_after_kill) {
            let value = returned_value(read);
            let may_be_new = first_new_writes
                .get(&value)
                .is_some_and(|called| *called <= read.returned);
            let is_too_late = return_time(key.history, number as usize)
                .is_some_and(|end| end >= fault_free_time.end);
            if old_values.contains(&value) && !may_be_new && !is_too_late {
                survivors.old_reads.push(number);
            }
        }
        Some(survivors)
    }

    /// Counts a write as a survivor. One of unknown outcome is taken never to have returned.
    fn add_write(&mut self, write: &Row) {
        let end = if write.fate.happened() {
            write.returned
        } else {
            NEVER
        };
        self.last_call = self.last_call.max(Some(write.called));
        self.last_return = self.last_return.max(Some(end));
    }
}

/// The value that an operation has found, if it tells.
fn observed_value(row: &Row) -> Option<ValueId> {
    match (row.action, row.fate) {
        (Action::Read, Fate::Completed) => Some(returned_value(row)),
        (Action::Cas, Fate::Swapped) => Some(row.argument),
        (Action::Cas, Fate::NotSwapped) => {
            Some(row.answer).filter(|found| *found != ValueId::ABSENT)
        }
        _ => None,
    }
}
