//! Finds the subsets of some adds that have a given sum, by meeting in the middle.

use super::window::SlotSet;

/// The most summands in the low half, whose hash table has to stay small.
const MOST_LOWS: usize = 14;
/// Ends the list of a bucket.
const END: u32 = u32::MAX;

/// An open add that has not happened.
#[derive(Clone, Copy)]
pub(super) struct Summand {
    pub(super) slot: SlotSet,
    pub(super) amount: i64,
}

/// The sums of all subsets of each half of the summands. The bits of an index name the members.
#[derive(Default)]
pub(super) struct SubsetSums {
    summands: Vec<Summand>,
    lows: Vec<i64>,
    highs: Vec<i64>,
    /// A hash table of `lows`: the first index in each bucket, and the next one after each index.
    buckets: Vec<u32>,
    next: Vec<u32>,
    pub(super) work_done: usize,
}

impl SubsetSums {
    /// Starts anew with these summands, of which the first are preferred.
    pub(super) fn fill(&mut self, summands: impl Iterator<Item = Summand>, searches: usize) {
        self.summands.clear();
        self.summands.extend(summands);

        // Each search goes through the high half, so more searches make that half smaller.
        let count = self.summands.len();
        let middle = count
            .midpoint(searches.ilog2() as usize)
            .min(count)
            .min(MOST_LOWS);
        list_sums(&self.summands[..middle], &mut self.lows);
        list_sums(&self.summands[middle..], &mut self.highs);

        self.buckets.clear();
        self.buckets.resize(8 * self.lows.len(), END);
        self.next.resize(self.lows.len(), END);
        for low in (0..1_u32 << middle).rev() {
            let bucket = self.bucket(self.lows[low as usize]);
            self.next[low as usize] = self.buckets[bucket];
            self.buckets[bucket] = low;
        }
        self.work_done += 2 * self.lows.len();
    }

    /// Lists up to `most` subsets with this sum. None contains another.
    pub(super) fn find(&mut self, sum: i64, most: usize, found: &mut Vec<SlotSet>) {
        found.clear();
        if sum == 0 {
            found.push(0);
            return;
        }

        for (high, high_sum) in self.highs.iter().enumerate() {
            self.work_done += 1;
            let missing = sum - high_sum;
            let mut low = self.buckets[self.bucket(missing)];
            while low != END {
                if self.lows[low as usize] == missing {
                    self.work_done += 8 + found.len();
                    let subset = self.members(high * self.lows.len() + low as usize);
                    if found.iter().all(|smaller| smaller & !subset != 0) {
                        found.push(subset);
                    }
                    if found.len() == most {
                        return;
                    }
                }
                low = self.next[low as usize];
            }
        }
    }

    fn bucket(&self, sum: i64) -> usize {
        // Fibonacci hashing, since amounts may all be multiples of a power of two.
        let hash = sum.cast_unsigned().wrapping_mul(0x9e37_79b9_7f4a_7c15);
        (hash >> 40) as usize & (self.buckets.len() - 1)
    }

    fn members(&self, mut index: usize) -> SlotSet {
        let mut members = 0;
        while index != 0 {
            members |= self.summands[index.trailing_zeros() as usize].slot;
            index &= index - 1;
        }
        members
    }
}

fn list_sums(summands: &[Summand], sums: &mut Vec<i64>) {
    sums.resize(1 << summands.len(), 0);
    for (bit, summand) in summands.iter().enumerate() {
        let (without, with) = sums.split_at_mut(1 << bit);
        for (with, without) in with.iter_mut().zip(without) {
            *with = *without + summand.amount;
        }
    }
}
