//! Lists and resets the TCP connections in a node's namespace.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use super::netlink::{Netlink, NetlinkMessage};

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const SOCK_DESTROY: u16 = 21;
const AF_INET: u8 = 2;
const AF_INET6: u8 = 10;
const IPPROTO_TCP: u8 = 6;
/// A mask of TCP states: established, SYN sent, SYN received, and the closing states in which one
/// end may still send. Kernels refuse to destroy a socket that only waits for the peer's FIN.
const CONNECTED: u32 = (1 << 1) | (1 << 2) | (1 << 3) | (1 << 4) | (1 << 8) | (1 << 9);
const LISTENING: u32 = 1 << 10;

/// A socket's identity in `sock_diag`: its family, and then ports, addresses, device and cookie.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct SocketId {
    family: u8,
    bytes: [u8; SocketId::BYTES],
}

impl SocketId {
    const BYTES: usize = 48;

    /// Reads the id in a `struct inet_diag_msg`, after family, state, timer and retransmissions.
    fn of(answer: &[u8]) -> Option<Self> {
        let bytes = answer.get(4..4 + SocketId::BYTES)?;
        Some(SocketId {
            family: answer[0],
            bytes: bytes.try_into().ok()?,
        })
    }

    fn local(&self) -> SocketAddr {
        SocketAddr::new(
            self.address(4),
            u16::from_be_bytes([self.bytes[0], self.bytes[1]]),
        )
    }

    fn remote(&self) -> IpAddr {
        self.address(20)
    }

    /// The IP address at this offset. An IPv4 address in an IPv6 socket, as Java and Go have them,
    /// is returned as IPv4.
    fn address(&self, at: usize) -> IpAddr {
        match self.family {
            AF_INET => IpAddr::from(std::array::from_fn::<u8, 4, _>(|index| {
                self.bytes[at + index]
            })),
            _ => IpAddr::from(std::array::from_fn::<u8, 16, _>(|index| {
                self.bytes[at + index]
            }))
            .to_canonical(),
        }
    }
}

/// Resets every connection to `remote` in the namespace of `sockets`, and returns their number.
/// Fails if one survives.
pub(crate) fn reset(sockets: &Netlink, remote: Ipv4Addr) -> io::Result<usize> {
    let open = list(sockets, remote)?;
    for id in &open {
        match sockets.command(request(NetlinkMessage::order(SOCK_DESTROY), CONNECTED, id)) {
            // The connection has ended meanwhile by itself.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) if error.kind() == io::ErrorKind::Unsupported => {
                return Err(io::Error::other(
                    "the kernel was built without CONFIG_INET_DIAG_DESTROY, so it cannot reset \
                     connections",
                ));
            }
            destroyed => destroyed?,
        }
    }
    let left = list(sockets, remote)?;
    if open.iter().any(|id| left.contains(id)) {
        return Err(io::Error::other("a connection outlived its reset"));
    }
    Ok(open.len())
}

pub(crate) fn list(sockets: &Netlink, remote: Ipv4Addr) -> io::Result<Vec<SocketId>> {
    let mut found = in_states(sockets, CONNECTED)?;
    found.retain(|id| id.remote() == remote);
    Ok(found)
}

/// The addresses on which programs wait for connections.
pub(crate) fn listeners(sockets: &Netlink) -> io::Result<Vec<SocketAddr>> {
    let found = in_states(sockets, LISTENING)?;
    Ok(found.iter().map(SocketId::local).collect())
}

fn in_states(sockets: &Netlink, states: u32) -> io::Result<Vec<SocketId>> {
    let mut found = Vec::new();
    for family in [AF_INET, AF_INET6] {
        let any = SocketId {
            family,
            bytes: [0; SocketId::BYTES],
        };
        let question = request(NetlinkMessage::question(SOCK_DIAG_BY_FAMILY), states, &any);
        sockets.dump(question, |answer| found.extend(SocketId::of(answer)))?;
    }
    Ok(found)
}

/// Appends a `struct inet_diag_req_v2`: family, protocol, no extensions, states, and the socket.
fn request(mut message: NetlinkMessage, states: u32, id: &SocketId) -> NetlinkMessage {
    message.bytes(&[id.family, IPPROTO_TCP, 0, 0]);
    message.bytes(&states.to_ne_bytes());
    message.bytes(&id.bytes);
    message
}
