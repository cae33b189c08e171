//! The changes at each revision, according to the acknowledged updates, watches and reads.

use std::collections::BTreeMap;
use std::sync::Arc;

use rustc_hash::FxHashMap;
use testimony_core::compact::{Action, Fate};
use testimony_core::{CompactHistory, Value};

use super::evidence::{deed, excerpt};
use super::progress::RevisionProgress;
use super::shapes::{KeyChange, Placing, changes_of, named, placing};
use super::{DUPLICATED, UNEXPLAINED, UNTIMELY, WatchRule};
use crate::promises::one_pass::census::{ACKNOWLEDGED, DIVERGED, EXCUSED};
use crate::promises::one_pass::inspection::{Inspection, operations, row};
use crate::promises::one_pass::order::NumberedOp;
use crate::sorting::Sorting;
use crate::spec::verdict::{Counterexample, Reason};

const NO_WATCH: u32 = u32::MAX;
/// A change is first looked for within this distance of the last one that was looked up.
const NEAR: usize = 256;

/// One key's change at one revision.
#[derive(Clone)]
pub(super) struct Revised {
    pub(super) revision: i64,
    pub(super) change: KeyChange,
    /// The acknowledged update that made the change, or else the first watch or read that shows it.
    pub(super) shown_by: u32,
    /// The last watch that delivered the change.
    watched_by: u32,
}

impl Revised {
    fn new(revision: i64, change: KeyChange, shown_by: u32) -> Self {
        Revised {
            revision,
            change,
            shown_by,
            watched_by: NO_WATCH,
        }
    }

    pub(super) fn key(&self) -> &Arc<str> {
        let (key, _) = &self.change;
        key
    }

    pub(super) fn is_removal(&self) -> bool {
        matches!(self.change, (_, Value::Null))
    }

    /// The revision of the change, with the operation that shows it.
    pub(super) fn sighting(&self) -> NumberedOp {
        NumberedOp::new(self.revision, self.shown_by)
    }

    pub(super) fn is_acknowledged(&self, history: &CompactHistory) -> bool {
        !matches!(
            row(history, self.shown_by).action,
            Action::Watch | Action::Read
        )
    }

    pub(super) fn is_watched(&self) -> bool {
        self.watched_by != NO_WATCH
    }
}

/// An update whose revision is not known.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct OpenUpdate {
    /// The first revision that the update can have got.
    pub(super) earliest: i64,
    pub(super) op: u32,
}

pub(super) struct StoreChanges<'a> {
    pub(super) history: &'a CompactHistory,
    /// The changes, sorted by revision, update and key. [`explain`](Self::explain) adds the
    /// unacknowledged ones.
    pub(super) all: Vec<Revised>,
    /// The index in `all` of the last lookup, near which the next lookup starts.
    recent: usize,
    unacknowledged: BTreeMap<i64, BTreeMap<Arc<str>, Revised>>,
    /// For each change, the updates without a known revision that may have made it, earliest first.
    pub(super) open: FxHashMap<KeyChange, Vec<OpenUpdate>>,
    /// The inferred revision of each update that reported none, if only that update can have made
    /// an observed change.
    pub(super) placed: FxHashMap<u32, i64>,
}

impl<'a> StoreChanges<'a> {
    /// Starts the list of the store's changes with the updates that reported their revision, and
    /// accuses those that share one. The updates without a known revision are kept aside as `open`,
    /// to explain the further changes that watches and reads show.
    pub(super) fn acknowledged(
        progress: &RevisionProgress,
        inspection: &mut Inspection<'a>,
    ) -> Result<Self, Reason> {
        let history = inspection.history;

        let mut all = Vec::new();
        let mut open = FxHashMap::<_, Vec<_>>::default();
        for (op, _) in operations(history) {
            inspection.reserve(all.len() + open.len(), 2 * size_of::<Revised>())?;
            let placing = placing(history, op);
            if placing == Placing::Never {
                continue;
            }
            let Some(changes) = changes_of(history, op) else {
                continue;
            };
            for change in changes.iter().cloned() {
                match placing {
                    Placing::At(revision) => all.push(Revised::new(revision, change, op)),
                    _ => open.entry(change).or_default().push(OpenUpdate {
                        earliest: progress.first_for(history, op),
                        op,
                    }),
                }
            }
        }

        for updates in open.values_mut() {
            updates.sort_unstable();
        }
        sort(&mut all);
        for _ in &all {
            inspection.census.count(ACKNOWLEDGED, &|| None);
        }

        // A revision belongs to one update. The changes of any other are accused and dropped.
        all.dedup_by(|next, kept| {
            let shares_revision = next.revision == kept.revision && next.shown_by != kept.shown_by;
            if shares_revision {
                clash(kept, next, inspection);
            }
            shares_revision
        });

        Ok(StoreChanges {
            history,
            all,
            recent: 0,
            unacknowledged: BTreeMap::new(),
            open,
            placed: FxHashMap::default(),
        })
    }

    /// Notes that the watch or read `op` shows a change at `revision`, and accuses it if that
    /// contradicts what is known of the revision. Returns whether `op` is a watch that has
    /// delivered this change before.
    pub(super) fn take(
        &mut self,
        revision: i64,
        change: KeyChange,
        op: u32,
        is_watch: bool,
        inspection: &mut Inspection<'_>,
    ) -> bool {
        let shown = Revised::new(revision, change, op);
        let key = shown.key();

        // If the revision was acknowledged, one of its changes is at this place or just before it.
        let at = self.place(revision, key);
        let acknowledged_at = [at, at.wrapping_sub(1)].into_iter().find(|&at| {
            self.all
                .get(at)
                .is_some_and(|revised| revised.revision == revision)
        });
        let known = match acknowledged_at {
            Some(at) => &mut self.all[at],
            None => {
                let keys = self.unacknowledged.entry(revision).or_default();
                keys.entry(Arc::clone(key)).or_insert_with(|| shown.clone())
            }
        };

        if known.change != shown.change {
            clash(known, &shown, inspection);
            return false;
        }
        if !is_watch {
            return false;
        }

        let is_repeated = known.watched_by == op;
        known.watched_by = op;
        is_repeated
    }

    /// Where a change stands, or would stand. Most watches are near the present, and a search of
    /// all changes would miss the cache at nearly every step.
    fn place(&mut self, revision: i64, key: &Arc<str>) -> usize {
        let is_before = |revised: &Revised| (revised.revision, revised.key()) < (revision, key);
        let start = self.recent.saturating_sub(NEAR);
        let near = &self.all[start..self.all.len().min(self.recent + NEAR)];
        self.recent = match near.partition_point(is_before) {
            at if at == 0 || at == near.len() => self.all.partition_point(is_before),
            at => start + at,
        };
        self.recent
    }

    /// The updates without a known revision that may have made this change.
    pub(super) fn makers(&self, change: &KeyChange) -> &[OpenUpdate] {
        self.open.get(change).map_or(&[], Vec::as_slice)
    }

    /// Finds a maker for each change that a watch or a read showed and no update acknowledged: an
    /// update of unknown revision with the same key and value. Accuses the changes that have none.
    ///
    /// The same change may have copies at several revisions. An update that was invoked earlier can
    /// stand at more revisions, so the earliest copy takes the earliest maker.
    pub(super) fn explain(
        &mut self,
        progress: &RevisionProgress,
        inspection: &mut Inspection<'_>,
    ) -> Result<(), Reason> {
        let mut observed = Vec::new();
        for (_, mut keys) in std::mem::take(&mut self.unacknowledged) {
            inspection.check_stop()?;
            self.complete(&mut keys, inspection);
            observed.extend(keys.into_values());
        }

        let mut copies: FxHashMap<&KeyChange, Vec<&Revised>> = FxHashMap::default();
        for revised in &observed {
            let copies = copies.entry(&revised.change).or_default();
            copies.push(revised);
            if let [only] = self.makers(&revised.change) {
                self.placed.insert(only.op, revised.revision);
            }

            // Each copy of a change needs an update of its own, which was invoked before the store
            // was seen at that revision.
            let maker = self.makers(&revised.change).get(copies.len() - 1);
            let seen_before_call =
                maker.map(|maker| progress.past(self.history, maker.op, revised.revision - 1));
            let (category, broken_rule) = match seen_before_call {
                // There is a maker, which was invoked in time, or else too late.
                Some(None) => (EXCUSED, None),
                Some(Some(_)) => (UNTIMELY, Some(WatchRule::RealTime)),
                // No maker is left.
                None if copies.len() > 1 => (DUPLICATED, Some(WatchRule::Made)),
                None => (UNEXPLAINED, Some(WatchRule::Made)),
            };

            inspection
                .census
                .count(category, &|| broken_rule.map(|_| revised.revision.into()));
            if let Some(broken_rule) = broken_rule
                && inspection.accuse(broken_rule as u8, &|| {
                    self.unmade(copies, seen_before_call.flatten())
                })
            {
                // A change before all acknowledged ones may be older than the history.
                let is_early = self
                    .all
                    .first()
                    .is_none_or(|first| revised.revision < first.revision);
                inspection.census.may_have_started_filled = is_early;
            }
        }

        self.all.append(&mut observed);
        sort(&mut self.all);
        Ok(())
    }

    /// Completes the changes of one revision. If only one update can have made one of them, that
    /// update made the whole revision: its other writes are added, and any foreign change is
    /// accused.
    fn complete(&self, keys: &mut BTreeMap<Arc<str>, Revised>, inspection: &mut Inspection<'_>) {
        let Some(unique) = keys
            .values()
            .find(|revised| self.makers(&revised.change).len() == 1)
        else {
            return;
        };
        let unique = unique.clone();
        let maker = self.makers(&unique.change)[0];
        let is_foreign =
            |revised: &&Revised| self.makers(&revised.change).binary_search(&maker).is_err();
        if let Some(foreign) = keys.values().find(is_foreign) {
            clash(&unique, foreign, inspection);
        }
        let changes = changes_of(self.history, maker.op).unwrap_or_default();
        for change in changes.iter().filter(|(_, value)| *value != Value::Null) {
            let implied = || Revised::new(unique.revision, change.clone(), unique.shown_by);
            let (key, _) = change;
            keys.entry(Arc::clone(key)).or_insert_with(implied);
        }
    }

    /// The counterexample in which no update is left, or none came in time, to make the last of
    /// these `copies` of a change.
    ///
    /// If its update came too late, `past` is the revision that the store had reached before the
    /// update's call, with the operation that shows it.
    fn unmade(&self, copies: &[&Revised], past: Option<NumberedOp>) -> Counterexample {
        let history = self.history;
        let last = copies[copies.len() - 1];
        let mut revisions: Vec<i64> = copies.iter().map(|copy| copy.revision).collect();
        let mut shown: Vec<u32> = copies.iter().map(|copy| copy.shown_by).collect();

        let acknowledged = self
            .all
            .iter()
            .find(|revised| !revised.is_removal() && revised.change == last.change);
        let why = if let Some(past) = past {
            let reached = past.number;
            revisions.push(reached);
            shown.push(past.op);
            format!("its update was invoked only after revision {reached} had been seen")
        } else if let [.., other, _] = copies {
            format!(
                "its update had taken effect at revision {} already",
                other.revision
            )
        } else if let Some(other) = acknowledged {
            shown.push(other.shown_by);
            format!("its update was acknowledged at revision {}", other.revision)
        } else if self.has_failed(&last.change) {
            "its update had failed".to_owned()
        } else {
            "no update can have made that change".to_owned()
        };

        let excerpt = excerpt(history, &shown, &revisions, None);
        let did = deed(history, &excerpt, last.shown_by);
        let when = excerpt.returned(last.shown_by);
        excerpt.into_counterexample(format!(
            "{did} revision {} with {} {when}, but {why}",
            last.revision,
            named(&last.change)
        ))
    }

    /// Whether an update that would have made this change has failed.
    fn has_failed(&self, change: &KeyChange) -> bool {
        (0..)
            .zip(self.history.rows())
            .filter(|(_, row)| row.fate == Fate::Failed)
            .filter_map(|(op, _)| changes_of(self.history, op))
            .any(|changes| changes.contains(change))
    }
}

/// Sorts in place, because the changes are most of what this check keeps in memory.
fn sort(changes: &mut [Revised]) {
    changes.sort_unstable_by(|a, b| {
        (a.revision, a.shown_by, a.key()).cmp(&(b.revision, b.shown_by, b.key()))
    });
}

/// Accuses two changes of one revision that no single update has made.
fn clash(one: &Revised, other: &Revised, inspection: &mut Inspection<'_>) {
    let history = inspection.history;
    let revision = one.revision;
    inspection.census.count(DIVERGED, &|| Some(revision.into()));
    inspection.accuse(WatchRule::OneUpdate as u8, &|| {
        let mut both = [one, other];
        both.order_by(|shown| row(history, shown.shown_by).returned);
        let excerpt = excerpt(
            history,
            &both.map(|shown| shown.shown_by),
            &[revision],
            None,
        );
        let [one, other] = both.map(|shown| {
            let did = deed(history, &excerpt, shown.shown_by);
            let when = excerpt.returned(shown.shown_by);
            format!("{did} it with {} {when}", named(&shown.change))
        });
        excerpt.into_counterexample(format!(
            "revision {revision} holds two different updates: {one}, and {other}"
        ))
    });
}
