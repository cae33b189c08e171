//! How a node's syncs are treated, and how many were treated so.

use std::time::Duration;

/// How a node's saves are treated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Saves {
    /// The syncs are carried out.
    #[default]
    AsUsual,
    /// The syncs are carried out so much later.
    Late(Duration),
    /// The syncs fail with an input/output error.
    Fail,
}

/// How many saves a node has made.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SaveCounts {
    /// The number of all syncs.
    pub asked: u64,
    /// The syncs that were delayed, including those that still wait.
    pub delayed: u64,
    /// The syncs that the supervisor made fail.
    pub failed: u64,
}
