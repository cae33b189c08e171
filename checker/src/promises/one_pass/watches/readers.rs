//! Follows each watch and each read through its answer.

use testimony_core::compact::Action;

use super::changes::StoreChanges;
use super::coverage::WatchSpan;
use super::evidence::{deed, excerpt};
use super::shapes::{
    KeyRange, Notice, answer_of, asked_revision, compacted, is_reader, listed, named,
};
use super::{COMPACTED, DELIVERED, DISORDERED, UNWANTED, WatchRule};
use crate::promises::one_pass::inspection::{Inspection, operations};
use crate::spec::verdict::Reason;

/// Goes through the answers of all watches and reads. Enters every event into `store`, and accuses
/// those that are unwanted, repeated or out of order. Returns the revisions that each watch covers.
///
/// An answer lists notices. Each is an event, or a bookmark that only names a revision.
pub(super) fn follow(
    store: &mut StoreChanges<'_>,
    inspection: &mut Inspection<'_>,
) -> Result<Vec<WatchSpan>, Reason> {
    let history = inspection.history;
    let mut watches = Vec::new();
    for (op, row) in operations(history).filter(|(_, row)| is_reader(row)) {
        inspection.check_stop()?;
        let answer = answer_of(history, op);
        let is_watch = row.action == Action::Watch;
        let keys = KeyRange::of(history, op).expect("the shapes were checked");
        let asked_from = if is_watch {
            asked_revision(history, op)
        } else {
            None
        };

        let mut previous = None;
        let mut events = 0;
        let mut last = -1;
        for notice in listed(&answer) {
            let is_repeated = match notice.change() {
                Some(change) => store.take(notice.revision, change, op, is_watch, inspection),
                None => false,
            };

            let fault = if notice.key().is_some_and(|key| !keys.contains(key)) {
                Some((UNWANTED, "it had asked for other keys".to_owned()))
            } else if notice.event.is_some()
                && let Some(asked_from) = asked_from
                && notice.revision < asked_from
            {
                Some((
                    UNWANTED,
                    format!("its watch began at revision {asked_from}"),
                ))
            } else if is_repeated {
                Some((DISORDERED, "it had that event already".to_owned()))
            } else if is_watch && let Some(previous) = previous {
                disorder(previous, notice)
            } else {
                None
            };
            if let Some((name, why)) = fault {
                misplaced(
                    op,
                    previous.unwrap_or(notice),
                    notice,
                    name,
                    &why,
                    inspection,
                );
            }

            if is_watch && notice.event.is_some() {
                inspection.census.count(DELIVERED, &|| None);
                events += 1;
            }
            previous = Some(notice);
            last = last.max(notice.revision);
        }

        // A watch that names no revision begins at its first event, or after its first bookmark.
        let mut first = asked_from.or_else(|| {
            let notice = listed(&answer).next()?;
            Some(notice.revision + i64::from(notice.event.is_none()))
        });
        // A watch that was refused after a compaction owes no events.
        if let Some(oldest) = compacted(&answer) {
            inspection.census.count(COMPACTED, &|| None);
            first = None;
            last = oldest - 1;
        }

        if is_watch {
            watches.push(WatchSpan {
                op,
                events,
                first: first.unwrap_or(i64::MAX),
                last,
                // The keys get their numbers once all changes are known.
                keys: 0..0,
            });
        }
    }
    Ok(watches)
}

/// If `notice` may not follow `before` in a watch: the count that it belongs to, and the reason.
fn disorder(before: Notice<'_>, notice: Notice<'_>) -> Option<(&'static str, String)> {
    let reached = before.revision;
    let why = match before.event {
        Some(_) if notice.revision < reached => {
            format!("it had an event of revision {reached} already")
        }
        None if notice.revision < reached + i64::from(notice.event.is_some()) => {
            format!("its events up to revision {reached} were said to be complete")
        }
        _ => return None,
    };
    Some((DISORDERED, why))
}

fn misplaced(
    op: u32,
    before: Notice<'_>,
    notice: Notice<'_>,
    name: &str,
    why: &str,
    inspection: &mut Inspection<'_>,
) {
    let history = inspection.history;
    let revision = notice.revision;
    inspection.census.count(name, &|| Some(revision.into()));
    inspection.accuse(WatchRule::InOrder as u8, &|| {
        let other = if name == DISORDERED {
            before.revision
        } else {
            revision
        };
        let what = notice
            .change()
            .as_ref()
            .map_or_else(|| "a bookmark".to_owned(), named);
        let excerpt = excerpt(history, &[op], &[other, revision], None);
        let did = deed(history, &excerpt, op);
        let when = excerpt.returned(op);
        excerpt.into_counterexample(format!(
            "{did} revision {revision} with {what} {when}, but {why}"
        ))
    });
}
