//! Encodes the few netlink messages that the lab needs, for links, routes and sockets.
//!
//! A socket stays in the namespace of the thread that opened it, whichever thread uses it later.
//! The crate `netlink-packet-route` could encode these messages, but takes 19 s to compile.

use std::io;
use std::net::Ipv4Addr;
use std::os::fd::{AsRawFd, BorrowedFd, OwnedFd};

use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType};
use rustix::net::{netlink, recv, send, socket_with};

const RTM_NEWLINK: u16 = 16;
const RTM_DELLINK: u16 = 17;
const RTM_NEWADDR: u16 = 20;
const RTM_NEWROUTE: u16 = 24;
const RTM_NEWNEIGH: u16 = 28;
const REQUEST: u16 = 0x1;
const ACKNOWLEDGE: u16 = 0x4;
const EXCLUSIVE: u16 = 0x200;
const CREATE: u16 = 0x400;
/// The flag `NLM_F_DUMP`, which asks for all objects of a kind.
const DUMP: u16 = 0x300;
const ERROR: u16 = 2;
const DONE: u16 = 3;
const IFLA_ADDRESS: u16 = 1;
const IFLA_IFNAME: u16 = 3;
const IFLA_MTU: u16 = 4;
const IFLA_MASTER: u16 = 10;
const IFLA_LINKINFO: u16 = 18;
const IFLA_NET_NS_FD: u16 = 28;
const INFO_KIND: u16 = 1;
const INFO_DATA: u16 = 2;
const VETH_INFO_PEER: u16 = 1;
const IFA_ADDRESS: u16 = 1;
const IFA_LOCAL: u16 = 2;
const RTA_DST: u16 = 1;
const RTA_OIF: u16 = 4;
const RTA_PREFSRC: u16 = 7;
const RT_TABLE_MAIN: u8 = 254;
const RTPROT_STATIC: u8 = 4;
const RT_SCOPE_LINK: u8 = 253;
const RTN_UNICAST: u8 = 1;
const NDA_DST: u16 = 1;
const NDA_LLADDR: u16 = 2;
const NUD_PERMANENT: u16 = 0x80;
const IFF_UP: u32 = 1;
const AF_INET: u8 = 2;
const HEADER_BYTES: usize = 16;
/// The size of the receive buffer, which exceeds the kernel's largest netlink reply.
const ANSWER_BYTES: usize = 64 * 1024;

/// A socket to the kernel.
#[derive(Debug)]
pub(crate) struct Netlink(OwnedFd);

/// A netlink request that is being built.
pub(crate) struct NetlinkMessage(Vec<u8>);

/// A network device that is to be created.
pub(crate) struct Device {
    pub(crate) name: String,
    /// The interface index. With 0, the kernel chooses one.
    pub(crate) index: u32,
}

impl Device {
    pub(crate) fn new(name: impl Into<String>, index: u32) -> Self {
        Device {
            name: name.into(),
            index,
        }
    }
}

/// The first message in a buffer from the kernel.
struct ParsedMessage<'a> {
    kind: u16,
    body: &'a [u8],
    /// The bytes after this message.
    behind: &'a [u8],
}

impl Netlink {
    /// Opens a socket for the links, addresses and routes of this thread's namespace.
    pub(crate) fn route() -> io::Result<Self> {
        Netlink::open(None)
    }

    /// Opens a socket that lists and destroys the sockets of this thread's namespace.
    pub(crate) fn sockets() -> io::Result<Self> {
        Netlink::open(Some(netlink::SOCK_DIAG))
    }

    fn open(protocol: Option<rustix::net::Protocol>) -> io::Result<Self> {
        let family = AddressFamily::NETLINK;
        let kind = SocketType::RAW;
        Ok(Netlink(socket_with(
            family,
            kind,
            SocketFlags::CLOEXEC,
            protocol,
        )?))
    }

    /// Makes a bridge and brings it up.
    pub(crate) fn add_bridge(&self, name: &str, index: u32) -> io::Result<()> {
        let mut message = NetlinkMessage::link(RTM_NEWLINK, CREATE | EXCLUSIVE, index, IFF_UP);
        message.text(IFLA_IFNAME, name);
        message.nest(IFLA_LINKINFO, |info| info.text(INFO_KIND, "bridge"));
        self.command(message)
    }

    /// Makes a veth pair. `device` is brought up here, as a port of `bridge` if there is one.
    /// `peer_device` lies in `peer_space` and stays down, since it can come up only once both
    /// exist.
    pub(crate) fn add_cable(
        &self,
        device: &Device,
        bridge: Option<u32>,
        peer_device: &Device,
        peer_space: BorrowedFd<'_>,
    ) -> io::Result<()> {
        let mut message =
            NetlinkMessage::link(RTM_NEWLINK, CREATE | EXCLUSIVE, device.index, IFF_UP);
        message.text(IFLA_IFNAME, &device.name);
        if let Some(bridge) = bridge {
            message.number(IFLA_MASTER, bridge);
        }
        message.nest(IFLA_LINKINFO, |info| {
            info.text(INFO_KIND, "veth");
            info.nest(INFO_DATA, |data| {
                data.nest(VETH_INFO_PEER, |peer| {
                    peer.link_body(peer_device.index, 0);
                    peer.text(IFLA_IFNAME, &peer_device.name);
                    peer.number(IFLA_NET_NS_FD, peer_space.as_raw_fd().cast_unsigned());
                });
            });
        });
        self.command(message)
    }

    /// Brings a link up.
    pub(crate) fn bring_up(&self, index: u32) -> io::Result<()> {
        self.command(NetlinkMessage::link(RTM_NEWLINK, 0, index, IFF_UP))
    }

    /// Removes a network device. The other end of a veth pair goes with it.
    pub(crate) fn remove(&self, index: u32) -> io::Result<()> {
        self.command(NetlinkMessage::link(RTM_DELLINK, 0, index, 0))
    }

    /// Gives a link an address in a /24 network.
    pub(crate) fn add_address(&self, index: u32, address: Ipv4Addr) -> io::Result<()> {
        let mut message = NetlinkMessage::new(RTM_NEWADDR, ACKNOWLEDGE | CREATE | EXCLUSIVE);
        message.bytes(&[AF_INET, 24, 0, 0]);
        message.bytes(&index.to_ne_bytes());
        message.attribute(IFA_LOCAL, &address.octets());
        message.attribute(IFA_ADDRESS, &address.octets());
        self.command(message)
    }

    /// Gives a link this hardware address and MTU, and brings it up.
    pub(crate) fn configure(&self, index: u32, hardware: [u8; 6], mtu: u32) -> io::Result<()> {
        let mut message = NetlinkMessage::link(RTM_NEWLINK, 0, index, IFF_UP);
        message.attribute(IFLA_ADDRESS, &hardware);
        message.number(IFLA_MTU, mtu);
        self.command(message)
    }

    /// Sends the packets for one address through a link, in frames for this hardware address.
    pub(crate) fn add_route(
        &self,
        index: u32,
        source: Ipv4Addr,
        address: Ipv4Addr,
        hardware: [u8; 6],
    ) -> io::Result<()> {
        let mut neighbour = NetlinkMessage::new(RTM_NEWNEIGH, ACKNOWLEDGE | CREATE | EXCLUSIVE);
        neighbour.bytes(&[AF_INET, 0, 0, 0]);
        neighbour.bytes(&index.to_ne_bytes());
        neighbour.bytes(&NUD_PERMANENT.to_ne_bytes());
        neighbour.bytes(&[0, 0]);
        neighbour.attribute(NDA_DST, &address.octets());
        neighbour.attribute(NDA_LLADDR, &hardware);
        self.command(neighbour)?;
        let mut route = NetlinkMessage::new(RTM_NEWROUTE, ACKNOWLEDGE | CREATE | EXCLUSIVE);
        route.bytes(&[AF_INET, 32, 0, 0]);
        route.bytes(&[RT_TABLE_MAIN, RTPROT_STATIC, RT_SCOPE_LINK, RTN_UNICAST]);
        route.bytes(&[0; 4]);
        route.attribute(RTA_DST, &address.octets());
        route.attribute(RTA_PREFSRC, &source.octets());
        route.number(RTA_OIF, index);
        self.command(route)
    }

    /// Sends a command and waits until it is carried out.
    pub(crate) fn command(&self, message: NetlinkMessage) -> io::Result<()> {
        self.exchange(message, |_, _| {})
    }

    /// Sends a dump request, and calls `on_answer` with the body of every answer.
    pub(crate) fn dump(
        &self,
        message: NetlinkMessage,
        mut on_answer: impl FnMut(&[u8]),
    ) -> io::Result<()> {
        self.exchange(message, |_, body| on_answer(body))
    }

    fn exchange(
        &self,
        message: NetlinkMessage,
        mut on_answer: impl FnMut(u16, &[u8]),
    ) -> io::Result<()> {
        send(&self.0, &message.finished(), SendFlags::empty())?;
        let mut buffer = vec![0; ANSWER_BYTES];
        loop {
            let (read, _) = recv(&self.0, &mut *buffer, RecvFlags::empty())?;
            let mut rest = &buffer[..read];
            while let Some(ParsedMessage { kind, body, behind }) = parse_first(rest) {
                match kind {
                    ERROR => return outcome(body),
                    DONE => return Ok(()),
                    _ => on_answer(kind, body),
                }
                rest = behind;
            }
        }
    }
}

impl NetlinkMessage {
    fn link(kind: u16, flags: u16, index: u32, up: u32) -> Self {
        let mut message = NetlinkMessage::new(kind, ACKNOWLEDGE | flags);
        message.link_body(index, up);
        message
    }

    /// A request for all objects of a kind.
    pub(crate) fn question(kind: u16) -> Self {
        NetlinkMessage::new(kind, DUMP)
    }

    /// A command that is acknowledged.
    pub(crate) fn order(kind: u16) -> Self {
        NetlinkMessage::new(kind, ACKNOWLEDGE)
    }

    fn new(kind: u16, flags: u16) -> Self {
        let mut message = NetlinkMessage(vec![0; HEADER_BYTES]);
        message.0[4..6].copy_from_slice(&kind.to_ne_bytes());
        message.0[6..8].copy_from_slice(&(REQUEST | flags).to_ne_bytes());
        message
    }

    /// Appends a `struct ifinfomsg`: family, type, index, flags, and the mask of flags to change.
    fn link_body(&mut self, index: u32, up: u32) {
        self.bytes(&[0; 4]);
        self.bytes(&index.to_ne_bytes());
        self.bytes(&up.to_ne_bytes());
        self.bytes(&up.to_ne_bytes());
    }

    pub(crate) fn bytes(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }

    fn text(&mut self, kind: u16, text: &str) {
        self.nest(kind, |inside| {
            inside.bytes(text.as_bytes());
            inside.bytes(&[0]);
        });
    }

    fn number(&mut self, kind: u16, number: u32) {
        self.attribute(kind, &number.to_ne_bytes());
    }

    fn attribute(&mut self, kind: u16, bytes: &[u8]) {
        self.nest(kind, |inside| inside.bytes(bytes));
    }

    /// Appends an attribute whose value `content` writes, with its length, kind and padding.
    fn nest(&mut self, kind: u16, content: impl FnOnce(&mut Self)) {
        let start = self.0.len();
        self.bytes(&[0; 2]);
        self.bytes(&kind.to_ne_bytes());
        content(self);
        let length = u16::try_from(self.0.len() - start).expect("a message is short");
        self.0[start..start + 2].copy_from_slice(&length.to_ne_bytes());
        self.0.resize(self.0.len().next_multiple_of(4), 0);
    }

    fn finished(mut self) -> Vec<u8> {
        let length = u32::try_from(self.0.len()).expect("a message is short");
        self.0[..4].copy_from_slice(&length.to_ne_bytes());
        self.0
    }
}

/// The first message of what the kernel sent: its kind, its body, and what is behind it.
fn parse_first(bytes: &[u8]) -> Option<ParsedMessage<'_>> {
    let header = bytes.get(..HEADER_BYTES)?;
    let length = u32::from_ne_bytes(header[..4].try_into().ok()?);
    let kind = u16::from_ne_bytes(header[4..6].try_into().ok()?);
    let length = usize::try_from(length).ok()?;
    let body = bytes.get(HEADER_BYTES..length)?;
    let behind = bytes.get(length.next_multiple_of(4)..).unwrap_or_default();
    Some(ParsedMessage { kind, body, behind })
}

/// Decodes the kernel's reply to a command: 0, or a negative error number.
fn outcome(body: &[u8]) -> io::Result<()> {
    let number = body.get(..4).and_then(|bytes| bytes.try_into().ok());
    match number.map(i32::from_ne_bytes) {
        Some(0) => Ok(()),
        Some(number) => Err(io::Error::from_raw_os_error(-number)),
        None => Err(io::Error::other(
            "the kernel sent a truncated netlink answer",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_attribute_has_its_length_without_its_padding() {
        let mut message = NetlinkMessage::new(RTM_NEWLINK, 0);
        message.text(IFLA_IFNAME, "br0");
        message.text(IFLA_IFNAME, "eth0");
        let bytes = message.finished();
        assert_eq!(bytes.len(), HEADER_BYTES + 8 + 12);
        assert_eq!(bytes[..4], 36_u32.to_ne_bytes());
        assert_eq!(bytes[HEADER_BYTES..][..2], 8_u16.to_ne_bytes());
        assert_eq!(bytes[HEADER_BYTES + 8..][..2], 9_u16.to_ne_bytes());
    }

    #[test]
    fn an_error_of_the_kernel_is_one_of_ours() {
        let error = outcome(&(-1_i32).to_ne_bytes()).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::PermissionDenied);
        assert!(outcome(&0_i32.to_ne_bytes()).is_ok());
        assert!(outcome(&[]).is_err());
    }

    #[test]
    fn messages_that_come_together_are_told_apart() {
        let single = NetlinkMessage::order(7).finished();
        let both = [single.clone(), NetlinkMessage::order(8).finished()].concat();
        let ParsedMessage { kind, body, behind } = parse_first(&both).unwrap();
        assert_eq!((kind, body.len(), behind.len()), (7, 0, single.len()));
        assert_eq!(parse_first(behind).unwrap().kind, 8);
        assert!(parse_first(&both[..10]).is_none());
    }
}
