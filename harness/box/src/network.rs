//! TCP between the programs of the box, carried by Unix sockets.
//!
//! The kernel's TCP has timers, windows and buffers that follow real time, even on loopback. A Unix
//! socket delivers within the sender's call, in order and without loss. Programs still see their
//! addresses and options. Every connection is made here, by the supervisor, which is the place to
//! lead one through a link of its own. UDP is the kernel's; only its ports are chosen here.

mod address;
mod buffer;
mod closing;
mod listening;
mod options;
mod ports;
mod socket;
mod transfer;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use rustix::event::PollFlags;
use rustix::io::{Errno, Result};
use rustix::net::{self, sockopt};

use crate::kernel::{int, register};
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Reply};
use crate::machine::descriptor::{Descriptor, FileId};
use crate::waiting::locks::look_again;
use crate::waiting::streams::{may_block, wait_for, without_blocking};
use buffer::BUFFER_BYTES;
use ports::Ports;
use socket::{Socket, index_in};

#[derive(Default)]
pub(crate) struct Network {
    /// Every TCP socket that there has been. The supervisor does not see when one is closed.
    sockets: Vec<Socket>,
    /// The index of the socket that an open file stands for.
    indexes: BTreeMap<FileId, usize>,
    /// The sockets that programs have bound to each port. Some may be closed by now.
    bound: BTreeMap<u16, Vec<usize>>,
    /// The ports on which a connection has arrived.
    served: BTreeSet<u16>,
    ports: Ports,
}

impl Network {
    pub(crate) fn socket(&mut self, machine: &mut Machine, call: &mut Call) -> Answer {
        let is_v6 = call.int(0) == libc::AF_INET6;
        if !(is_v6 || call.int(0) == libc::AF_INET) || call.int(1) & 0xf != libc::SOCK_STREAM {
            return Ok(Reply::Kernel);
        }
        // Go asks for multipath TCP first, which not every kernel has.
        if !matches!(call.int(2), 0 | libc::IPPROTO_TCP) {
            return Err(Errno::PROTONOSUPPORT);
        }
        let args = [register(libc::AF_UNIX), call.args[1], 0];
        let number = machine.execute_as(call, call.number, &args)?;
        let made = machine.descriptor(call, int(register(number)))?;
        self.sockets.push(Socket {
            is_v6,
            ..Socket::default()
        });
        self.adopt(&made, self.sockets.len() - 1)?;
        Ok(Reply::Value(number))
    }

    fn adopt(&mut self, made: &Rc<Descriptor>, index: usize) -> Result<()> {
        self.indexes.insert(made.id(), index);
        self.sockets[index].file = Rc::downgrade(made);
        sockopt::set_socket_send_buffer_size(&made.file, BUFFER_BYTES)
    }

    /// The index of the TCP socket that a descriptor stands for, if it does.
    fn tcp(&self, descriptor: &Descriptor) -> Option<usize> {
        self.indexes.get(&descriptor.id()).copied()
    }

    pub(crate) fn connect(
        &mut self,
        machine: &mut Machine,
        call: &Call,
        on: &Descriptor,
    ) -> Answer {
        let Some(index) = self.tcp(on) else {
            return self.ports.number_datagram(on).map(|()| Reply::Kernel);
        };
        let server = address::destination(address::read(call)?)?;
        let socket = &mut self.sockets[index];
        if socket.peer.is_some() || socket.is_listening {
            return Err(Errno::ISCONN);
        }
        if socket.is_only_v6() && server.is_ipv4() {
            return Err(Errno::NETUNREACH);
        }
        let client = address::source(socket.local, server, || self.ports.for_client());
        socket.take_name(on, index)?;
        let place = machine.thread(call.thread)?.place;
        let chance = machine.scheduler.choices(place, machine.moment);
        let listener = match without_blocking(on, || self.dial(on, server, chance)) {
            Err(Errno::AGAIN) => return look_again(machine),
            dialled => &self.sockets[dialled?],
        };
        self.sockets.push(Socket {
            is_v6: listener.is_v6,
            local: Some(server),
            peer: Some(index),
            options: listener.options.clone(),
            ..Socket::default()
        });
        self.served.insert(server.port());
        let accepted = self.sockets.len() - 1;
        let socket = &mut self.sockets[index];
        (socket.local, socket.peer) = (Some(client), Some(accepted));
        Reply::DONE
    }

    /// `accept` and `accept4`.
    pub(crate) fn accept(
        &mut self,
        machine: &mut Machine,
        call: &mut Call,
        on: Rc<Descriptor>,
    ) -> Answer {
        if may_block(call, &on)? && on.events(PollFlags::IN)?.is_empty() {
            return wait_for(machine, call, on, PollFlags::IN);
        }
        let Some(listener) = self.tcp(&on) else {
            return Ok(Reply::Kernel);
        };
        let accepted = machine.execute_as(call, call.number, &[call.args[0], 0, 0])?;
        let made = machine.descriptor(call, int(register(accepted)))?;
        let client = index_in(net::getpeername(&made.file)?.ok_or(Errno::CONNABORTED)?)?;
        let ends = self
            .sockets
            .get(client)
            .and_then(|it| it.local.zip(it.peer));
        let (from, index) = ends.ok_or(Errno::CONNABORTED)?;
        address::write(call, from, self.sockets[listener].is_v6)?;
        self.adopt(&made, index)?;
        Ok(Reply::Value(accepted))
    }

    /// `getsockname` and `getpeername`.
    pub(crate) fn name(&self, call: &Call, of: &Descriptor) -> Answer {
        let Some(socket) = self.tcp(of).map(|index| &self.sockets[index]) else {
            return Ok(Reply::Kernel);
        };
        let address = match call.number {
            libc::SYS_getsockname => socket.local.unwrap_or(address::nowhere(socket.is_v6)),
            _ => {
                let peer = socket.peer.and_then(|peer| self.sockets[peer].local);
                peer.ok_or(Errno::NOTCONN)?
            }
        };
        address::write(call, address, socket.is_v6).and(Reply::DONE)
    }
}
