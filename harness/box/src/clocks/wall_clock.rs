//! The time of day of one process, which may jump and drift.

use super::{MILLISECOND, NEVER, SECOND, START};
use crate::kernel::page::DAY_CLOCKS;

/// 2026-01-01T00:00:00Z: the time of day at the start.
pub(crate) const EPOCH: u64 = 1_767_225_600 * SECOND;

/// How a process's time of day differs from the true one.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct WallClock {
    pub(crate) jump_ms: i64,
    pub(crate) drift_ppm: i64,
    /// When the drift began.
    pub(crate) since: u64,
}

impl WallClock {
    /// The offset from the monotonic clock at `now`.
    pub(crate) fn offset(&self, now: u64) -> u64 {
        let drifted = i128::from(now.saturating_sub(self.since)) * i128::from(self.drift_ppm);
        let error = i128::from(self.jump_ms) * i128::from(MILLISECOND) + drifted / 1_000_000;
        let offset = (i128::from(EPOCH - START) + error).clamp(0, i128::from(i64::MAX));
        u64::try_from(offset).unwrap_or_default()
    }

    /// The reading of `clock` at `now`.
    pub(crate) fn reading(&self, clock: i32, now: u64) -> u64 {
        now + self.offset_of(clock, now)
    }

    /// When `clock` will show `reading`, as far as is known at `now`.
    pub(crate) fn to_virtual_time(self, clock: i32, reading: u64, now: u64) -> u64 {
        match reading {
            NEVER => NEVER,
            _ => reading.saturating_sub(self.offset_of(clock, now)),
        }
    }

    fn offset_of(&self, clock: i32, now: u64) -> u64 {
        if clock.cast_unsigned() < u32::BITS && DAY_CLOCKS >> clock & 1 == 1 {
            self.offset(now)
        } else {
            0
        }
    }
}

#[cfg(test)]
mod tests {
    use libc::{CLOCK_MONOTONIC, CLOCK_REALTIME};

    use super::*;

    #[test]
    fn a_skew_moves_the_time_of_day_and_never_the_monotonic_clock() {
        let wall_clock = WallClock {
            jump_ms: -2_000,
            drift_ppm: 100_000,
            since: START,
        };
        let now = START + 10 * SECOND;
        assert_eq!(wall_clock.reading(CLOCK_REALTIME, now), EPOCH + 9 * SECOND);
        assert_eq!(wall_clock.reading(CLOCK_MONOTONIC, now), now);
        assert_eq!(
            wall_clock.to_virtual_time(CLOCK_REALTIME, EPOCH + 9 * SECOND, now),
            now
        );
    }
}
