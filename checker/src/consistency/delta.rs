//! The least Δ for which all keys so far are Δ-atomic.

use super::examination::Delta;
use super::time::Moment;

/// The least Δ of the keys looked at so far.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LeastDelta {
    pub(crate) least: Moment,
    pub(crate) hopeless: bool,
    pub(crate) inexact: bool,
}

impl LeastDelta {
    /// Notes that Δ is at least `least`, or that no Δ is enough if `hopeless`.
    pub(crate) fn at_least(&mut self, least: Moment, hopeless: bool) {
        self.least = self.least.max(least);
        self.hopeless |= hopeless;
        self.inexact = true;
    }

    pub(crate) fn conclude(self) -> Delta {
        let least = self.least.unsigned_abs();
        match self {
            LeastDelta { hopeless: true, .. } => Delta::Never,
            LeastDelta { inexact: true, .. } => Delta::AtLeast(least),
            LeastDelta { .. } => Delta::Least(least),
        }
    }
}
