//! Gives scanned columns their first values, their absences and the writers that an excerpt lacks.
//!
//! The scanner adds each step as if all keys started empty. This does on its numbers what
//! [`beginning`](super::beginning) and [`rows`](super::rows) do on values, in a fraction of their
//! memory. It knows the usual cases only, and leaves all others and all mistakes to those two.

use super::beginning::{KeySpellings, RecordedAt, texts, unused_names};
use super::builder::ColumnBuilder;
use super::operations::note_origins;
use crate::compact::absences::PendingAbsence;
use crate::compact::origins::Origins;
use crate::compact::transactions::{NONE, Span, Step, Transactions};
use crate::compact::{Fate, NEVER, ValueId};
use crate::events::place::index32;
use crate::events::recording::Header;
use crate::models::micro::{FirstValues, Verb};
use crate::operations::history::Origin;
use crate::value::Value;

/// Finishes the columns of the fast scanner, which took every read of null for a read of the key's
/// initial state. Deletes, stated first values and excerpts make that wrong, so this corrects the
/// steps. Returns `None` if the history needs the general reader.
#[doc(hidden)]
pub fn finish(mut builder: ColumnBuilder, header: &Header) -> Option<Transactions> {
    let history = &builder.history;

    // By key: whether a read of null may have another cause than an empty start.
    let mut null_needs_cause = vec![false; history.keys.len()];
    for step in &history.steps {
        let is_delete =
            !step.reads() && history.versions[step.version as usize].value == ValueId::NULL;
        if is_delete {
            null_needs_cause[step.key()] = true;
        }
    }
    let has_deletes = null_needs_cause.contains(&true);
    if !has_deletes && !header.starts_by_key() {
        return builder.finish(&FirstValues::new()).ok();
    }

    let mut first_values = stated(&builder, header)?;
    first_values.retain(|_, value| *value != Value::Null);

    // For each key, the version that the scanner created for the key's stated initial value.
    let mut first_versions = vec![NONE; history.keys.len()];
    for (name, value) in &first_values {
        if matches!(value, Value::List(_)) {
            return None;
        }
        let Some(key) = builder.known_key(name) else {
            continue;
        };
        if history.keys[key as usize].is_list {
            return None;
        }
        let version = history
            .values
            .find(value)
            .and_then(|value| builder.find(key, value));
        first_versions[key as usize] = version.unwrap_or(NONE);
        null_needs_cause[key as usize] = true;
    }

    // A delete from before an excerpt could explain any read of null.
    let drops_null_reads = header.is_excerpt() && has_deletes;
    builder.absent = restate_reads(
        &mut builder.history,
        &first_versions,
        &null_needs_cause,
        drops_null_reads,
    )?;
    if header.is_excerpt() {
        add_earlier_writers(&mut builder.history)?;

        // Each earlier writer has put one step in front of the recorded ones.
        let moved = builder.history.stand_ins;
        for read in &mut builder.absent {
            read.step += moved;
        }
    }

    builder.finish(&first_values).ok()
}

/// The first values of the header, with their keys spelt as the history does.
fn stated(builder: &ColumnBuilder, header: &Header) -> Option<FirstValues> {
    let history = &builder.history;
    let stated = header.first_values().ok()?;
    let names = || (0..history.keys.len()).map(|key| history.name(key));
    let is_plain = |name: &Value| matches!(name, Value::Str(text) if !text.starts_with(':'));
    let is_number = |name: &Value| matches!(name, Value::Int(_));
    let all = |is: &dyn Fn(&Value) -> bool| stated.keys().all(is) && names().all(|name| is(&name));
    if stated.is_empty() || all(&is_plain) || all(&is_number) {
        return Some(stated);
    }
    let mut spellings = KeySpellings::default();
    names().for_each(|name| spellings.add(&name));
    // If two keys share a spelling, the one called first wins. That order is lost here, so give up.
    let is_alone = |name: Value| texts(&name).all(|text| spellings.of(text) == name);
    let respelt = stated
        .into_iter()
        .map(|(key, value)| (spellings.of(key), value));
    names().all(is_alone).then(|| respelt.collect())
}

/// Corrects the scanned reads, and puts the steps in the order of their transactions. The scanner
/// gave a key's first value a version of its own, which is in `first_versions`, and gave reads of
/// null the initial version.
///
/// Reads of a first value now get the initial version. Reads of null are dropped with
/// `drops_null_reads`, and otherwise returned if `null_needs_cause` marks their key. `None` leaves
/// the history to the general reader, as when a first value is written again.
fn restate_reads(
    history: &mut Transactions,
    first_versions: &[u32],
    null_needs_cause: &[bool],
    drops_null_reads: bool,
) -> Option<Vec<PendingAbsence>> {
    let mut steps = Vec::with_capacity(history.steps.len());
    let mut absent = Vec::new();
    for transaction in history.numbers() {
        let first_step = steps.len();
        for mut step in history.steps(transaction).iter().copied() {
            let key = history.keys[step.key()];
            if step.version == first_versions[step.key()] {
                if !step.reads() {
                    return None;
                }
                step.version = key.initial;
            } else if step.version == key.initial && drops_null_reads {
                // A read of an empty list must be kept, but here it looks like a read of null. So
                // give up.
                if key.is_list {
                    return None;
                }
                continue;
            } else if step.version == key.initial && null_needs_cause[step.key()] {
                absent.push(PendingAbsence {
                    step: steps.len(),
                    predicate: NONE,
                });
            }
            steps.push(step);
        }

        let span = &mut history.spans[transaction as usize];
        span.first_step = index32(first_step);
        span.steps = index32(steps.len() - first_step);
    }

    history.steps = steps;
    Some(absent)
}

/// Completes an excerpt: each version that is read and never written gets a writer of unknown
/// outcome in front of the recorded transactions. Its line is 0, since it is not in the file.
/// `None` leaves the history to the general reader.
fn add_earlier_writers(history: &mut Transactions) -> Option<()> {
    let writes = earlier_writes(history)?;
    let count = index32(writes.len());

    // Origins can only be appended, so they are built anew with the earlier writers first.
    let first = history.origins.of_call(0);
    let recorded = history.numbers().map(|number| {
        let number = number as usize;
        let process = history.processes[history.spans[number].session as usize];
        RecordedAt {
            process,
            call: history.origins.of_call(number),
            end: history.origins.of_end(number),
        }
    });
    let mut origins = Origins::default();
    let mut processes = Vec::new();
    for (number, (process, index)) in (0..count).zip(unused_names(&mut recorded.clone())) {
        let call = Origin {
            index,
            line: 0,
            ..first
        };
        note_origins(&mut origins, number, call, None);
        processes.push(process);
    }
    for (number, RecordedAt { call, end, .. }) in (count..).zip(recorded) {
        note_origins(&mut origins, number, call, end);
    }

    // Each earlier writer has one session and one step, which move the recorded ones up.
    let called = history.spans[0].called;
    for span in &mut history.spans {
        span.session += count;
        span.first_step += count;
    }
    let spans = (0..count).map(|number| Span {
        called,
        returned: NEVER,
        session: number,
        first_step: number,
        steps: 1,
    });

    history.spans.splice(..0, spans);
    history.fates.splice(..0, vec![Fate::Unknown; writes.len()]);
    history.processes.splice(..0, processes);
    history.origins = origins;
    history.stand_ins = writes.len();
    history.steps.splice(..0, writes);
    Some(())
}

fn earlier_writes(history: &Transactions) -> Option<Vec<Step>> {
    let mut is_known = vec![false; history.versions.len()];
    for write in history.steps.iter().filter(|step| !step.reads()) {
        is_known[write.version as usize] = true;
    }
    let mut writes = Vec::new();
    for &read in history.steps.iter().filter(|step| step.reads()) {
        let is_list = history.keys[read.key()].is_list;
        for version in history.elements(read) {
            if std::mem::replace(&mut is_known[version as usize], true) {
                continue;
            }
            let value = history.value(version);
            if matches!(value, Value::Null | Value::List(_)) {
                return None;
            }
            let verb = if is_list { Verb::Append } else { Verb::Write };
            writes.push(Step::new(verb, index32(read.key()), version));
        }
    }
    Some(writes)
}
