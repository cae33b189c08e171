//! Where a run happens: real processes and real time, joined by proxies on loopback, or by packets
//! between network namespaces.
//!
//! The engine decides; this crate does, checks that it took effect, and writes down what happened.
//! [`run()`] is the whole of it; [`external::run`] is for a cluster that already runs,
//! [`maelstrom::run`] for programs that speak over their standard streams.
//!
//! `cluster`, `external` and `maelstrom` are the labs in real time. Each builds a `venue` and hands
//! it to the loop in `run`, which writes the `recording`. [`sim`] is the lab in virtual time.
//! `link` and `namespaces` are the two kinds of network, and `os` starts and signals processes.
//!
//! Only the lab of network namespaces needs Linux; other systems report it as unsupported.

mod cluster;
pub mod external;
pub mod link;
pub mod maelstrom;
mod namespaces;
mod os;
mod recording;
mod run;
pub mod sim;
#[cfg(test)]
mod testing;
mod venue;

pub use namespaces::{clocks, disks, netns, packets};

pub use cluster::nodes::command_line;
pub use cluster::run;
pub use link::Links;
pub use os::process::{EXEC_SUBCOMMAND, Entrance, Exit, Launcher, sees_processes};
pub use os::shell::quoted;
pub use recording::secrets::{holds_secret, remove_secrets};
pub use run::{Ended, LabOptions, Progress};
pub use venue::death::Death;
pub use venue::error::LabError;
