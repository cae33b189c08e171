//! How a node's syncs are treated, and how many were treated so.

use std::time::Duration;

/// How a node's saves are treated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Saves {
    /// They are carried out.
    #[default]
    AsUsual,
    /// They are carried out so much later.
    Late(Duration),
    /// They fail with an input/output error.
    Fail,
}

/// How many saves a node has made.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SaveCounts {
    /// All of them.
    pub asked: u64,
    /// Those that were carried out late, or will be.
    pub delayed: u64,
    /// Those that failed because they were to.
    pub failed: u64,
}
