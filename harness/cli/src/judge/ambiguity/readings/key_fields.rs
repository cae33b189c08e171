//! Tries all unread fields as a part of the key at once.
//!
//! Most such fields tell a thread or a size, and reading a long file again for each of them and of
//! their combinations would take many times as long as its check. A field is no part of the key if
//! reads keep finding values that were written only under other values of that field.

use std::collections::HashSet;
use std::sync::Arc;

use testimony_checker::Standing;
use testimony_history::account::Doubt;
use testimony_history::compact::{Action, Fate, ValueId};
use testimony_history::{CompactHistory, Contents, Entry, Part, Property, Value};

use super::reread;
use crate::files::reading::Beginning;
use crate::judge::ambiguity::alternative::BaselineVerdict;

/// How many reads are compared with the writes of the whole file.
const READS_MAX: usize = 2_000;

/// A field is ruled out by this many wrong reads, if they are at least a tenth of those compared.
/// One would keep the violation, but with few the field may still give the best explanation.
const WRONG_READS_MIN: usize = 20;

/// Removes the doubts about the key under which a violation certainly remains one.
pub(super) fn drop_refuted(baseline: &BaselineVerdict<'_>, doubts: &mut Vec<Doubt>) {
    let refuted = refuted_fields(baseline, doubts).unwrap_or_default();
    doubts.retain(|doubt| {
        added_fields(doubt).is_none_or(|added| !added.iter().any(|name| refuted.contains(name)))
    });
}

/// The unread fields that a doubt would put in front of the key.
fn added_fields(doubt: &Doubt) -> Option<&[Arc<str>]> {
    match (&doubt.otherwise, &doubt.as_read) {
        (Entry::Fields(Part::Key, ..), Some(Entry::Ignore(added))) => Some(added),
        _ => None,
    }
}

/// The fields that can be no part of the key. `None` if this shortcut does not apply.
fn refuted_fields(baseline: &BaselineVerdict<'_>, doubts: &[Doubt]) -> Option<Vec<Arc<str>>> {
    let file = baseline.file;
    if baseline.standing != Standing::Violated
        || file.property() != Property::Linearizable
        || file.model().contents() != Contents::Value
        || file.beginning == Beginning::Any
        || file.history.len() < WRONG_READS_MIN
    {
        return None;
    }

    let (doubt, added) = doubts
        .iter()
        .filter_map(|doubt| Some((doubt, added_fields(doubt)?)))
        .find(|(_, added)| added.len() > 1)?;
    let split = reread(file, std::slice::from_ref(&doubt.otherwise)).ok()?;
    let sample = SampledAccesses::take(&split.history, split.initial.as_ref(), added.len())?;

    let fields = added.iter().enumerate();
    let refuted = fields.filter(|(position, _)| sample.refutes(*position));
    Some(refuted.map(|(_, name)| Arc::clone(name)).collect())
}

/// A value that was read or written under a key of many fields.
struct Access {
    /// The values of the unread fields.
    added: Vec<Value>,
    /// The parts of the key as it was read. There are none if the file has no keys.
    key: Vec<Value>,
    value: ValueId,
}

/// The first reads of a history, and all writes of the values that they found.
struct SampledAccesses {
    reads: Vec<Access>,
    writes: Vec<Access>,
}

impl SampledAccesses {
    /// Samples a history whose keys begin with `added` unread fields. `None` if a value may come
    /// from something else than a write.
    fn take(history: &CompactHistory, initial: Option<&Value>, added: usize) -> Option<Self> {
        let initial = initial.and_then(|value| history.values().find(&value.canonical()));
        let reads: Vec<(ValueId, ValueId)> = history
            .rows()
            .iter()
            .filter(|row| row.action == Action::Read && row.fate == Fate::Completed)
            .filter(|row| row.answer != ValueId::NULL && Some(row.answer) != initial)
            .map(|row| (row.key, row.answer))
            .take(READS_MAX)
            .collect();

        let found: HashSet<ValueId> = reads.iter().map(|&(_, value)| value).collect();
        let mut writes = HashSet::new();
        for row in history.rows() {
            let written = match row.action {
                Action::Read | Action::Contains | Action::Remove => continue,
                Action::Write => row.argument,
                Action::Cas => row.replacement,
                _ => return None,
            };
            if found.contains(&written) {
                writes.insert((row.key, written));
            }
        }

        let access = |&(key, value): &(ValueId, ValueId)| {
            if key == ValueId::ABSENT {
                return None;
            }
            let Value::List(parts) = history.values().get(key) else {
                return None;
            };
            let (added, key) = parts.split_at_checked(added)?;
            Some(Access {
                added: added.to_vec(),
                key: key.to_vec(),
                value,
            })
        };
        Some(SampledAccesses {
            reads: reads.iter().map(access).collect::<Option<_>>()?,
            writes: writes.iter().map(access).collect::<Option<_>>()?,
        })
    }

    /// Whether many reads would find a value that was never written to their key, if the unread
    /// field at `position` were a part of it.
    fn refutes(&self, position: usize) -> bool {
        let mut written = HashSet::new();
        let mut written_with_field = HashSet::new();
        for write in &self.writes {
            written.insert((&write.key, write.value));
            written_with_field.insert((&write.added[position], &write.key, write.value));
        }

        // A value that no write has may be misread, and then says nothing about the key.
        let mut wrong = HashSet::new();
        let mut objects_of_keyless_file = HashSet::new();
        for read in &self.reads {
            let found = (&read.added[position], &read.key, read.value);
            if written.contains(&(&read.key, read.value)) && !written_with_field.contains(&found) {
                wrong.insert(found);
                if read.key.is_empty() {
                    objects_of_keyless_file.insert(&read.added[position]);
                }
            }
        }

        // If the field is the whole key, each object may have started with one of these values.
        let unexplained = wrong.len() - objects_of_keyless_file.len();
        unexplained >= WRONG_READS_MIN && 10 * unexplained >= self.reads.len()
    }
}
