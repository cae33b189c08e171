//! Opens the two halves of a relayed connection: the server's at once, or at the heal of a cut.

use std::rc::Rc;

use rustix::event::PollFlags;
use rustix::io::{Errno, Result};
use rustix::net::{self, RecvFlags, sockopt};

use super::{End, entrance_name, stream_socket};
use crate::machine::descriptor::Descriptor;
use crate::network::Network;
use crate::network::buffer::{self, BUFFER_BYTES};
use crate::network::connecting::TcpEndpoints;
use crate::network::socket::{Handshake, Socket};
use crate::terms::requests::Route;

/// With the smallest send buffer, these unread bytes keep a Unix socket from polling as writable.
const PLUG: [u8; 2048] = [0; 2048];

/// The relay's socket that is connected to a server.
struct ServerSide {
    index: usize,
    file: Rc<Descriptor>,
}

impl Network {
    /// Connects the socket `client` to a server on another host, through a proxy (the relay) that
    /// injects network faults: `client <-> [client_side, server_side] <-> server`.
    pub(in crate::network) fn connect_by_relay(
        &mut self,
        descriptor: &Rc<Descriptor>,
        client: usize,
        endpoints: TcpEndpoints,
        rng: impl FnMut() -> u64,
    ) -> Result<()> {
        let route = (self.sockets[client].host, endpoints.server_host);
        self.links.count_traffic(route);

        // The socket that faces the client poses as the server, so it gets the server's host.
        let client_side = self.sockets.len();
        self.sockets.push(Socket::on(endpoints.server_host));

        // During a network partition the server is out of reach, so connect only the client's half.
        if self.links.is_severed(route) {
            let (from, to) = route;
            self.links.count_hold((from, to));
            self.links.count_hold((to, from));
            self.connect_client_to_relay(descriptor, client, client_side, endpoints, route)?;
            return self.stall_handshake_until_heal(descriptor, client);
        }

        // Try the server first, so that a refusal leaves the client unconnected.
        match self.connect_relay_to_server(client, endpoints, rng) {
            Ok(server_side) => {
                self.connect_client_to_relay(descriptor, client, client_side, endpoints, route)?;
                self.start_forwarding(client_side, server_side)
            }
            Err(error) => {
                // The relay's new sockets are of no use now, so remove them.
                self.sockets.truncate(client_side);
                Err(error)
            }
        }
    }

    /// Connects the client's socket `index` to the relay, whose socket `client_side` poses as the
    /// server.
    fn connect_client_to_relay(
        &mut self,
        descriptor: &Rc<Descriptor>,
        index: usize,
        client_side: usize,
        endpoints: TcpEndpoints,
        route: Route,
    ) -> Result<()> {
        net::connect(descriptor, &entrance_name()?)?;
        let file = Rc::new(Descriptor::new(net::accept(&self.relay.entrance)?)?);
        self.sockets[client_side].local = Some(endpoints.server);
        self.sockets[client_side].peer = Some(index);
        self.sockets[index].local = Some(endpoints.client);
        self.sockets[index].peer = Some(client_side);
        self.attach_file(&file, client_side)?;
        self.relay
            .add(client_side, End::new(file, route, true, None))
    }

    /// Makes a socket look as if it were still connecting. A full send buffer keeps it from polling
    /// as writable.
    fn stall_handshake_until_heal(
        &mut self,
        descriptor: &Rc<Descriptor>,
        index: usize,
    ) -> Result<()> {
        sockopt::set_socket_send_buffer_size(descriptor, 1)?;
        buffer::send(descriptor, &PLUG)?;
        self.sockets[index].file = Rc::downgrade(descriptor);
        self.sockets[index].handshake = Handshake::AwaitsHeal;
        Ok(())
    }

    /// Connects a new socket of the relay to the server, in the name of the socket `client`.
    fn connect_relay_to_server(
        &mut self,
        client: usize,
        endpoints: TcpEndpoints,
        chance: impl FnMut() -> u64,
    ) -> Result<ServerSide> {
        let file = Rc::new(Descriptor::new(stream_socket()?)?);
        let index = self.sockets.len();
        self.sockets.push(Socket::on(self.sockets[client].host));
        self.sockets[index].bind_unix_name(&file, index)?;
        self.connect_directly(&file, index, endpoints, chance)?;
        Ok(ServerSide { index, file })
    }

    /// Begins to carry bytes between the end `client_side`, which faces the client, and the server.
    fn start_forwarding(&mut self, client_side: usize, server_side: ServerSide) -> Result<()> {
        let mut end = self.relay.sockets.remove(&client_side).ok_or(Errno::BADF)?;
        let (from, to) = end.route;
        end.other = Some(server_side.index);
        self.relay.add(client_side, end)?;
        self.attach_file(&server_side.file, server_side.index)?;
        let far = End::new(server_side.file, (to, from), false, Some(client_side));
        self.relay.add(server_side.index, far)
    }

    /// The socket that waits for a heal at the end `client_side`, if there is one.
    pub(super) fn awaiting_client(&self, client_side: usize) -> Option<usize> {
        let client = self.sockets[client_side].peer?;
        (self.sockets[client].handshake == Handshake::AwaitsHeal).then_some(client)
    }

    /// Ends the attempts to connect that a cut has held up, if that cut is over. Without TCP
    /// states their calls have succeeded, so a reset makes their owners try again.
    pub(in crate::network) fn end_attempts_during_cuts(&mut self) -> Result<()> {
        let is_free = |end: &End| end.other.is_none() && !self.links.is_severed(end.route);
        let free = self.relay.sockets.iter().filter(|(_, end)| is_free(end));
        for client_side in Vec::from_iter(free.map(|(index, _)| *index)) {
            match self.awaiting_client(client_side) {
                Some(client) => self.complete_handshake(client_side, client)?,
                None => self.hang_up(client_side, true),
            }
        }
        Ok(())
    }

    fn complete_handshake(&mut self, client_side: usize, client: usize) -> Result<()> {
        let end = self.relay.sockets.get(&client_side).ok_or(Errno::BADF)?;
        let file = Rc::clone(&end.file);
        self.sockets[client].handshake = Handshake::Completed;
        if file.events(PollFlags::empty())?.contains(PollFlags::HUP) {
            // The client has given up, so the server never hears of it.
            self.hang_up(client_side, false);
            return Ok(());
        }
        net::recv(&file, &mut { PLUG }, RecvFlags::DONTWAIT)?;
        if let Some(client_file) = self.sockets[client].file.upgrade() {
            sockopt::set_socket_send_buffer_size(&client_file, BUFFER_BYTES)?;
        }
        let endpoints = TcpEndpoints {
            client: self.sockets[client].local.ok_or(Errno::NOTCONN)?,
            server: self.sockets[client_side].local.ok_or(Errno::NOTCONN)?,
            server_host: self.sockets[client_side].host,
        };
        match self.connect_relay_to_server(client, endpoints, || 0) {
            Ok(server_side) => return self.start_forwarding(client_side, server_side),
            Err(Errno::CONNREFUSED | Errno::AGAIN) => {}
            Err(error) => return Err(error),
        }
        self.sockets[client].is_reset = true;
        self.sockets[client].error = Some(Errno::CONNREFUSED);
        self.hang_up(client_side, true);
        Ok(())
    }
}
