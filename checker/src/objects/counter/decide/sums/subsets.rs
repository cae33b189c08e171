//! Finds the cheapest subsets of some amounts that have a given sum.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use rustc_hash::FxHashSet;

/// An add that may be part of a subset.
#[derive(Clone, Copy)]
pub(super) struct Summand {
    pub(super) op: u32,
    pub(super) amount: i64,
    pub(super) cost: u32,
}

/// The subset number `rest`, with the summand number `last`.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct SummedSubset {
    cost: u32,
    rest: usize,
    last: usize,
    sum: i64,
}

pub(super) struct Subsets {
    summands: Vec<Summand>,
    /// The subsets by rising cost. The first one is empty.
    all: Vec<SummedSubset>,
    /// Whether a longer list would have more subsets.
    pub(super) is_cut: bool,
    pub(super) tried: usize,
}

impl Subsets {
    /// Tries the `most` cheapest subsets. With `is_by_sum` it keeps and extends only the first one
    /// of each sum, so that dozens of equal amounts do not crowd out the others.
    pub(super) fn cheapest(mut summands: Vec<Summand>, most: usize, is_by_sum: bool) -> Self {
        summands.sort_unstable_by_key(|summand| (summand.cost, summand.op));
        let mut subsets = Subsets {
            summands,
            all: vec![SummedSubset::default()],
            is_cut: false,
            tried: 1,
        };
        let mut sums = FxHashSet::default();

        // Every subset comes from one that costs no more: the next summand either replaces the
        // last one, or joins it.
        let mut open = BinaryHeap::new();
        open.extend(subsets.extended(0, 0));
        while subsets.tried < most
            && let Some(Reverse(subset)) = open.pop()
        {
            subsets.tried += 1;
            open.extend(subsets.extended(subset.rest, subset.last + 1));

            let number = subsets.all.len();
            if is_by_sum && (subset.sum == 0 || !sums.insert(subset.sum)) {
                continue;
            }
            subsets.all.push(subset);
            open.extend(subsets.extended(number, subset.last + 1));
        }
        subsets.is_cut = !open.is_empty();
        subsets
    }

    fn extended(&self, rest: usize, last: usize) -> Option<Reverse<SummedSubset>> {
        let summand = self.summands.get(last)?;
        Some(Reverse(SummedSubset {
            cost: self.all[rest].cost + summand.cost,
            sum: self.all[rest].sum + summand.amount,
            rest,
            last,
        }))
    }

    pub(super) fn bytes(&self) -> usize {
        self.all.capacity() * size_of::<SummedSubset>() + size_of_val(&self.summands[..])
    }

    /// The operations of a subset.
    fn members(&self, mut number: usize) -> Vec<u32> {
        let mut members = Vec::new();
        while number != 0 {
            members.push(self.summands[self.all[number].last].op);
            number = self.all[number].rest;
        }
        members
    }
}

/// Operations whose amounts have the wanted sum.
pub(super) struct SumSolution {
    pub(super) members: Vec<u32>,
    /// The cost of the spares among them.
    pub(super) price: u32,
}

pub(super) struct SumSolutions {
    pub(super) solutions: Vec<SumSolution>,
    /// Whether higher limits might give more.
    pub(super) is_cut: bool,
    pub(super) looks: usize,
}

/// The numbers of three subsets whose sums fit together.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SubsetMatch {
    cost: u32,
    spare: usize,
    left: usize,
    right: usize,
}

/// Finds up to `most` cheap ways to make `sum` of some `summands` and one subset of `spares`. It
/// lists `width` subsets of each half of the summands, which covers the square of that number.
pub(super) fn solve(
    mut summands: Vec<Summand>,
    spares: &Subsets,
    sum: i64,
    width: usize,
    most: usize,
) -> SumSolutions {
    let rights = Subsets::cheapest(summands.split_off(summands.len() / 2), width, false);
    let lefts = Subsets::cheapest(summands, width, false);
    let mut by_sum: Vec<usize> = (0..rights.all.len()).collect();
    by_sum.sort_unstable_by_key(|&right| (rights.all[right].sum, right));

    let mut looks = 3 * (lefts.tried + rights.tried);
    let mut is_cut = lefts.is_cut || rights.is_cut;
    let mut matches = Vec::new();
    for (spare, of_spares) in spares.all.iter().enumerate() {
        if matches.len() > most {
            break;
        }

        // The dearer the spares, the fewer subsets are worth trying with them.
        let share = (4 * width).div_ceil(spare + 1);
        is_cut |= share < lefts.all.len();
        for (left, of_left) in lefts.all.iter().enumerate().take(share) {
            // With small amounts, nearly every subset has partners.
            if matches.len() > width * 8 {
                break;
            }
            looks += 1;
            let missing = sum - of_spares.sum - of_left.sum;
            let first = by_sum.partition_point(|&right| rights.all[right].sum < missing);
            for &right in by_sum[first..].iter().take(most + 1) {
                if rights.all[right].sum != missing {
                    break;
                }
                let cost = of_spares.cost + of_left.cost + rights.all[right].cost;
                matches.push(SubsetMatch {
                    cost,
                    spare,
                    left,
                    right,
                });
            }
        }
    }

    matches.sort_unstable();
    let mut solutions = Vec::new();
    for found in matches.iter().take(most) {
        let mut members = spares.members(found.spare);
        members.extend(lefts.members(found.left));
        members.extend(rights.members(found.right));
        solutions.push(SumSolution {
            members,
            price: spares.all[found.spare].cost,
        });
    }
    SumSolutions {
        solutions,
        is_cut: is_cut || matches.len() > most,
        looks: looks + matches.len(),
    }
}
