//! Assigns ports in order, where the kernel would draw them at random.

use std::net::SocketAddr;

use rustix::io::{Errno, Result};
use rustix::net::{bind, getsockname};

use super::address;
use crate::machine::call::{Answer, Call, Reply};
use crate::machine::descriptor::Descriptor;

/// Servers and clients have ranges of their own, so that no client wraps round into a server's.
const SERVERS: u16 = 20_000;
const CLIENTS: u16 = 40_000;
pub(super) const RANGE: u16 = 20_000;

#[derive(Default)]
pub(super) struct Ports {
    servers: u16,
    clients: u16,
}

impl Ports {
    pub(super) fn for_server(&mut self) -> u16 {
        self.servers = (self.servers + 1) % RANGE;
        SERVERS + self.servers
    }

    pub(super) fn for_client(&mut self) -> u16 {
        self.clients = (self.clients + 1) % RANGE;
        CLIENTS + self.clients
    }

    /// Binds a socket that is not TCP.
    pub(super) fn bind_datagram(&mut self, call: &Call, on: &Descriptor) -> Answer {
        match address::read(call) {
            Ok(local) if local.port() == 0 => self.bind_next(on, local).and(Reply::DONE),
            _ => Ok(Reply::Kernel),
        }
    }

    /// Gives a UDP socket a port, unless it has one.
    pub(super) fn number_datagram(&mut self, on: &Descriptor) -> Result<()> {
        match getsockname(&on.file).and_then(SocketAddr::try_from) {
            Ok(local) if local.port() == 0 => self.bind_next(on, local),
            _ => Ok(()),
        }
    }

    fn bind_next(&mut self, on: &Descriptor, local: SocketAddr) -> Result<()> {
        let mut tries =
            (0..RANGE).map(|_| bind(&on.file, &SocketAddr::new(local.ip(), self.for_client())));
        let bound = tries.find(|bound| *bound != Err(Errno::ADDRINUSE));
        bound.unwrap_or(Err(Errno::ADDRINUSE))
    }
}
