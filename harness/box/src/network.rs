//! TCP between the programs of the box, carried by Unix sockets.
//!
//! The kernel's TCP has timers, windows and buffers that follow real time, even on loopback. A Unix
//! socket delivers within the sender's call, in order and without loss. Programs still see their
//! addresses and options. Every connection is made here, by the supervisor, which is the place to
//! lead one through a link of its own. UDP is the kernel's; only its ports are chosen here.

mod address;
mod options;
mod ports;

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::OwnedFd;
use std::rc::Rc;

use rustix::event::PollFlags;
use rustix::io::{Errno, Result};
use rustix::net::{self, SocketAddrUnix, sockopt};

use crate::kernel::{int, register};
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Reply};
use crate::machine::descriptor::Descriptor;
use crate::waiting::locks::look_again;
use crate::waiting::streams::{may_block, wait_for, without_blocking};
use options::Options;
use ports::Ports;

/// What a sender may have unread. Linux's usual limit, so that no machine's setting shows.
const BUFFER_BYTES: usize = 212_992;
/// The longest queue of a listener. TCP would retry where a shorter one is full.
const BACKLOG: i32 = 4096;

/// A TCP socket as its program sees it.
#[derive(Clone, Default)]
struct Socket {
    is_v6: bool,
    local: Option<SocketAddr>,
    /// Its connection, and which end it is: 0 has connected, 1 was accepted.
    end: Option<(usize, usize)>,
    options: Options,
}

struct Connection {
    addresses: [SocketAddr; 2],
    /// Whether closing an end resets the connection.
    aborts: [bool; 2],
}

#[derive(Default)]
pub(crate) struct Network {
    /// By inode.
    sockets: BTreeMap<u64, Socket>,
    connections: Vec<Connection>,
    /// How many listeners an address has had at once, by `SO_REUSEPORT`.
    listeners: BTreeMap<SocketAddr, u32>,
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
        self.adopt(
            &made,
            Socket {
                is_v6,
                ..Socket::default()
            },
        )?;
        Ok(Reply::Value(number))
    }

    fn adopt(&mut self, made: &Descriptor, socket: Socket) -> Result<()> {
        self.sockets.insert(made.stat.st_ino, socket);
        sockopt::set_socket_send_buffer_size(&made.file, BUFFER_BYTES)
    }

    /// The TCP socket that a descriptor stands for, if it does.
    fn tcp(&mut self, descriptor: &Descriptor) -> Option<&mut Socket> {
        let is_socket = descriptor.kind() == rustix::fs::FileType::Socket;
        self.sockets
            .get_mut(&descriptor.stat.st_ino)
            .filter(|_| is_socket)
    }

    /// Only notes the address: the lab reserves a port by a socket that never listens.
    pub(crate) fn bind(&mut self, call: &Call, on: &Descriptor) -> Answer {
        let Some(is_bound) = self.tcp(on).map(|socket| socket.local.is_some()) else {
            return self.ports.bind_datagram(call, on);
        };
        let mut local = address::read(call)?;
        if is_bound {
            return Err(Errno::INVAL);
        }
        if !address::is_here(local) {
            return Err(Errno::ADDRNOTAVAIL);
        }
        if local.port() == 0 {
            local.set_port(self.ports.for_server());
        }
        self.tcp(on).ok_or(Errno::NOTSOCK)?.local = Some(local);
        Reply::DONE
    }

    pub(crate) fn listen(&mut self, on: &Descriptor) -> Answer {
        let Some(socket) = self.tcp(on).cloned() else {
            return Ok(Reply::Kernel);
        };
        if sockopt::socket_acceptconn(&on.file)? {
            return Reply::DONE;
        }
        let any = || (Ipv4Addr::UNSPECIFIED, self.ports.for_server()).into();
        let local = socket.local.unwrap_or_else(any);
        let count = self.listeners.entry(local).or_default();
        for sharer in 0.. {
            match net::bind(&on.file, &listener_name(local, sharer)?) {
                Err(Errno::ADDRINUSE) if socket.options.shares_port() => continue,
                bound => bound?,
            }
            *count = (sharer + 1).max(*count);
            break;
        }
        self.tcp(on).ok_or(Errno::NOTSOCK)?.local = Some(local);
        net::listen(&on.file, BACKLOG).and(Reply::DONE)
    }

    pub(crate) fn connect(&mut self, machine: &Machine, call: &Call, on: &Descriptor) -> Answer {
        let Some(socket) = self.tcp(on).cloned() else {
            return self.ports.number_datagram(on).map(|()| Reply::Kernel);
        };
        let server = address::destination(address::read(call)?)?;
        if socket.end.is_some() {
            return Err(Errno::ISCONN);
        }
        // Its name tells the accepting side which connection it is. A refused socket keeps it.
        let fresh =
            SocketAddrUnix::new_abstract_name(self.connections.len().to_string().as_bytes());
        let client = address::source(socket.local, server, || self.ports.for_client());
        let connection = Connection {
            addresses: [client, server],
            aborts: [socket.options.aborts(), false],
        };
        let number = match net::bind(&on.file, &fresh?) {
            Ok(()) => self.connections.len(),
            Err(_) => number_in(net::getsockname(&on.file)?)?,
        };
        match self.connections.get_mut(number) {
            Some(refused) => *refused = connection,
            None => self.connections.push(connection),
        }
        match without_blocking(on, || self.dial(&on.file, server)) {
            Err(Errno::AGAIN) => return look_again(machine),
            dialled => dialled?,
        }
        let socket = self.tcp(on).ok_or(Errno::NOTSOCK)?;
        (socket.local, socket.end) = (Some(client), Some((number, 0)));
        Reply::DONE
    }

    /// Connects to the first listener that takes the address.
    fn dial(&self, socket: &OwnedFd, server: SocketAddr) -> Result<()> {
        let any = server.is_ipv4().then_some(Ipv4Addr::UNSPECIFIED.into());
        let addresses = [Some(server.ip()), any, Some(Ipv6Addr::UNSPECIFIED.into())];
        for ip in addresses.into_iter().flatten() {
            let address = SocketAddr::new(ip, server.port());
            for sharer in 0..self.listeners.get(&address).copied().unwrap_or(0) {
                match net::connect(socket, &listener_name(address, sharer)?) {
                    Err(Errno::CONNREFUSED) => {}
                    connected => return connected,
                }
            }
        }
        Err(Errno::CONNREFUSED)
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
        let Some(listener) = self.tcp(&on).cloned() else {
            return Ok(Reply::Kernel);
        };
        let accepted = machine.execute_as(call, call.number, &[call.args[0], 0, 0])?;
        let made = machine.descriptor(call, int(register(accepted)))?;
        let number = number_in(net::getpeername(&made.file)?.ok_or(Errno::CONNABORTED)?)?;
        let connection = self.connections.get(number).ok_or(Errno::CONNABORTED)?;
        let [client, server] = connection.addresses;
        address::write(call, client, listener.is_v6)?;
        let (local, end) = (Some(server), Some((number, 1)));
        self.adopt(
            &made,
            Socket {
                local,
                end,
                ..listener
            },
        )?;
        Ok(Reply::Value(accepted))
    }

    /// `getsockname` and `getpeername`.
    pub(crate) fn name(&mut self, call: &Call, of: &Descriptor) -> Answer {
        let Some(socket) = self.tcp(of).cloned() else {
            return Ok(Reply::Kernel);
        };
        let address = match call.number {
            libc::SYS_getsockname => socket.local.unwrap_or(address::nowhere(socket.is_v6)),
            _ => {
                let (number, end) = socket.end.ok_or(Errno::NOTCONN)?;
                self.connections[number].addresses[1 - end]
            }
        };
        address::write(call, address, socket.is_v6).and(Reply::DONE)
    }

    /// Before a read: fails once where the other end has aborted, which a Unix socket would tell
    /// as an orderly end.
    pub(crate) fn check_reset(&mut self, on: &Descriptor) -> Result<()> {
        let Some((number, end)) = self.tcp(on).and_then(|socket| socket.end) else {
            return Ok(());
        };
        let aborts = &mut self.connections[number].aborts[1 - end];
        if *aborts
            && on.events(PollFlags::empty())?.contains(PollFlags::HUP)
            && rustix::io::ioctl_fionread(&on.file)? == 0
        {
            *aborts = false;
            return Err(Errno::CONNRESET);
        }
        Ok(())
    }

    /// Before a send: the kernel would draw a port for a UDP socket that has none.
    pub(crate) fn prepare_send(&mut self, on: &Descriptor) -> Result<()> {
        match self.tcp(on) {
            Some(_) => Ok(()),
            None => self.ports.number_datagram(on),
        }
    }
}

fn listener_name(address: SocketAddr, sharer: u32) -> Result<SocketAddrUnix> {
    SocketAddrUnix::new_abstract_name(format!("tcp {address} {sharer}").as_bytes())
}

/// The connection that a connecting socket is named after.
fn number_in(name: net::SocketAddrAny) -> Result<usize> {
    let name = SocketAddrUnix::try_from(name)?;
    let digits = name.abstract_name().and_then(|it| str::from_utf8(it).ok());
    digits.and_then(|it| it.parse().ok()).ok_or(Errno::INVAL)
}
