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
    notices: Value,
    /// The narrower range of keys that the read asks for in the counterexample.
    range: Option<Value>,
}

/// The removal of a key.
struct KeyRemoval {
    revision: i64,
    /// The revision of the key's last acknowledged write before the removal.
    last_write: Option<i64>,
}

/// The history of a counterexample: the `shown` operations, with their answers cut down to these
/// `revisions`. Each read keeps only the keys of those revisions, or the `accused` key.
///
/// Cutting must not add a violation of its own, so every update that may explain a remaining event
/// is included too.
pub(super) fn excerpt(
    history: &CompactHistory,
    shown: &[u32],
    revisions: &[i64],
    accused: Option<AccusedKey<'_>>,
) -> Excerpt {
    let shown = sorted_once(shown.iter().copied());
    let shown_with = |action| {
        shown
            .iter()
            .copied()
            .filter(move |&op| row(history, op).action == action)
    };
    let mut revisions: FxHashSet<i64> = revisions.iter().copied().collect();

    // The revisions whose updates are kept.
    let mut update_revisions = FxHashSet::default();
    for &op in &shown {
        if let UpdateRevision::At(revision) = update_revision(history, op) {
            update_revisions.insert(revision);
        }
    }
    revisions.extend(&update_revisions);

    // The entries that a read keeps bring their own revisions along.
    let mut answers = Vec::new();
    for op in shown_with(Action::Read) {
        let kept = trim_read(history, op, &revisions, accused);
        revisions.extend(event_revisions(&kept.notices));
        answers.push(kept);
    }

    // A removal is legal only after a write, so that write's revision is kept too.
    let watch_answers: Vec<Value> = shown_with(Action::Watch)
        .map(|op| answer_of(history, op))
        .collect();
    let writes = writes_before_removals(history, &watch_answers, &revisions);
    revisions.extend(&writes);
    update_revisions.extend(writes);
    for (op, answer) in shown_with(Action::Watch).zip(&watch_answers) {
        let notices = filter_notices(answer, &|notice| revisions.contains(&notice.revision));
        answers.push(KeptAnswer {
            op,
            notices,
            range: None,
        });
    }

    let mut operations = updates_behind(history, &answers, update_revisions);
    operations.extend(&shown);

    let mut excerpt = Excerpt::of(history, "store", &operations);
    excerpt.wording.predicate = predicate;
    for KeptAnswer { op, notices, range } in answers {
        excerpt.answer_with(op, notices);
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
    for notice in answers
        .iter()
        .flat_map(|answer| notices_in(&answer.notices))
    {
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

/// Cuts the read `op` down for a counterexample, to the keys that it lists at these `revisions`, or
/// to the `accused` key. The range that it asks for shrinks with them, or the read would seem to
/// lack the other keys. It keeps its own range if a kept key lies outside of it, since that is the
/// violation.
fn trim_read(
    history: &CompactHistory,
    op: u32,
    revisions: &FxHashSet<i64>,
    accused: Option<AccusedKey<'_>>,
) -> KeptAnswer {
    let answer = answer_of(history, op);
    let asked_range = KeyRange::of(history, op).expect("the shapes were checked");

    let mut keys: Vec<_> = notices_in(&answer)
        .filter(|notice| revisions.contains(&notice.revision))
        .filter_map(Notice::key)
        .collect();
    if let Some(accused) = accused
        && asked_range.contains(accused.key)
    {
        // The other keys matter only if they show the change that this read contradicts.
        if !accused.is_own_witness {
            keys.clear();
        }
        keys.push(accused.key);
    }

    // A read lists every key of its range, so the keys in between stay too.
    let start = keys.iter().min();
    let end = keys.iter().max();
    let kept = filter_notices(&answer, &|notice| {
        // A bookmark has no key, and always stays.
        let Some(key) = notice.key() else { return true };
        start.is_some_and(|&start| start <= key) && end.is_some_and(|&end| key <= end)
    });

    // The end of a range is exclusive, and a null character makes the very next key.
    let bounds = [
        start.map(|key| key.to_string()),
        end.map(|key| format!("{key}\0")),
    ];
    let range = Value::list(bounds.map(|bound| Value::str(&bound.unwrap_or_default())));
    let are_all_asked_for = keys.iter().all(|key| asked_range.contains(key));
    KeptAnswer {
        op,
        notices: kept,
        range: are_all_asked_for.then_some(range),
    }
}

/// The revision of the last acknowledged write before each removal at one of these revisions.
///
/// A counterexample has to keep those writes, or it would seem to remove absent keys.
fn writes_before_removals(
    history: &CompactHistory,
    watch_answers: &[Value],
    revisions: &FxHashSet<i64>,
) -> Vec<i64> {
    let acknowledged_updates =
        operations(history).filter_map(|(op, _)| match update_revision(history, op) {
            UpdateRevision::At(revision) => Some((revision, op)),
            _ => None,
        });

    // Gather the removals at these revisions, from the watches and from the acknowledged updates.
    let mut removals: FxHashMap<Arc<str>, Vec<KeyRemoval>> = FxHashMap::default();
    let mut note_if_removal = |revision: i64, (key, value): KeyChange| {
        if value == Value::Null {
            removals.entry(key).or_default().push(KeyRemoval {
                revision,
                last_write: None,
            });
        }
    };
    for notice in watch_answers.iter().flat_map(notices_in) {
        if revisions.contains(&notice.revision)
            && let Some(change) = notice.change()
        {
            note_if_removal(notice.revision, change);
        }
    }
    for (revision, op) in acknowledged_updates.clone() {
        if !revisions.contains(&revision) {
            continue;
        }
        for change in changes_of(history, op).unwrap_or_default().iter() {
            note_if_removal(revision, change.clone());
        }
    }

    // Each write is a candidate for all later removals of its key.
    for (revision, op) in acknowledged_updates {
        let changes = changes_of(history, op).unwrap_or_default();
        for (key, _) in changes.iter().filter(|(_, value)| *value != Value::Null) {
            let removals_of_key = removals.get_mut(key).into_iter().flatten();
            for removal in removals_of_key.filter(|removal| revision < removal.revision) {
                removal.last_write = removal.last_write.max(Some(revision));
            }
        }
    }

    removals
        .values()
        .flatten()
        .filter_map(|removal| removal.last_write)
        .collect()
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

/// What an operation of a counterexample did, as the words after its process in a sentence, such as
/// "wrote k=1 at revision 3".
fn predicate(words: &Words<'_>, op: usize) -> Option<String> {
    let [recorded_answer, trimmed_answer] = words.versions(op).map(|op: &Recorded| {
        answer(op)
            .and_then(|answer| answer.result.clone().or_else(|| answer.value.clone()))
            .unwrap_or_default()
    });
    let call = &words.versions(op)[0].input;
    let keys = call
        .key
        .as_ref()
        .map(plain)
        .filter(|keys| !keys.is_empty())
        .unwrap_or_else(|| "all keys".to_owned());
    let argument = call.value.clone().unwrap_or_default();

    if matches!(call.f, Function::Watch | Function::Read) {
        let list = with_gaps(items(&recorded_answer), items(&trimmed_answer))
            .unwrap_or_else(|| short(&trimmed_answer));
        if call.f == Function::Watch {
            let from = revision_phrase("from", &argument);
            return Some(format!("watched {keys}{from} and received {list}"));
        }
        let at = revision_phrase("at", &argument);
        return Some(format!("read {keys}{at} as {list}"));
    }

    // All other operations are updates, which answer with their revision.
    let action = match (&call.f, &argument) {
        (Function::Remove, _) if recorded_answer == Value::Bool(false) => {
            format!("found no {keys} to remove")
        }
        (Function::Remove, _) => format!("removed {keys}"),
        (Function::Batch, Value::Map(changes)) => {
            let changes: Vec<String> = changes.iter().map(describe_change).collect();
            format!("made {}", changes.join(" and "))
        }
        (_, value) => format!("wrote {keys}={}", short(value)),
    };
    Some(action + &revision_phrase("at", &recorded_answer))
}

/// Words such as " at revision 3", or none if the value is no revision.
fn revision_phrase(preposition: &str, revision: &Value) -> String {
    match revision {
        Value::Int(revision) => format!(" {preposition} revision {revision}"),
        _ => String::new(),
    }
}
