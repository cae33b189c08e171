//! Random delays that are usually short, and rarely much longer.

use std::time::Duration;

use rand::Rng;
use testimony_engine::Chance;

/// How many delays in a thousand are drawn from the longer range.
const RARE_PER_MILLE: u64 = 10;

/// The bounds of the factor that scales the delays of one link, in percent.
const SCALE_MIN: u64 = 25;
const SCALE_MAX: u64 = 175;

/// A distribution of delays: usually from `min` to `max`, and rarely from `min` to `rare`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Delay {
    pub(super) min: Duration,
    pub(super) max: Duration,
    pub(super) rare: Duration,
}

impl Delay {
    /// This distribution, scaled for one link: by one random factor for the usual delays, and by
    /// another for the rare ones.
    pub(super) fn randomly_scaled(&self, chance: &mut Chance<impl Rng>) -> Delay {
        let mut draw_percent =
            || u32::try_from(chance.between(SCALE_MIN, SCALE_MAX)).expect("a few hundred");
        let usual_percent = draw_percent();
        let rare_percent = draw_percent();
        Delay {
            min: self.min * usual_percent / 100,
            max: self.max * usual_percent / 100,
            rare: self.rare * rare_percent / 100,
        }
    }

    /// A constant delay, in the middle of the usual range.
    pub(super) fn steady(&self) -> Delay {
        let usual = (self.min + self.max) / 2;
        Delay {
            min: usual,
            max: usual,
            rare: usual,
        }
    }

    /// Draws one delay.
    pub(super) fn draw(&self, chance: &mut Chance<impl Rng>) -> Duration {
        let rare = chance.below(1000) < RARE_PER_MILLE;
        let max = if rare { self.rare } else { self.max };
        Duration::from_nanos(chance.between(nanos(self.min), nanos(max)))
    }
}

pub(super) fn nanos(span: Duration) -> u64 {
    u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)
}
