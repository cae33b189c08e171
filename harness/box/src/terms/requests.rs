//! The requests of a program in the box to the supervisor, and the supervisor's messages to it.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use testimony_engine::Flaws;
use testimony_engine::trigger::Form;

/// A machine of the box's network. Every thread is on one, at first on that of its parent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Host(pub u8);

impl Host {
    /// The host of the box's first process. No link fault applies to it, so it always reaches every
    /// other host.
    pub const FIRST: Host = Host(254);

    /// The host's address, if the order gives hosts [addresses](super::Order::has_addresses).
    pub const fn address(self) -> Ipv4Addr {
        Ipv4Addr::new(10, 99, 0, self.0)
    }
}

impl Default for Host {
    fn default() -> Self {
        Host::FIRST
    }
}

/// One direction between two hosts: the sender, and the receiver.
pub type Route = (Host, Host);

/// The faults of a link. The default is a healthy link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conditions {
    /// Whether the link is cut. The bytes of connections then wait, and datagrams are lost.
    pub cut: bool,
    /// The fixed delay of all traffic on the link.
    pub delay: Duration,
    /// The largest random delay on top of `delay`. It does not reorder traffic.
    pub jitter: Duration,
    /// The link's bandwidth, if it is throttled.
    pub bytes_per_second: Option<u64>,
    /// Which datagrams are lost, doubled or late. A lost or late packet holds up a connection.
    pub flaws: Flaws,
}

/// A counter of the traffic on links since the start.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Count {
    /// The connections that were attempted, and the datagrams that were sent.
    Uses,
    /// The bytes that were sent into the links, whether or not they have arrived.
    Sent,
    /// The bytes that the links have delivered.
    Crossed,
    /// How often a cut has stopped bytes, a datagram or an attempt to connect. Bytes count at each
    /// try to deliver them.
    Holds,
}

/// Something that has happened on a link. Times count from the request to watch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Traffic {
    /// Bytes have reached the link, whether they will cross it or not.
    Sent {
        /// The link.
        route: Route,
        /// The number of bytes.
        bytes: usize,
        /// A summary of the bytes, by which triggers tell kinds of messages apart.
        form: Form,
    },
    /// Bytes have crossed the link.
    Crossed {
        /// The link.
        route: Route,
        /// When the bytes entered the link.
        sent: Duration,
        /// When the bytes left the link.
        arrived: Duration,
    },
}

/// Selects the system calls that must wait until another program lets them proceed or fail. A write
/// waits only if it goes to a regular file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Interception {
    /// The system call's number.
    pub number: i64,
    /// If present, the call waits only if the argument at this index has any of these bits.
    pub only_with: Option<(usize, u64)>,
}

/// A system call that is blocked until the intercepting program lets it proceed or fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Intercepted {
    /// The id by which a decision refers to the call.
    pub id: u64,
    /// The thread that made the call.
    pub thread: u32,
    /// The system call's number.
    pub number: i64,
    /// The call's arguments.
    pub arguments: [u64; 6],
}

/// A request. The functions of `inside` say what each means. Its answer is one number.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    Skew {
        process: u32,
        jump_ms: i64,
        drift_ppm: i64,
    },
    AllowHolds(bool),
    MoveTo(Host),
    PresentAsTerminal {
        pipe: i32,
    },
    SetLinks(Vec<(Route, Conditions)>),
    Reset(Vec<Route>),
    Count(Count, Vec<Route>),
    WatchLinks {
        socket: i32,
    },
    AnnounceSends,
    Intercept {
        socket: i32,
        calls: Vec<Interception>,
    },
    Decide {
        id: u64,
        error: Option<i32>,
    },
    CutShort {
        id: u64,
        bytes: usize,
    },
    Remount {
        folder: PathBuf,
        bytes: u64,
        is_read_only: bool,
    },
    UsedBytes(PathBuf),
}
