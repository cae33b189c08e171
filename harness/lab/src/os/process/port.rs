//! Reserves a node's port, so that no other program takes it while the node is down.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use tokio::net::TcpSocket;

/// A port on 127.0.0.1, held by a socket that is bound but never listens. The node binds the same
/// port with `SO_REUSEPORT` or `SO_REUSEADDR`. While it is down, connections are refused and no
/// other program can take the port.
#[derive(Debug)]
pub(crate) struct ReservedPort {
    address: SocketAddr,
    _holder: TcpSocket,
}

impl ReservedPort {
    /// Reserves a port of the kernel's choice.
    pub(crate) fn new() -> io::Result<Self> {
        // Also set `SO_REUSEADDR`, so that the many programs that set only that option can bind the
        // port.
        ReservedPort::shared(true)
    }

    /// Reserves a port for a listener of the lab's own, which sets `SO_REUSEPORT`. A container
    /// engine chooses its published ports by itself, and could bind one that is shared more widely.
    pub(crate) fn for_the_lab() -> io::Result<Self> {
        ReservedPort::shared(false)
    }

    fn shared(reuses_address: bool) -> io::Result<Self> {
        let holder = TcpSocket::new_v4()?;
        holder.set_reuseport(true)?;
        holder.set_reuseaddr(reuses_address)?;
        holder.bind((Ipv4Addr::LOCALHOST, 0).into())?;
        Ok(ReservedPort {
            address: holder.local_addr()?,
            _holder: holder,
        })
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_can_take_a_nodes_port_and_not_one_of_the_lab() {
        let can_take = |port: ReservedPort| std::net::TcpListener::bind(port.address()).is_ok();
        assert!(!can_take(ReservedPort::for_the_lab().unwrap()));
        // Only Linux lets a server with `SO_REUSEADDR` alone share the port.
        assert!(can_take(ReservedPort::new().unwrap()) || !cfg!(target_os = "linux"));
    }
}
