//! The one monotonic clock of a run.

use testimony_engine::Nanos;
use tokio::time::Instant;

/// Tells the time since the run's start.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock {
    start: Instant,
}

impl Clock {
    /// The run starts now.
    pub(crate) fn start() -> Self {
        let start = Instant::now();
        // A replay can stop at a time of the history, so the virtual lab's supervisor must count
        // from the same start.
        testimony_box::inside::start_clock();
        Clock { start }
    }

    pub(crate) fn now(&self) -> Nanos {
        self.start.elapsed().into()
    }

    /// Converts an instant to the time since the run's start.
    pub(crate) fn point(&self, instant: Instant) -> Nanos {
        instant.saturating_duration_since(self.start).into()
    }

    /// Converts a time since the run's start to an instant, for a timer.
    pub(crate) fn instant(&self, point: Nanos) -> Instant {
        // The sum overflows only for a time that no run reaches.
        self.start.checked_add(point.into()).unwrap_or(self.start)
    }
}
