//! How Testimony starts, calls, observes and administers the systems it tests.
//!
//! A system is described as data and called through a client; the lab starts and stops its nodes.
//! Each system has a module of its own, with a documented table that says for every answer and
//! every error whether an operation completed, failed, or is unknown: to call an unknown outcome
//! a failure would manufacture violations, and to call a failure unknown would hide them.
//!
//! This crate is internal to Testimony, and any of its names may change in a release.

pub mod bundled;
mod client;
mod error;
mod isolation;
mod options;
mod registry;
pub mod scenario;
#[cfg(test)]
mod testing;
mod third_party;

pub use error::TargetError;
pub use isolation::settle_isolation;
pub use options::TargetOptions;
pub use registry::fitting_choices;
pub use registry::{
    hunt_promises, quick_failover, server_program, setting_choices, target, target_of, targets,
    unknown,
};
pub use third_party::scaffold::installed;
