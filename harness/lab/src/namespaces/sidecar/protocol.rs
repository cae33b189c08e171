//! The messages between the lab and a sidecar, each one line of JSON.

use std::net::{Ipv4Addr, SocketAddr};

use serde::{Deserialize, Serialize};

use crate::namespaces::packets::{Arrivals, Counts, Treatment};

/// The protocol's version. Raise it when a message changes, because a sidecar may come from an
/// image of another release.
pub(crate) const VERSION: u32 = 1;

/// An IP address, and the hardware address of the device that has it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(from = "InterfacePair", into = "InterfacePair")]
pub(crate) struct Interface {
    pub(crate) address: Ipv4Addr,
    pub(crate) hardware: [u8; 6],
}

/// An [`Interface`] as a message holds it.
type InterfacePair = (Ipv4Addr, [u8; 6]);

impl From<InterfacePair> for Interface {
    fn from(pair: InterfacePair) -> Self {
        let (address, hardware) = pair;
        Interface { address, hardware }
    }
}

impl From<Interface> for InterfacePair {
    fn from(interface: Interface) -> Self {
        (interface.address, interface.hardware)
    }
}

/// A node's interface in one container network, and its peers' interfaces there.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Attachment {
    pub(crate) own: Interface,
    /// The other nodes in this network.
    pub(crate) peers: Vec<Interface>,
}

/// A request from the lab to a sidecar, which answers them in order. A peer is named by all its
/// addresses.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Order {
    /// The first request: routes the packets for the peers through the sidecar's switch. The answer
    /// is `Connected`.
    Connect {
        version: u32,
        seed: u64,
        networks: Vec<Attachment>,
    },
    /// Cuts the links to these addresses if the flag is true, and otherwise heals them.
    SetCut(Vec<Ipv4Addr>, bool),
    Treat(Vec<Ipv4Addr>, Treatment),
    /// Sends a UDP probe with this number to another sidecar's address.
    Probe(SocketAddr, u64),
    /// Counts the packets to these addresses. The answer is `Counted`.
    Count(Vec<Ipv4Addr>),
    /// Resets the connections to these addresses. The answer is `Reset`.
    Reset(Vec<Ipv4Addr>),
    /// Lists the node's listening sockets. The answer is `Listeners`.
    ListListeners,
    /// From now on the sidecar reports each payload as `Sent`.
    WatchSends,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Outcome {
    Done,
    /// The port on which the sidecar receives probes.
    Connected(u16),
    /// The packet counts for each pair of an own address and a peer's.
    Counted(Vec<(Counts, Arrivals)>),
    /// How many connections were reset.
    Reset(usize),
    Listeners(Vec<SocketAddr>),
}

/// A message from a sidecar to the lab.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum SidecarReport {
    Answer(Result<Outcome, String>),
    /// A probe has arrived.
    Heard(u64),
    /// The node has sent a payload: its destination, its length, and its first bytes.
    Sent(Ipv4Addr, usize, Vec<u8>),
}

/// Reads `02:42:ac:11:00:02`.
pub(crate) fn hardware_address(text: &str) -> Option<[u8; 6]> {
    let bytes = text.trim().split(':');
    let bytes: Option<Vec<u8>> = bytes
        .map(|digits| u8::from_str_radix(digits, 16).ok())
        .collect();
    bytes?.try_into().ok()
}
