//! Whether a node's syncs pass, are delayed or fail, and how many did.

use std::time::Duration;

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
