//! Decides when the core's clock ticks.

use std::time::{Duration, Instant};

/// Turns time that has passed into ticks.
///
/// A process that was stopped for a while and goes on sees one late tick and not all that it
/// missed: otherwise it would hold an election against a leader whose messages still wait in its
/// sockets. A core to which missed ticks matter sees them from what its clock shows.
#[derive(Debug)]
pub(crate) struct Ticker {
    period: Duration,
    next: Instant,
}

impl Ticker {
    /// Ticks every `period` from `now` on.
    pub(crate) fn new(period: Duration, now: Instant) -> Self {
        Ticker {
            period,
            next: now + period,
        }
    }

    /// When the next tick is due.
    pub(crate) fn next(&self) -> Instant {
        self.next
    }

    /// Whether a tick is due. If so, the next one is scheduled after `now`.
    pub(crate) fn is_due(&mut self, now: Instant) -> bool {
        let is_due = self.next <= now;
        if is_due {
            self.next += self.period;
        }
        if self.next <= now {
            self.next = now + self.period;
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::super::now;
    use super::*;

    const PERIOD: Duration = Duration::from_millis(10);

    #[test]
    fn ticks_keep_their_rate_when_each_is_a_little_late() {
        let start = now();
        let mut ticker = Ticker::new(PERIOD, start);
        let late = Duration::from_millis(3);
        assert!((1..=100).all(|n| ticker.is_due(start + PERIOD * n + late)));
    }

    #[test]
    fn nothing_is_due_before_the_next_tick() {
        let start = now();
        let mut ticker = Ticker::new(PERIOD, start);
        assert!(!ticker.is_due(start + PERIOD / 2));
        assert_eq!(ticker.next(), start + PERIOD);
    }

    #[test]
    fn a_long_stop_is_one_tick() {
        let start = now();
        let mut ticker = Ticker::new(PERIOD, start);
        let woken = start + PERIOD * 500;
        assert_eq!((ticker.is_due(woken), ticker.is_due(woken)), (true, false));
        assert_eq!(ticker.next(), woken + PERIOD);
    }
}
