//! Follows each watch and each read through its answer.

use testimony_core::compact::Action;

use super::changes::StoreChanges;
use super::coverage::WatchSpan;
use super::evidence::{excerpt, subject_and_verb};
use super::shapes::{
    KeyRange, Notice, answer_of, asked_revision, compacted, describe_change,
    is_answered_watch_or_read, notices_in,
};
use super::{COMPACTED, DELIVERED, DISORDERED, UNWANTED, WatchRule};
use crate::promises::one_pass::inspection::{Inspection, operations};
use crate::spec::verdict::Reason;

/// Goes through the answers of all watches and reads. Enters every event into `store`, and accuses
/// those that are unwanted, repeated or out of order. Returns the revisions that each watch covers.
///
/// An answer lists notices. Each is an event, or a bookmark that only names a revision.
pub(super) fn check_answers(
    store: &mut StoreChanges<'_>,
    inspection: &mut Inspection<'_>,
) -> Result<Vec<WatchSpan>, Reason> {
    let history = inspection.history;
    let mut watches = Vec::new();
    for (op, row) in operations(history).filter(|(_, row)| is_answered_watch_or_read(row)) {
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
        let mut last_revision = -1;
        for notice in notices_in(&answer) {
            let mut is_repeated = false;
            if let Some(change) = notice.change() {
                let recorded = store.record_observed(notice.revision, change, op, inspection);
                if is_watch && let Some(recorded) = recorded {
                    is_repeated = recorded.note_delivery(op);
                }
            }

            let fault = if let Some(why) = why_unwanted(notice, &keys, asked_from) {
                Some((UNWANTED, why))
            } else if is_repeated {
                Some((DISORDERED, "it had that event already".to_owned()))
            } else if is_watch && let Some(previous) = previous {
                disorder(previous, notice)
            } else {
                None
            };
            if let Some((category, why)) = fault {
                accuse_notice(
                    op,
                    previous.unwrap_or(notice),
                    notice,
                    category,
                    &why,
                    inspection,
                );
            }

            if is_watch && notice.event.is_some() {
                inspection.census.count(DELIVERED, &|| None);
                events += 1;
            }
            previous = Some(notice);
            last_revision = last_revision.max(notice.revision);
        }

        let mut first_revision =
            asked_from.or_else(|| notices_in(&answer).next().map(implied_start));
        // A watch that was refused after a compaction owes no events.
        if let Some(oldest) = compacted(&answer) {
            inspection.census.count(COMPACTED, &|| None);
            first_revision = None;
            last_revision = oldest - 1;
        }

        if is_watch {
            watches.push(WatchSpan {
                op,
                events,
                first: first_revision.unwrap_or(i64::MAX),
                last: last_revision,
                // The keys get their numbers once all changes are known.
                keys: 0..0,
            });
        }
    }
    Ok(watches)
}

/// Says why a notice is outside the keys or the revisions that were asked for, if it is.
fn why_unwanted(notice: Notice<'_>, keys: &KeyRange, asked_from: Option<i64>) -> Option<String> {
    // A bookmark has no key, and is never unwanted.
    let key = notice.key()?;
    if !keys.contains(key) {
        return Some("it had asked for other keys".to_owned());
    }
    match asked_from {
        Some(start) if notice.revision < start => {
            Some(format!("its watch began at revision {start}"))
        }
        _ => None,
    }
}

/// Returns where a watch that names no revision begins: at its first event, or after its first
/// bookmark.
fn implied_start(first: Notice<'_>) -> i64 {
    if first.event.is_some() {
        first.revision
    } else {
        first.revision + 1
    }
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

fn accuse_notice(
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
            .map_or_else(|| "a bookmark".to_owned(), describe_change);
        let excerpt = excerpt(history, &[op], &[other, revision], None);
        let did = subject_and_verb(history, &excerpt, op);
        let when = excerpt.returned(op);
        excerpt.into_counterexample(format!(
            "{did} revision {revision} with {what} {when}, but {why}"
        ))
    });
}
