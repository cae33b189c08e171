//! Runs a plan against a cluster: starts the nodes, injects the faults, and records what happens.
//!
//! The engine decides what to do. This crate does it and verifies that it took effect. [`run()`]
//! starts local processes, [`compose::run`] starts containers, [`external::run`] uses a cluster
//! that already runs, and [`maelstrom::run`] starts programs that speak over their standard
//! streams. The crate `testimony-sim` simulates.
//!
//! `labs` holds one folder for each. The real-time labs implement the trait in `lab` and share the
//! loop in `run`, which writes the `recording`. `link` and `namespaces` are the two kinds of
//! network, and `os` starts and signals processes.
//!
//! Only the netns lab needs Linux; other systems report it as unsupported.
//!
//! This crate is internal to Testimony, and any of its names may change in any release.

mod lab;
mod labs;
mod link;
mod namespaces;
mod os;
mod recording;
mod run;
#[cfg(test)]
mod testing;

pub use labs::{compose, external, maelstrom};
pub use namespaces::{clocks, disks, netns, packets};

pub use lab::death::Death;
pub use lab::error::LabError;
pub use labs::local::nodes::command_line;
pub use labs::local::run;
pub use link::{Links, NoSuchLink, Traffic};
pub use os::process::{Entrance, Launcher, ProcessorLoad, is_linux, sees_processes};
pub use recording::secrets::{holds_secret, remove_secrets};
pub use run::{Ended, LabOptions, Progress};
