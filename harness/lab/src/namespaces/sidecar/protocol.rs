//! The messages between the lab and a sidecar, each one line of JSON.

use std::net::{Ipv4Addr, SocketAddr};

use serde::{Deserialize, Serialize};

use crate::namespaces::packets::{Arrivals, Counts, Treatment};

/// It changes with the messages, because a sidecar may come from an image of another release.
pub(crate) const VERSION: u32 = 1;

/// An IP address, and the hardware address of the device that has it.
pub(crate) type Interface = (Ipv4Addr, [u8; 6]);

/// One network of a node.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Attachment {
    pub(crate) own: Interface,
    /// The other nodes in this network.
    pub(crate) peers: Vec<Interface>,
}

/// A sidecar answers each order, in turn. A peer is named by all its addresses.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Order {
    /// The first order: takes over the packets for the peers. The answer is `Connected`.
    Connect {
        version: u32,
        seed: u64,
        networks: Vec<Attachment>,
    },
    /// Cuts the links to these addresses, or joins them.
    SetCut(Vec<Ipv4Addr>, bool),
    Treat(Vec<Ipv4Addr>, Treatment),
    /// Sends a number to another sidecar.
    Probe(SocketAddr, u64),
    /// The answer is `Counted`.
    Count(Vec<Ipv4Addr>),
    /// The answer is `Reset`.
    Reset(Vec<Ipv4Addr>),
    /// The answer is `Listeners`.
    ListListeners,
    /// From now on the sidecar reports each payload as `Sent`.
    WatchSends,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Outcome {
    Done,
    /// The port on which the sidecar hears probes.
    Connected(u16),
    /// For each pair of addresses.
    Counted(Vec<(Counts, Arrivals)>),
    /// How many connections were reset.
    Reset(usize),
    Listeners(Vec<SocketAddr>),
}

/// A line of a sidecar.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum SidecarReport {
    Answer(Result<Outcome, String>),
    /// A probe has arrived.
    Heard(u64),
    /// The node has sent so many bytes to this address, and these are the first of them.
    Sent(Ipv4Addr, usize, Vec<u8>),
}

/// Reads `02:42:ac:11:00:02`.
pub(crate) fn hardware_address(text: &str) -> Option<[u8; 6]> {
    let bytes = text.trim().split(':');
    let bytes: Option<Vec<u8>> = bytes.map(|it| u8::from_str_radix(it, 16).ok()).collect();
    bytes?.try_into().ok()
}
