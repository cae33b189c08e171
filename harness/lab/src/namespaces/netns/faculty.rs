//! One thing that the lab does, if this machine lets it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use testimony_engine::FaultKind;

/// Something that the lab does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Faculty {
    /// What it is.
    pub what: String,
    /// The faults that need it.
    pub faults: BTreeSet<FaultKind>,
    /// Why it is not there, and what to do about that.
    pub missing: Option<String>,
}
