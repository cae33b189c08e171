//! How far the store is known to have come at each moment, and revisions that fall behind that.

use rustc_hash::FxHashMap;
use testimony_history::compact::{Action, Fate};
use testimony_history::{CompactHistory, Value};

use super::evidence::{deed, excerpt};
use super::shapes::{Placing, is_reader, listed, placing, read_revision, told};
use super::{UNTIMELY, WatchRule};
use crate::promises::one_pass::inspection::{Inspection, operations, row};
use crate::promises::one_pass::order::{HighestBefore, LowestAfter, Numbered};

/// The revisions that answers have shown to exist.
pub(super) struct RevisionProgress(HighestBefore);

/// The operations that show between which revisions the store was during a call.
#[derive(Clone, Copy, Default)]
pub(super) struct RevisionBounds {
    /// The highest revision that was shown before the call.
    pub(super) past: Option<Numbered>,
    /// The lowest revision that a later call found the store at.
    pub(super) next: Option<Numbered>,
}

impl RevisionBounds {
    pub(super) fn revisions(self) -> [i64; 2] {
        [
            self.past.map_or(-1, |it| it.0),
            self.next.map_or(i64::MAX, |it| it.0),
        ]
    }
}

/// The revision that an update made, or that a read of the present state found.
fn own_revision(history: &CompactHistory, op: u32) -> Option<i64> {
    let it = row(history, op);
    match placing(history, op) {
        Placing::At(revision) => Some(revision),
        _ if it.action != Action::Read || !is_reader(it) => None,
        _ if history.values().integer(it.argument).is_some() => None,
        _ => read_revision(history, op),
    }
}

/// The revision at which an update or a read of the present state found the store, at most.
fn found_revision(history: &CompactHistory, op: u32) -> Option<i64> {
    Some(own_revision(history, op)? - i64::from(row(history, op).action != Action::Read))
}

impl RevisionProgress {
    /// Accuses the updates and reads whose revision was past when they were invoked.
    pub(super) fn of(inspection: &mut Inspection<'_>) -> Self {
        let history = inspection.history;
        let mut shown = operations(history).filter_map(|(op, it)| {
            // A bookmark promises that no more events come, and not that its revision exists.
            let shown = || {
                let answer = Some(told(history, op)).filter(|_| is_reader(it))?;
                listed(&answer)
                    .filter_map(|it| it.event.and(Some(it.revision)))
                    .max()
            };
            let revision = match it.action {
                Action::Read if is_reader(it) => read_revision(history, op),
                _ => own_revision(history, op).or_else(shown),
            };
            Some((revision?, op))
        });
        let progress = RevisionProgress(HighestBefore::of(history, &mut shown));
        for (op, it) in operations(history) {
            let Some(before) = found_revision(history, op) else {
                continue;
            };
            let revision = before + i64::from(it.action != Action::Read);
            if let Some((reached, earlier)) = progress.past(history, op, before) {
                inspection.census.count(UNTIMELY, &|| Some(revision.into()));
                inspection.accuse(WatchRule::RealTime as u8, &|| {
                    let it = excerpt(history, &[earlier, op], &[reached], None);
                    let (late, when) = (deed(history, &it, op), it.began(op));
                    let (early, returned) = (deed(history, &it, earlier), it.returned(earlier));
                    it.told(format!(
                        "{late} revision {revision} with a call at {when}, but before that {early} \
                         revision {reached} {returned}"
                    ))
                });
            }
        }
        progress
    }

    /// A revision above this one that was known when `op` was invoked, and what showed it.
    pub(super) fn past(
        &self,
        history: &CompactHistory,
        op: u32,
        revision: i64,
    ) -> Option<(i64, u32)> {
        self.0.before(history, op).filter(|it| it.0 > revision)
    }

    /// The first revision that an update can have got.
    pub(super) fn first_for(&self, history: &CompactHistory, op: u32) -> i64 {
        let past = self.0.before(history, op);
        past.map_or(0, |it| it.0.saturating_add(1))
    }

    /// The removes that found nothing, which name no revision, each with its bounds. `placed` has
    /// the revisions of updates that did not report theirs.
    pub(super) fn of_vain_removes(
        &self,
        history: &CompactHistory,
        placed: &FxHashMap<u32, i64>,
    ) -> Vec<(u32, RevisionBounds)> {
        let no = history.values().find(&Value::Bool(false));
        let vain = operations(history).filter(|(_, it)| {
            (it.action, it.fate, Some(it.answer)) == (Action::Remove, Fate::Completed, no)
        });
        let found = |op| {
            let shown = || Some(placed.get(&op)? - 1);
            Some((found_revision(history, op).or_else(shown)?, op))
        };
        let mut later = None;
        let bounded = vain.map(|(op, _)| {
            let later = later.get_or_insert_with(|| {
                LowestAfter::of(
                    history,
                    &mut operations(history).filter_map(|it| found(it.0)),
                )
            });
            let (past, next) = (self.0.before(history, op), later.after(history, op));
            (op, RevisionBounds { past, next })
        });
        bounded.collect()
    }
}
