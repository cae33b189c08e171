//! A stop flag that is set when a time limit passes. It is the checker's only link to a clock.

pub(super) mod timer;

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use timer::Timer;

/// Raises a stop flag after some time, unless it is dropped before.
pub(crate) struct Deadline {
    flag: Arc<AtomicBool>,
    timer: Timer,
}

impl Deadline {
    /// Starts the clock.
    pub(crate) fn after(limit: Duration) -> Self {
        let flag = Arc::new(AtomicBool::new(limit.is_zero()));
        let raised = Arc::clone(&flag);
        let timer = Timer::every(limit, move || {
            raised.store(true, Ordering::Relaxed);
            ControlFlow::Break(())
        });
        Deadline { flag, timer }
    }

    /// Moves the deadline to `limit` from now, unless it has passed already.
    pub(crate) fn restart(&self, limit: Duration) {
        self.timer.restart(limit);
    }

    /// The flag that is set when the deadline passes.
    pub(crate) fn flag(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.flag)
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    #[test]
    fn the_flag_rises_when_time_is_up() {
        let deadline = Deadline::after(Duration::from_millis(1));
        while !deadline.flag().load(Ordering::Relaxed) {
            thread::yield_now();
        }
    }

    #[test]
    fn a_deadline_may_come_sooner() {
        let deadline = Deadline::after(Duration::from_secs(3600));
        deadline.restart(Duration::from_millis(1));
        while !deadline.flag().load(Ordering::Relaxed) {
            thread::yield_now();
        }
    }

    #[test]
    fn a_dropped_deadline_never_rises() {
        let deadline = Deadline::after(Duration::from_secs(3600));
        let flag = deadline.flag();
        drop(deadline);
        assert!(!flag.load(Ordering::Relaxed));
    }
}
