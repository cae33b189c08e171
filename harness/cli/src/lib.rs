//! Tests replicated systems from `cargo test`, with the outcomes and guards of the command line.
//!
//! [`hunt`], [`simulate`] and [`shrink`] run a protocol that implements [`consensus::Replica`] in
//! the simulator. [`check`] judges a recorded history. Each returns `Ok` only for a pass, so a test
//! fails with the whole report if it returns or unwraps the result.
//!
//! ```no_run
//! use testimony::consensus::{Replica, machine::store::Store};
//!
//! fn test<MyRaft: Replica<Machine = Store>>() {
//!     testimony::hunt::<MyRaft>(&testimony::Options::new("my-raft")).unwrap();
//! }
//! ```
//!
//! Turn the default features off: they are the command line and the labs that run programs.
//! `testimony manual your-protocol` is the guide.

// Much of the lower floors serves only the commands. The full build finds what nothing uses.
#![cfg_attr(
    not(feature = "cli"),
    expect(unused, reason = "the commands are left out")
)]

mod answer;
mod campaign;
#[cfg(feature = "cli")]
mod commands;
mod files;
mod judge;
mod library;
mod running;
mod search;
mod shell;

#[cfg(feature = "cli")]
#[doc(hidden)]
pub use commands::dispatch::main;
pub use library::checking::{CheckOptions, check};
pub use library::options::Options;
pub use library::report::{Error, Report};
pub use library::simulating::{hunt, shrink, simulate};
pub use testimony_consensus as consensus;
pub use testimony_report::RunOutcome as Outcome;

#[cfg(doctest)]
#[doc = include_str!("../manual/guides/your-protocol.md")]
mod guide {}
