//! Where a run happens: real processes and real time, joined by proxies on loopback, or by packets
//! between network namespaces.
//!
//! The engine decides; this crate does, checks that it took effect, and writes down what happened.
//! [`run()`] is the whole of it; [`external::run`] is for a cluster that already runs,
//! [`maelstrom::run`] for programs that speak over their standard streams. Inside, `link` and
//! `netns` are the two kinds of network between the nodes, `process` starts and signals single
//! processes, `nodes` and `site` are the cluster made of both, `faults` breaks and mends it, and
//! `run` is the loop that ties them to the conductor.
//!
//! Where the kernel is not Linux, the files named `elsewhere` take the place of what only Linux can
//! do: the process lab and the simulated one work, the lab of network namespaces says that it
//! cannot.

mod clock;
#[cfg_attr(not(target_os = "linux"), path = "clocks/elsewhere.rs")]
pub mod clocks;
mod cluster;
#[cfg_attr(not(target_os = "linux"), path = "disks/elsewhere.rs")]
pub mod disks;
mod equipment;
mod error;
pub mod external;
pub(crate) mod faults;
#[cfg(target_os = "linux")]
mod kernel;
pub mod link;
pub mod maelstrom;
#[cfg_attr(not(target_os = "linux"), path = "netns/elsewhere.rs")]
pub mod netns;
mod nodes;
#[cfg_attr(not(target_os = "linux"), path = "packets/elsewhere.rs")]
pub mod packets;
mod process;
mod run;
mod shell;
pub mod sim;
mod site;
#[cfg(test)]
mod testing;
mod together;
mod venue;

pub use cluster::run;
pub use error::LabError;
pub use link::Links;
pub use nodes::Death;
pub use process::{EXEC_SUBCOMMAND, Entrance, Exit, Launcher, sees_processes};
pub use run::{Ended, LabOptions, Progress};
pub use shell::quoted;
