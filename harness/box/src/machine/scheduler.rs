//! Decides how long each call is delayed, and so the order of threads.
//!
//! Every thread is due at a virtual time of its own, and the earliest runs next. A delay depends
//! only on the seed, the interleaving, the thread's ancestry and its time. So one call less in one
//! thread does not change the others, until they interact with it.
//!
//! The width of a race is unknown, so delays have no typical length: one that is twice as long is
//! half as likely. Each length thus takes the same share of a thread's time.

use testimony_engine::Nanos;
use testimony_engine::{Chance, Moments};

use crate::clocks::{MICROSECOND, MILLISECOND};

/// How often a delay can double.
const DOUBLINGS: u32 = 12;
/// The shortest delay after a system call. A shorter one is not worth the extra ptrace stop that it
/// needs.
const HOLD_MIN: u64 = 100 * MICROSECOND;
/// The shortest virtual duration of a sync, as on a fast disk. The longest is that of an ordinary
/// disk.
const SYNC_MIN: u64 = 200 * MICROSECOND;
const SYNC_MAX: u64 = 2 * MILLISECOND;

/// Identifies a thread by a hash of its ancestry. Its thread id would change whenever an unrelated
/// thread is created first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StableThreadId {
    pub(crate) key: u64,
    /// Whether the thread gets short delays only. The harness does, because it would test less if
    /// it lagged.
    pub(crate) has_short_delays: bool,
}

impl StableThreadId {
    /// The identity of the child that this thread creates after `earlier` other children.
    pub(crate) fn child(self, earlier: u64, has_short_delays: bool) -> StableThreadId {
        let key = xxhash_rust::xxh64::xxh64(&earlier.to_le_bytes(), self.key);
        StableThreadId {
            key,
            has_short_delays,
        }
    }
}

/// Draws the delays and random choices of threads from the run's seed.
pub(crate) struct Scheduler {
    before: Moments,
    after: Moments,
    syncs: Moments,
    choices: Moments,
    /// Half of the delays are shorter than this. It differs between interleavings.
    unit: u64,
}

impl Scheduler {
    pub(crate) fn new(seed: u64, interleaving: u64) -> Self {
        let name = |what| format!("{what} of interleaving {interleaving}");
        Scheduler {
            before: Moments::new(seed, &name("delays")),
            after: Moments::new(seed, &name("holds")),
            syncs: Moments::new(seed, &name("syncs")),
            choices: Moments::new(seed, &name("choices")),
            unit: (2 * MICROSECOND) << Chance::new(seed, &name("unit")).below(3),
        }
    }

    /// When a thread runs next, if it reached a call or was woken at `moment`.
    pub(crate) fn due(&self, stable_id: StableThreadId, moment: u64) -> u64 {
        moment.saturating_add(self.delay(self.before, stable_id, moment))
    }

    /// Until when a thread is held after its call was executed at `moment`. `None` if it runs on at
    /// once.
    pub(crate) fn delay_after_call(&self, stable_id: StableThreadId, moment: u64) -> Option<u64> {
        let delay = self.delay(self.after, stable_id, moment);
        (delay >= HOLD_MIN).then_some(moment + delay)
    }

    /// How long a sync takes.
    pub(crate) fn sync(&self, stable_id: StableThreadId, moment: u64) -> u64 {
        self.syncs
            .at(stable_id.key, Nanos(moment))
            .between(SYNC_MIN, SYNC_MAX)
    }

    /// Random numbers for a thread, to decide what Linux leaves to chance.
    pub(crate) fn choices(
        &self,
        stable_id: StableThreadId,
        moment: u64,
    ) -> impl FnMut() -> u64 + use<> {
        let mut chance = self.choices.at(stable_id.key, Nanos(moment));
        move || chance.below(u64::MAX)
    }

    fn delay(&self, moments: Moments, stable_id: StableThreadId, moment: u64) -> u64 {
        let mut chance = moments.at(stable_id.key, Nanos(moment));
        let longest = if stable_id.has_short_delays {
            2 * MICROSECOND
        } else {
            self.unit << chance.below(u64::MAX).trailing_zeros().min(DOUBLINGS)
        };
        chance.between(MICROSECOND, longest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delays(scheduler: &Scheduler, has_short_delays: bool) -> Vec<u64> {
        let stable_id = StableThreadId::default().child(3, has_short_delays);
        (0..100_000)
            .map(|at| scheduler.due(stable_id, at) - at)
            .collect()
    }

    #[test]
    fn a_delay_depends_on_place_and_moment_and_not_on_earlier_calls() {
        let busy = Scheduler::new(1, 2);
        let idle = Scheduler::new(1, 2);
        let all = delays(&busy, false);
        let stable_id = StableThreadId::default().child(3, false);
        assert_eq!(idle.due(stable_id, 77_777) - 77_777, all[77_777]);
        assert_ne!(delays(&Scheduler::new(1, 3), false), all);
        assert_ne!(delays(&Scheduler::new(2, 2), false), all);
    }

    #[test]
    fn delays_reach_milliseconds_and_cost_microseconds() {
        for interleaving in 0..6 {
            let scheduler = Scheduler::new(1, interleaving);
            let all = delays(&scheduler, false);
            assert!(all.iter().any(|delay| *delay > 4 * MILLISECOND));
            assert!(all.iter().sum::<u64>() / 100_000 < 40 * MICROSECOND);
            let calm = delays(&scheduler, true);
            assert!(calm.iter().all(|delay| *delay <= 2 * MICROSECOND));
        }
    }
}
