//! Cores of consensus protocols without clocks, sockets or disks: Raft, with mistakes to turn on.
//!
//! A node is a [`Replica`]: it takes inputs and gives outputs. Its runner owns time, network and
//! storage. The replicated state is a [`machine::StateMachine`]. [`bug::Bug`] lists the mistakes
//! that the core, or the node around it, makes when it is told to: a tester of distributed systems
//! needs systems that are known to be broken.
//!
//! The names that the manual and the examples use are promised: those of [`machine`], [`replica`]
//! and [`audit`], with [`NodeId`], [`raft::Raft`] and the parts that `testimony::protocol` has. All
//! else is internal, and may change in any release.

pub mod audit;
pub mod bug;
pub mod machine;
mod parts;
mod paxos;
pub mod protocols;
pub mod raft;
pub mod replica;
mod simple;
#[cfg(test)]
mod testing;
#[cfg(feature = "tikv-raft")]
mod tikv_raft;

pub use parts::buffered_disk::{BufferedDisk, Records};
pub use parts::ledger::{Ledger, Update};
pub use replica::Replica;
pub use replica::digest::Digest;
pub use replica::node_id::{MalformedNodeId, NodeId};
pub use simple::single::Single;
