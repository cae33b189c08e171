//! How far the store is known to have come at each moment, and revisions that fall behind that.

use testimony_history::compact::Action;
use testimony_history::{CompactHistory, Position};

use super::evidence::{deed, excerpt};
use super::shapes::{Placing, is_reader, listed, placing, read_revision, told};
use super::{UNTIMELY, WatchRule};
use crate::promises::one_pass::inspection::{Inspection, row};

/// The returns that showed a higher revision than all before them.
pub(super) struct RevisionProgress(Vec<(Position, i64, u32)>);

/// The revision that an update made, or that a read of the present state found.
fn own_revision(history: &CompactHistory, op: u32) -> Option<i64> {
    let it = row(history, op);
    match placing(history, op) {
        Placing::At(revision) => Some(revision),
        _ if it.action != Action::Read || history.values().integer(it.argument).is_some() => None,
        _ => read_revision(history, op),
    }
}

impl RevisionProgress {
    /// Accuses the updates and reads whose revision was past when they were invoked.
    pub(super) fn of(inspection: &mut Inspection<'_>) -> Self {
        let history = inspection.history;
        let mut returns = Vec::new();
        for (op, it) in (0..).zip(history.rows()) {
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
            returns.extend(revision.map(|revision| (it.returned, revision, op)));
        }
        returns.sort_unstable();
        returns.dedup_by(|later, kept| later.1 <= kept.1);
        returns.shrink_to_fit();
        let progress = RevisionProgress(returns);
        for (op, it) in (0..).zip(history.rows()) {
            let Some(revision) = own_revision(history, op) else {
                continue;
            };
            let before = revision - i64::from(it.action != Action::Read);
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
        let called = row(history, op).called;
        let last = self.0[..self.0.partition_point(|it| it.0 < called)].last()?;
        (last.1 > revision).then_some((last.1, last.2))
    }
}
