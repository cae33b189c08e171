//! Disks of single nodes that are slow, fail, are full, can only be read, or lose power.
//!
//! To delay or fail a program's syncs and writes, the kernel stops those calls and asks the lab:
//! [`announce_saves`] sets that up in a process before it becomes a node, and the [`Supervisor`]
//! decides. A [`SmallDisk`] is a file system in memory that can be made full and unwritable. A
//! [`VolatileDisk`] forgets unsynced data at a power loss.

mod caller;
mod data_writes;
mod notices;
mod room;
mod saves;
mod small;
mod supervisor;
mod volatile;

pub use crate::os::seccomp::announce_saves;
pub use crate::os::shadow::{Image, Loss};
pub use saves::{SaveCounts, Saves};
pub(crate) use saves::{WriteCounts, Writes};
pub use small::{Obstacle, SmallDisk};
pub use supervisor::Supervisor;
pub use volatile::VolatileDisk;
