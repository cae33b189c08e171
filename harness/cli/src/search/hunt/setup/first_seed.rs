//! Chooses the seed at which a hunt begins.
//!
//! On real servers each round of seeds begins with short runs. If every nightly hunt began there,
//! one of ten minutes might never make a long run. So a hunt goes on where the last one stopped.

use std::time::Duration;

use testimony_engine::hunt::{Hunt, Length};
use testimony_engine::plan::HuntCount;
use testimony_engine::span;

use super::HuntSetup;
use crate::campaign::results::Results;
use crate::campaign::workers::GRACE;
use crate::shell::chance;

impl HuntSetup<'_> {
    /// The first seed of a hunt that follows the `last` one, and may take this long.
    pub(crate) fn first_seed_after(
        &self,
        last: Option<&Results>,
        duration: Option<Duration>,
    ) -> u64 {
        // Shards belong to one campaign only if they agree on it. So they take no random seed, and
        // none from earlier results, which may differ between their machines.
        if self.options.shard.is_some() {
            return self.first_seed.unwrap_or(0);
        }
        let first = self
            .first_seed
            .unwrap_or_else(|| chance::seed() / Hunt::ROUND * Hunt::ROUND);
        let is_exact = self.options.has_seed_range || !first.is_multiple_of(Hunt::ROUND);
        let Some(last) = last else { return first };
        if is_exact || self.lab.is_simulated() {
            return first;
        }

        // A hunt that brings too few runs to their end cannot pass, so it begins only with a length
        // of which enough fit.
        let place = last.first_seed().wrapping_add(last.runs()) % Hunt::ROUND;
        let was_too_long = last.runs() == 0 && !last.unfinished().is_empty();
        if was_too_long || !self.has_time_for(Length::of_seed(place), last, duration) {
            return first;
        }
        first.saturating_add(place)
    }

    /// Half of the time is left for the first runs, and for the start and the end of each run.
    fn has_time_for(&self, length: Length, last: &Results, duration: Option<Duration>) -> bool {
        let Some(duration) = duration else {
            return true;
        };
        if length == Length::Short || !self.hunt.has_lengths() {
            return true;
        }
        let measured = last.hunt_facts().unwrap_or_default().failover;
        let failover = span::parse(&measured).unwrap_or(self.hunt.failover());
        let runs = self.hunt.minimums().get(&HuntCount::Runs);
        let runs = u32::try_from(*runs.unwrap_or(&self.options.floor)).unwrap_or(u32::MAX);
        length.time(failover).saturating_mul(runs.max(1)) <= duration.saturating_add(GRACE) / 2
    }
}
