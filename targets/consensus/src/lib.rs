//! Cores of consensus protocols without clocks, sockets or disks: Raft, with mistakes to turn on.
//!
//! A node is a [`Replica`]: it takes inputs and gives outputs. Its runner owns time, network and
//! storage. The replicated state is a [`machine::StateMachine`]. [`bug::Bug`] lists the mistakes
//! that the core, or the node around it, makes when it is told to: a tester of distributed systems
//! needs systems that are known to be broken.

pub mod audit;
pub mod bug;
pub mod machine;
mod parts;
pub mod paxos;
pub mod protocols;
pub mod raft;
pub mod replica;
mod simple;
mod small_map;
#[cfg(test)]
mod testing;
#[cfg(feature = "tikv-raft")]
pub mod tikv_raft;

pub use simple::{broadcast, primary_backup, quorum, single, timestamp, two_phase_commit};

pub use parts::buffered_disk::{BufferedDisk, Records};
pub use parts::journal::Journal;
pub use parts::ledger::{Ledger, Update};
pub use replica::Replica;
pub use replica::digest::Digest;
pub use replica::node_id::{MalformedNodeId, NodeId};
pub use small_map::SmallMap;
