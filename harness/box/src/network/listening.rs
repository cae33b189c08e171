//! Which sockets may share a port, and which listener gets a connection; see socket(7) and ipv6(7).

mod table;

use std::net::{Ipv4Addr, SocketAddr};

use libc::{SO_REUSEADDR, SO_REUSEPORT, SOL_SOCKET};
use rustix::io::{Errno, Result};
use rustix::net;
use testimony_engine::plan::virtual_lab::Difference;

use super::hosts::{Port, RANGE};
use super::socket::{Socket, is_closed, name};
use super::{Network, address};
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Reply};
use crate::machine::descriptor::Descriptor;

/// The longest queue of a listener. TCP would retry where a shorter one is full.
const BACKLOG: i32 = 4096;

impl Network {
    pub(crate) fn bind(&mut self, machine: &mut Machine, call: &Call, on: &Descriptor) -> Answer {
        let Some(index) = self.socket_index(on) else {
            return Ok(Reply::Kernel);
        };
        self.note_reuse(machine, index, on)?;
        let local = address::read(call, call.args[1], call.int(2))?;
        let socket = &self.sockets[index];
        if socket.local.is_some() || socket.is_only_v6() && local.is_ipv4() {
            return Err(Errno::INVAL);
        }
        if !self.hosts.has(socket.host, local.ip()) {
            return Err(Errno::ADDRNOTAVAIL);
        }
        let is_on = |option| socket.options.is_on(SOL_SOCKET, option);
        let may_reuse = is_on(SO_REUSEADDR) || is_on(SO_REUSEPORT);
        let options_before = socket.options.clone();
        // `__inet6_bind` restricts a socket to IPv6 if it gets a particular address of that family.
        if local.is_ipv6() && !local.ip().is_unspecified() {
            let options = &mut self.sockets[index].options;
            options.switch_on(libc::IPPROTO_IPV6, libc::IPV6_V6ONLY);
        }
        self.bind_to(on, index, local)
            .inspect_err(|_| self.sockets[index].options = options_before)?;
        if !may_reuse && self.served.contains(&self.port(index, local.port())) {
            machine.journal.note_difference(Difference::TimeWait);
        }
        Reply::DONE
    }

    pub(super) fn bind_to(
        &mut self,
        on: &Descriptor,
        index: usize,
        mut local: SocketAddr,
    ) -> Result<()> {
        if local.port() == 0 {
            local.set_port(self.free_port(index)?);
        }
        self.sockets[index].local = Some(local);
        if self.is_in_use(index, local.port())? {
            self.sockets[index].local = None;
            return Err(Errno::ADDRINUSE);
        }
        let port = self.port(index, local.port());
        self.bound.entry(port).or_default().push(index);
        self.hosts.claim(port, self.sockets[index].host);
        self.sockets[index].bind_unix_name(on, index)
    }

    pub(super) fn unbind(&mut self, index: usize) {
        let Some(local) = self.sockets[index].local.take() else {
            return;
        };
        let port = self.port(index, local.port());
        if let Some(bound) = self.bound.get_mut(&port) {
            bound.retain(|other| *other != index);
        }
    }

    /// The port with this number that the socket with this index would have.
    fn port(&self, index: usize, number: u16) -> Port {
        let socket = &self.sockets[index];
        self.hosts.port(socket.host, number, socket.is_udp)
    }

    fn free_port(&mut self, index: usize) -> Result<u16> {
        for _ in 0..RANGE {
            let number = self.hosts.port_for_server();
            let port = self.port(index, number);
            self.forget_closed(port)?;
            if self.bound.get(&port).is_none_or(Vec::is_empty) {
                return Ok(number);
            }
        }
        Err(Errno::ADDRINUSE)
    }

    /// Whether another open socket keeps this one from its port.
    fn is_in_use(&mut self, index: usize, number: u16) -> Result<bool> {
        let port = self.port(index, number);
        self.forget_closed(port)?;
        let mut others = self.bound.get(&port).into_iter().flatten();
        let socket = &self.sockets[index];
        Ok(others.any(|other| *other != index && conflicts(socket, &self.sockets[*other])))
    }

    pub(super) fn forget_closed(&mut self, port: Port) -> Result<()> {
        let Some(bound) = self.bound.get_mut(&port) else {
            return Ok(());
        };
        for index in bound.clone() {
            if is_closed(index, &self.sockets[index])? {
                bound.retain(|other| *other != index);
            }
        }
        Ok(())
    }

    pub(crate) fn listen(&mut self, machine: &mut Machine, on: &Descriptor) -> Answer {
        let Some(index) = self.tcp_index(on) else {
            return Ok(Reply::Kernel);
        };
        self.note_reuse(machine, index, on)?;
        let socket = &self.sockets[index];
        let local = socket.local;
        match local {
            _ if socket.is_listening => return Reply::DONE,
            _ if socket.peer.is_some() => return Err(Errno::INVAL),
            None => self.bind_to(on, index, address::unspecified(socket.is_v6))?,
            // `SO_REUSEADDR` lets several sockets bind to one address, but only one of them listen.
            Some(local) if self.is_in_use(index, local.port())? => return Err(Errno::ADDRINUSE),
            Some(_) => {}
        }
        net::listen(on, BACKLOG)?;
        self.sockets[index].is_listening = true;
        Reply::DONE
    }

    /// Connects to a listener with the most specific address, and returns its index. Linux chooses
    /// among several by a hash of the addresses with a secret, for which `chance` stands.
    pub(super) fn dial(
        &self,
        from: &Descriptor,
        port: Port,
        server: SocketAddr,
        mut chance: impl FnMut() -> u64,
    ) -> Result<usize> {
        let bound = self.bound.get(&port).into_iter().flatten().copied();
        let mut listeners = Vec::from_iter(bound.filter(|index| {
            let socket = &self.sockets[*index];
            socket.is_listening && socket.covers(server.ip())
        }));
        listeners.sort_by_cached_key(|index| {
            let ip = self.sockets[*index].local.unwrap_or(server).ip();
            (ip.is_unspecified(), ip.is_ipv6(), chance())
        });
        for index in listeners {
            match net::connect(from, &name(index)?) {
                Err(Errno::CONNREFUSED) => {}
                connected => return connected.map(|()| index),
            }
        }
        Err(Errno::CONNREFUSED)
    }
}

/// Whether `socket` cannot have its address beside `other`, which has the same port.
fn conflicts(socket: &Socket, other: &Socket) -> bool {
    let covers = |first: &Socket, second: &Socket| {
        // A socket of both families stays in the way of the IPv4 wildcard, even after `connect` has
        // given it an IPv6 address.
        let has_both = second.is_v6 && !second.is_only_v6();
        let is_wildcard = first.local.map(|local| local.ip()) == Some(Ipv4Addr::UNSPECIFIED.into());
        second.local.is_some_and(|local| first.covers(local.ip())) || has_both && is_wildcard
    };
    let both = |option| {
        [socket, other]
            .iter()
            .all(|socket| socket.options.is_on(SOL_SOCKET, option))
    };
    let may_share = both(SO_REUSEPORT) || both(SO_REUSEADDR) && !other.is_listening;
    (covers(socket, other) || covers(other, socket)) && !may_share
}
