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

use super::changes::{OpenUpdate, Revised, StoreChanges};
use super::coverage::{WatchIndex, WatchSpan, spanning};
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
    makers: OnceCell<FxHashMap<ChangeKind, Vec<OpenUpdate>>>,
    /// The revisions whose changes are all known, each with the operation that shows it.
    taken: OnceCell<Vec<NumberedOp>>,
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

    pub(super) fn makers(&self, kind: ChangeKind) -> &[OpenUpdate] {
        let makers = self.makers.get_or_init(|| {
            let mut makers = FxHashMap::<_, Vec<OpenUpdate>>::default();
            for ((key, value), ops) in &self.store.open {
                if let Some(key) = self.keys.number(key) {
                    makers
                        .entry(ChangeKind {
                            key,
                            removes: *value == Value::Null,
                        })
                        .or_default()
                        .extend(ops);
                }
            }
            makers
                .values_mut()
                .for_each(|updates| updates.sort_unstable());
            makers
        });
        makers.get(&kind).map_or(&[], Vec::as_slice)
    }

    /// The revisions that have no room for an unseen change. Those that a batch of unknown outcome
    /// may have made are left out, since it may have done more than is shown.
    fn taken(&self) -> &[NumberedOp] {
        self.taken.get_or_init(|| {
            let is_batch = |maker: &OpenUpdate| row(self.history, maker.op).action == Action::Batch;
            let is_full = |revised: &&Revised| {
                revised.is_acknowledged(self.history)
                    || !self.store.makers(&revised.change).iter().any(is_batch)
            };
            let full = self.store.all.iter().filter(is_full);
            let mut taken = Vec::from_iter(full.map(Revised::sighting));
            taken.dedup_by_key(|full| full.number);
            taken
        })
    }

    /// Whether a key can have changed at one of these revisions without any answer showing it. That
    /// takes a revision which no known update has, and which no watch of the key covers. `kept`
    /// collects, for a counterexample, the watches and updates that rule out the revisions tried.
    pub(super) fn has_room(
        &self,
        key: u32,
        revisions: RangeInclusive<i64>,
        mut kept: Option<&mut KeptChanges>,
    ) -> bool {
        let index = self.index.get_or_init(|| WatchIndex::build(self.watches));
        let taken = self.taken();

        // Go down from the highest revision, and skip each stretch that is ruled out.
        let (least, mut revision) = revisions.into_inner();
        while revision >= least {
            if let Some(watch) = index.covering(key, revision) {
                // This watch would have delivered the change.
                if let Some(kept) = &mut kept {
                    kept.operations.push(watch.op);
                    kept.revisions
                        .extend(spanning(self.history, watch.op, revision));
                }
                revision = watch.first - 1;
            } else if let Ok(end) = taken.binary_search_by_key(&revision, |update| update.number) {
                // Other updates have made this run of revisions.
                let run = &taken[run_start(taken, end)..=end];
                if let Some(kept) = &mut kept {
                    for update in run.iter().rev().take_while(|update| update.number >= least) {
                        kept.keep(*update);
                    }
                }
                revision = run[0].number - 1;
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
        makers.order_by(|maker| maker.op);
        for OpenUpdate { op, .. } in makers {
            kept.operations.push(op);
            if let Some(past) = self.progress.past(self.history, op, -1) {
                kept.keep(past);
            }
        }
        for (revised, &key) in self.store.all.iter().zip(&self.keys.of_change) {
            if key == kind.key
                && revised.is_removal() == kind.removes
                && !revised.is_acknowledged(self.history)
            {
                kept.keep(revised.sighting());
            }
        }
    }
}

/// Where the run of consecutive revisions begins that ends at this place.
fn run_start(taken: &[NumberedOp], end: usize) -> usize {
    let mut low = 0;
    let mut high = end;
    while low < high {
        let middle = low.midpoint(high);
        if taken[end].number.abs_diff(taken[middle].number) == (end - middle) as u64 {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    low
}
