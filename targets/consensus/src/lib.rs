//! Cores of consensus protocols without clocks, sockets or disks: Raft, with mistakes to turn on.
//!
//! A node is a [`Replica`]: it takes inputs and gives outputs; whoever runs it owns time, network
//! and storage.
//! The replicated state is a [`machine::StateMachine`]. [`bug::Bug`] lists the mistakes that the
//! core, or the node around it, makes when it is told to: a tester of distributed systems needs
//! systems that are known to be broken.

pub mod broadcast;
pub mod bug;
mod handover;
mod hex;
mod journal;
mod ledger;
pub mod machine;
mod node_id;
mod patience;
pub mod paxos;
pub mod primary_backup;
pub mod protocols;
pub mod quorum;
pub mod raft;
pub mod replica;
mod sessions;
mod settings;
pub mod single;
mod small_map;
#[cfg(test)]
mod stage;
#[cfg(test)]
mod testing;
#[cfg(feature = "tikv-raft")]
pub mod tikv_raft;
pub mod timestamp;
pub mod two_phase_commit;

pub use journal::Journal;
pub use ledger::{Ledger, Update};
pub use node_id::{MalformedNodeId, NodeId};
pub use replica::Replica;
pub use small_map::SmallMap;
