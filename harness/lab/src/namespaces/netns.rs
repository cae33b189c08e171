//! The lab of network namespaces: every node has an address of its own, and real packets are cut.
//!
//! `enter` moves this program into namespaces of its own, so that no fault touches the host. There
//! `network` joins the namespaces of the nodes by a bridge, cuts links, verifies the cuts and
//! resets connections. `client_thread` runs clients beside a node. `trial` finds out which of these
//! features the machine supports.

mod client_thread;
mod counts;
mod enter;
mod forwarder;
mod network;
mod support;
mod trial;
mod words;

pub(crate) use counts::LinkCounts;
pub use enter::{be_first, cross, enter};
pub(crate) use network::netlink::{Device, Netlink};
pub(crate) use network::{BridgeNetwork, connections};
pub use support::Support;
pub use trial::{try_from_outside, try_out};
pub use words::TRY_SUBCOMMAND;

#[cfg(test)]
mod tests;
pub(crate) use client_thread::ClientThread;
