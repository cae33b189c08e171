//! The parts of a test that its user writes: faults, a workload and a check.
//!
//! They stand in `[system]`, but need no system of the user's own, so any target can have them.

mod faults;
mod programs;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use faults::{BuiltIn, DeclaredFault, FaultRequest, FaultStep, InFault};
pub use programs::{OwnWorkload, TestProgram};

/// The tables `faults`, `workload` and `check` of `[system]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct OwnTest {
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) faults: BTreeMap<String, DeclaredFault>,
    /// The workload that replaces the bundled ones.
    pub workload: Option<OwnWorkload>,
    /// The program that runs after the last heal.
    pub check: Option<TestProgram>,
}
