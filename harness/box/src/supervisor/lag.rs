//! The limit of a run in real time. A thread that makes calls without a pause lets virtual time
//! advance, but so slowly that its run would take hours.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::kernel::tracee::Tracee;
use crate::terms::requests::Host;

/// A run counts as lagging only if virtual time passes slower than real time by more than this
/// factor.
const SLOWDOWN: u32 = 3;
/// A run that lags with fewer ptrace stops than this is slow because of the machine's load, so no
/// thread is blamed.
const STOPS_MIN: u64 = 1_000_000;
/// A thread is blamed for the lag only if it runs in at least one of this many samples.
const SHARE: u64 = 3;

/// How far a run has come at one moment.
#[derive(Clone, Copy, Default)]
pub(super) struct Progress {
    pub(super) real: Duration,
    pub(super) simulated: Duration,
    /// The number of ptrace stops so far.
    pub(super) stops: u64,
}

/// Tracks how far virtual time has fallen behind real time, and which threads ran meanwhile.
#[derive(Default)]
pub(super) struct Lag {
    /// The run's progress when virtual time last kept up with real time.
    since: Progress,
    /// How often each thread was seen running since the run began to lag.
    samples: BTreeMap<(Tracee, Host), u64>,
}

impl Lag {
    /// Notes the real and the virtual time, and the running thread. Returns the thread that has put
    /// the run behind by more than the `patience`, if one has.
    pub(super) fn note(
        &mut self,
        now: Progress,
        running: (Tracee, Host),
        patience: Duration,
    ) -> Option<(Tracee, Host)> {
        let real = now.real.saturating_sub(self.since.real);
        let simulated = now.simulated.saturating_sub(self.since.simulated);
        let behind = real.saturating_sub(simulated.saturating_mul(SLOWDOWN));
        if behind.is_zero() {
            self.since = now;
            self.samples.clear();
        }
        *self.samples.entry(running).or_default() += 1;
        if behind < patience || now.stops - self.since.stops < STOPS_MIN {
            return None;
        }
        let all: u64 = self.samples.values().sum();
        let of_nodes = self
            .samples
            .iter()
            .filter(|((_, host), _)| *host != Host::FIRST);
        let (busiest, count) = of_nodes.max_by_key(|(_, count)| **count)?;
        (count * SHARE >= all).then_some(*busiest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// After how many real seconds a run is ended, in which so many threads take turns.
    fn ended_after(slowdown: u32, stops_a_second: u64, threads: i32) -> Option<u64> {
        let mut lag = Lag::default();
        let (second, _) = (1..1_000)
            .zip((0..threads).cycle())
            .find(|(second, thread)| {
                let real = Duration::from_secs(*second);
                let now = Progress {
                    real,
                    simulated: real / slowdown,
                    stops: second * stops_a_second,
                };
                let running = (Tracee(*thread), Host(1));
                let patience = Duration::from_secs(60);
                lag.note(now, running, patience).is_some()
            })?;
        Some(second)
    }

    #[test]
    fn only_a_thread_that_spins_ends_a_slow_run() {
        assert_eq!(ended_after(6, 30_000, 1), Some(120));
        assert_eq!(ended_after(2, 30_000, 1), None);
        assert_eq!(ended_after(6, 30_000, 10), None);
        assert_eq!(ended_after(6, 500, 1), None);
    }
}
