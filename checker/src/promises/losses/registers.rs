//! The lost writes of registers and maps. A write that is lost and then overwritten leaves no trace
//! in the final reads; it shows as stale reads, or as [missing after a restart](super::restart).

use rustc_hash::FxHashSet;
use testimony_core::Value;
use testimony_core::compact::{Action, Fate, Row, ValueId};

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
                tally.count_missing(number, &reads);
            }
        }
    }
    tally
}

fn final_reads<'a>(key: &KeyOperations<'a>) -> Option<FinalReads<'a>> {
    key.final_reads(if key.setting.has_final_reads { 1 } else { 2 })
}

/// Counts the lost writes of one register. A write is lost if every final read returns a value from
/// before it. It is only excused if a write of unknown outcome has a final value, since that may
/// have taken effect late and overwritten it.
fn count_writes(key: &KeyOperations<'_>) -> LossTally {
    let writes = || {
        key.rows()
            .filter(|(_, row)| written_value(key, row).is_some())
    };
    let acknowledged = || writes().filter(|(_, row)| row.fate.happened());
    let mut tally = LossTally::of(acknowledged().count());
    let Some(reads) = final_reads(key) else {
        return tally;
    };

    // Appends and adds make values that no argument names, so no write can be matched to a read.
    if key
        .rows()
        .any(|(_, row)| matches!(row.action, Action::Append | Action::Add))
    {
        return tally;
    }

    // Find the writes behind the final values. A value that neither they nor the initial value
    // explain says nothing about losses.
    let final_values: FxHashSet<ValueId> =
        reads.rows.iter().map(|read| returned_value(read)).collect();
    let final_writes: Vec<(u32, &Row)> = writes()
        .filter(|(_, row)| {
            written_value(key, row).is_some_and(|value| final_values.contains(&value))
        })
        .collect();
    let initial = canonical(key.setting.initial.unwrap_or(&Value::Null));
    let written_values = final_writes
        .iter()
        .filter_map(|(_, row)| written_value(key, row));
    let explained: FxHashSet<ValueId> = written_values
        .chain(key.history.values().find(&initial))
        .collect();
    if !final_values.is_subset(&explained) {
        return tally;
    }

    let (completed_final, unknown_final): (Vec<(u32, &Row)>, Vec<_>) = final_writes
        .into_iter()
        .partition(|(_, row)| row.fate.happened());
    let last_final_return = completed_final.iter().map(|(_, row)| row.returned).max();

    // A final value proves that its write of unknown outcome took effect. So that write counts like
    // a completed one for as long as its client waited for it.
    let last_timeout = last_timeout_index(key, &unknown_final);

    for (number, write) in acknowledged().filter(|(_, row)| row.returned < reads.first_call) {
        tally.checked += 1;
        let call_index = key.history.index(number as usize);
        let is_final_or_overwritten = last_final_return
            .is_some_and(|returned| returned >= write.called)
            || last_timeout.is_some_and(|timeout| timeout > call_index);
        if is_final_or_overwritten {
            continue;
        }
        if unknown_final.is_empty() {
            tally.count_missing(number, &reads);
        } else {
            tally.excused += 1;
            tally.unknown = unknown_final.len() as u64;
        }
    }
    tally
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
