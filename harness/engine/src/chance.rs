//! Randomness from a seed and a name, so that one more draw in one place moves nothing elsewhere.

mod moments;

use std::ops::RangeInclusive;
use std::time::Duration;

use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::units::span::SpanRange;

pub use moments::Moments;

/// A stream of draws. The same seed and name give the same stream on every machine.
#[derive(Clone, Debug)]
pub struct Chance<S = ChaCha8Rng> {
    stream: S,
}

impl Chance {
    /// The stream of the component called `name` in a run of `seed`.
    pub fn new(seed: u64, name: &str) -> Self {
        let mut key = [0_u8; 32];
        key[..8].copy_from_slice(&seed.to_le_bytes());
        key[8..16].copy_from_slice(&fingerprint(name).to_le_bytes());
        Chance {
            stream: ChaCha8Rng::from_seed(key),
        }
    }
}

impl<S: Rng> Chance<S> {
    /// A whole number below `bound`; 0 if `bound` is 0. The bias is below `bound` in 2^64.
    pub fn below(&mut self, bound: u64) -> u64 {
        let wide = u128::from(self.stream.next_u64()) * u128::from(bound);
        u64::try_from(wide >> 64).expect("a 128-bit number shifted by 64 has 64 bits")
    }

    /// A random index into a list of `len` items; 0 if it is empty.
    ///
    /// # Panics
    /// Never: a length has at most 64 bits.
    pub fn index(&mut self, len: usize) -> usize {
        let bound = u64::try_from(len).expect("a list's length has at most 64 bits");
        usize::try_from(self.below(bound)).expect("below a length")
    }

    /// A uniformly random number from `min` to `max`, both included.
    pub fn between(&mut self, min: u64, max: u64) -> u64 {
        min + self.below(max.saturating_sub(min).saturating_add(1))
    }

    /// A random number from `min` to `max`, both included, that is uniform on a logarithmic scale.
    /// A range that begins at 0 is drawn as if it began at 1. No floating point is involved, so the
    /// result is the same on every machine.
    pub fn log_uniform(&mut self, min: u64, max: u64) -> u64 {
        let shift = u128::from(min == 0);
        let from = u128::from(min) + shift;
        let to = u128::from(max) + shift + 1;
        // Draw the logarithm uniformly, in fixed point, and then invert `log2`.
        let drawn = log2(from) + self.below(log2(to).saturating_sub(log2(from)));
        let doublings = drawn >> FRACTION_BITS;
        let fraction = drawn % (1 << FRACTION_BITS);
        let value = u128::from((1 << FRACTION_BITS) + fraction) << doublings >> FRACTION_BITS;
        u64::try_from(value - shift)
            .unwrap_or(max)
            .min(max)
            .max(min)
    }

    /// The same as [`log_uniform`](Self::log_uniform), for smaller numbers.
    pub(crate) fn log_uniform_u32(&mut self, min: u32, max: u32) -> u32 {
        u32::try_from(self.log_uniform(min.into(), max.into())).unwrap_or(max)
    }

    pub(crate) fn between_in(&mut self, range: RangeInclusive<u64>) -> u64 {
        self.between(*range.start(), *range.end())
    }

    pub(crate) fn log_uniform_in(&mut self, range: RangeInclusive<u64>) -> u64 {
        self.log_uniform(*range.start(), *range.end())
    }

    pub(crate) fn log_uniform_u32_in(&mut self, range: RangeInclusive<u32>) -> u32 {
        self.log_uniform_u32(*range.start(), *range.end())
    }

    /// Picks one of the items uniformly at random.
    ///
    /// # Panics
    /// If there is none.
    pub fn one_of<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.index(items.len())]
    }

    /// True `percent` times in a hundred.
    pub fn percent(&mut self, percent: u32) -> bool {
        self.below(100) < u64::from(percent)
    }

    /// A random duration within `range`, in whole milliseconds if the range allows.
    pub fn span(&mut self, range: SpanRange) -> Duration {
        let width = range.max.saturating_sub(range.min);
        let steps = u64::try_from(width.as_millis()).unwrap_or(u64::MAX);
        range.min + Duration::from_millis(self.between(0, steps))
    }

    /// Picks an item with a probability proportional to its weight. Returns `None` if all weights
    /// are 0. Their sum must be below 2^64.
    pub fn weighted<T: Copy>(&mut self, items: &[(T, u64)]) -> Option<T> {
        let total = items.iter().map(|(_, weight)| *weight).sum();
        let mut left = self.below(total);
        items.iter().find_map(|(item, weight)| {
            let hit = left < *weight;
            left = left.saturating_sub(*weight);
            hit.then_some(*item)
        })
    }

    /// Puts the items in a random order (Fisher and Yates).
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            items.swap(last, self.index(last + 1));
        }
    }
}

/// The bits behind the point of a [`log2`].
const FRACTION_BITS: u32 = 32;

/// The binary logarithm of a number from 1 to 2^65, with straight lines between powers of two.
fn log2(number: u128) -> u64 {
    let doublings = number.ilog2();
    let fraction = (number << FRACTION_BITS >> doublings) % (1 << FRACTION_BITS);
    (u64::from(doublings) << FRACTION_BITS) + u64::try_from(fraction).expect("it has 32 bits")
}

/// FNV-1a, 64 bits: fixed for ever, unlike the standard library's hasher.
pub(crate) fn fingerprint(name: &str) -> u64 {
    name.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_and_a_name_fix_the_stream_for_ever() {
        let draw = |seed, name| Chance::new(seed, name).below(u64::MAX);
        assert_eq!(draw(7, "nemesis"), draw(7, "nemesis"));
        assert_ne!(draw(7, "nemesis"), draw(7, "workload"));
        assert_ne!(draw(7, "nemesis"), draw(8, "nemesis"));
        assert_eq!(draw(7, "nemesis"), 15_328_170_464_228_637_222);
    }

    #[test]
    fn items_of_weight_zero_are_never_drawn() {
        let mut chance = Chance::new(1, "test");
        for _ in 0..1_000 {
            assert_ne!(chance.weighted(&[('a', 3), ('b', 0), ('c', 1)]), Some('b'));
        }
        assert_eq!(chance.weighted(&[('a', 0)]), None);
        assert_eq!(chance.weighted::<char>(&[]), None);
    }

    #[test]
    fn each_doubling_of_a_log_uniform_range_is_equally_likely() {
        let mut chance = Chance::new(1, "test");
        let mut counts = [0; 8];
        for _ in 0..8_000 {
            counts[chance.log_uniform(1, 255).ilog2() as usize] += 1;
        }
        assert!(
            counts.iter().all(|count| (850..1_150).contains(count)),
            "{counts:?}"
        );
        for (min, max) in [(0, 0), (7, 7), (0, u64::MAX), (u64::MAX - 1, u64::MAX)] {
            assert!((0..100).all(|_| (min..=max).contains(&chance.log_uniform(min, max))));
        }
    }

    #[test]
    fn draws_stay_in_their_range_and_reach_both_ends() {
        let mut chance = Chance::new(1, "test");
        let drawn: std::collections::BTreeSet<u64> =
            (0..1_000).map(|_| chance.between(3, 6)).collect();
        assert_eq!(drawn, [3, 4, 5, 6].into());
    }
}
