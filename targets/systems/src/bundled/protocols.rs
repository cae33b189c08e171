//! Describes each bundled protocol: its modes, settings, faults and planted bugs.

pub mod openraft;
pub(super) mod paxos;
pub(crate) mod planted;
pub mod raft;
pub(super) mod simple;
pub(super) mod tikv_raft;
