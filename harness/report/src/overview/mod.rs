//! The opening of a report: the harm and its cause, or the coverage and caveats of a pass.

pub(crate) mod abridger;
pub(crate) mod campaign;
pub(crate) mod coverage;
pub(crate) mod harm;
mod leaders;
mod proposals;
pub mod recap;
