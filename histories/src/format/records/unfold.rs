//! Records in records: an input that names operation, key and value, and an answer that says how it
//! went beside what was read.

use std::sync::Arc;

use super::part::{Named, Names, Part};
use super::record::Record;
use crate::value::Value;

/// Takes what is inside the parts of an operation to its places.
#[derive(Default)]
pub(super) struct Unfolding {
    /// Whether clients write maps; then one that was read may be a value as it is.
    writes_maps: bool,
    /// Whether one of them has the look of an answer.
    writes_answers: bool,
}

impl Unfolding {
    pub(super) fn unfold(&mut self, record: &mut Record, names: &mut Names) {
        let enough = |parts: &[Option<Named>]| parts.iter().any(Option::is_some);
        open(record, Part::F, names, in_call, enough);
        // Under this very name a map is what was written.
        if record
            .cell(Part::Value)
            .is_some_and(|cell| cell.named.rank != 1)
        {
            open(record, Part::Value, names, in_call, enough);
        }
        if let Some(Value::Map(entries)) = record.cell(Part::Value).map(|cell| &cell.value) {
            self.writes_maps = true;
            self.writes_answers |= parts(entries, names, in_answer).iter().all(Option::is_some);
        }
        let (maps, answers) = (self.writes_maps, self.writes_answers);
        open(record, Part::Output, names, in_answer, |parts| match maps {
            true => !answers && parts.iter().all(Option::is_some),
            false => parts.iter().any(Option::is_some),
        });
    }
}

/// What each name of a map means where it stands.
fn parts(
    entries: &[(Arc<str>, Value)],
    names: &mut Names,
    inside: fn(Named) -> Option<Named>,
) -> Vec<Option<Named>> {
    let parts = entries
        .iter()
        .map(|(name, _)| names.of(name).and_then(inside));
    parts.collect()
}

/// Takes a map apart if its names show that it is no value. What has no place is left out.
fn open(
    record: &mut Record,
    part: Part,
    names: &mut Names,
    inside: fn(Named) -> Option<Named>,
    is_record: impl Fn(&[Option<Named>]) -> bool,
) {
    let Some(cell) = record.cell(part) else {
        return;
    };
    let Value::Map(entries) = &cell.value else {
        return;
    };
    let parts = parts(entries, names, inside);
    if entries.is_empty() || !is_record(&parts) {
        return;
    }
    let (entries, column) = (Arc::clone(entries), cell.column);
    record.take(part);
    for ((_, value), named) in entries.iter().zip(parts) {
        if let Some(named) = named {
            record.set(named, value.clone(), column);
        }
    }
}

/// What a name means in `{"op":"put","key":"x","value":1}`.
fn in_call(named: Named) -> Option<Named> {
    let part = match named.part {
        Part::Type | Part::F => Part::F,
        Part::Key | Part::Value | Part::Old | Part::New => named.part,
        _ => return None,
    };
    Some(Named { part, ..named })
}

/// What a name means in `{"type":"ok","value":1,"error":null}`.
fn in_answer(named: Named) -> Option<Named> {
    let part = match named.part {
        Part::Type | Part::Status => Part::Status,
        Part::Value | Part::Output => Part::Output,
        Part::Error | Part::Swapped | Part::Actual => named.part,
        _ => return None,
    };
    Some(Named { part, ..named })
}
