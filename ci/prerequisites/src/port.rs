//! Ports for the servers that a test starts by itself.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::sync::atomic::{AtomicU16, Ordering};

/// Neither the kernel nor the lab hands out these ports.
const FIRST: u16 = 21_000;
const COUNT: u16 = 1_000;

/// A TCP port on 127.0.0.1 that no other test gets, and that refuses connections until a server
/// listens. A bound TCP socket would do that on Linux, but not on macOS.
#[derive(Debug)]
pub struct FreePort {
    /// Where a server may listen.
    pub address: SocketAddr,
    _claim: UdpSocket,
}

impl FreePort {
    /// Claims the next port that is free.
    ///
    /// # Panics
    /// If none is.
    pub fn claim() -> Self {
        static TRIED: AtomicU16 = AtomicU16::new(0);
        for _ in 0..COUNT {
            let port = FIRST + TRIED.fetch_add(1, Ordering::Relaxed) % COUNT;
            let address = (Ipv4Addr::LOCALHOST, port).into();
            if let Ok(claim) = UdpSocket::bind(address)
                && TcpListener::bind(address).is_ok()
            {
                return FreePort {
                    address,
                    _claim: claim,
                };
            }
        }
        panic!("the {COUNT} ports from {FIRST} on are all in use");
    }
}
