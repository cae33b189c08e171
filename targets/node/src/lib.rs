//! Runs a replicated map of Testimony as a real server: sockets, a durable log, an HTTP API.
//!
//! A protocol's core has no clock, no socket and no disk. This crate gives it all three, to any
//! [`testimony_consensus::Replica`] whose types serde knows. [`serve`] is the whole server;
//! `testimony node` calls it.
//!
//! Inside, three parts know nothing of each other: `storage` (the durable log), `peers` (the
//! transport between nodes) and `http` (the interface for clients). `runner` owns the core and
//! connects them: one thread steps the core, saves what it wants saved, and only then lets
//! messages and answers leave.
//!
//! The interface for clients talks to a `Service`, which openraft's server implements too, since it
//! is no `Replica`.
//!
//! This crate is internal: none of it is promised to users, and it may change in any release.

mod bundled;
mod error;
mod http;
mod listen;
#[cfg(feature = "systems")]
mod openraft;
mod options;
mod peers;
mod runner;
mod server;
mod service;
mod storage;

#[cfg(feature = "systems")]
pub use self::openraft::serve_openraft;
pub use bundled::serve_bundled;
pub use error::NodeError;
pub use options::{NodeOptions, PeerAddress};
pub use server::node::Node;
pub use server::process::serve;
pub use storage::StorageError;
