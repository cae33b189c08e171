//! Reserves a node's port, so that nothing else takes it while the node is down.
//!
//! On macOS a socket that held the port would be in the server's way. So the port lies outside of
//! the range from which the kernel hands ports out, and a run claims it by binding its *twin*,
//! which has a fixed distance. That keeps out all other runs, also those of other users, and ends
//! with the process.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicU32, Ordering};

use testimony_box::inside;
use tokio::net::TcpSocket;

use super::system;

/// Few well-known servers use these ports. They are enough for 130 runs of five nodes at once.
const FIRST_PORT: u16 = 23_000;
const FIRST_TWIN: u16 = 28_000;
const COUNT: u16 = 2_000;
/// The step between two ports that are tried. It shares no factor with [`COUNT`], and leaves free
/// the neighbours of a port, which some servers use too.
const STRIDE: u64 = 37;

/// A port on 127.0.0.1. While no server listens on it, connections are refused.
#[derive(Debug)]
pub(crate) struct ReservedPort {
    address: SocketAddr,
    _claim: TcpSocket,
}

impl ReservedPort {
    /// Reserves a port for a server that sets `SO_REUSEADDR` or `SO_REUSEPORT`.
    pub(crate) fn new() -> io::Result<Self> {
        ReservedPort::reserve(true)
    }

    /// Reserves a port for a listener of the lab's own, which sets `SO_REUSEPORT`. A container
    /// engine chooses its published ports by itself, and could bind one that is shared more widely.
    pub(crate) fn for_the_lab() -> io::Result<Self> {
        ReservedPort::reserve(false)
    }

    fn reserve(reuses_address: bool) -> io::Result<Self> {
        // The box has a network of its own, and its ports must not depend on the machine's range.
        let system = system::current();
        if !inside::is_inside()
            && !overlaps(&system.ephemeral_ports())
            && let Some(port) = ReservedPort::claim_any()?
        {
            return Ok(port);
        }

        if system.shares_held_ports() {
            return ReservedPort::hold(reuses_address);
        }
        let last = FIRST_PORT + COUNT - 1;
        let why = format!("the ports {FIRST_PORT} to {last} are all in use; lower --jobs");
        Err(io::Error::new(io::ErrorKind::AddrInUse, why))
    }

    fn claim_any() -> io::Result<Option<Self>> {
        static TRIED: AtomicU32 = AtomicU32::new(0);
        // Runs that start together have neighbouring pids, and should not try the same ports.
        let start = u64::from(std::process::id()) * STRIDE;
        for _ in 0..COUNT {
            let step = start + u64::from(TRIED.fetch_add(1, Ordering::Relaxed));
            let place = u16::try_from(step * STRIDE % u64::from(COUNT)).unwrap_or_default();
            match ReservedPort::claim(place) {
                Err(error) if error.kind() == io::ErrorKind::AddrInUse => {}
                claimed => return claimed.map(Some),
            }
        }
        Ok(None)
    }

    fn claim(place: u16) -> io::Result<Self> {
        let twin = TcpSocket::new_v4()?;
        twin.bind((Ipv4Addr::LOCALHOST, FIRST_TWIN + place).into())?;

        // Another program may use the port itself.
        let address = (Ipv4Addr::LOCALHOST, FIRST_PORT + place).into();
        let trial = TcpSocket::new_v4()?;
        trial.bind(address)?;
        // A child that another thread starts just now keeps this socket until its `exec`, and a
        // listener may set either option to bind beside it.
        trial.set_reuseaddr(true)?;
        trial.set_reuseport(true)?;
        Ok(ReservedPort {
            address,
            _claim: twin,
        })
    }

    /// Holds a port of the kernel's choice with a socket that never listens.
    fn hold(reuses_address: bool) -> io::Result<Self> {
        let holder = TcpSocket::new_v4()?;
        holder.set_reuseport(true)?;
        holder.set_reuseaddr(reuses_address)?;
        holder.bind((Ipv4Addr::LOCALHOST, 0).into())?;
        Ok(ReservedPort {
            address: holder.local_addr()?,
            _claim: holder,
        })
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }
}

/// Whether the kernel may hand out one of our ports, as on a machine that is tuned for many
/// connections.
fn overlaps(ephemeral: &RangeInclusive<u16>) -> bool {
    *ephemeral.start() < FIRST_PORT + COUNT && *ephemeral.end() >= FIRST_PORT
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;
    use crate::testing::eventually;

    #[tokio::test]
    async fn no_socket_is_bound_to_a_claimed_port() {
        let port = ReservedPort::claim_any().unwrap().unwrap();
        eventually(|| TcpSocket::new_v4().unwrap().bind(port.address()).is_ok()).await;
    }

    #[test]
    fn a_port_is_not_claimed_while_a_run_or_a_server_has_it() {
        let port = ReservedPort::claim_any().unwrap().unwrap();
        let place = port.address().port() - FIRST_PORT;
        assert!(ReservedPort::claim(place).is_err());

        let _server = TcpListener::bind(port.address()).unwrap();
        drop(port);
        assert!(ReservedPort::claim(place).is_err());
    }

    #[test]
    fn only_a_widened_range_of_the_kernel_has_our_ports() {
        assert!(!overlaps(&(32_768..=60_999)));
        assert!(overlaps(&(1_024..=65_535)));
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn a_server_can_take_a_port_that_is_held_for_a_node_and_not_one_of_the_lab() {
        let can_take = |port: ReservedPort| TcpListener::bind(port.address()).is_ok();
        assert!(can_take(ReservedPort::hold(true).unwrap()));
        assert!(!can_take(ReservedPort::hold(false).unwrap()));
    }
}
