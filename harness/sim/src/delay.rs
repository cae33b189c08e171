//! How long something takes that takes about the same each time, and now and then far longer.

use std::time::Duration;

use rand::Rng;
use testimony_engine::Chance;

/// How many in a thousand are rare.
const RARE_PER_MILLE: u64 = 10;

/// By how much the delays of one place differ from the usual ones, in percent.
const OWN: (u64, u64) = (25, 175);

/// From the shortest time to the longest; the rare ones may take longer still.
#[derive(Clone, Copy, Debug)]
pub(super) struct Delay {
    pub(super) min: Duration,
    pub(super) max: Duration,
    pub(super) rare: Duration,
}

impl Delay {
    /// The distribution of one place among many alike: it is faster or slower than the usual one,
    /// and its rare delays are longer or shorter, by two draws.
    pub(super) fn own(&self, chance: &mut Chance<impl Rng>) -> Delay {
        let (least, most) = OWN;
        let mut scaled = |spans: [Duration; 2]| {
            let percent = u32::try_from(chance.between(least, most)).expect("a few hundred");
            spans.map(|span| span * percent / 100)
        };
        let [min, max] = scaled([self.min, self.max]);
        let [_, rare] = scaled([Duration::ZERO, self.rare]);
        Delay { min, max, rare }
    }

    /// The same time each time, which is neither short nor long.
    pub(super) fn steady(&self) -> Delay {
        let usual = (self.min + self.max) / 2;
        Delay {
            min: usual,
            max: usual,
            rare: usual,
        }
    }

    /// One time.
    pub(super) fn draw(&self, chance: &mut Chance<impl Rng>) -> Duration {
        let rare = chance.below(1000) < RARE_PER_MILLE;
        let max = if rare { self.rare } else { self.max };
        Duration::from_nanos(chance.between(nanos(self.min), nanos(max)))
    }
}

pub(super) fn nanos(span: Duration) -> u64 {
    u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)
}
