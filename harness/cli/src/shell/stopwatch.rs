//! How long the parts of a command take; for people, never for a verdict.

use std::time::Instant;

/// Measures the time since it was started.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stopwatch(Instant);

impl Stopwatch {
    /// How much of `time` is left, counted from the start of the stopwatch.
    pub(crate) fn left_of(&self, time: std::time::Duration) -> std::time::Duration {
        time.saturating_sub(std::time::Duration::from_secs_f64(self.seconds()))
    }

    #[expect(
        clippy::disallowed_methods,
        reason = "timings are shown to people, nothing more"
    )]
    pub(crate) fn start() -> Self {
        Stopwatch(Instant::now())
    }

    /// Seconds since the start.
    pub(crate) fn seconds(&self) -> f64 {
        self.0.elapsed().as_secs_f64()
    }
}
