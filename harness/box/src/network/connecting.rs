//! Opens TCP connections, with the results of `__inet_stream_connect` in net/ipv4/af_inet.c.
//!
//! A Unix socket connects within the call. TCP never does: a call that must not block returns
//! `EINPROGRESS`, and the socket polls as writable once the handshake has succeeded or failed.

use std::net::SocketAddr;
use std::rc::Rc;

use rustix::event::PollFlags;
use rustix::io::{Errno, Result};
use testimony_engine::plan::virtual_lab::Difference;

use super::socket::{Handshake, Socket, State};
use super::{Network, address};
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, OnSignal, Reply};
use crate::machine::descriptor::Descriptor;
use crate::terms::requests::Host;
use crate::waiting::locks::retry_soon;
use crate::waiting::streams::{wait_for, without_blocking};

/// The two sides of a connection that is being opened.
#[derive(Clone, Copy)]
pub(super) struct TcpEndpoints {
    pub(super) client: SocketAddr,
    pub(super) server: SocketAddr,
    pub(super) server_host: Host,
}

impl Network {
    /// Handles the system call `connect` for emulated TCP and UDP sockets, and leaves all other
    /// sockets to the kernel.
    pub(crate) fn connect(
        &mut self,
        machine: &mut Machine,
        call: &mut Call,
        descriptor: Rc<Descriptor>,
    ) -> Answer {
        let Some(index) = self.socket_index(&descriptor) else {
            return Ok(Reply::Kernel);
        };
        if self.sockets[index].is_udp {
            return self.connect_datagrams(machine, call, &descriptor, index);
        }
        // An earlier `connect` has begun a handshake, whose result the program does not know yet.
        if self.sockets[index].handshake != Handshake::Reported {
            return self.report_handshake(machine, call, descriptor, index);
        }

        self.note_reuse(machine, index, &descriptor)?;
        self.begin_tcp_connection(machine, call, descriptor, index)
    }

    /// Emulates a TCP `connect` by connecting the Unix socket that stands in for the TCP socket.
    fn begin_tcp_connection(
        &mut self,
        machine: &mut Machine,
        call: &mut Call,
        descriptor: Rc<Descriptor>,
        socket_index: usize,
    ) -> Answer {
        let endpoints = self.resolve_endpoints(call, socket_index)?;
        self.sockets[socket_index].bind_unix_name(&descriptor, socket_index)?;

        // Several listeners may share the port. Pick one at random, but seed the choice with the
        // thread and the simulated time, so that a replay picks the same.
        let thread_id = machine.thread(call.thread)?.stable_id;
        let now = machine.moment;
        let rng = machine.scheduler.choices(thread_id, now);
        let connected = self.connect_unix_socket(&descriptor, socket_index, endpoints, rng);
        if connected == Err(Errno::AGAIN) {
            // The listener's queue is full.
            return retry_soon(machine);
        }

        // A Unix socket connects within the call, but TCP does not. So the result is kept until the
        // program asks for it, or waits for it.
        self.store_handshake_result(socket_index, endpoints, connected)?;
        if descriptor.blocks()? {
            self.report_handshake(machine, call, descriptor, socket_index)
        } else {
            self.report_in_progress(&descriptor, socket_index)
        }
    }

    /// Connects a socket without blocking. A connection to another host passes the relay, which
    /// applies the faults of links.
    fn connect_unix_socket(
        &mut self,
        descriptor: &Rc<Descriptor>,
        index: usize,
        endpoints: TcpEndpoints,
        rng: impl FnMut() -> u64,
    ) -> Result<()> {
        let is_same_host = self.sockets[index].host == endpoints.server_host;
        without_blocking(descriptor, || {
            if is_same_host {
                self.connect_directly(descriptor, index, endpoints, rng)
            } else {
                self.connect_by_relay(descriptor, index, endpoints, rng)
            }
        })
    }

    /// Answers a non-blocking `connect`, and wakes epoll unless a cut link holds the handshake up.
    fn report_in_progress(&mut self, descriptor: &Rc<Descriptor>, index: usize) -> Answer {
        if self.sockets[index].handshake != Handshake::AwaitsHeal {
            self.wake_epoll(descriptor, index)?;
        }
        Err(Errno::INPROGRESS)
    }

    /// Stores the result of an attempt to connect in its socket. An error other than a refusal is
    /// returned instead.
    fn store_handshake_result(
        &mut self,
        index: usize,
        endpoints: TcpEndpoints,
        connected: Result<()>,
    ) -> Result<()> {
        let socket = &mut self.sockets[index];
        match connected {
            Ok(()) if socket.handshake == Handshake::AwaitsHeal => {}
            Ok(()) => socket.handshake = Handshake::Completed,
            Err(Errno::CONNREFUSED) => {
                socket.error = Some(Errno::CONNREFUSED);
                socket.refused_from = Some(endpoints.client);
                socket.handshake = Handshake::Refused;
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Wakes an edge-triggered epoll that watches the socket, by setting its buffer's size again.
    fn wake_epoll(&mut self, descriptor: &Rc<Descriptor>, index: usize) -> Result<()> {
        self.attach_file(descriptor, index)
    }

    /// Notes a difference if the socket's connection has ended. Linux may let a program bind,
    /// listen or connect with it again, but a Unix socket connects only once.
    pub(super) fn note_reuse(
        &mut self,
        machine: &mut Machine,
        index: usize,
        descriptor: &Descriptor,
    ) -> Result<()> {
        let socket = &self.sockets[index];
        let has_connected = socket.peer.is_some() || socket.handshake == Handshake::Refused;
        if has_connected && self.state(index, descriptor)? == State::Close {
            machine.journal.note_difference(Difference::Reuse);
        }
        Ok(())
    }

    /// Checks the address of a `connect`, and chooses the client's own.
    fn resolve_endpoints(&mut self, call: &Call, index: usize) -> Result<TcpEndpoints> {
        let asked = address::read(call, call.args[1], call.int(2))?;
        let socket = &self.sockets[index];
        if socket.peer.is_some() || socket.is_listening {
            return Err(Errno::ISCONN);
        }
        let server = self.destination(index, asked)?;
        if socket.is_only_v6() && server.is_ipv4() {
            return Err(Errno::NETUNREACH);
        }
        let server_host = self.hosts.of(socket.host, server, false);
        let client = address::source(socket.host, socket.local, server, || {
            self.hosts.port_for_client()
        });
        Ok(TcpEndpoints {
            client,
            server,
            server_host,
        })
    }

    /// Answers a `connect` with the result of the socket's TCP handshake, or waits for that.
    fn report_handshake(
        &mut self,
        machine: &mut Machine,
        call: &mut Call,
        descriptor: Rc<Descriptor>,
        index: usize,
    ) -> Answer {
        match self.state(index, &descriptor)? {
            // The handshake is still under way.
            State::SynSent if descriptor.blocks()? => wait_for_handshake(machine, call, descriptor),
            State::SynSent => Err(Errno::ALREADY),

            // The handshake has failed, or the connection has ended since.
            State::Close => Err(self.take_connect_error(machine, &descriptor, index)),

            _ => {
                self.sockets[index].handshake = Handshake::Reported;
                Reply::DONE
            }
        }
    }

    /// Takes the error for a `connect` on a closed socket, and lets a refused socket try again.
    fn take_connect_error(
        &mut self,
        machine: &mut Machine,
        descriptor: &Descriptor,
        index: usize,
    ) -> Errno {
        let error = self.take_error(index, descriptor);
        let socket = &mut self.sockets[index];
        if socket.peer.is_none() {
            reset_after_refusal(socket);
        } else if error.is_none() {
            // Linux may let this socket connect again, but a Unix socket connects only once.
            machine.journal.note_difference(Difference::Reuse);
        }
        error.unwrap_or(Errno::CONNABORTED)
    }

    /// Connects the named socket with this index to a listener on the server's host.
    pub(super) fn connect_directly(
        &mut self,
        descriptor: &Descriptor,
        index: usize,
        endpoints: TcpEndpoints,
        chance: impl FnMut() -> u64,
    ) -> Result<()> {
        let server = endpoints.server;
        let port = self.hosts.port(endpoints.server_host, server.port(), false);
        let listener = &self.sockets[self.dial(descriptor, port, server, chance)?];
        self.sockets.push(Socket {
            is_v6: listener.is_v6,
            local: Some(server),
            peer: Some(index),
            options: listener.options.clone(),
            ..Socket::on(listener.host)
        });
        self.served.insert(port);
        let accepted = self.sockets.len() - 1;
        let socket = &mut self.sockets[index];
        socket.local = Some(endpoints.client);
        socket.peer = Some(accepted);
        Ok(())
    }
}

/// Blocks a `connect` until its socket is writable, which shows that the handshake is over.
fn wait_for_handshake(
    machine: &mut Machine,
    call: &mut Call,
    descriptor: Rc<Descriptor>,
) -> Answer {
    match wait_for(machine, call, descriptor, PollFlags::OUT) {
        // The time of `SO_SNDTIMEO` is up.
        Err(Errno::AGAIN) => Err(Errno::INPROGRESS),
        Ok(Reply::Wait(mut wait)) if matches!(wait.on_signal, OnSignal::Kernel) => {
            wait.on_signal = OnSignal::AsRead;
            Ok(Reply::Wait(wait))
        }
        answer => answer,
    }
}

/// Makes a socket whose `connect` was refused ready for another one.
fn reset_after_refusal(socket: &mut Socket) {
    socket.handshake = Handshake::Reported;

    // `getsockname` still shows the port that the refused attempt has chosen.
    let wildcard = address::unspecified(socket.is_v6).ip();
    let port = socket.refused_from.map_or(0, |client| client.port());
    let unbound = SocketAddr::new(wildcard, port);
    socket.refused_from = Some(socket.local.unwrap_or(unbound));
}
