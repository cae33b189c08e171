//! The ways in which a fault damages the data that a node has stored.

use serde::{Deserialize, Serialize};

/// Damage to a node's data folder while the node is down. Each is written as the kind of fault that
/// does it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Damage {
    /// Everything in the data folder is deleted.
    DeleteData,
    /// One file loses its end.
    TruncateFile,
    /// One bit of one file is inverted.
    FlipBit,
}
