//! Makes the network namespace of one node, with its own address.

use std::fs::{self, File};
use std::io;
use std::net::{Ipv4Addr, UdpSocket};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::path::PathBuf;
use std::thread;

use rustix::thread::{LinkNameSpaceType, UnshareFlags, move_into_link_name_space};

use super::netlink::{Device, Netlink};
use crate::namespaces::packets::plain_frames;

/// The interface index of `lo` in every namespace.
const LOOPBACK: u32 = 1;
/// The interface index of `eth0` in a node's namespace. It is higher than any that the kernel gives
/// its own devices.
const DEVICE: u32 = 1_000;

/// The sysctls of each namespace. The first, from Linux 6.15 on, caps TCP's backoff, which could
/// otherwise keep a healed link silent for two minutes. The second lets connections outlive a cut.
const SETTINGS: [(&str, &str); 5] = [
    ("net/ipv4/tcp_rto_max_ms", "1000"),
    ("net/ipv4/tcp_retries2", "255"),
    // Without IPv6 a node has one address, so no traffic can bypass a cut.
    ("net/ipv6/conf/all/disable_ipv6", "1"),
    ("net/ipv6/conf/default/disable_ipv6", "1"),
    // Only the device that has an address answers ARP for it. The switch's devices have none.
    ("net/ipv4/conf/all/arp_ignore", "1"),
];

/// A node's network namespace. It exists while this value does, or any process or socket in it.
#[derive(Debug)]
pub(crate) struct Space {
    file: File,
    links: Netlink,
    pub(crate) sockets: Netlink,
    pub(crate) address: Ipv4Addr,
    /// Where probes come from and arrive.
    pub(crate) probe: UdpSocket,
}

impl Space {
    /// A new namespace, in which nothing is connected yet.
    pub(crate) fn create(address: Ipv4Addr) -> io::Result<Self> {
        let create = move || {
            #[expect(
                deprecated,
                reason = "the replacement is unsafe for the sake of other flags: a network \
                          namespace of a thread's own takes nothing from other threads"
            )]
            rustix::thread::unshare(UnshareFlags::NEWNET)?;
            apply_settings()?;
            Ok(Space {
                file: File::open("/proc/thread-self/ns/net")?,
                links: Netlink::route()?,
                sockets: Netlink::sockets()?,
                address,
                probe: UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?,
            })
        };
        // Only a temporary thread enters the namespace. The sockets that it opens stay there.
        let thread = thread::Builder::new().name("founder".to_owned());
        let creator = thread.spawn(create)?;
        let died = |_| io::Error::other("the thread that made a network namespace panicked");
        creator.join().map_err(died)?
    }

    /// Connects the namespace to that of `outside` by a veth pair, whose outer `end` joins `bridge`
    /// if one is given.
    pub(crate) fn connect(
        &self,
        outside: &Netlink,
        end: &Device,
        bridge: Option<u32>,
    ) -> io::Result<()> {
        outside.add_cable(end, bridge, &Device::new("eth0", DEVICE), self.file.as_fd())?;
        self.links.bring_up(LOOPBACK)?;
        self.links.bring_up(DEVICE)?;
        self.links.add_address(DEVICE, self.address)
    }

    /// Switches off the offloads of the namespace's device; see [`plain_frames`].
    pub(crate) fn send_plain_frames(&self) -> io::Result<()> {
        let enter = || {
            move_into_link_name_space(self.file.as_fd(), Some(LinkNameSpaceType::Network))?;
            plain_frames("eth0")
        };
        let died = |_| io::Error::other("the thread that entered a network namespace panicked");
        // Only a temporary thread enters the namespace.
        thread::scope(|scope| scope.spawn(enter).join()).map_err(died)?
    }

    /// The path by which a child process can enter this namespace.
    pub(crate) fn path(&self) -> PathBuf {
        let process = std::process::id();
        let number = self.file.as_raw_fd();
        PathBuf::from(format!("/proc/{process}/fd/{number}"))
    }
}

impl AsFd for Space {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.file.as_fd()
    }
}

/// Applies [`SETTINGS`] to this thread's network namespace.
pub(crate) fn apply_settings() -> io::Result<()> {
    for (name, value) in SETTINGS {
        let path = format!("/proc/sys/{name}");
        match fs::write(&path, value) {
            // This kernel lacks the setting.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(io::Error::new(error.kind(), format!("{path}: {error}"))),
            Ok(()) => {}
        }
    }
    Ok(())
}
