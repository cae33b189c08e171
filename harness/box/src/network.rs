//! TCP and UDP between the programs of the box, carried by Unix sockets.
//!
//! The kernel's TCP has timers, windows and buffers that follow real time, even on loopback. A Unix
//! socket delivers within the sender's call, in order and without loss. Programs still see their
//! addresses and options. The supervisor makes every connection. One between two `hosts` goes
//! through its `relay`, and between nodes over `links` that can be cut or slow. So do `datagrams`.

mod address;
mod buffer;
mod closing;
mod connecting;
mod datagrams;
mod hosts;
mod links;
mod listening;
mod options;
mod relay;
mod socket;
mod transfer;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::rc::Rc;

use rustix::event::PollFlags;
use rustix::io::{Errno, Result};
use rustix::net::{self, sockopt};
use testimony_engine::plan::virtual_lab::Difference;

use crate::kernel::{int, register};
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Reply};
use crate::machine::descriptor::{Descriptor, FileId};
use crate::terms::Order;
use crate::terms::requests::{Conditions, Host, Route};
use crate::waiting::streams::{may_block, wait_for};
use address::AddressBuffer;
use buffer::BUFFER_BYTES;
use datagrams::{Datagram, Mailbox};
use hosts::{Hosts, Port};
use links::Links;
use relay::Relay;
use socket::{Handshake, Socket, State, index_in};

pub(crate) struct Network {
    /// Every socket that there has been. The supervisor does not see when one is closed.
    sockets: Vec<Socket>,
    /// The index of the socket that a program's open file stands for.
    indexes: BTreeMap<FileId, usize>,
    /// The sockets that programs have bound to each port. Some may be closed by now.
    bound: BTreeMap<Port, Vec<usize>>,
    /// The ports on which a connection has arrived.
    served: BTreeSet<Port>,
    hosts: Hosts,
    pub(crate) links: Links,
    relay: Relay,
    /// The receiving state of each UDP socket that may still be open, by the socket's index.
    mailboxes: BTreeMap<usize, Mailbox>,
    /// The datagrams that are on a link, the oldest first.
    datagrams: Vec<Datagram>,
}

impl Network {
    pub(crate) fn new(order: &Order) -> Result<Self> {
        Ok(Network {
            sockets: Vec::new(),
            indexes: BTreeMap::new(),
            bound: BTreeMap::new(),
            served: BTreeSet::new(),
            hosts: Hosts::new(order.has_addresses),
            links: Links::new(order.seed, order.interleaving),
            relay: Relay::new()?,
            mailboxes: BTreeMap::new(),
            datagrams: Vec::new(),
        })
    }

    /// Delivers the traffic that is due. Returns when to do that again, even if no thread has run.
    pub(crate) fn carry(&mut self, now: u64) -> Result<u64> {
        let next = self.carry_connections(now)?.min(self.carry_datagrams(now)?);
        Ok(next.min(self.links.watcher.flush(now)))
    }

    pub(crate) fn set_links(&mut self, links: Vec<(Route, Conditions)>) -> Result<()> {
        for (route, conditions) in links {
            self.links.set(route, conditions);
        }
        self.end_attempts_during_cuts()
    }

    /// Handles the system call `socket`. TCP and UDP sockets are emulated, and most other families
    /// are left to the kernel.
    pub(crate) fn socket(&mut self, machine: &mut Machine, call: &mut Call) -> Answer {
        let family = call.int(0);
        let protocol = call.int(2);
        match family {
            libc::AF_INET | libc::AF_INET6 => self.create_emulated_socket(machine, call, family),
            libc::AF_NETLINK => {
                // The kernel cannot list emulated sockets. Refuse, so that `ss` reads `/proc`.
                if protocol == libc::NETLINK_SOCK_DIAG {
                    return Err(Errno::PROTONOSUPPORT);
                }
                self.list_interfaces(machine, call)
            }
            _ => Ok(Reply::Kernel),
        }
    }

    /// Gives the program a Unix socket in place of the TCP or UDP socket that it asks for, because
    /// the kernel's TCP follows real time.
    fn create_emulated_socket(
        &mut self,
        machine: &mut Machine,
        call: &mut Call,
        family: i32,
    ) -> Answer {
        let is_udp = requested_protocol(machine, call)? == libc::IPPROTO_UDP;

        let unix_socket_args = [register(libc::AF_UNIX), call.args[1], 0];
        let fd = machine.execute_as(call, call.number, &unix_socket_args)?;
        let file = machine.descriptor(call, int(register(fd)))?;

        let index = self.sockets.len();
        self.sockets.push(Socket {
            is_v6: family == libc::AF_INET6,
            is_udp,
            ..Socket::on(machine.thread(call.thread)?.host)
        });
        self.register_socket_file(&file, index)?;
        if is_udp {
            self.open_mailbox(&file, index)?;
        }
        Ok(Reply::Value(fd))
    }

    /// Lets the kernel list the network interfaces, which lack the address of the caller's host.
    pub(crate) fn list_interfaces(&self, machine: &mut Machine, call: &Call) -> Answer {
        let host = machine.thread(call.thread)?.host;
        if host != Host::FIRST && self.hosts.has(host, host.address().into()) {
            machine.journal.note_difference(Difference::Interfaces);
        }
        Ok(Reply::Kernel)
    }

    /// Registers a program's new file as the socket with this index.
    fn register_socket_file(&mut self, made: &Rc<Descriptor>, index: usize) -> Result<()> {
        self.indexes.insert(made.id(), index);
        self.attach_file(made, index)
    }

    /// Links the socket with this index to its file, and fixes the size of its send buffer.
    fn attach_file(&mut self, made: &Rc<Descriptor>, index: usize) -> Result<()> {
        self.sockets[index].file = Rc::downgrade(made);
        sockopt::set_socket_send_buffer_size(&made.file, BUFFER_BYTES)
    }

    /// The index of the TCP or UDP socket that a descriptor stands for, if it does.
    fn socket_index(&self, descriptor: &Descriptor) -> Option<usize> {
        self.indexes.get(&descriptor.id()).copied()
    }

    fn tcp_index(&self, descriptor: &Descriptor) -> Option<usize> {
        self.socket_index(descriptor)
            .filter(|index| !self.sockets[*index].is_udp)
    }

    /// The own address of a TCP connection, and that of its peer.
    pub(crate) fn ends(&self, descriptor: &Descriptor) -> Option<[SocketAddr; 2]> {
        let socket = &self.sockets[self.tcp_index(descriptor)?];
        Some([socket.local?, self.sockets[socket.peer?].local?])
    }

    /// Where the bytes arrive that the socket with this index sends to the address `asked`.
    fn destination(&self, index: usize, mut asked: SocketAddr) -> Result<SocketAddr> {
        let socket = &self.sockets[index];
        let own = socket.local.map(|local| local.ip());
        let own = own.filter(|ip| !ip.is_unspecified());
        match own {
            // A wildcard stands for the socket's own IPv4 address; see
            // `ip_route_output_key_hash_rcu` and `tcp_v6_connect`.
            Some(own @ IpAddr::V4(_)) if asked.ip() == Ipv4Addr::UNSPECIFIED => asked.set_ip(own),
            Some(IpAddr::V4(_)) if asked.ip().is_unspecified() => {
                asked.set_ip(Ipv4Addr::LOCALHOST.into());
            }
            Some(IpAddr::V4(_)) if asked.is_ipv6() => return Err(Errno::AFNOSUPPORT),
            _ => {}
        }
        if asked.is_ipv4() && socket.is_only_v6() {
            return Err(Errno::NETUNREACH);
        }
        self.hosts.destination(asked)
    }

    /// `accept` and `accept4`.
    pub(crate) fn accept(
        &mut self,
        machine: &mut Machine,
        call: &mut Call,
        descriptor: Rc<Descriptor>,
    ) -> Answer {
        if may_block(call, &descriptor)? && descriptor.events(PollFlags::IN)?.is_empty() {
            return wait_for(machine, call, descriptor, PollFlags::IN);
        }
        let Some(listener) = self.tcp_index(&descriptor) else {
            return Ok(Reply::Kernel);
        };
        let accepted = machine.execute_as(call, call.number, &[call.args[0], 0, 0])?;
        let made = machine.descriptor(call, int(register(accepted)))?;
        let client = index_in(net::getpeername(&made.file)?.ok_or(Errno::CONNABORTED)?)?;
        let ends = self
            .sockets
            .get(client)
            .and_then(|socket| socket.local.zip(socket.peer));
        let (from, index) = ends.ok_or(Errno::CONNABORTED)?;
        let slot = AddressBuffer::read(call, call.args[1], call.args[2])?;
        address::write(call, slot, from, self.sockets[listener].is_v6)?;
        self.register_socket_file(&made, index)?;
        Ok(Reply::Value(accepted))
    }

    /// `getsockname` and `getpeername`.
    pub(crate) fn name(&mut self, call: &Call, of: &Descriptor) -> Answer {
        let Some(index) = self.socket_index(of) else {
            return Ok(Reply::Kernel);
        };
        let is_v6 = self.sockets[index].is_v6;
        let address = if call.number == libc::SYS_getsockname {
            let socket = &self.sockets[index];
            let mut local = socket.local;
            if socket.peer.is_none() && (local.is_none() || socket.handshake == Handshake::Refused)
            {
                local = socket.refused_from;
            }
            local.unwrap_or(address::unspecified(is_v6))
        } else {
            self.peer_address(index, of)?.ok_or(Errno::NOTCONN)?
        };
        let slot = AddressBuffer::read(call, call.args[1], call.args[2])?;
        address::write(call, slot, address, is_v6).and(Reply::DONE)
    }

    /// The address to which a socket is connected at present.
    fn peer_address(&mut self, index: usize, of: &Descriptor) -> Result<Option<SocketAddr>> {
        let Some(peer) = self.sockets[index].peer else {
            let mailbox = self.mailboxes.get(&index);
            return Ok(mailbox.and_then(|mailbox| mailbox.connected_to));
        };
        if matches!(self.state(index, of)?, State::SynSent | State::Close) {
            return Ok(None);
        }
        Ok(self.sockets[peer].local)
    }
}

/// Returns `IPPROTO_TCP` or `IPPROTO_UDP` for a `socket` call, and refuses any other protocol.
fn requested_protocol(machine: &mut Machine, call: &Call) -> Result<i32> {
    /// The other bits of a socket's type are flags, such as `SOCK_NONBLOCK`.
    const SOCK_TYPE_MASK: i32 = 0xf;
    const DEFAULT_PROTOCOL: i32 = 0;

    let kind = call.int(1) & SOCK_TYPE_MASK;
    let protocol = call.int(2);
    match protocol {
        DEFAULT_PROTOCOL | libc::IPPROTO_TCP if kind == libc::SOCK_STREAM => Ok(libc::IPPROTO_TCP),
        DEFAULT_PROTOCOL | libc::IPPROTO_UDP if kind == libc::SOCK_DGRAM => Ok(libc::IPPROTO_UDP),
        // Go asks for multipath TCP first, which not every kernel has.
        libc::IPPROTO_MPTCP if kind == libc::SOCK_STREAM => Err(Errno::PROTONOSUPPORT),
        _ => {
            machine.journal.note_difference(Difference::OtherProtocol);
            Err(Errno::PROTONOSUPPORT)
        }
    }
}

/// Whether bytes on this route cross a link. Those of the first host, which has the clients, meet
/// no fault and are not watched.
fn is_link(route: Route) -> bool {
    let (from, to) = route;
    from != to && ![from, to].contains(&Host::FIRST)
}
