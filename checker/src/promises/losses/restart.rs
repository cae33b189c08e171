//! The writes of registers that were missing after a restart, and that no final read can show. They
//! need not be lost: a node that answers before it has loaded its data gives the same history.
//!
//! A node that lags after its restart gives old values too. So a write counts only if no answer
//! shows it again, nor any write to any key that was called after it returned, and if two clients
//! have read the values from before.

use std::ops::Range;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::compact::{Action, Fate, NEVER, Row, ValueId};
use testimony_core::{CompactHistory, Contents, Position};

use super::key::{KeyOperations, LossTally, Setting, returned_value};
use super::registers::{has_computed_values, initial_value, is_acknowledged_write, written_value};
use super::{Losses, Updates, by_key};
use crate::promises::timed::{call_time, return_time};

/// What later answers show about one key: the writes that survived the kill, and the old reads.
#[derive(Default)]
struct RestartEvidence {
    /// The latest call and the latest return of a write whose value was seen again.
    last_call: Option<Position>,
    last_return: Option<Position>,
    /// The reads that returned a value from before the kill, made after the kill and before any
    /// fault that could make them stale.
    old_reads: Vec<u32>,
}

/// Counts the register writes that a kill and restart may have lost, if there are any. O(n).
///
/// `fault_free_time` starts at the kill. Reads after its end prove no loss, because another fault
/// may have made them stale.
pub fn lost_in_restart(
    history: &CompactHistory,
    test_setup: Setting<'_>,
    fault_free_time: &Range<u64>,
) -> Option<Losses> {
    if !has_one_register_per_key(history) {
        return None;
    }
    let kill_time = fault_free_time.start;

    // For each key, find the writes that survived the kill, and the reads of old values. A key
    // has no such evidence if its values cannot be traced to writes.
    let keys = by_key(history, test_setup);
    let evidence_by_key: Vec<_> = keys
        .iter()
        .map(|key| RestartEvidence::find(key, fault_free_time))
        .collect();

    // A restart loses the latest writes of the whole store, so one cutoff serves all keys: a
    // write does not count as lost if a later write to any key survived.
    let newest_survivor = last_surviving_call(&evidence_by_key);

    // Count the missing writes, and note which clients read an older value in their place.
    let mut total = LossTally::default();
    let mut clients_with_old_reads = FxHashSet::default();
    for (key, evidence) in keys.iter().zip(&evidence_by_key) {
        let tally = count_missing_writes(key, evidence.as_ref(), kill_time, newest_survivor);
        if tally.lost > 0
            && let Some(evidence) = evidence
        {
            for &read in &evidence.old_reads {
                clients_with_old_reads.insert(history.process(read as usize));
            }
        }
        total = total.and(tally);
    }

    // Require two clients, because one may just have asked a node that lags after its restart.
    if clients_with_old_reads.len() < 2 {
        return None;
    }
    Some(Losses::of(history, Updates::Writes, total))
}

/// Whether each key of the history is an independent register of a built-in model.
fn has_one_register_per_key(history: &CompactHistory) -> bool {
    let model = history.model();
    model.contents() == Contents::Value && !model.spans_keys() && !model.needs_program()
}

/// When the newest surviving write to any key was called.
fn last_surviving_call(survivors_by_key: &[Option<RestartEvidence>]) -> Option<Position> {
    survivors_by_key
        .iter()
        .flatten()
        .filter_map(|survivors| survivors.last_call)
        .max()
}

/// Counts the acknowledged writes to one key, and those that were missing after the kill.
/// `newest_survivor` is the latest call of a write, to any key, whose value outlived the kill.
fn count_missing_writes(
    key: &KeyOperations<'_>,
    survivors: Option<&RestartEvidence>,
    kill_time: u64,
    newest_survivor: Option<Position>,
) -> LossTally {
    let mut tally = LossTally::default();
    for (number, write) in key.rows() {
        if !is_acknowledged_write(key, write) {
            continue;
        }
        tally.acknowledged += 1;
        let Some(read) = survivors.and_then(|survivors| survivors.read_that_misses(write)) else {
            continue;
        };

        // If a later write to any key survived, the read may just come from a node that lags.
        let is_newer_than_survivors = newest_survivor.is_none_or(|called| called < write.returned);
        let is_before_kill =
            return_time(key.history, number as usize).is_some_and(|end| end < kill_time);
        if is_before_kill && is_newer_than_survivors {
            tally.checked += 1;
            tally.lost += 1;
            tally.example.get_or_insert([number, read]);
        }
    }
    tally
}

impl RestartEvidence {
    /// Finds the writes to a key that survived the kill at the start of `fault_free_time`, and the
    /// reads that returned old values. Returns `None` if values cannot be traced to writes.
    fn find(key: &KeyOperations<'_>, fault_free_time: &Range<u64>) -> Option<Self> {
        if has_computed_values(key) {
            return None;
        }
        let kill_time = fault_free_time.start;
        let seen_after_kill = values_seen_since(key, kill_time);

        // A write from before the kill has survived if its value was seen afterwards.
        let mut survivors = RestartEvidence::default();
        let mut values = ValuesAroundKill::default();
        values.old.extend(initial_value(key));
        for (number, row) in key.rows() {
            let Some(value) = written_value(key, row) else {
                continue;
            };
            if is_called_since(key.history, number, kill_time) {
                values.first_new_writes.entry(value).or_insert(row.called);
            } else if seen_after_kill.contains(&value) {
                values.old.insert(value);
                survivors.add_write(row);
            }
        }

        survivors.old_reads = values.old_reads_during(key, fault_free_time);
        Some(survivors)
    }

    /// The first read of an old value, unless a survivor is `write` or may have overwritten it.
    fn read_that_misses(&self, write: &Row) -> Option<u32> {
        if self
            .last_return
            .is_some_and(|returned| returned >= write.called)
        {
            return None;
        }
        self.old_reads.first().copied()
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

/// The values of one key before and after a kill.
#[derive(Default)]
struct ValuesAroundKill {
    /// The initial value, and those of the writes that survived.
    old: FxHashSet<ValueId>,
    /// For each value, when its first write after the kill was called.
    first_new_writes: FxHashMap<ValueId, Position>,
}

impl ValuesAroundKill {
    /// Lists the reads within `period` that returned a value from before the kill.
    fn old_reads_during(&self, key: &KeyOperations<'_>, period: &Range<u64>) -> Vec<u32> {
        let mut old_reads = Vec::new();
        for (number, read) in key.completed(Action::Read) {
            let is_in_period = is_called_since(key.history, number, period.start)
                && return_time(key.history, number as usize).is_none_or(|end| end < period.end);
            if is_in_period && self.is_certainly_old(read) {
                old_reads.push(number);
            }
        }
        old_reads
    }

    /// Whether `read` returned an old value that no new write can have made again.
    fn is_certainly_old(&self, read: &Row) -> bool {
        let value = returned_value(read);
        let rewritten_at = self.first_new_writes.get(&value);
        self.old.contains(&value) && rewritten_at.is_none_or(|&called| called > read.returned)
    }
}

/// Collects the values found by the operations that were called at `time` or later.
fn values_seen_since(key: &KeyOperations<'_>, time: u64) -> FxHashSet<ValueId> {
    key.rows()
        .filter(|&(number, _)| is_called_since(key.history, number, time))
        .filter_map(|(_, row)| observed_value(row))
        .collect()
}

/// Whether an operation is known to have been called at `time` or later.
fn is_called_since(history: &CompactHistory, number: u32, time: u64) -> bool {
    call_time(history, number as usize).is_some_and(|called| called >= time)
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
