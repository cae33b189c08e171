//! The records that survive an interrupted save.
//!
//! A record lies on a few sectors and has a checksum, as in the log of the real server. A restarted
//! node reads record after record and stops at the first torn one, whatever lies behind it.

use rand::Rng;
use testimony_engine::Chance;

/// The most sectors that one record takes.
const SECTORS_MAX: u64 = 4;
/// How often, in percent, a disk has taken the sectors in the order in which it was given them.
const IN_ORDER: u32 = 50;

/// Why a save did not end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Interrupted {
    /// The power went, or the disk failed. Any sector may be there or not.
    HardwareFailure,
    /// The disk ran out of room. All sectors before that point were written.
    DiskFull,
}

impl Interrupted {
    /// Draws how many of the `records` that were being written can be read back. O(records).
    pub(super) fn readable(self, records: usize, chance: &mut Chance<impl Rng>) -> usize {
        let records: Vec<u64> = (0..records)
            .map(|_| chance.between(1, SECTORS_MAX))
            .collect();
        let all: u64 = records.iter().sum();
        let taken = chance.between(0, all);
        if self == Interrupted::DiskFull || chance.percent(IN_ORDER) {
            return before_the_tear(&records, taken);
        }
        // The disk wrote out of order, so each sector is there with the probability `taken / all`.
        let is_there = |sectors: &&u64| (0..**sectors).all(|_| chance.below(all) < taken);
        records.iter().take_while(is_there).count()
    }
}

/// How many records are whole if the disk has written the first `taken` sectors. `records` has the
/// number of sectors of each.
fn before_the_tear(records: &[u64], taken: u64) -> usize {
    let ends = records.iter().scan(0, |end, sectors| {
        *end += sectors;
        Some(*end)
    });
    ends.take_while(|end| *end <= taken).count()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// How often each number of three records can be read back.
    fn outcomes(interrupted: Interrupted) -> BTreeMap<usize, usize> {
        let mut outcomes = BTreeMap::new();
        for seed in 0..1_000 {
            let left = interrupted.readable(3, &mut Chance::new(seed, "test"));
            *outcomes.entry(left).or_default() += 1;
        }
        outcomes
    }

    #[test]
    fn all_none_and_anything_between_can_be_left() {
        let lost = outcomes(Interrupted::HardwareFailure);
        let full = outcomes(Interrupted::DiskFull);
        for outcomes in [&lost, &full] {
            assert!(outcomes.keys().copied().eq(0..=3));
            assert!(outcomes.values().all(|count| *count > 50), "{outcomes:?}");
        }
        // A hole near the beginning costs all that lies behind it.
        assert!(lost[&0] > full[&0]);
    }

    #[test]
    fn a_record_of_which_a_sector_is_missing_is_not_read() {
        assert_eq!(before_the_tear(&[2, 3, 1], 4), 1);
        assert_eq!(before_the_tear(&[2, 3, 1], 6), 3);
        assert_eq!(before_the_tear(&[], 0), 0);
    }
}
