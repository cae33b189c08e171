//! Holds each watch and each read against the changes of the store.

use std::collections::BTreeMap;
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_history::Value;
use testimony_history::compact::{Action, ValueId};

use super::changes::{Revised, StoreChanges};
use super::evidence::{deed, excerpt};
use super::progress::RevisionProgress;
use super::shapes::{
    KeyRange, Notice, Placing, asked_revision, compacted, is_reader, listed, named, placing,
    read_revision, told,
};
use super::{COMPACTED, DELIVERED, DISORDERED, GAPS, MISREAD, NEVER_WATCHED, UNWANTED, WatchRule};
use crate::promises::one_pass::census::EXCUSED;
use crate::promises::one_pass::inspection::{Inspection, row};

/// The revisions of which a watch claims to have delivered every event.
pub(super) struct WatchSpan {
    op: u32,
    events: u32,
    first: i64,
    last: i64,
}

/// For each key, the places of its changes.
type ByKey<'a> = BTreeMap<&'a Arc<str>, Vec<u32>>;

/// Tells the store of every event, and accuses those that a watch should not have where they are.
pub(super) fn follow(
    store: &mut StoreChanges<'_>,
    inspection: &mut Inspection<'_>,
) -> Vec<WatchSpan> {
    let (history, mut watches) = (inspection.history, Vec::new());
    for (op, it) in (0..).zip(history.rows()).filter(|it| is_reader(it.1)) {
        let (answer, is_watch) = (told(history, op), it.action == Action::Watch);
        let keys = KeyRange::of(history, op).expect("the shapes were checked");
        let from = asked_revision(history, op).filter(|_| is_watch);
        let (mut before, mut events, mut last) = (None, 0, -1);
        for it in listed(&answer) {
            let take = |change| store.take((it.revision, change), (op, is_watch), inspection);
            let is_repeated = it.change().is_some_and(take);
            let fault = match it.event {
                Some((key, _)) if !keys.contains(key) => {
                    Some((UNWANTED, "it had asked for other keys".to_owned()))
                }
                Some(_) if let Some(from) = from.filter(|from| it.revision < *from) => {
                    Some((UNWANTED, format!("its watch began at revision {from}")))
                }
                _ if is_repeated => Some((DISORDERED, "it had that event already".to_owned())),
                _ => before
                    .filter(|_| is_watch)
                    .and_then(|before| disorder(before, it)),
            };
            if let Some(fault) = fault {
                misplaced(op, [before.unwrap_or(it), it], fault, inspection);
            }
            if is_watch && it.event.is_some() {
                inspection.census.count(DELIVERED, &|| None);
                events += 1;
            }
            (before, last) = (Some(it), last.max(it.revision));
        }
        // A watch from now on begins with what it is told first.
        let begin = |it: Notice<'_>| it.revision + i64::from(it.event.is_none());
        let mut first = from.or_else(|| listed(&answer).next().map(begin));
        if let Some(oldest) = compacted(&answer) {
            inspection.census.count(COMPACTED, &|| None);
            (first, last) = (None, oldest - 1);
        }
        let first = first.unwrap_or(i64::MAX);
        watches.extend(is_watch.then_some(WatchSpan {
            op,
            events,
            first,
            last,
        }));
    }
    watches
}

fn disorder(before: Notice<'_>, it: Notice<'_>) -> Option<(&'static str, String)> {
    let reached = before.revision;
    let why = match before.event {
        Some(_) if it.revision < reached => {
            format!("it had an event of revision {reached} already")
        }
        None if it.revision < reached + i64::from(it.event.is_some()) => {
            format!("its events up to revision {reached} were said to be complete")
        }
        _ => return None,
    };
    Some((DISORDERED, why))
}

fn misplaced(
    op: u32,
    [before, it]: [Notice<'_>; 2],
    (name, why): (&str, String),
    inspection: &mut Inspection<'_>,
) {
    let (history, revision) = (inspection.history, it.revision);
    inspection.census.count(name, &|| Some(revision.into()));
    inspection.accuse(WatchRule::InOrder as u8, &|| {
        let other = if name == DISORDERED {
            before.revision
        } else {
            revision
        };
        let what = it
            .change()
            .as_ref()
            .map_or_else(|| "a bookmark".to_owned(), named);
        let it = excerpt(history, &[op], &[other, revision], None);
        let (did, when) = (deed(history, &it, op), it.returned(op));
        it.told(format!(
            "{did} revision {revision} with {what} {when}, but {why}"
        ))
    });
}

/// Accuses the watches that lack a change and the reads that show another state. Returns an
/// acknowledged revision that no watch of its keys has come to.
pub(super) fn compare(
    store: &StoreChanges<'_>,
    watches: &[WatchSpan],
    progress: &RevisionProgress,
    inspection: &mut Inspection<'_>,
) -> Option<i64> {
    let (history, mut by_key) = (inspection.history, ByKey::new());
    let is_unwatched =
        |it: &Revised| !it.is_watched() && placing(history, it.shown_by) != Placing::Never;
    for (at, it) in (0..).zip(&store.all) {
        by_key.entry(&it.change.0).or_default().push(at);
        if is_unwatched(it) {
            inspection.census.count(NEVER_WATCHED, &|| None);
        }
    }
    inspection.keys = by_key.len();
    let change = |at: &u32| &store.all[*at as usize];
    // For the keys of each watch: the places of their changes, and how far watches have come.
    let mut ranges: FxHashMap<ValueId, (Vec<u32>, i64)> = FxHashMap::default();
    for watch in watches {
        let (places, reached) = ranges.entry(row(history, watch.op).key).or_insert_with(|| {
            let keys = KeyRange::of(history, watch.op).expect("the shapes were checked");
            let mut places = Vec::from_iter(within(&by_key, &keys).flatten().copied());
            places.sort_unstable();
            (places, -1)
        });
        *reached = watch.last.max(*reached);
        let due = &places[places.partition_point(|at| change(at).revision < watch.first)..];
        let due = &due[..due.partition_point(|at| change(at).revision <= watch.last)];
        if due.len() > watch.events as usize {
            gap(watch, &mut due.iter().map(change), inspection);
        }
    }
    for (op, it) in (0..).zip(history.rows()) {
        if it.action == Action::Read && is_reader(it) {
            check_read(op, (store, &by_key), progress, inspection);
        }
    }
    let awaited = ranges.values().filter_map(|(places, reached)| {
        let mut changes = places.iter().map(change);
        changes.find(|it| it.revision > *reached && is_unwatched(it))
    });
    awaited.map(|it| it.revision).min()
}

/// The places of the changes of each key in a range.
fn within<'a>(by_key: &'a ByKey<'_>, keys: &'a KeyRange) -> impl Iterator<Item = &'a Vec<u32>> {
    let from_start = by_key.range::<Arc<str>, _>(keys.start()..);
    from_start
        .take_while(|it| keys.contains(it.0))
        .map(|it| it.1)
}

/// The revision and the key of each event in an answer.
fn events(answer: &Value) -> FxHashSet<(i64, &str)> {
    listed(answer)
        .filter_map(|it| Some((it.revision, &**it.event?.0)))
        .collect()
}

fn gap(
    watch: &WatchSpan,
    due: &mut dyn Iterator<Item = &Revised>,
    inspection: &mut Inspection<'_>,
) {
    let (history, op) = (inspection.history, watch.op);
    let answer = told(history, op);
    let events = events(&answer);
    let mut missed = due.filter(|it| !events.contains(&(it.revision, &*it.change.0)));
    let Some(missed) = missed.next() else { return };
    let revision = missed.revision;
    inspection.census.count(GAPS, &|| Some(revision.into()));
    inspection.accuse(WatchRule::Complete as u8, &|| {
        let next = listed(&answer).find(|it| it.revision >= revision);
        let next = next.expect("the watch came to its last revision");
        let mut revisions = vec![revision, next.revision];
        if asked_revision(history, op).is_none() {
            revisions.extend(listed(&answer).next().map(|it| it.revision));
        }
        let it = excerpt(history, &[op, missed.shown_by], &revisions, None);
        let how = match next.change() {
            Some(other) if next.revision == revision => {
                format!("got only a part of revision {revision}: {}", named(&other))
            }
            _ => format!("came to revision {}", next.revision),
        };
        let (process, shown) = (it.process(op), deed(history, &it, missed.shown_by));
        let (when, shown_at) = (it.returned(op), it.returned(missed.shown_by));
        it.told(format!(
            "{process} watched from revision {} and {how} {when}, but missed {}; {shown} revision \
             {revision} {shown_at}",
            watch.first,
            named(&missed.change)
        ))
    });
}

/// A read has to list the last change of each key, unless that is a removal.
fn check_read(
    op: u32,
    (store, by_key): (&StoreChanges<'_>, &ByKey<'_>),
    progress: &RevisionProgress,
    inspection: &mut Inspection<'_>,
) {
    let history = inspection.history;
    let (answer, keys) = (told(history, op), KeyRange::of(history, op));
    let (keys, revision) = keys
        .zip(read_revision(history, op))
        .expect("the shapes were checked");
    let last_of = |places: &Vec<u32>| {
        let past = places.partition_point(|&at| store.all[at as usize].revision <= revision);
        places[..past].last().map(|&at| &store.all[at as usize])
    };
    let wrong = listed(&answer).find_map(|it| {
        let key = it.event?.0;
        let last = by_key.get(key).and_then(last_of);
        last.is_none_or(|last| last.revision != it.revision)
            .then_some((key, Some(it), last))
    });
    let events = events(&answer);
    let present = within(by_key, &keys).filter_map(last_of);
    let present = present.filter(|it| it.change.1 != Value::Null);
    let mut absent = present.filter(|it| !events.contains(&(it.revision, &*it.change.0)));
    // For the first removal of a key without a known revision: what shows that it came too late.
    let too_late = |key: &Arc<str>| {
        let removal = *store.makers(&(Arc::clone(key), Value::Null)).first()?;
        Some(progress.past(history, removal, revision - 1))
    };
    let mut is_certain = |it: &&Revised| {
        let is_excused = too_late(&it.change.0) == Some(None);
        if is_excused {
            inspection.census.count(EXCUSED, &|| None);
        }
        !is_excused
    };
    let absent = || {
        absent
            .find(&mut is_certain)
            .map(|it| (&it.change.0, None, Some(it)))
    };
    let Some((key, found, last)) = wrong.or_else(absent) else {
        return;
    };
    inspection.census.count(MISREAD, &|| Some(Value::str(key)));
    inspection.accuse(WatchRule::Read as u8, &|| {
        let witnesses = [
            last.map(|it| (it.revision, it.shown_by)),
            too_late(key).flatten().filter(|_| found.is_none()),
        ];
        let (revisions, mut shown): (Vec<i64>, Vec<u32>) = witnesses.into_iter().flatten().unzip();
        shown.push(op);
        let it = excerpt(history, &shown, &revisions, Some((op, key)));
        let found = found.map_or_else(
            || format!("no {key}"),
            |it| format!("{key} as of revision {}", it.revision),
        );
        let why = last_change(last);
        let (process, when) = (it.process(op), it.began(op));
        it.told(format!(
            "{process} read revision {revision} at {when} and found {found}, but {why}"
        ))
    });
}

fn last_change(last: Option<&Revised>) -> String {
    match last {
        Some(last) => {
            let (change, revision) = (named(&last.change), last.revision);
            format!("{change} at revision {revision} was its last change")
        }
        None => "it had not been written by then".to_owned(),
    }
}
