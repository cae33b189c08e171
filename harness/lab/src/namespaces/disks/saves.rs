//! Whether a node's syncs and writes pass, are delayed or fail, and how many did.

use std::time::Duration;

use testimony_engine::FailingWrites;

/// Whether a node's syncs pass, are delayed or fail.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Saves {
    /// The syncs are carried out.
    #[default]
    AsUsual,
    /// Each sync is delayed by this duration.
    Late(Duration),
    /// The syncs fail with an input/output error.
    Fail,
}

/// How many syncs a node has made, and how many of them were delayed or failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SaveCounts {
    /// The number of all syncs.
    pub asked: u64,
    /// The syncs that were delayed, including those that still wait.
    pub delayed: u64,
    /// The syncs that the supervisor made fail.
    pub failed: u64,
}

/// Whether a node's writes to its data files pass or fail.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Writes {
    /// The writes pass, and the lab does not look where they go.
    #[default]
    Unwatched,
    /// The writes pass, and are counted.
    Counted,
    /// The writes that need more room on the disk fail.
    NoRoom,
    Fail(FailingWrites),
}

/// What has become of a node's writes to its data files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct WriteCounts {
    pub(crate) passed: u64,
    pub(crate) failed: u64,
    pub(crate) cut_short: u64,
}

impl WriteCounts {
    /// The writes that failed or were cut short.
    pub(crate) fn spoilt(self) -> u64 {
        self.failed + self.cut_short
    }
}
