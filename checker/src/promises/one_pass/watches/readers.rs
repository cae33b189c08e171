//! Follows each watch and each read through its answer.

use testimony_history::compact::Action;

use super::changes::StoreChanges;
use super::coverage::WatchSpan;
use super::evidence::{deed, excerpt};
use super::shapes::{KeyRange, Notice, asked_revision, compacted, is_reader, listed, named, told};
use super::{COMPACTED, DELIVERED, DISORDERED, UNWANTED, WatchRule};
use crate::promises::one_pass::inspection::{Inspection, operations};
use crate::spec::verdict::Reason;

/// Tells the store of every event, and accuses those that a watch should not have where they are.
pub(super) fn follow(
    store: &mut StoreChanges<'_>,
    inspection: &mut Inspection<'_>,
) -> Result<Vec<WatchSpan>, Reason> {
    let (history, mut watches) = (inspection.history, Vec::new());
    for (op, it) in operations(history).filter(|it| is_reader(it.1)) {
        inspection.go_on()?;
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
            keys: 0..0,
        }));
    }
    Ok(watches)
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
