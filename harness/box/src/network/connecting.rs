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
pub(super) struct Attempt {
    pub(super) client: SocketAddr,
    pub(super) server: SocketAddr,
    pub(super) server_host: Host,
}

impl Network {
    /// Answers `connect` as TCP or UDP would, although the descriptor `on` is a Unix socket. A
    /// connection to another host passes the relay, which applies the faults of links.
    pub(crate) fn connect(
        &mut self,
        machine: &mut Machine,
        call: &mut Call,
        on: Rc<Descriptor>,
    ) -> Answer {
        let Some(index) = self.index(&on) else {
            return Ok(Reply::Kernel);
        };
        if self.sockets[index].is_udp {
            return self.connect_datagrams(machine, call, &on, index);
        }
        // An earlier `connect` has begun a handshake, whose result the program does not know yet.
        if self.sockets[index].handshake != Handshake::Reported {
            return self.report_handshake(machine, call, on, index);
        }

        self.note_reuse(machine, index, &on)?;
        let attempt = self.attempt_of(call, index)?;
        let socket = &mut self.sockets[index];
        let is_local = socket.host == attempt.server_host;
        socket.take_name(&on, index)?;

        let place = machine.thread(call.thread)?.place;
        let chance = machine.scheduler.choices(place, machine.moment);
        let connected = without_blocking(&on, || {
            if is_local {
                self.connect_directly(&on, index, attempt, chance)
            } else {
                self.connect_by_relay(&on, index, attempt, chance)
            }
        });
        if connected == Err(Errno::AGAIN) {
            // The listener's queue is full.
            return retry_soon(machine);
        }
        if !self.behaviours.has_tcp_states {
            return connected.and(Reply::DONE);
        }

        // A Unix socket connects within the call, but TCP does not. So the result is kept until the
        // program asks for it, or waits for it.
        let handshake = match connected {
            Ok(()) if self.sockets[index].handshake == Handshake::AwaitsHeal => {
                Handshake::AwaitsHeal
            }
            Ok(()) => Handshake::Completed,
            Err(Errno::CONNREFUSED) => {
                self.sockets[index].error = Some(Errno::CONNREFUSED);
                self.sockets[index].refused_from = Some(attempt.client);
                Handshake::Refused
            }
            Err(error) => return Err(error),
        };
        self.sockets[index].handshake = handshake;
        if on.blocks()? {
            return self.report_handshake(machine, call, on, index);
        }

        // Setting the buffer's size again wakes an edge-triggered epoll that watches the socket.
        if handshake != Handshake::AwaitsHeal {
            self.hold(&on, index)?;
        }
        Err(Errno::INPROGRESS)
    }

    /// Notes a difference if the socket's connection has ended. Linux may let a program bind,
    /// listen or connect with it again, but a Unix socket connects only once.
    pub(super) fn note_reuse(
        &mut self,
        machine: &mut Machine,
        index: usize,
        on: &Descriptor,
    ) -> Result<()> {
        let socket = &self.sockets[index];
        let has_connected = socket.peer.is_some() || socket.handshake == Handshake::Refused;
        if has_connected && self.state(index, on)? == State::Close {
            machine.journal.note_difference(Difference::Reuse);
        }
        Ok(())
    }

    /// Checks the address of a `connect`, and chooses the client's own.
    fn attempt_of(&mut self, call: &Call, index: usize) -> Result<Attempt> {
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
        Ok(Attempt {
            client,
            server,
            server_host,
        })
    }

    /// Answers a `connect` with the result of the socket's handshake, or waits for that.
    fn report_handshake(
        &mut self,
        machine: &mut Machine,
        call: &mut Call,
        on: Rc<Descriptor>,
        index: usize,
    ) -> Answer {
        match self.state(index, &on)? {
            // The handshake is still under way.
            State::SynSent if on.blocks()? => match wait_for(machine, call, on, PollFlags::OUT) {
                // The time of `SO_SNDTIMEO` is up.
                Err(Errno::AGAIN) => Err(Errno::INPROGRESS),
                Ok(Reply::Wait(mut wait)) if matches!(wait.on_signal, OnSignal::Kernel) => {
                    wait.on_signal = OnSignal::AsRead;
                    Ok(Reply::Wait(wait))
                }
                answer => answer,
            },
            State::SynSent => Err(Errno::ALREADY),

            // The handshake has failed, or the connection has ended since.
            State::Close => {
                let error = self.take_error(index, &on);
                let socket = &mut self.sockets[index];
                if socket.peer.is_none() {
                    socket.handshake = Handshake::Reported;

                    // `getsockname` still shows the port that the refused attempt has chosen.
                    let wildcard = address::unspecified(socket.is_v6).ip();
                    let port = socket.refused_from.map_or(0, |client| client.port());
                    let unbound = SocketAddr::new(wildcard, port);
                    socket.refused_from = Some(socket.local.unwrap_or(unbound));
                } else if error.is_none() {
                    machine.journal.note_difference(Difference::Reuse);
                }
                Err(error.unwrap_or(Errno::CONNABORTED))
            }

            _ => {
                self.sockets[index].handshake = Handshake::Reported;
                Reply::DONE
            }
        }
    }

    /// Connects the named socket with this index to a listener on the server's host.
    pub(super) fn connect_directly(
        &mut self,
        on: &Descriptor,
        index: usize,
        attempt: Attempt,
        chance: impl FnMut() -> u64,
    ) -> Result<()> {
        let server = attempt.server;
        let port = self.hosts.port(attempt.server_host, server.port(), false);
        let listener = &self.sockets[self.dial(on, port, server, chance)?];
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
        socket.local = Some(attempt.client);
        socket.peer = Some(accepted);
        Ok(())
    }
}
