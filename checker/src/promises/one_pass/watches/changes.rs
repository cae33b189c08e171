//! The changes at each revision, according to the acknowledged updates, watches and reads.

use std::collections::BTreeMap;
use std::sync::Arc;

use rustc_hash::FxHashMap;
use testimony_history::compact::{Action, Fate};
use testimony_history::{CompactHistory, Value};

use super::evidence::{deed, excerpt};
use super::progress::RevisionProgress;
use super::shapes::{KeyChange, Placing, changes_of, named, placing};
use super::{DUPLICATED, UNEXPLAINED, UNTIMELY, WatchRule};
use crate::promises::one_pass::census::{ACKNOWLEDGED, DIVERGED, EXCUSED};
use crate::promises::one_pass::inspection::{Inspection, operations, row};
use crate::sorting::Sorting;
use crate::spec::verdict::{Counterexample, Reason};

const NO_WATCH: u32 = u32::MAX;
/// A change is first looked for within so many places of the one before.
const NEAR: usize = 256;

/// One key's change at one revision.
#[derive(Clone)]
pub(super) struct Revised {
    pub(super) revision: i64,
    pub(super) change: KeyChange,
    /// The update that was acknowledged with it, or the first watch or read that shows it.
    pub(super) shown_by: u32,
    /// The last watch that delivered it.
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

pub(super) struct StoreChanges<'a> {
    pub(super) history: &'a CompactHistory,
    /// By revision, update and key. [`explain`](Self::explain) adds the unacknowledged ones.
    pub(super) all: Vec<Revised>,
    /// The place of the change that was last shown.
    recent: usize,
    unacknowledged: BTreeMap<i64, BTreeMap<Arc<str>, Revised>>,
    /// The updates without a known revision that may have made a change. Each has the first
    /// revision at which it can stand, and they are in the order of those revisions.
    pub(super) open: FxHashMap<KeyChange, Vec<(i64, u32)>>,
    /// Those of them that alone can have made a change that was shown, with its revision.
    pub(super) placed: FxHashMap<u32, i64>,
}

impl<'a> StoreChanges<'a> {
    /// Places the acknowledged changes, and accuses updates that share a revision.
    pub(super) fn acknowledged(
        progress: &RevisionProgress,
        inspection: &mut Inspection<'a>,
    ) -> Result<Self, Reason> {
        let history = inspection.history;
        let (mut all, mut open) = (Vec::new(), FxHashMap::<_, Vec<_>>::default());
        for (op, _) in operations(history) {
            inspection.reserve(all.len() + open.len(), 2 * size_of::<Revised>())?;
            let placing = placing(history, op);
            let changes = (placing != Placing::Never).then(|| changes_of(history, op));
            for change in changes.flatten().iter().flat_map(|it| it.iter().cloned()) {
                match placing {
                    Placing::At(revision) => all.push(Revised::new(revision, change, op)),
                    _ => open
                        .entry(change)
                        .or_default()
                        .push((progress.first_for(history, op), op)),
                }
            }
        }
        open.values_mut().for_each(|it| it.sort_unstable());
        sort(&mut all);
        for _ in &all {
            inspection.census.count(ACKNOWLEDGED, &|| None);
        }
        all.dedup_by(|it, kept| {
            let is_second = it.revision == kept.revision && it.shown_by != kept.shown_by;
            if is_second {
                clash(kept, it, inspection);
            }
            is_second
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

    /// Notes a change that a watch or a read shows. Returns whether that watch had it before.
    pub(super) fn take(
        &mut self,
        (revision, change): (i64, KeyChange),
        (op, is_watch): (u32, bool),
        inspection: &mut Inspection<'_>,
    ) -> bool {
        let shown = Revised::new(revision, change, op);
        let key = &shown.change.0;
        let at = self.place(revision, key);
        let mut near = [at, at.wrapping_sub(1)].into_iter();
        let near = near.find(|&at| self.all.get(at).is_some_and(|it| it.revision == revision));
        let known = match near {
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
        is_watch && std::mem::replace(&mut known.watched_by, op) == op
    }

    /// Where a change stands, or would stand. Most watches are near the present, and a search of
    /// all changes would miss the cache at nearly every step.
    fn place(&mut self, revision: i64, key: &Arc<str>) -> usize {
        let is_before = |it: &Revised| (it.revision, &it.change.0) < (revision, key);
        let start = self.recent.saturating_sub(NEAR);
        let near = &self.all[start..self.all.len().min(self.recent + NEAR)];
        self.recent = match near.partition_point(is_before) {
            at if at == 0 || at == near.len() => self.all.partition_point(is_before),
            at => start + at,
        };
        self.recent
    }

    /// The updates without a known revision that may have made this change.
    pub(super) fn makers(&self, change: &KeyChange) -> &[(i64, u32)] {
        self.open.get(change).map_or(&[], Vec::as_slice)
    }

    /// Finds an update for each change that was shown and not acknowledged. An update that was
    /// invoked earlier can stand at more revisions, so the earliest change takes the earliest one.
    pub(super) fn explain(
        &mut self,
        progress: &RevisionProgress,
        inspection: &mut Inspection<'_>,
    ) -> Result<(), Reason> {
        let mut found = Vec::new();
        for (_, mut keys) in std::mem::take(&mut self.unacknowledged) {
            inspection.go_on()?;
            self.complete(&mut keys, inspection);
            found.extend(keys.into_values());
        }
        let mut copies: FxHashMap<&KeyChange, Vec<&Revised>> = FxHashMap::default();
        for it in &found {
            let copies = copies.entry(&it.change).or_default();
            copies.push(it);
            if let &[(_, only)] = self.makers(&it.change) {
                self.placed.insert(only, it.revision);
            }
            let maker = self.makers(&it.change).get(copies.len() - 1);
            let past = maker.map(|maker| progress.past(self.history, maker.1, it.revision - 1));
            let (name, rule) = match past {
                Some(None) => (EXCUSED, None),
                Some(Some(_)) => (UNTIMELY, Some(WatchRule::RealTime)),
                None if copies.len() > 1 => (DUPLICATED, Some(WatchRule::Made)),
                None => (UNEXPLAINED, Some(WatchRule::Made)),
            };
            inspection
                .census
                .count(name, &|| rule.map(|_| it.revision.into()));
            if let Some(rule) = rule
                && inspection.accuse(rule as u8, &|| self.unmade(copies, past.flatten()))
            {
                let is_early = self
                    .all
                    .first()
                    .is_none_or(|first| it.revision < first.revision);
                inspection.census.may_have_started_filled = is_early;
            }
        }
        self.all.append(&mut found);
        sort(&mut self.all);
        Ok(())
    }

    /// If only one update can have made a change of a revision, that revision is all its own.
    fn complete(&self, keys: &mut BTreeMap<Arc<str>, Revised>, inspection: &mut Inspection<'_>) {
        let Some(telling) = keys.values().find(|it| self.makers(&it.change).len() == 1) else {
            return;
        };
        let (telling, maker) = (telling.clone(), self.makers(&telling.change)[0]);
        let is_foreign = |it: &&Revised| self.makers(&it.change).binary_search(&maker).is_err();
        if let Some(foreign) = keys.values().find(is_foreign) {
            clash(&telling, foreign, inspection);
        }
        let changes = changes_of(self.history, maker.1).unwrap_or_default();
        for change in changes.iter().filter(|it| it.1 != Value::Null) {
            let implied = || Revised::new(telling.revision, change.clone(), telling.shown_by);
            keys.entry(Arc::clone(&change.0)).or_insert_with(implied);
        }
    }

    /// The last of these `copies` of a change has no update left, or none that came in time.
    fn unmade(&self, copies: &[&Revised], past: Option<(i64, u32)>) -> Counterexample {
        let (history, last) = (self.history, copies[copies.len() - 1]);
        let mut revisions = Vec::from_iter(copies.iter().map(|it| it.revision));
        let mut shown = Vec::from_iter(copies.iter().map(|it| it.shown_by));
        let has_it = |op: u32| changes_of(history, op).is_some_and(|it| it.contains(&last.change));
        let mut failed = (0..)
            .zip(history.rows())
            .filter(|it| it.1.fate == Fate::Failed);
        let mut acknowledged = self.all.iter().filter(|it| it.change.1 != Value::Null);
        let why = match (past, acknowledged.find(|it| it.change == last.change)) {
            (Some((reached, earlier)), _) => {
                revisions.push(reached);
                shown.push(earlier);
                format!("its update was invoked only after revision {reached} had been seen")
            }
            _ if let [.., other, _] = copies => {
                format!(
                    "its update had taken effect at revision {} already",
                    other.revision
                )
            }
            (None, Some(other)) => {
                shown.push(other.shown_by);
                format!("its update was acknowledged at revision {}", other.revision)
            }
            _ if failed.any(|it| has_it(it.0)) => "its update had failed".to_owned(),
            _ => "no update can have made that change".to_owned(),
        };
        let it = excerpt(history, &shown, &revisions, None);
        let (did, when) = (
            deed(history, &it, last.shown_by),
            it.returned(last.shown_by),
        );
        it.told(format!(
            "{did} revision {} with {} {when}, but {why}",
            last.revision,
            named(&last.change)
        ))
    }
}

/// In place, because the changes are most of what this check keeps in memory.
fn sort(changes: &mut [Revised]) {
    changes.sort_unstable_by(|a, b| {
        (a.revision, a.shown_by, &a.change.0).cmp(&(b.revision, b.shown_by, &b.change.0))
    });
}

/// Accuses two changes of one revision that no single update has made.
fn clash(one: &Revised, other: &Revised, inspection: &mut Inspection<'_>) {
    let (history, revision) = (inspection.history, one.revision);
    inspection.census.count(DIVERGED, &|| Some(revision.into()));
    inspection.accuse(WatchRule::OneUpdate as u8, &|| {
        let mut both = [one, other];
        both.order_by(|it| row(history, it.shown_by).returned);
        let it = excerpt(history, &both.map(|it| it.shown_by), &[revision], None);
        let [one, other] = both.map(|shown| {
            let (did, when) = (
                deed(history, &it, shown.shown_by),
                it.returned(shown.shown_by),
            );
            format!("{did} it with {} {when}", named(&shown.change))
        });
        it.told(format!(
            "revision {revision} holds two different updates: {one}, and {other}"
        ))
    });
}
