//! A run with the faults, the size and the load of `testimony run`, so that a hunt finds all that
//! this command finds.

use crate::hunt::run::Run;
use crate::plan::Scenario;

/// Leaves the scenario's own nemesis in place.
pub(super) fn draw(_: &Run<'_>, _: &mut Scenario) {}
