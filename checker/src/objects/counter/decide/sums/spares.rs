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
struct PoolOffer {
    price: Reverse<u64>,
    parent: usize,
    last: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct PoolRequest {
    pub(super) pool: usize,
    /// How many spares have been called.
    pub(super) called: usize,
    /// How many larger pools are tried.
    pub(super) most: usize,
}

pub(super) struct SparePools<'a> {
    ops: &'a [SumOp],
    /// The spares in the order of their calls.
    spares: Vec<u32>,
    pub(super) pools: Vec<SparePool>,
    known: FxHashMap<PoolRequest, Range<usize>>,
    pub(super) looks: usize,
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
            known: FxHashMap::default(),
            looks: 0,
        }
    }

    /// The cheapest pools that contain the given one. Their classes differ.
    pub(super) fn larger(&mut self, request: PoolRequest) -> Range<usize> {
        if request.most == 0 || request.called == 0 {
            return 0..0;
        }
        if let Some(known) = self.known.get(&request) {
            return known.clone();
        }

        let unused = self.unused(request);
        let offer = |pools: &[SparePool], parent: usize, last: usize| {
            let age = request.called - unused.get(last)?;
            let price =
                Reverse(pools[parent].price + LATEST_PRICE + AGE_PRICE * u64::from(age.ilog2()));
            Some(PoolOffer {
                price,
                parent,
                last,
            })
        };

        // Every pool comes from one that costs no more: the next spare either replaces the last
        // one, or joins it.
        let first = self.pools.len();
        let mut classes = FxHashSet::from_iter([self.pools[request.pool].class]);
        let mut offers = BinaryHeap::from_iter(offer(&self.pools, request.pool, 0));
        for _ in 0..request.most {
            let Some(PoolOffer {
                price,
                parent,
                last,
            }) = offers.pop()
            else {
                break;
            };
            self.looks += 64;
            offers.extend(offer(&self.pools, parent, last + 1));

            let spare = unused[last];
            let sum = self.pools[parent].sum + self.ops[self.spares[spare] as usize].amount;
            let class = if self.spares.len() <= FEW_SPARES {
                self.pools[parent].class | 1 << spare
            } else {
                sum
            };
            if classes.insert(class) {
                let highest = self.pools[parent].highest.max(spare);
                self.pools.push(SparePool {
                    parent,
                    spare,
                    highest,
                    sum,
                    class,
                    price: price.0,
                });
                offers.extend(offer(&self.pools, self.pools.len() - 1, last + 1));
            }
        }

        self.known.insert(request, first..self.pools.len());
        first..self.pools.len()
    }

    /// The places of the latest spares that a pool lacks, the latest first.
    fn unused(&mut self, request: PoolRequest) -> Vec<usize> {
        let oldest = request.called.saturating_sub(8 * request.most);
        let mut is_used = vec![false; request.called - oldest];
        let mut pool = request.pool;
        while pool != 0 && self.pools[pool].highest >= oldest {
            if let Some(place) = self.pools[pool].spare.checked_sub(oldest) {
                is_used[place] = true;
            }
            pool = self.pools[pool].parent;
        }

        self.looks += 64 + 2 * is_used.len();
        (oldest..request.called)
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
        size_of_val(&self.pools[..]) + self.known.len() * entry
    }
}
