//! The lost writes of registers and maps. A write that is lost and then overwritten leaves no trace
//! in the final reads; it shows as stale reads, or as [missing after a restart](super::restart).

use rustc_hash::FxHashSet;
use testimony_core::compact::{Action, Fate, Row, ValueId};
use testimony_core::{Position, Value};

use super::key::{FinalReads, KeyOperations, LossTally, returned_value};
use crate::spec::values::canonical;

/// The most appends to one key that are checked for loss, because each takes a search of the whole
/// final text.
const APPENDS_MAX: u64 = 10_000;

pub(super) fn count(key: &KeyOperations<'_>) -> LossTally {
    let is_text = |(_, row): (u32, &Row)| matches!(row.action, Action::Append | Action::Read);
    if key.rows().all(is_text) {
        count_appends(key)
    } else {
        count_writes(key)
    }
}

/// A text that is only appended to has lost a piece that no final read contains.
fn count_appends(key: &KeyOperations<'_>) -> LossTally {
    let mut tally = LossTally::of(key.completed(Action::Append).count());
    if tally.acknowledged > APPENDS_MAX {
        return tally;
    }
    let Some(reads) = final_reads(key) else {
        return tally;
    };
    let text = |id| match key.history.values().get(id) {
        Value::Str(text) => Some(text),
        Value::Null => Some("".into()),
        _ => None,
    };
    let shown: Option<Vec<_>> = reads
        .rows
        .iter()
        .map(|read| text(returned_value(read)))
        .collect();
    let appends = key.completed(Action::Append);
    for (number, append) in appends.filter(|(_, row)| row.returned < reads.first_call) {
        if let (Some(shown), Some(piece)) = (&shown, text(append.argument)) {
            tally.checked += 1;
            if !shown.iter().any(|whole| whole.contains(&*piece)) {
                tally.count_missing(number, &reads, key);
            }
        }
    }
    tally
}

fn final_reads<'a>(key: &KeyOperations<'a>) -> Option<FinalReads<'a>> {
    key.final_reads(if key.setting.has_final_reads { 1 } else { 2 })
}

/// Counts the acknowledged writes that one register has lost: every final read returned a value
/// from before them.
fn count_writes(key: &KeyOperations<'_>) -> LossTally {
    let acknowledged = || {
        key.rows()
            .filter(|(_, row)| is_acknowledged_write(key, row))
    };
    let mut tally = LossTally::of(acknowledged().count());
    let Some(reads) = final_reads(key) else {
        return tally;
    };
    let Some(final_writes) = FinalWrites::seen_by(&reads, key) else {
        return tally;
    };

    for (number, write) in acknowledged().filter(|(_, row)| row.returned < reads.first_call) {
        tally.checked += 1;
        if final_writes.include_or_may_follow(write, key.history.index(number as usize)) {
            continue;
        }
        if final_writes.unknown_count > 0 {
            // A write of unknown outcome may have taken effect late, and overwritten this one.
            tally.excused += 1;
            tally.unknown = final_writes.unknown_count;
        } else {
            tally.count_missing(number, &reads, key);
        }
    }
    tally
}

/// The writes whose values the final reads of a register returned.
struct FinalWrites {
    /// When the last completed one returned.
    last_return: Option<Position>,
    /// The index of the last event at which a client stopped waiting for one of unknown outcome.
    last_timeout: Option<u64>,
    unknown_count: u64,
}

impl FinalWrites {
    /// Finds the writes behind `reads`. Returns `None` if a value cannot be traced to its source.
    fn seen_by(reads: &FinalReads<'_>, key: &KeyOperations<'_>) -> Option<Self> {
        if has_computed_values(key) {
            return None;
        }
        let final_values: FxHashSet<ValueId> =
            reads.rows.iter().map(|read| returned_value(read)).collect();
        let writes = writes_explaining(key, &final_values)?;
        let (completed, unknown): (Vec<(u32, &Row)>, Vec<_>) =
            writes.into_iter().partition(|(_, row)| row.fate.happened());
        Some(FinalWrites {
            last_return: completed.iter().map(|(_, row)| row.returned).max(),
            last_timeout: last_timeout_index(key, &unknown),
            unknown_count: unknown.len() as u64,
        })
    }

    /// Whether `write`, called at the event `call_index`, is one of these or may precede one.
    fn include_or_may_follow(&self, write: &Row, call_index: u64) -> bool {
        // A final value proves that its write of unknown outcome took effect. So that write counts
        // like a completed one for as long as its client waited for it.
        self.last_return
            .is_some_and(|returned| returned >= write.called)
            || self
                .last_timeout
                .is_some_and(|timeout| timeout > call_index)
    }
}

/// Lists the writes of these `values`, with their numbers. Returns `None` if a value was neither
/// written nor the initial one, since it then says nothing about losses.
fn writes_explaining<'a>(
    key: &KeyOperations<'a>,
    values: &FxHashSet<ValueId>,
) -> Option<Vec<(u32, &'a Row)>> {
    let mut explained: FxHashSet<ValueId> = initial_value(key).into_iter().collect();
    let mut writes = Vec::new();
    for (number, row) in key.rows() {
        if let Some(value) = written_value(key, row)
            && values.contains(&value)
        {
            explained.insert(value);
            writes.push((number, row));
        }
    }
    values.is_subset(&explained).then_some(writes)
}

/// Whether appends or adds make values that no argument names, so that no write can be matched to
/// a read.
pub(super) fn has_computed_values(key: &KeyOperations<'_>) -> bool {
    key.rows()
        .any(|(_, row)| matches!(row.action, Action::Append | Action::Add))
}

/// The register's initial value, if the history has an id for it.
pub(super) fn initial_value(key: &KeyOperations<'_>) -> Option<ValueId> {
    let initial = canonical(key.setting.initial.unwrap_or(&Value::Null));
    key.history.values().find(&initial)
}

/// Whether an operation is known to have set the register's value.
pub(super) fn is_acknowledged_write(key: &KeyOperations<'_>, row: &Row) -> bool {
    row.fate.happened() && written_value(key, row).is_some()
}

/// Returns the index of the last event at which a client stopped waiting for one of these writes,
/// or `u64::MAX` if one never did. Writes of null do not count, since lost data looks the same.
fn last_timeout_index(key: &KeyOperations<'_>, unknown_writes: &[(u32, &Row)]) -> Option<u64> {
    unknown_writes
        .iter()
        .filter(|(_, row)| written_value(key, row) != Some(ValueId::NULL))
        .map(|(number, _)| key.history.operation(*number as usize).end)
        .map(|end| end.map_or(u64::MAX, |end| end.index))
        .max()
}

/// The value that an operation leaves, if it changes any.
pub(super) fn written_value(key: &KeyOperations<'_>, row: &Row) -> Option<ValueId> {
    match row.action {
        Action::Write if row.argument == ValueId::ABSENT => Some(ValueId::NULL),
        Action::Write => Some(row.argument),
        Action::Cas if row.fate != Fate::NotSwapped => Some(row.replacement),
        _ => key.removes(row).then_some(ValueId::NULL),
    }
}
