//! The lab of network namespaces: every node has an address of its own, and real packets are cut.
//!
//! `enter` leads this program into namespaces in which it may do as it likes, and nothing else
//! can be touched. There, `network` joins the nodes' own namespaces by a bridge, `filter` decides
//! in the bridge what passes, `prober` sees what does, and `connections` resets connections; `client_thread`
//! is a place for clients beside a node. `netlink` is how the kernel is asked for all that. `trial`
//! finds out what of it this machine allows.

mod client_thread;
mod counts;
mod enter;
mod forwarder;
mod network;
mod support;
mod trial;
mod words;

pub(crate) use counts::Counts;
pub use enter::{be_first, cross, enter};
pub(crate) use network::Network;
pub use support::{Support, Support as Faculty};
pub use trial::{try_from_outside, try_out};
pub use words::{ENTER_SUBCOMMAND, FIRST_SUBCOMMAND, INSIDE_FLAG, LAB, TRY_SUBCOMMAND};

#[cfg(test)]
mod tests;
pub(crate) use client_thread::ClientThread;
