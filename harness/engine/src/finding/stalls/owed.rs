//! Counts for how long a node or a function has owed an answer.

use std::time::Duration;

/// The time for which an answer has been owed while no fault explained that.
#[derive(Clone, Debug, Default)]
pub(super) struct OwedTime {
    pub(super) length: Duration,
    /// How long an answer has lately been owed before it came.
    usual: Duration,
}

impl OwedTime {
    pub(super) fn answered(&mut self) {
        self.usual = self.length.max(self.usual * 3 / 4);
        self.length = Duration::ZERO;
    }

    /// Whether the wait has lasted `least`, and also twice as long as usual. Without the second
    /// condition, some part of a slow cluster would always seem to have stopped.
    pub(super) fn exceeds(&self, least: Duration) -> bool {
        self.length >= least.max(self.usual * 2)
    }
}
