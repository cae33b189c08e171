//! The changes that an answer needs although no operation shows them, such as the removal of a key
//! that a read lacks.
//!
//! Only an update without a known revision can have made such a change: once, after its call, at a
//! revision that no other update has, and where no watch of the key would have delivered it.

use std::cell::OnceCell;
use std::ops::RangeInclusive;

use rustc_hash::FxHashMap;
use testimony_history::compact::Action;
use testimony_history::{CompactHistory, Value};

use super::changes::{Revised, StoreChanges};
use super::coverage::{WatchIndex, WatchSpan, spanning};
use super::keys::KeyOrder;
use super::progress::RevisionProgress;
use crate::promises::one_pass::inspection::row;
use crate::sorting::Sorting;

/// The number of a key, and whether it is removed or written.
pub(super) type ChangeKind = (u32, bool);

/// The operations and the revisions that a counterexample has to keep.
#[derive(Default)]
pub(super) struct KeptChanges {
    pub(super) operations: Vec<u32>,
    pub(super) revisions: Vec<i64>,
}

impl KeptChanges {
    pub(super) fn keep(&mut self, (revision, op): (i64, u32)) {
        self.operations.push(op);
        self.revisions.push(revision);
    }
}

/// The updates that may make unseen changes, and the room that they have. Most histories need none
/// of it, so each part is built when it is first asked for.
pub(super) struct UnseenChanges<'a> {
    pub(super) history: &'a CompactHistory,
    pub(super) store: &'a StoreChanges<'a>,
    pub(super) keys: &'a KeyOrder,
    pub(super) progress: &'a RevisionProgress,
    watches: &'a [WatchSpan],
    /// Each with the first revision at which it can stand, in the order of those revisions.
    makers: OnceCell<FxHashMap<ChangeKind, Vec<(i64, u32)>>>,
    /// The revisions that are full, each with the operation that shows it.
    taken: OnceCell<Vec<(i64, u32)>>,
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
            makers: OnceCell::new(),
            taken: OnceCell::new(),
            index: OnceCell::new(),
        }
    }

    pub(super) fn makers(&self, kind: ChangeKind) -> &[(i64, u32)] {
        let makers = self.makers.get_or_init(|| {
            let mut makers = FxHashMap::<_, Vec<(i64, u32)>>::default();
            for ((key, value), ops) in &self.store.open {
                if let Some(key) = self.keys.number(key) {
                    makers
                        .entry((key, *value == Value::Null))
                        .or_default()
                        .extend(ops);
                }
            }
            makers.values_mut().for_each(|it| it.sort_unstable());
            makers
        });
        makers.get(&kind).map_or(&[], Vec::as_slice)
    }

    /// A batch of unknown outcome may have done more at its revision than is shown.
    fn taken(&self) -> &[(i64, u32)] {
        self.taken.get_or_init(|| {
            let is_batch = |it: &(i64, u32)| row(self.history, it.1).action == Action::Batch;
            let is_full = |it: &&Revised| {
                it.is_acknowledged(self.history)
                    || !self.store.makers(&it.change).iter().any(is_batch)
            };
            let full = self.store.all.iter().filter(is_full);
            let mut taken = Vec::from_iter(full.map(|it| (it.revision, it.shown_by)));
            taken.dedup_by_key(|it| it.0);
            taken
        })
    }

    /// Whether a key can have changed unseen at one of these revisions. `kept` gets the
    /// watches and the updates that rule out the higher ones.
    pub(super) fn has_room(
        &self,
        key: u32,
        revisions: RangeInclusive<i64>,
        mut kept: Option<&mut KeptChanges>,
    ) -> bool {
        let (index, taken) = (
            self.index.get_or_init(|| WatchIndex::of(self.watches)),
            self.taken(),
        );
        let (least, mut revision) = revisions.into_inner();
        while revision >= least {
            if let Some(watch) = index.covering(key, revision) {
                if let Some(kept) = &mut kept {
                    kept.operations.push(watch.op);
                    kept.revisions
                        .extend(spanning(self.history, watch.op, revision));
                }
                revision = watch.first - 1;
            } else if let Ok(end) = taken.binary_search_by_key(&revision, |it| it.0) {
                let run = &taken[run_start(taken, end)..=end];
                if let Some(kept) = &mut kept {
                    let needed = run.iter().rev().take_while(|it| it.0 >= least);
                    needed.for_each(|it| kept.keep(*it));
                }
                revision = run[0].0 - 1;
            } else {
                return true;
            }
        }
        false
    }

    /// Keeps the updates that may make a kind of change, what shows when they were invoked, and the
    /// changes of that kind that they have to explain besides.
    pub(super) fn keep_makers(&self, kind: ChangeKind, kept: &mut KeptChanges) {
        let mut makers = self.makers(kind).to_vec();
        makers.order_by(|it| it.1);
        for (_, op) in makers {
            kept.operations.push(op);
            if let Some(past) = self.progress.past(self.history, op, -1) {
                kept.keep(past);
            }
        }
        for (it, &key) in self.store.all.iter().zip(&self.keys.of_change) {
            if (key, it.change.1 == Value::Null) == kind && !it.is_acknowledged(self.history) {
                kept.keep((it.revision, it.shown_by));
            }
        }
    }
}

/// Where the run of consecutive revisions begins that ends at this place.
fn run_start(taken: &[(i64, u32)], end: usize) -> usize {
    let (mut low, mut high) = (0, end);
    while low < high {
        let middle = low.midpoint(high);
        match taken[end].0.abs_diff(taken[middle].0) == (end - middle) as u64 {
            true => high = middle,
            false => low = middle + 1,
        }
    }
    low
}
