//! Whether this machine supports one feature of the netns lab.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use testimony_engine::FaultKind;

/// A feature of the lab, and whether this machine supports it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Support {
    /// The name of the feature.
    pub what: String,
    /// The faults that need the feature.
    pub faults: BTreeSet<FaultKind>,
    /// Why the feature is missing, and what to do about that.
    pub missing: Option<String>,
}
