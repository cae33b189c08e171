//! Virtual time: one monotonic clock for all, and a time of day for each process.
//!
//! Times are nanoseconds of the monotonic clock. Programs read it from the shared page without a
//! stop. Only one thread runs, so the page holds the time of day of that thread's process.

mod vdso;
pub(crate) mod wall_clock;

use std::time::Duration;

use rustix::io::{Errno, Result};

use crate::kernel::page::{self, Page};
use crate::kernel::tracee::Tracee;

pub(crate) const NANOSECOND: u64 = 1;
pub(crate) const MICROSECOND: u64 = 1_000;
pub(crate) const MILLISECOND: u64 = 1_000_000;
pub(crate) const SECOND: u64 = 1_000_000_000;
/// The monotonic clock's first value. It is large, so that programs can subtract durations from it.
pub(crate) const START: u64 = 100_000 * SECOND;
pub(crate) const NEVER: u64 = u64::MAX;

/// How often a thread may read the clock before it has to yield.
const READINGS: u64 = 2_000;

/// The monotonic clock.
pub(crate) struct Clock {
    pub(crate) page: Page,
}

impl Clock {
    pub(crate) fn new() -> Result<Self> {
        let page = Page::new()?;
        page.fill(0, &vdso::image());
        page.set(page::NOW, START);
        Ok(Clock { page })
    }

    pub(crate) fn now(&self) -> u64 {
        self.page.get(page::NOW)
    }

    pub(crate) fn elapsed(&self) -> Duration {
        Duration::from_nanos(self.now().saturating_sub(START))
    }

    /// Reads the virtual clock for a program. Each reading advances it slightly, so that a loop
    /// that polls the clock ends.
    pub(crate) fn read(&self) -> u64 {
        self.advance(self.now() + page::READING_NANOS);
        self.now()
    }

    /// Moves the clock forward to `to`. An earlier time changes nothing.
    pub(crate) fn advance(&self, to: u64) {
        self.page.set(page::NOW, self.now().max(to));
    }

    /// Sets the processor-time clocks of the process and the thread that run next.
    pub(crate) fn set_processor_times(&self, process: u64, thread: u64) {
        let now = self.now();
        self.page
            .set(page::PROCESS_OFFSET, process.wrapping_sub(now));
        self.page.set(page::THREAD_OFFSET, thread.wrapping_sub(now));
    }

    /// The processor times of the running process and thread.
    pub(crate) fn processor_times(&self) -> [u64; 2] {
        [page::PROCESS_OFFSET, page::THREAD_OFFSET]
            .map(|offset| self.page.get(offset).wrapping_add(self.now()))
    }

    /// Prepares the shared clock page for the next thread: sets its process's time of day, and
    /// renews its budget of clock readings.
    pub(crate) fn show(&self, wall_clock: &wall_clock::WallClock) {
        self.page.set(page::READS_LEFT, READINGS);
        self.page
            .set(page::DAY_OFFSET, wall_clock.offset(self.now()));
    }
}

/// Reads a duration in nanoseconds from the thread's memory. `unit` is 1 for a `timespec`, and a
/// microsecond for a `timeval`.
pub(crate) fn read_duration(thread: Tracee, address: u64, unit: u64) -> Result<u64> {
    let [seconds, rest] = thread.read_words(address)?;
    if seconds.cast_signed() < 0 || rest >= SECOND / unit {
        return Err(Errno::INVAL);
    }
    Ok(seconds.saturating_mul(SECOND).saturating_add(rest * unit))
}

/// The two fields of a `timespec` if `unit` is 1, or of a `timeval` if it is a microsecond.
pub(crate) fn encode_duration(nanos: u64, unit: u64) -> [u64; 2] {
    [nanos / SECOND, nanos % SECOND / unit]
}
