//! The *spares* of a counter: its adds of unknown outcome.
//!
//! A spare can make up for nearly any wrong guess, but then leaves the sum wrong for all later
//! readings. So each has a price, which is lowest for the latest.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::ops::Range;

use rustc_hash::{FxHashMap, FxHashSet};

use super::window::SumOp;
use crate::decide::timeline::NEVER;

/// The price of the latest spare, in the unit of [`SumOp::burden`].
const LATEST_PRICE: u64 = 100;
/// What a spare costs more when the number of later ones doubles.
const AGE_PRICE: u64 = 16;
/// With at most so many spares, the search can afford to tell all their sets apart.
const FEW_SPARES: usize = 8;
/// The work that is charged for trying one pool.
const LOOKS_PER_CANDIDATE: usize = 64;

/// A set of spares that have happened: those of `parent`, and one more. The first pool is empty.
#[derive(Clone, Copy, Default)]
pub(super) struct SparePool {
    parent: usize,
    /// The place of the added spare among all spares, and the highest place in the set.
    spare: usize,
    highest: usize,
    pub(super) sum: i64,
    /// Pools of one class count as the same. It is the sum, so that dozens of equal amounts do not
    /// crowd out the others. If the spares are few, it has a bit for each member instead.
    pub(super) class: i64,
    pub(super) price: u64,
}

/// A pool that may be formed from `parent` and the unused spare number `last`.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct PoolCandidate {
    price: Reverse<u64>,
    parent: usize,
    last: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct PoolRequest {
    pub(super) pool: usize,
    /// How many spares have been called.
    pub(super) called_spares: usize,
    /// How many larger pools are tried.
    pub(super) max_pools: usize,
}

pub(super) struct SparePools<'a> {
    ops: &'a [SumOp],
    /// The spares in the order of their calls.
    spares: Vec<u32>,
    pub(super) pools: Vec<SparePool>,
    cache: FxHashMap<PoolRequest, Range<usize>>,
    pub(super) work_done: usize,
}

impl<'a> SparePools<'a> {
    pub(super) fn new(ops: &'a [SumOp]) -> Self {
        let spares = (0..)
            .zip(ops)
            .filter(|(_, op)| op.returned == NEVER && op.amount != 0);
        SparePools {
            ops,
            spares: spares.map(|(number, _)| number).collect(),
            pools: vec![SparePool::default()],
            cache: FxHashMap::default(),
            work_done: 0,
        }
    }

    /// Returns the cheapest supersets of `request.pool`, a set of adds of unknown outcome, as
    /// indices into `self.pools`. They are created on first use, and then cached.
    pub(super) fn cheapest_supersets(&mut self, request: PoolRequest) -> Range<usize> {
        if request.max_pools == 0 || request.called_spares == 0 {
            return 0..0;
        }
        if let Some(cached) = self.cache.get(&request) {
            return cached.clone();
        }

        let first_new_pool = self.pools.len();
        self.push_cheapest_supersets(request);
        let new_pools = first_new_pool..self.pools.len();
        self.cache.insert(request, new_pools.clone());
        new_pools
    }

    /// Appends supersets of `request.pool` to `self.pools`, cheapest first. The unused adds are
    /// sorted by price, so a heap yields their subsets in order: `{a}` leads to `{b}` and `{a, b}`.
    fn push_cheapest_supersets(&mut self, request: PoolRequest) {
        let unused = self.unused(request);
        let mut seen_classes = FxHashSet::from_iter([self.pools[request.pool].class]);
        let mut heap = BinaryHeap::from_iter(self.candidate(request.pool, &unused, 0, request));
        for _ in 0..request.max_pools {
            let Some(cheapest) = heap.pop() else {
                break;
            };
            self.work_done += LOOKS_PER_CANDIDATE;

            // Queue the set in which the next add replaces the last one: `{b}`.
            let next_add = cheapest.last + 1;
            heap.extend(self.candidate(cheapest.parent, &unused, next_add, request));

            // Pools of one class are equivalent, so keep only the first, which is the cheapest.
            let Reverse(price) = cheapest.price;
            let pool = self.pool_with_spare(cheapest.parent, unused[cheapest.last], price);
            if seen_classes.insert(pool.class) {
                let pool_index = self.pools.len();
                self.pools.push(pool);

                // Queue the set in which the next add joins the last one: `{a, b}`.
                heap.extend(self.candidate(pool_index, &unused, next_add, request));
            }
        }
    }

    /// Prices the pool `parent` together with the spare `unused[last]`, if there is such a spare.
    fn candidate(
        &self,
        parent: usize,
        unused: &[usize],
        last: usize,
        request: PoolRequest,
    ) -> Option<PoolCandidate> {
        let age = request.called_spares - unused.get(last)?;
        let price = self.pools[parent].price + LATEST_PRICE + AGE_PRICE * u64::from(age.ilog2());
        Some(PoolCandidate {
            price: Reverse(price),
            parent,
            last,
        })
    }

    /// Builds the pool that has `spare` and the members of `parent`.
    fn pool_with_spare(&self, parent: usize, spare: usize, price: u64) -> SparePool {
        let smaller = &self.pools[parent];
        let sum = smaller.sum + self.ops[self.spares[spare] as usize].amount;
        let class = if self.spares.len() <= FEW_SPARES {
            smaller.class | 1 << spare
        } else {
            sum
        };
        SparePool {
            parent,
            spare,
            highest: smaller.highest.max(spare),
            sum,
            class,
            price,
        }
    }

    /// The places of the latest spares that a pool lacks, the latest first.
    fn unused(&mut self, request: PoolRequest) -> Vec<usize> {
        let oldest = request.called_spares.saturating_sub(8 * request.max_pools);
        let mut is_used = vec![false; request.called_spares - oldest];
        let mut pool = request.pool;
        while pool != 0 && self.pools[pool].highest >= oldest {
            if let Some(place) = self.pools[pool].spare.checked_sub(oldest) {
                is_used[place] = true;
            }
            pool = self.pools[pool].parent;
        }

        self.work_done += 64 + 2 * is_used.len();
        (oldest..request.called_spares)
            .rev()
            .filter(|place| !is_used[place - oldest])
            .collect()
    }

    /// The operations that `pool` has beyond those of the pool `smaller`, from which it has grown.
    pub(super) fn added_since(&self, smaller: usize, mut pool: usize) -> Vec<u32> {
        let mut added = Vec::new();
        while pool != smaller {
            added.push(self.spares[self.pools[pool].spare]);
            pool = self.pools[pool].parent;
        }
        added
    }

    pub(super) fn bytes(&self) -> usize {
        let entry = size_of::<PoolRequest>() + size_of::<Range<usize>>();
        size_of_val(&self.pools[..]) + self.cache.len() * entry
    }
}
