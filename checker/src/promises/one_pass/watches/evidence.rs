//! Cuts a few operations down to the revisions that show a violation, and puts them into words.
//!
//! Revisions may have gaps, so a legal history stays legal if a revision is left out of every
//! answer, together with its update. Only a removal needs the write before it.

use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::compact::Action;
use testimony_core::{CompactHistory, Function, Value};

use super::shapes::{
    KeyChange, KeyRange, Notice, UpdateRevision, answer_of, changes_of, describe_change,
    notices_in, update_revision,
};
use crate::explain::words::Words;
use crate::explain::words::values::{plain, short, with_gaps};
use crate::promises::one_pass::excerpt::Excerpt;
use crate::promises::one_pass::inspection::{operations, row};
use crate::sorting::sorted_once;
use crate::spec::operations::{Recorded, answer};
use crate::spec::values::items;

/// The key that a violation is about.
#[derive(Clone, Copy)]
pub(super) struct AccusedKey<'a> {
    pub(super) key: &'a Arc<str>,
    /// Whether the accused read itself shows the change that it contradicts, as a read of a part
    /// of an unacknowledged batch does.
    pub(super) is_own_witness: bool,
}

/// The part of a watch's or a read's answer that a counterexample keeps.
struct KeptAnswer {
    op: u32,
    events: Value,
    /// The narrower range of keys that the read asks for in the counterexample.
    range: Option<Value>,
}

/// The removal of a key.
struct KeyRemoval {
    revision: i64,
    /// The revision of the key's last acknowledged write before the removal.
    last_write: Option<i64>,
}

/// Cuts the history of an etcd-like store down for a failure report: to the `shown` operations, and
/// to the parts of their answers that concern these `revisions` or the `faulty_key`.
///
/// Cutting must not create a violation of its own, so whatever those parts depend on stays too.
pub(super) fn excerpt(
    history: &CompactHistory,
    shown: &[u32],
    revisions: &[i64],
    faulty_key: Option<AccusedKey<'_>>,
) -> Excerpt {
    let shown_ops = sorted_once(shown.iter().copied());
    let made_by_shown_ops = revisions_made_by(history, &shown_ops);

    // An event stays in an answer only if its revision is in this set.
    let mut kept_revisions: FxHashSet<i64> = revisions.iter().copied().collect();
    kept_revisions.extend(&made_by_shown_ops);

    // Trim the reads first, because the events that they keep bring more revisions along.
    let mut answers = Vec::new();
    for read in filter_by_action(history, &shown_ops, Action::Read) {
        let trimmed = trim_read(history, read, &kept_revisions, faulty_key);
        kept_revisions.extend(event_revisions(&trimmed.events));
        answers.push(trimmed);
    }

    // Keep the write before each removal, or the store would seem to remove an absent key.
    let watches = filter_by_action(history, &shown_ops, Action::Watch);
    let earlier_writes = writes_before_removals(history, &watches, &kept_revisions);
    kept_revisions.extend(&earlier_writes);

    // Trim the watches last, because a watch must deliver every revision that stays.
    for watch in watches {
        answers.push(trim_watch(history, watch, &kept_revisions));
    }

    // Add the updates behind the remaining events, or those would seem to come from nowhere. The
    // earlier writes and the shown updates are needed even if no answer has their events.
    let always_needed = made_by_shown_ops.into_iter().chain(earlier_writes);
    let mut evidence = updates_behind(history, &answers, always_needed.collect());
    evidence.extend(&shown_ops);
    excerpt_with_answers(history, &evidence, answers)
}

/// The revision that `op` was given, if it is an update that reported one.
fn acknowledged_revision(history: &CompactHistory, op: u32) -> Option<i64> {
    match update_revision(history, op) {
        UpdateRevision::At(revision) => Some(revision),
        UpdateRevision::Never | UpdateRevision::Unknown => None,
    }
}

/// Collects the revisions that the updates among `ops` reported.
fn revisions_made_by(history: &CompactHistory, ops: &[u32]) -> FxHashSet<i64> {
    ops.iter()
        .filter_map(|&op| acknowledged_revision(history, op))
        .collect()
}

/// Lists those of `ops` that perform `action`.
fn filter_by_action(history: &CompactHistory, ops: &[u32], action: Action) -> Vec<u32> {
    ops.iter()
        .copied()
        .filter(|&op| row(history, op).action == action)
        .collect()
}

/// Cuts the answer of the watch `op` down to these `revisions`.
fn trim_watch(history: &CompactHistory, op: u32, revisions: &FxHashSet<i64>) -> KeptAnswer {
    let answer = answer_of(history, op);
    let events = filter_notices(&answer, &|notice| revisions.contains(&notice.revision));
    KeptAnswer {
        op,
        events,
        range: None,
    }
}

/// Builds an excerpt of `ops` in which the trimmed `answers` replace the recorded ones.
fn excerpt_with_answers(
    history: &CompactHistory,
    ops: &[u32],
    answers: Vec<KeptAnswer>,
) -> Excerpt {
    let mut excerpt = Excerpt::of(history, "store", ops);
    excerpt.wording.predicate = predicate;
    for KeptAnswer { op, events, range } in answers {
        excerpt.answer_with(op, events);
        if range.is_some() {
            excerpt.kept(op).input.key = range;
        }
    }
    excerpt
}

/// Lists the revisions of the events in an answer, without those of its bookmarks.
fn event_revisions(answer: &Value) -> impl Iterator<Item = i64> {
    notices_in(answer)
        .filter(|notice| notice.event.is_some())
        .map(|notice| notice.revision)
}

/// Lists the updates that made one of the `revisions`, or may have made an event in `answers`.
fn updates_behind(
    history: &CompactHistory,
    answers: &[KeptAnswer],
    mut revisions: FxHashSet<i64>,
) -> Vec<u32> {
    let mut kept_changes: FxHashSet<KeyChange> = FxHashSet::default();
    for notice in answers.iter().flat_map(|answer| notices_in(&answer.events)) {
        if let Some(change) = notice.change() {
            revisions.insert(notice.revision);
            kept_changes.insert(change);
        }
    }

    (0..)
        .take(history.len())
        .filter(|&op| match update_revision(history, op) {
            UpdateRevision::Never => false,
            UpdateRevision::At(revision) => revisions.contains(&revision),
            UpdateRevision::Unknown => changes_of(history, op)
                .is_some_and(|changes| changes.iter().any(|change| kept_changes.contains(change))),
        })
        .collect()
}

/// Cuts the range read `op` down to the keys that matter for a counterexample.
fn trim_read(
    history: &CompactHistory,
    op: u32,
    revisions: &FxHashSet<i64>,
    accused: Option<AccusedKey<'_>>,
) -> KeptAnswer {
    let answer = answer_of(history, op);
    let asked_range = KeyRange::of(history, op).expect("the shapes were checked");
    let accused_in_range = accused.filter(|accused| asked_range.contains(accused.key));
    let keys = relevant_keys(&answer, revisions, accused_in_range);

    // A read lists every key of its range, so the keys in between stay too.
    let events = notices_spanning(&answer, &keys);

    // Narrow the range as well, or the read would seem to lack the other keys. But if a key lies
    // outside of the range, leave that as it is, since it shows the violation.
    let range = if keys.iter().all(|key| asked_range.contains(key)) {
        Some(range_spanning(&keys))
    } else {
        None
    };
    KeptAnswer { op, events, range }
}

/// Picks the keys that a read's `answer` lists at these `revisions`, or the `accused` key.
fn relevant_keys<'a>(
    answer: &'a Value,
    revisions: &FxHashSet<i64>,
    accused: Option<AccusedKey<'a>>,
) -> Vec<&'a Arc<str>> {
    let mut keys: Vec<_> = notices_in(answer)
        .filter(|notice| revisions.contains(&notice.revision))
        .filter_map(Notice::key)
        .collect();
    if let Some(accused) = accused {
        // The other keys matter only if they show the change that this read contradicts.
        if !accused.is_own_witness {
            keys.clear();
        }
        keys.push(accused.key);
    }
    keys
}

/// Keeps the entries of `answer` from the lowest of the `keys` to the highest.
fn notices_spanning(answer: &Value, keys: &[&Arc<str>]) -> Value {
    let start = keys.iter().min();
    let end = keys.iter().max();
    filter_notices(answer, &|notice| {
        // A bookmark has no key, and always stays.
        let Some(key) = notice.key() else { return true };
        start.is_some_and(|&start| start <= key) && end.is_some_and(|&end| key <= end)
    })
}

/// The smallest range that contains all `keys`, as a list of its start and its end.
fn range_spanning(keys: &[&Arc<str>]) -> Value {
    let start = keys.iter().min().map(|key| key.to_string());
    // The end of a range is exclusive, and a null character makes the very next key.
    let end = keys.iter().max().map(|key| format!("{key}\0"));
    Value::list([start, end].map(|bound| Value::str(&bound.unwrap_or_default())))
}

/// The revision of the last acknowledged write before each removal at one of these `revisions`.
fn writes_before_removals(
    history: &CompactHistory,
    watches: &[u32],
    revisions: &FxHashSet<i64>,
) -> Vec<i64> {
    let mut removals = RemovalsByKey::default();
    for &watch in watches {
        removals.add_watched(&answer_of(history, watch), revisions);
    }
    removals.add_acknowledged(history, revisions);

    for (op, _) in operations(history) {
        if let Some(revision) = acknowledged_revision(history, op) {
            for change in changes_of(history, op).unwrap_or_default().iter() {
                removals.note_if_write(revision, change);
            }
        }
    }

    let all_removals = removals.by_key.values().flatten();
    all_removals
        .filter_map(|removal| removal.last_write)
        .collect()
}

/// The removals that a counterexample shows.
#[derive(Default)]
struct RemovalsByKey {
    by_key: FxHashMap<Arc<str>, Vec<KeyRemoval>>,
}

impl RemovalsByKey {
    /// Adds the removals that a watch's `answer` has at these `revisions`.
    fn add_watched(&mut self, answer: &Value, revisions: &FxHashSet<i64>) {
        for notice in notices_in(answer) {
            if revisions.contains(&notice.revision)
                && let Some(change) = notice.change()
            {
                self.add_if_removal(notice.revision, &change);
            }
        }
    }

    /// Adds the removals that were acknowledged at these `revisions`.
    fn add_acknowledged(&mut self, history: &CompactHistory, revisions: &FxHashSet<i64>) {
        for (op, _) in operations(history) {
            if let Some(revision) = acknowledged_revision(history, op)
                && revisions.contains(&revision)
            {
                for change in changes_of(history, op).unwrap_or_default().iter() {
                    self.add_if_removal(revision, change);
                }
            }
        }
    }

    /// Adds a change if it removes its key.
    fn add_if_removal(&mut self, revision: i64, change: &KeyChange) {
        let (key, value) = change;
        if *value == Value::Null {
            let removals = self.by_key.entry(Arc::clone(key)).or_default();
            removals.push(KeyRemoval {
                revision,
                last_write: None,
            });
        }
    }

    /// Notes a write as a candidate for the last one before each later removal of its key.
    fn note_if_write(&mut self, revision: i64, change: &KeyChange) {
        let (key, value) = change;
        if *value == Value::Null {
            return;
        }
        for removal in self.by_key.get_mut(key).into_iter().flatten() {
            if revision < removal.revision {
                removal.last_write = removal.last_write.max(Some(revision));
            }
        }
    }
}

fn filter_notices<'a>(answer: &'a Value, keeps: &dyn Fn(Notice<'a>) -> bool) -> Value {
    let items = items(answer).iter();
    Value::list(
        items
            .filter(|entry| Notice::of(entry).is_some_and(keeps))
            .cloned(),
    )
}

/// "p1 made", "p1 received" or "p1 read", to be followed by a revision.
pub(super) fn subject_and_verb(history: &CompactHistory, excerpt: &Excerpt, op: u32) -> String {
    let verb = match row(history, op).action {
        Action::Watch => "received",
        Action::Read => "read",
        _ => "made",
    };
    format!("{} {verb}", excerpt.process(op))
}

/// Says what an operation of a counterexample did, as in "wrote k=1 at revision 3".
fn predicate(words: &Words<'_>, op: usize) -> Option<String> {
    let [recorded, trimmed] = words.versions(op);
    let keys = describe_keys(recorded);
    let argument = recorded.input.value.clone().unwrap_or_default();

    if recorded.input.f == Function::Watch {
        let from_revision = revision_phrase("from", &argument);
        let events = describe_trimmed_answer(recorded, trimmed);
        return Some(format!(
            "watched {keys}{from_revision} and received {events}"
        ));
    }
    if recorded.input.f == Function::Read {
        let at_revision = revision_phrase("at", &argument);
        let entries = describe_trimmed_answer(recorded, trimmed);
        return Some(format!("read {keys}{at_revision} as {entries}"));
    }
    Some(describe_update(recorded, &keys, &argument))
}

/// What an operation returned; null if it has no answer.
fn returned_value(op: &Recorded) -> Value {
    answer(op)
        .and_then(|answer| answer.result.clone().or_else(|| answer.value.clone()))
        .unwrap_or_default()
}

/// Names the keys of an operation, which are "all keys" if it gives none.
fn describe_keys(op: &Recorded) -> String {
    match op.input.key.as_ref().map(plain) {
        Some(keys) if !keys.is_empty() => keys,
        _ => "all keys".to_owned(),
    }
}

/// Lists the entries of a trimmed answer, and marks where recorded ones were left out.
fn describe_trimmed_answer(recorded: &Recorded, trimmed: &Recorded) -> String {
    let whole = returned_value(recorded);
    let kept = returned_value(trimmed);
    with_gaps(items(&whole), items(&kept)).unwrap_or_else(|| short(&kept))
}

/// Says what an update did, and at which revision if it returned one.
fn describe_update(update: &Recorded, keys: &str, argument: &Value) -> String {
    let result = returned_value(update);
    let action = match (&update.input.f, argument) {
        (Function::Remove, _) if result == Value::Bool(false) => {
            format!("found no {keys} to remove")
        }
        (Function::Remove, _) => format!("removed {keys}"),
        (Function::Batch, Value::Map(changes)) => {
            let changes: Vec<String> = changes.iter().map(describe_change).collect();
            format!("made {}", changes.join(" and "))
        }
        _ => format!("wrote {keys}={}", short(argument)),
    };
    action + &revision_phrase("at", &result)
}

/// Words such as " at revision 3", or none if the value is no revision.
fn revision_phrase(preposition: &str, revision: &Value) -> String {
    match revision {
        Value::Int(revision) => format!(" {preposition} revision {revision}"),
        _ => String::new(),
    }
}
