//! The changes that an answer needs although no operation shows them, such as the removal of a key
//! that a read lacks.
//!
//! Only an update without a known revision can have made such a change: once, after its call, at a
//! revision that no other update has, and where no watch of the key would have delivered it.

use std::cell::OnceCell;
use std::ops::RangeInclusive;

use rustc_hash::FxHashMap;
use testimony_core::compact::Action;
use testimony_core::{CompactHistory, Value};

use super::changes::{ChangeRecord, OpenUpdate, StoreChanges};
use super::coverage::{WatchIndex, WatchSpan, revisions_spanning};
use super::keys::KeyOrder;
use super::progress::RevisionProgress;
use crate::promises::one_pass::inspection::row;
use crate::promises::one_pass::order::NumberedOp;
use crate::sorting::Sorting;

/// The number of a key, and whether it is removed or written.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct ChangeKind {
    pub(super) key: u32,
    pub(super) removes: bool,
}

impl ChangeKind {
    pub(super) fn write(key: u32) -> Self {
        ChangeKind {
            key,
            removes: false,
        }
    }

    pub(super) fn removal(key: u32) -> Self {
        ChangeKind { key, removes: true }
    }
}

/// The operations and the revisions that a counterexample has to keep.
#[derive(Default)]
pub(super) struct KeptChanges {
    pub(super) operations: Vec<u32>,
    pub(super) revisions: Vec<i64>,
}

impl KeptChanges {
    pub(super) fn keep(&mut self, sighting: NumberedOp) {
        self.operations.push(sighting.op);
        self.revisions.push(sighting.number);
    }

    /// Keeps a watch, with the revisions that show that it covered `revision`.
    fn keep_watch(&mut self, history: &CompactHistory, watch: u32, revision: i64) {
        self.operations.push(watch);
        self.revisions
            .extend(revisions_spanning(history, watch, revision));
    }

    /// Keeps the sorted `updates`, from the last one down to the revision `lowest`.
    fn keep_down_to(&mut self, lowest: i64, updates: &[NumberedOp]) {
        let newest_first = updates.iter().rev();
        for &update in newest_first.take_while(|update| update.number >= lowest) {
            self.keep(update);
        }
    }
}

/// The updates that may have made unobserved changes, and the revisions that are free for them.
/// Most histories need neither, so each part is built on first use.
pub(super) struct UnseenChanges<'a> {
    pub(super) history: &'a CompactHistory,
    pub(super) store: &'a StoreChanges<'a>,
    pub(super) keys: &'a KeyOrder,
    pub(super) progress: &'a RevisionProgress,
    watches: &'a [WatchSpan],
    /// The updates without a known revision that may make each kind of change, earliest first.
    candidates: OnceCell<FxHashMap<ChangeKind, Vec<OpenUpdate>>>,
    /// The revisions whose changes are all known, each with the operation that shows it.
    occupied_revisions: OnceCell<Vec<NumberedOp>>,
    index: OnceCell<WatchIndex<'a>>,
}

impl<'a> UnseenChanges<'a> {
    pub(super) fn of(
        store: &'a StoreChanges<'a>,
        keys: &'a KeyOrder,
        watches: &'a [WatchSpan],
        progress: &'a RevisionProgress,
    ) -> Self {
        UnseenChanges {
            history: store.history,
            store,
            keys,
            progress,
            watches,
            candidates: OnceCell::new(),
            occupied_revisions: OnceCell::new(),
            index: OnceCell::new(),
        }
    }

    pub(super) fn candidate_updates(&self, kind: ChangeKind) -> &[OpenUpdate] {
        let candidates = self.candidates.get_or_init(|| {
            let mut candidates = FxHashMap::<_, Vec<OpenUpdate>>::default();
            for ((key, value), ops) in &self.store.unplaced_updates {
                if let Some(key) = self.keys.number(key) {
                    candidates
                        .entry(ChangeKind {
                            key,
                            removes: *value == Value::Null,
                        })
                        .or_default()
                        .extend(ops);
                }
            }
            candidates
                .values_mut()
                .for_each(|updates| updates.sort_unstable());
            candidates
        });
        candidates.get(&kind).map_or(&[], Vec::as_slice)
    }

    /// The revisions that have no room for an unseen change. Those that a batch of unknown outcome
    /// may have made are left out, since it may have done more than is shown.
    fn occupied_revisions(&self) -> &[NumberedOp] {
        self.occupied_revisions.get_or_init(|| {
            let is_batch =
                |candidate: &OpenUpdate| row(self.history, candidate.op).action == Action::Batch;
            let is_full = |record: &&ChangeRecord| {
                record.is_acknowledged(self.history)
                    || !self
                        .store
                        .candidate_updates(&record.change)
                        .iter()
                        .any(is_batch)
            };
            let full = self.store.all.iter().filter(is_full);
            let mut occupied_revisions = Vec::from_iter(full.map(ChangeRecord::sighting));
            occupied_revisions.dedup_by_key(|full| full.number);
            occupied_revisions
        })
    }

    /// Whether `key` can have changed at one of `revisions` without any client noticing.
    ///
    /// If `evidence` is given, it collects the operations that rule revisions out, for a report.
    pub(super) fn has_free_revision(
        &self,
        key: u32,
        revisions: RangeInclusive<i64>,
        mut evidence: Option<&mut KeptChanges>,
    ) -> bool {
        let watches = self.index.get_or_init(|| WatchIndex::build(self.watches));
        let lowest = *revisions.start();
        let mut revision = *revisions.end();
        while revision >= lowest {
            if let Some(watch) = watches.covering(key, revision) {
                // This watch would have delivered the change, so skip all that it covers.
                if let Some(evidence) = &mut evidence {
                    evidence.keep_watch(self.history, watch.op, revision);
                }
                revision = watch.first - 1;
            } else if let Some(updates) = self.consecutive_updates_ending_at(revision) {
                // A revision belongs to one update only, so skip those that are taken.
                if let Some(evidence) = &mut evidence {
                    evidence.keep_down_to(lowest, updates);
                }
                revision = updates[0].number - 1;
            } else {
                return true;
            }
        }
        false
    }

    /// The known updates whose revisions lead up to `revision` without a gap; `None` if it is free.
    fn consecutive_updates_ending_at(&self, revision: i64) -> Option<&[NumberedOp]> {
        let updates = self.occupied_revisions();
        let end = updates
            .binary_search_by_key(&revision, |update| update.number)
            .ok()?;
        Some(&updates[run_start(updates, end)..=end])
    }

    /// Keeps the updates that may make a kind of change, what shows when they were invoked, and the
    /// changes of that kind that they have to explain besides.
    pub(super) fn keep_candidates(&self, kind: ChangeKind, evidence: &mut KeptChanges) {
        let mut candidates = self.candidate_updates(kind).to_vec();
        candidates.order_by(|candidate| candidate.op);
        for OpenUpdate { op, .. } in candidates {
            evidence.operations.push(op);
            if let Some(past) = self.progress.higher_seen_before(self.history, op, -1) {
                evidence.keep(past);
            }
        }
        for (record, &key) in self.store.all.iter().zip(&self.keys.of_change) {
            if key == kind.key
                && record.is_removal() == kind.removes
                && !record.is_acknowledged(self.history)
            {
                evidence.keep(record.sighting());
            }
        }
    }
}

/// Where the run of consecutive revisions begins that ends at this place.
fn run_start(occupied_revisions: &[NumberedOp], end: usize) -> usize {
    let mut low = 0;
    let mut high = end;
    while low < high {
        let middle = low.midpoint(high);
        if occupied_revisions[end]
            .number
            .abs_diff(occupied_revisions[middle].number)
            == (end - middle) as u64
        {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    low
}
