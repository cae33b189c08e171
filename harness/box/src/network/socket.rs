//! A TCP or UDP socket as its program sees it, and the name of the Unix socket that carries it.

use std::net::{IpAddr, SocketAddr};
use std::rc::Weak;

use rustix::io::{Errno, Result};
use rustix::net::{self, AddressFamily, SocketAddrAny, SocketAddrUnix, SocketType};

use super::buffer::Burst;
use super::options::Options;
use crate::machine::descriptor::Descriptor;
use crate::terms::requests::Host;

#[derive(Default)]
pub(super) struct Socket {
    pub(super) host: Host,
    pub(super) is_v6: bool,
    pub(super) is_udp: bool,
    pub(super) local: Option<SocketAddr>,
    /// Whether a UDP socket has got its port without a `bind`.
    pub(super) has_chosen_port: bool,
    /// The index of the socket at the other end of the connection.
    pub(super) peer: Option<usize>,
    pub(super) handshake: Handshake,
    /// The address that a refused `connect` had chosen. `getsockname` still shows it.
    pub(super) refused_from: Option<SocketAddr>,
    pub(super) options: Options,
    pub(super) is_listening: bool,
    /// Whether the Unix socket is bound to its [`name`].
    pub(super) is_named: bool,
    /// Whether the program has shut the socket down for reading.
    pub(super) shut_read: bool,
    /// Whether the program has shut the socket down for writing.
    pub(super) shut_write: bool,
    /// Whether the connection is known to be reset.
    pub(super) is_reset: bool,
    /// The pending error of a connection reset, until a system call has returned it.
    pub(super) error: Option<Errno>,
    /// The supervisor's copy of the socket's descriptor. While that exists, the socket is open.
    pub(super) file: Weak<Descriptor>,
    pub(super) burst: Burst,
}

/// How far a socket's `connect` has come, if that call did not wait for the result.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Handshake {
    /// The socket has made no such call, or a further `connect` has returned the result.
    #[default]
    Reported,
    /// A cut keeps the handshake from the server.
    AwaitsHeal,
    /// The connection is made.
    Completed,
    /// No listener was there.
    Refused,
}

/// The state of a TCP socket, numbered as in include/net/tcp_states.h.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    Established = 1,
    SynSent = 2,
    FinWait2 = 5,
    Close = 7,
    CloseWait = 8,
    Listen = 10,
}

impl Socket {
    pub(super) fn on(host: Host) -> Self {
        Socket {
            host,
            ..Socket::default()
        }
    }

    pub(super) fn is_only_v6(&self) -> bool {
        self.is_v6 && self.options.is_on(libc::IPPROTO_IPV6, libc::IPV6_V6ONLY)
    }

    /// Whether the socket is bound to this address, or to a wildcard that includes it.
    pub(super) fn covers(&self, ip: IpAddr) -> bool {
        match self.local.map(|local| local.ip()) {
            Some(IpAddr::V4(own)) if own.is_unspecified() => ip.is_ipv4(),
            Some(IpAddr::V6(own)) if own.is_unspecified() => ip.is_ipv6() || !self.is_only_v6(),
            own => own == Some(ip),
        }
    }

    /// Binds the Unix socket, unless an earlier call has.
    pub(super) fn bind_unix_name(&mut self, file: &Descriptor, index: usize) -> Result<()> {
        if !self.is_named {
            net::bind(file, &name(index)?)?;
            self.is_named = true;
        }
        Ok(())
    }
}

/// The abstract name of the Unix socket with this index. Clients connect to a listener's name, and
/// a client's name identifies it to the accepting side.
pub(super) fn name(index: usize) -> Result<SocketAddrUnix> {
    SocketAddrUnix::new_abstract_name(format!("inet {index}").as_bytes())
}

/// Whether the named socket with this index is closed. Its name is then free.
pub(super) fn is_closed(index: usize, socket: &Socket) -> Result<bool> {
    if socket.file.strong_count() > 0 {
        return Ok(false);
    }
    // Stream and datagram sockets have separate abstract names, so the probe must be of the same
    // type.
    let kind = if socket.is_udp {
        SocketType::DGRAM
    } else {
        SocketType::STREAM
    };
    let probe = net::socket(AddressFamily::UNIX, kind, None)?;
    Ok(net::bind(&probe, &name(index)?).is_ok())
}

/// The index in a [`name`].
pub(super) fn index_in(name: SocketAddrAny) -> Result<usize> {
    let name = SocketAddrUnix::try_from(name)?;
    let text = name
        .abstract_name()
        .and_then(|bytes| str::from_utf8(bytes).ok());
    let index = text.and_then(|text| text.strip_prefix("inet ")?.parse().ok());
    index.ok_or(Errno::INVAL)
}
