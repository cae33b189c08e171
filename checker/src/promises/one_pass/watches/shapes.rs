//! Decodes the calls and answers of a watched store.

use std::sync::Arc;

use testimony_core::compact::{Action, Fate, Row, ValueId};
use testimony_core::{CompactHistory, Value};

use crate::explain::words::values::short;
use crate::promises::one_pass::inspection::{operations, row};
use crate::spec::values::items;
use crate::spec::verdict::Reason;

/// A key and its new value, which is null if the key is removed.
pub(super) type KeyChange = (Arc<str>, Value);

/// A change in words: "x=1" or "the removal of x".
pub(super) fn describe_change(change: &KeyChange) -> String {
    let (key, value) = change;
    match value {
        Value::Null => format!("the removal of {key}"),
        value => format!("{key}={}", short(value)),
    }
}

fn value(history: &CompactHistory, id: ValueId) -> Value {
    match id {
        ValueId::ABSENT => Value::Null,
        id => history.values().get(id),
    }
}

/// The answer of an operation; null if it has none.
pub(super) fn answer_of(history: &CompactHistory, op: u32) -> Value {
    value(history, row(history, op).answer)
}

/// Whether an operation is a watch or a read that was answered.
pub(super) fn is_answered_watch_or_read(row: &Row) -> bool {
    matches!(row.action, Action::Watch | Action::Read) && row.fate.happened()
}

/// Whether and when an operation has changed the store.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum UpdateRevision {
    Never,
    At(i64),
    /// The update took effect once at an unknown revision, or never. Any of its removals may have
    /// found nothing.
    Unknown,
}

pub(super) fn update_revision(history: &CompactHistory, op: u32) -> UpdateRevision {
    let operation = row(history, op);
    match (operation.action, history.values().integer(operation.answer)) {
        (Action::Watch | Action::Read, _) => UpdateRevision::Never,
        (_, Some(revision)) => UpdateRevision::At(revision),
        _ if operation.fate == Fate::Failed || answer_of(history, op) == Value::Bool(false) => {
            UpdateRevision::Never
        }
        _ => UpdateRevision::Unknown,
    }
}

/// The changes of an update; `None` if its call has another shape.
pub(super) fn changes_of(history: &CompactHistory, op: u32) -> Option<Arc<[KeyChange]>> {
    let operation = row(history, op);
    match (
        operation.action,
        value(history, operation.key),
        value(history, operation.argument),
    ) {
        (Action::Batch, Value::Null, Value::Map(changes)) => Some(changes),
        (Action::Write | Action::Remove, Value::Str(key), value) => Some([(key, value)].into()),
        _ => None,
    }
}

/// An event `[revision, key, value]`, or a bookmark `[revision]`.
#[derive(Clone, Copy)]
pub(super) struct Notice<'a> {
    pub(super) revision: i64,
    pub(super) event: Option<(&'a Arc<str>, &'a Value)>,
}

impl<'a> Notice<'a> {
    pub(super) fn of(item: &'a Value) -> Option<Self> {
        let (revision, event) = match items(item) {
            [Value::Int(revision)] => (*revision, None),
            [Value::Int(revision), Value::Str(key), value] => (*revision, Some((key, value))),
            _ => return None,
        };
        (0..i64::MAX)
            .contains(&revision)
            .then_some(Notice { revision, event })
    }

    /// The key of an event; `None` for a bookmark.
    pub(super) fn key(self) -> Option<&'a Arc<str>> {
        self.event.map(|(key, _)| key)
    }

    pub(super) fn change(self) -> Option<KeyChange> {
        self.event
            .map(|(key, value)| (Arc::clone(key), value.clone()))
    }
}

/// The events and bookmarks of an answer.
pub(super) fn notices_in(answer: &Value) -> impl DoubleEndedIterator<Item = Notice<'_>> {
    items(answer).iter().filter_map(Notice::of)
}

/// The oldest revision that can still be watched, if that is the answer of a watch.
pub(super) fn compacted(answer: &Value) -> Option<i64> {
    match answer {
        Value::Map(fields) if let [(name, Value::Int(oldest @ 0..))] = &fields[..] => {
            (&**name == "compacted").then_some(*oldest)
        }
        _ => None,
    }
}

/// The revision that a call names.
pub(super) fn asked_revision(history: &CompactHistory, op: u32) -> Option<i64> {
    history.values().integer(row(history, op).argument)
}

/// The revision whose state a read shows: the one that it asked for, or else its bookmark's.
pub(super) fn read_revision(history: &CompactHistory, op: u32) -> Option<i64> {
    let answer = answer_of(history, op);
    let bookmark = notices_in(&answer)
        .next_back()
        .filter(|notice| notice.event.is_none());
    asked_revision(history, op).or(bookmark.map(|notice| notice.revision))
}

/// The keys of a watch or a read.
pub(super) enum KeyRange {
    Prefix(Arc<str>),
    /// The keys from an inclusive start to an exclusive end, if there is an end.
    Between(Arc<str>, Option<Arc<str>>),
}

impl KeyRange {
    pub(super) fn of(history: &CompactHistory, op: u32) -> Option<Self> {
        let key = value(history, row(history, op).key);
        Some(match (&key, items(&key)) {
            (Value::Null, _) => KeyRange::Prefix("".into()),
            (Value::Str(prefix), _) => KeyRange::Prefix(Arc::clone(prefix)),
            (_, [Value::Str(start), Value::Null]) => KeyRange::Between(Arc::clone(start), None),
            (_, [Value::Str(start), Value::Str(end)]) => {
                KeyRange::Between(Arc::clone(start), Some(Arc::clone(end)))
            }
            _ => return None,
        })
    }

    pub(super) fn start(&self) -> &Arc<str> {
        let (KeyRange::Prefix(start) | KeyRange::Between(start, _)) = self;
        start
    }

    pub(super) fn contains(&self, key: &str) -> bool {
        match self {
            KeyRange::Prefix(prefix) => key.starts_with(&**prefix),
            KeyRange::Between(start, end) => {
                **start <= *key && end.as_ref().is_none_or(|end| *key < **end)
            }
        }
    }
}

/// Refuses a history with a malformed call or answer. Ignoring it would blame the system for the
/// recorder's mistake.
pub(super) fn check(history: &CompactHistory) -> Result<(), Reason> {
    for (op, operation) in operations(history) {
        let validation = match operation.action {
            Action::Watch | Action::Read => validate_watch_or_read(history, op),
            _ => validate_update(history, op),
        };
        if let Err(problem) = validation {
            let line = history.operation(op as usize).call.line;
            return Err(Reason::NotUnderstood(format!("line {line}: {problem}")));
        }
    }
    Ok(())
}

/// Checks the format of a watch or a read. The error describes the expected format.
fn validate_watch_or_read(history: &CompactHistory, op: u32) -> Result<(), &'static str> {
    if KeyRange::of(history, op).is_none() {
        return Err(
            "the `key` of a watch or a read is a prefix, or a pair [start, end] of strings",
        );
    }
    let operation = row(history, op);
    if !is_answered_watch_or_read(operation) {
        return Ok(());
    }

    let answer = answer_of(history, op);
    match operation.action {
        Action::Watch if is_list_of_notices(&answer) || compacted(&answer).is_some() => Ok(()),
        Action::Watch => Err(
            "the `result` of a watch is a list of events [revision, key, value] and bookmarks \
             [revision], or else {\"compacted\": revision}",
        ),
        Action::Read if is_list_of_notices(&answer) && read_revision(history, op).is_some() => {
            Ok(())
        }
        _ => Err(
            "a read returns a list of [revision, key, value], which ends with the store's \
             [revision] unless the read names one",
        ),
    }
}

/// Checks the format of a write, a remove or a batch. The error describes the expected format.
fn validate_update(history: &CompactHistory, op: u32) -> Result<(), &'static str> {
    if changes_of(history, op).is_none() {
        return Err(
            "a write or a remove has a string as its `key`, and a batch has no key and a map \
             from keys to values as its `value`",
        );
    }
    match answer_of(history, op) {
        Value::Null | Value::Bool(_) | Value::Int(0..) => Ok(()),
        _ => Err("the `result` of a remove is its revision, or false if the key was absent"),
    }
}

/// Whether `answer` is a list in which every item is an event or a bookmark.
fn is_list_of_notices(answer: &Value) -> bool {
    matches!(answer, Value::List(_)) && notices_in(answer).count() == items(answer).len()
}
