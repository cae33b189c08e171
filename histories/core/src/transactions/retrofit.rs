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
use crate::compact::transactions::{Key, NONE, Span, Step, Transactions};
use crate::compact::{Fate, NEVER, ValueId};
use crate::events::place::index32;
use crate::events::recording::Header;
use crate::models::micro::{FirstValues, Verb};
use crate::operations::history::Origin;
use crate::value::Value;

/// Finishes a history that the fast scanner has read. The scanner assumes that keys start empty and
/// are never deleted, so this corrects its reads for deletes, for the first values that the header
/// gives to keys, and for an excerpt, which starts in the middle of a run.
///
/// Returns `None` for an unusual or invalid history, which the general reader then has to read.
pub fn finish(mut builder: ColumnBuilder, header: &Header) -> Option<Transactions> {
    let mut corrections = corrections_for_all_keys(&builder.history);
    let has_deletes = corrections.iter().any(|key| key.is_deleted);
    let keys_start_empty = !header.starts_by_key();
    if keys_start_empty && !has_deletes {
        return builder.finish(&FirstValues::new()).ok();
    }

    // A key that starts as null is empty, just as the scanner assumed, so leave it out.
    let mut first_values = first_values_in_header(&builder, header)?;
    first_values.retain(|_, value| *value != Value::Null);
    note_first_values(&mut corrections, &first_values, &builder)?;

    // A delete from before an excerpt could explain any read of null, so those prove nothing.
    let null_policy = if header.is_excerpt() && has_deletes {
        NullReadPolicy::Drop
    } else {
        NullReadPolicy::Keep
    };

    // The builder will work out why each remaining read of null found its key absent.
    builder.absent = correct_reads(&mut builder.history, &corrections, null_policy)?;

    // An excerpt may read values that were written before it began, so make up their writers.
    if header.is_excerpt() {
        prepend_missing_writers(&mut builder)?;
    }

    builder.finish(&first_values).ok()
}

/// Calls [`add_earlier_writers`], and keeps the unresolved reads of null pointing at their steps.
fn prepend_missing_writers(builder: &mut ColumnBuilder) -> Option<()> {
    add_earlier_writers(&mut builder.history)?;

    // Each earlier writer has put one step in front of the recorded ones.
    let inserted_steps = builder.history.stand_ins;
    for read in &mut builder.absent {
        read.step += inserted_steps;
    }
    Some(())
}

/// What the scanner did not know about a key.
#[derive(Clone, Copy)]
struct KeyCorrection {
    is_deleted: bool,
    has_first_value: bool,
    /// The version that the scanner created for the key's first value, or [`NONE`].
    first_value_version: u32,
}

/// Returns a correction for each key, which so far says only whether the key is deleted.
fn corrections_for_all_keys(history: &Transactions) -> Vec<KeyCorrection> {
    let unchanged = KeyCorrection {
        is_deleted: false,
        has_first_value: false,
        first_value_version: NONE,
    };
    let mut keys = vec![unchanged; history.keys.len()];
    for step in &history.steps {
        let is_delete =
            !step.reads() && history.versions[step.version as usize].value == ValueId::NULL;
        if is_delete {
            keys[step.key()].is_deleted = true;
        }
    }
    keys
}

/// Marks the keys that have a first value. Returns `None` if such a key or its value is a list,
/// which only the general reader handles.
fn note_first_values(
    keys: &mut [KeyCorrection],
    first_values: &FirstValues,
    builder: &ColumnBuilder,
) -> Option<()> {
    let history = &builder.history;
    for (name, value) in first_values {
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
        keys[key as usize].has_first_value = true;
        keys[key as usize].first_value_version = version.unwrap_or(NONE);
    }
    Some(())
}

/// The first values of the header, with their keys spelt as the history does.
fn first_values_in_header(builder: &ColumnBuilder, header: &Header) -> Option<FirstValues> {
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

/// Corrects reads that the fast scanner recorded on the assumption that every key starts as null
/// and is never deleted. Also sorts the steps (reads and writes) by transaction.
///
/// Returns a `PendingAbsence` for each read that found its key absent for a reason that is not yet
/// known, or `None` if the caller must fall back to the general reader.
fn correct_reads(
    history: &mut Transactions,
    corrections: &[KeyCorrection],
    null_policy: NullReadPolicy,
) -> Option<Vec<PendingAbsence>> {
    let mut new_steps = Vec::with_capacity(history.steps.len());
    let mut unresolved_reads = Vec::new();

    for transaction in history.numbers() {
        let first_step = new_steps.len();
        for mut step in history.steps(transaction).iter().copied() {
            let key = history.keys[step.key()];
            let new_index = new_steps.len();
            match choose_fix(step, key, corrections[step.key()], null_policy) {
                StepFix::Keep => {}
                // The step read the value that the file's header says the key starts with.
                StepFix::ReadInitialVersion => step.version = key.initial,
                // The step read null, perhaps after a delete.
                StepFix::ResolveLater => unresolved_reads.push(null_read_at(new_index)),
                StepFix::Drop => continue,
                StepFix::Unsupported => return None,
            }
            new_steps.push(step);
        }

        // The transaction's steps have moved, so point it at their new range.
        let step_count = new_steps.len() - first_step;
        let span = &mut history.spans[transaction as usize];
        span.first_step = index32(first_step);
        span.steps = index32(step_count);
    }

    history.steps = new_steps;
    Some(unresolved_reads)
}

/// Whether reads of null stay in the history.
#[derive(Clone, Copy, PartialEq, Eq)]
enum NullReadPolicy {
    Keep,
    Drop,
}

/// How to correct one step that the scanner has added.
enum StepFix {
    Keep,
    /// The step read the first value that the header states.
    ReadInitialVersion,
    /// The step read null, which need not be the key's initial version.
    ResolveLater,
    Drop,
    /// Only the general reader handles this step.
    Unsupported,
}

/// Decides how to correct a step that was scanned as if its key's initial version were null.
fn choose_fix(
    step: Step,
    key: Key,
    correction: KeyCorrection,
    null_policy: NullReadPolicy,
) -> StepFix {
    if step.version == correction.first_value_version {
        // Writing the first value again is a mistake, which the general reader handles.
        return if step.reads() {
            StepFix::ReadInitialVersion
        } else {
            StepFix::Unsupported
        };
    }

    let is_null_read = step.version == key.initial;
    if !is_null_read {
        return StepFix::Keep;
    }
    let may_be_other_version = correction.has_first_value || correction.is_deleted;
    match null_policy {
        // A read of an empty list must be kept, but here it looks like a read of null.
        NullReadPolicy::Drop if key.is_list => StepFix::Unsupported,
        NullReadPolicy::Drop => StepFix::Drop,
        NullReadPolicy::Keep if may_be_other_version => StepFix::ResolveLater,
        NullReadPolicy::Keep => StepFix::Keep,
    }
}

/// Describes the step with this index as a read without a predicate that found nothing.
fn null_read_at(step: usize) -> PendingAbsence {
    PendingAbsence {
        step,
        predicate: NONE,
    }
}

/// Completes a history that starts in the middle of a run: each version that is read and never
/// written gets a writer of unknown outcome in front of the recorded transactions. Returns `None`
/// if the history needs the general reader.
fn add_earlier_writers(history: &mut Transactions) -> Option<()> {
    let writes = earlier_writes(history)?;
    let count = index32(writes.len());

    prepend_processes_and_origins(history, count);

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
    history.stand_ins = writes.len();
    history.steps.splice(..0, writes);
    Some(())
}

/// Gives each of `count` new transactions at the front of the history a process and an event index
/// that no recorded one has.
fn prepend_processes_and_origins(history: &mut Transactions, count: u32) {
    const NOT_IN_FILE: u32 = 0;

    let first_call = history.origins.of_call(0);
    let recorded = history.numbers().map(|number| recorded_at(history, number));

    // Origins can only be appended, so build them anew, with the new transactions first.
    let mut origins = Origins::default();
    let mut processes = Vec::new();
    let unused_ids = unused_names(&mut recorded.clone());
    for (number, (process, index)) in (0..count).zip(unused_ids) {
        let call = Origin {
            index,
            line: NOT_IN_FILE,
            ..first_call
        };
        note_origins(&mut origins, number, call, None);
        processes.push(process);
    }
    for (number, transaction) in (count..).zip(recorded) {
        note_origins(&mut origins, number, transaction.call, transaction.end);
    }

    history.processes.splice(..0, processes);
    history.origins = origins;
}

/// Looks up a transaction's process, and where its call and its end are in the file.
fn recorded_at(history: &Transactions, transaction: u32) -> RecordedAt {
    let index = transaction as usize;
    RecordedAt {
        process: history.processes[history.spans[index].session as usize],
        call: history.origins.of_call(index),
        end: history.origins.of_end(index),
    }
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
