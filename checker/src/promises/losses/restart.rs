//! The writes of registers that a restart has lost, although later writes hide that from the final
//! reads.
//!
//! A node that lags after its restart gives old values too. So a write counts only if no answer
//! shows it again, nor any write to any key that was called after it returned, and if two clients
//! have read the values from before.

use std::ops::Range;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_history::compact::{Action, Fate, NEVER, Row, ValueId};
use testimony_history::{CompactHistory, Contents, Position, Value};

use super::key::{KeyOperations, LossTally, Setting, returned};
use super::registers::written;
use super::{Losses, Updates, by_key};
use crate::spec::values::canonical;

/// The writes to one key that survived the kill, according to later answers.
#[derive(Default)]
struct Survivors {
    /// The latest call and the latest return of a write whose value was seen again.
    called: Option<Position>,
    returned: Option<Position>,
    /// The reads in the calm time that returned a value from before the kill.
    old_reads: Vec<u32>,
}

/// The losses, if there are any. `calm` has the times of the history from the kill until a fault
/// begins that can make a read stale. O(n).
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
    let survivors = Vec::from_iter(keys.iter().map(|key| Survivors::of(key, calm)));
    let latest = survivors.iter().flatten().filter_map(|it| it.called).max();
    let (mut sum, mut readers) = (LossTally::default(), FxHashSet::default());
    for (key, survivors) in keys.iter().zip(&survivors) {
        let writes = key
            .rows()
            .filter(|it| it.1.fate.happened() && written(key, it.1).is_some());
        let mut tally = LossTally::default();
        for (number, write) in writes {
            tally.acknowledged += 1;
            let Some((it, &read)) = survivors
                .as_ref()
                .and_then(|it| Some((it, it.old_reads.first()?)))
            else {
                continue;
            };
            let is_before = history
                .times(number as usize)
                .1
                .is_some_and(|end| end < calm.start);
            if is_before && it.returned < Some(write.called) && latest < Some(write.returned) {
                tally.lost += 1;
                tally.example.get_or_insert([number, read]);
            }
        }
        let reads = survivors
            .iter()
            .filter(|_| tally.lost > 0)
            .flat_map(|it| &it.old_reads);
        readers.extend(reads.map(|it| history.process(*it as usize)));
        tally.checked = tally.lost;
        sum = sum.and(tally);
    }
    (readers.len() >= 2).then(|| Losses::of(history, Updates::Writes, sum))
}

impl Survivors {
    /// `None` if the key has values that no argument names.
    fn of(key: &KeyOperations<'_>, calm: &Range<u64>) -> Option<Self> {
        if key
            .rows()
            .any(|(_, row)| matches!(row.action, Action::Append | Action::Add))
        {
            return None;
        }
        let times = |number: u32| key.history.times(number as usize);
        let is_after = |it: &(u32, &Row)| times(it.0).0 >= Some(calm.start);
        let seen = key
            .rows()
            .filter(is_after)
            .filter_map(|(_, row)| shown(row));
        let seen = FxHashSet::from_iter(seen);
        let initial = canonical(key.setting.initial.unwrap_or(&Value::Null));
        let mut old = FxHashSet::from_iter(key.history.values().find(&initial));
        let (mut survivors, mut made_again) = (Survivors::default(), FxHashMap::default());
        for it @ (_, row) in key.rows() {
            match written(key, row) {
                Some(value) if is_after(&it) => drop(made_again.entry(value).or_insert(row.called)),
                Some(value) if seen.contains(&value) => {
                    old.insert(value);
                    let end = if row.fate.happened() {
                        row.returned
                    } else {
                        NEVER
                    };
                    survivors.called = survivors.called.max(Some(row.called));
                    survivors.returned = survivors.returned.max(Some(end));
                }
                _ => {}
            }
        }
        let is_old = |(number, read): &(u32, &Row)| {
            let value = returned(read);
            let is_new = made_again
                .get(&value)
                .is_some_and(|it| *it <= read.returned);
            old.contains(&value) && !is_new && times(*number).1 < Some(calm.end)
        };
        let reads = key.completed(Action::Read).filter(is_after).filter(is_old);
        survivors.old_reads = reads.map(|it| it.0).collect();
        Some(survivors)
    }
}

/// The value that an operation has found, if it tells.
fn shown(row: &Row) -> Option<ValueId> {
    match (row.action, row.fate) {
        (Action::Read, Fate::Completed) => Some(returned(row)),
        (Action::Cas, Fate::Swapped) => Some(row.argument),
        (Action::Cas, Fate::NotSwapped) => Some(row.answer).filter(|it| *it != ValueId::ABSENT),
        _ => None,
    }
}
