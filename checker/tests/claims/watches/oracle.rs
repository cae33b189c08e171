//! The definition of the promise `watch`, by trying every revision for every open update.

use std::collections::{BTreeMap, BTreeSet};

use testimony_history::{Answer, Call, Function as F, Operation, Outcome, Value};

pub(super) type Op = Operation<Call, Answer>;
pub(super) type Changes = BTreeMap<String, Value>;
/// The updates that took effect, by revision.
type Log<'a> = BTreeMap<i64, (&'a Op, Changes)>;
/// A revision, and the change unless it is a bookmark.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    revision: i64,
    change: Option<(String, Value)>,
}

/// The highest revision that is tried. It is at least two above any that an answer names.
const REVISION_MAX: i64 = 11;

fn text(value: &Value) -> String {
    match value {
        Value::Str(text) => text.to_string(),
        other => panic!("{other} is no key"),
    }
}

fn number(value: Option<&Value>) -> Option<i64> {
    value?.to_u64().map(u64::cast_signed)
}

fn told(op: &Op) -> Option<&Value> {
    match &op.outcome {
        Outcome::Completed(answer) => answer.result.as_ref().or(answer.value.as_ref()),
        _ => None,
    }
}

pub(super) fn changes(call: &Call) -> Changes {
    match (&call.f, &call.key, &call.value) {
        (F::Watch | F::Read, ..) => Changes::new(),
        (_, Some(key), value) => [(text(key), value.clone().unwrap_or_default())].into(),
        (_, _, Some(Value::Map(all))) => all
            .iter()
            .map(|(key, value)| (key.to_string(), value.clone()))
            .collect(),
        _ => panic!("{call:?}"),
    }
}

fn entries(op: &Op) -> Vec<Entry> {
    let entry = |entry: &Value| match entry {
        Value::List(parts) => {
            let change = parts.get(1).map(|key| (text(key), parts[2].clone()));
            Entry {
                revision: number(parts.first()).expect("a revision"),
                change,
            }
        }
        other => panic!("{other} is no event"),
    };
    match told(op) {
        Some(Value::List(all)) => all.iter().map(entry).collect(),
        _ => Vec::new(),
    }
}

pub(super) fn covers(call: &Call, key: &str) -> bool {
    match &call.key {
        None => true,
        Some(Value::List(range)) => (text(&range[0])..text(&range[1])).contains(&key.to_owned()),
        Some(prefix) => key.starts_with(&text(prefix)),
    }
}

/// The highest revision that an answer shows to exist.
fn seen(op: &Op) -> Option<i64> {
    let is_read = op.input.f == F::Read;
    let asked = if is_read {
        number(op.input.value.as_ref())
    } else {
        None
    };
    let shown = entries(op)
        .into_iter()
        .filter(|entry| is_read || entry.change.is_some());
    number(told(op))
        .or(asked)
        .or(shown.map(|entry| entry.revision).max())
}

fn watch_fits(op: &Op, log: &Log<'_>) -> bool {
    let entries = entries(op);
    let (Some(first), Some(last)) = (entries.first(), entries.last()) else {
        return true;
    };
    let from = number(op.input.value.as_ref())
        .unwrap_or(first.revision + i64::from(first.change.is_none()));
    let mut due = Vec::new();
    for (revision, (_, changes)) in log
        .iter()
        .filter(|&(revision, _)| (from..=last.revision).contains(revision))
    {
        let wanted = changes
            .clone()
            .into_iter()
            .filter(|(key, _)| covers(&op.input, key));
        due.extend(wanted.map(|change| Entry {
            revision: *revision,
            change: Some(change),
        }));
    }
    let mut events = Vec::from_iter(
        entries
            .iter()
            .filter(|entry| entry.change.is_some())
            .cloned(),
    );
    events.sort();
    entries.is_sorted_by_key(|entry| (entry.revision, entry.change.is_none())) && events == due
}

fn read_fits(op: &Op, log: &Log<'_>) -> bool {
    let entries = entries(op);
    let revision =
        number(op.input.value.as_ref()).unwrap_or_else(|| entries[entries.len() - 1].revision);
    let mut state = BTreeMap::new();
    for (at, (_, changes)) in log.range(..=revision) {
        for (key, value) in changes {
            let change = Some((key.clone(), value.clone()));
            state.insert(
                key,
                Entry {
                    revision: *at,
                    change,
                },
            );
        }
    }
    state.retain(|key, entry| {
        covers(&op.input, key) && !matches!(entry.change, Some((_, Value::Null)))
    });
    let mut found = Vec::from_iter(entries.into_iter().filter(|entry| entry.change.is_some()));
    found.sort();
    found
        .into_iter()
        .eq(BTreeSet::from_iter(state.into_values()))
}

fn exists(key: &str, revision: i64, log: &Log<'_>) -> bool {
    let last = log
        .range(..=revision)
        .rev()
        .find_map(|(_, (_, changes))| changes.get(key));
    last.is_some_and(|value| *value != Value::Null)
}

/// The order of `docs/reference/promises.md`. Processes are clients here.
fn precedes(first: &Op, then: &Op) -> bool {
    let is_own = first.process == then.process && first.called < then.called;
    matches!(first.outcome, Outcome::Completed(_)) && (is_own || first.returned < Some(then.called))
}

/// A remove finds nothing at some revision at which the store was during the call.
fn finds_nothing(op: &Op, from: i64, all: &[Op], log: &Log<'_>) -> bool {
    let reads = all
        .iter()
        .filter(|read| read.input.f == F::Read && read.input.value.is_none());
    let found = reads.filter_map(|read| Some((seen(read)?, read)));
    let later = found.chain(
        log.iter()
            .map(|(revision, &(update, _))| (revision - 1, update)),
    );
    let until = later
        .filter(|(_, other)| precedes(op, other))
        .map(|(revision, _)| revision)
        .min();
    let is_absent = |at| changes(&op.input).keys().all(|key| !exists(key, at, log));
    (from..=until.unwrap_or(REVISION_MAX)).any(is_absent)
}

fn fits(all: &[Op], log: &Log<'_>) -> bool {
    let past = |op: &Op| {
        let earlier = all.iter().filter(|other| precedes(other, op));
        earlier.filter_map(seen).max()
    };
    let mut answered = all.iter().filter(|op| told(op).is_some());
    answered.all(|op| match (&op.input.f, &op.input.value) {
        (F::Watch, _) => watch_fits(op, log),
        (F::Read, None) => {
            read_fits(op, log) && past(op) <= entries(op).last().map(|entry| entry.revision)
        }
        (F::Read, _) => read_fits(op, log),
        _ if told(op) == Some(&Value::Bool(false)) => {
            finds_nothing(op, past(op).unwrap_or(-1), all, log)
        }
        _ => true,
    }) && log.iter().all(|(revision, (op, changes))| {
        let mut removed = changes.iter().filter(|&(_, value)| *value == Value::Null);
        past(op) < Some(*revision) && removed.all(|(key, _)| exists(key, revision - 1, log))
    })
}

fn extends<'a>(all: &'a [Op], rest: &'a [Op], log: &mut Log<'a>) -> bool {
    let Some((op, rest)) = rest.split_first() else {
        return fits(all, log);
    };
    let made = changes(&op.input);
    let is_open = op.outcome == Outcome::Unknown;
    let revisions = match number(told(op)) {
        Some(revision) => revision..=revision,
        None if extends(all, rest, log) => return true,
        None if is_open && !made.is_empty() => 0..=REVISION_MAX,
        None => return false,
    };
    // A batch has at most one removal here.
    let mut puts = made.clone();
    puts.retain(|_, value| *value != Value::Null);
    let versions = [
        Some(&made),
        Some(&puts).filter(|puts| is_open && **puts != made),
    ];
    revisions.into_iter().any(|revision| {
        versions.into_iter().flatten().any(|changes| {
            if log.contains_key(&revision) {
                return false;
            }
            log.insert(revision, (op, changes.clone()));
            let is_legal = extends(all, rest, log);
            log.remove(&revision);
            is_legal
        })
    })
}

pub(super) fn keeps(all: &[Op]) -> bool {
    extends(all, all, &mut Log::new())
}
