//! Opens the two halves of a relayed connection: the server's at once, or at the heal of a cut.

use std::rc::Rc;

use rustix::event::PollFlags;
use rustix::io::{Errno, Result};
use rustix::net::{self, RecvFlags, sockopt};

use super::{End, entrance_name, stream_socket};
use crate::machine::descriptor::Descriptor;
use crate::network::Network;
use crate::network::buffer::{self, BUFFER_BYTES};
use crate::network::connecting::Attempt;
use crate::network::socket::{Handshake, Socket};

/// With the smallest send buffer, these unread bytes keep a Unix socket from polling as writable.
const PLUG: [u8; 2048] = [0; 2048];

/// The relay's socket that is connected to a server.
struct ServerSide {
    index: usize,
    file: Rc<Descriptor>,
}

impl Network {
    /// Connects the socket with this index to a server on another host.
    pub(in crate::network) fn connect_by_relay(
        &mut self,
        on: &Rc<Descriptor>,
        index: usize,
        attempt: Attempt,
        chance: impl FnMut() -> u64,
    ) -> Result<()> {
        let route = (self.sockets[index].host, attempt.server_host);
        self.links.note_use(route);

        // `near` is the relay's socket that faces the client. The server is dialled first, so that
        // a refusal leaves the client unconnected.
        let near = self.sockets.len();
        self.sockets.push(Socket::on(attempt.server_host));
        let mut server_side = None;
        if !self.links.is_severed(route) {
            match self.dial_for(index, attempt, chance) {
                Ok(dialled) => server_side = Some(dialled),
                Err(error) => {
                    self.sockets.truncate(near);
                    return Err(error);
                }
            }
        }

        net::connect(on, &entrance_name()?)?;
        let file = Rc::new(Descriptor::new(net::accept(&self.relay.entrance)?)?);
        self.sockets[near].local = Some(attempt.server);
        self.sockets[near].peer = Some(index);
        self.sockets[index].local = Some(attempt.client);
        self.sockets[index].peer = Some(near);
        self.hold(&file, near)?;
        self.relay.add(near, End::new(file, route, true, None))?;
        if let Some(server_side) = server_side {
            return self.join(near, server_side);
        }

        // The link is cut, so the handshake lasts until the heal. A full send buffer keeps the
        // client's socket from polling as writable meanwhile.
        if self.behaviours.has_tcp_states {
            sockopt::set_socket_send_buffer_size(on, 1)?;
            buffer::send(on, &PLUG)?;
            self.sockets[index].file = Rc::downgrade(on);
            self.sockets[index].handshake = Handshake::AwaitsHeal;
        }
        Ok(())
    }

    /// Connects a new socket of the relay to the server, in the name of the socket `client`.
    fn dial_for(
        &mut self,
        client: usize,
        attempt: Attempt,
        chance: impl FnMut() -> u64,
    ) -> Result<ServerSide> {
        let file = Rc::new(Descriptor::new(stream_socket()?)?);
        let index = self.sockets.len();
        self.sockets.push(Socket::on(self.sockets[client].host));
        self.sockets[index].take_name(&file, index)?;
        self.connect_directly(&file, index, attempt, chance)?;
        Ok(ServerSide { index, file })
    }

    /// Begins to carry bytes between the end `near`, which faces the client, and the server.
    fn join(&mut self, near: usize, server_side: ServerSide) -> Result<()> {
        let mut end = self.relay.ends.remove(&near).ok_or(Errno::BADF)?;
        let (from, to) = end.route;
        end.other = Some(server_side.index);
        self.relay.add(near, end)?;
        self.hold(&server_side.file, server_side.index)?;
        let far = End::new(server_side.file, (to, from), false, Some(near));
        self.relay.add(server_side.index, far)
    }

    /// The socket that waits for a heal at the end `near`, if there is one.
    pub(super) fn awaiting_client(&self, near: usize) -> Option<usize> {
        let client = self.sockets[near].peer?;
        (self.sockets[client].handshake == Handshake::AwaitsHeal).then_some(client)
    }

    /// Ends the attempts to connect that a cut has held up, if that cut is over. Without TCP
    /// states their calls have succeeded, so a reset makes their owners try again.
    pub(in crate::network) fn end_attempts_during_cuts(&mut self) -> Result<()> {
        let is_free = |end: &End| end.other.is_none() && !self.links.is_severed(end.route);
        let free = self.relay.ends.iter().filter(|(_, end)| is_free(end));
        for near in Vec::from_iter(free.map(|(index, _)| *index)) {
            match self.awaiting_client(near) {
                Some(client) => self.complete_handshake(near, client)?,
                None => self.hang_up(near, true),
            }
        }
        Ok(())
    }

    fn complete_handshake(&mut self, near: usize, client: usize) -> Result<()> {
        let file = Rc::clone(&self.relay.ends.get(&near).ok_or(Errno::BADF)?.file);
        self.sockets[client].handshake = Handshake::Completed;
        if file.events(PollFlags::empty())?.contains(PollFlags::HUP) {
            // The client has given up, so the server never hears of it.
            self.hang_up(near, false);
            return Ok(());
        }
        net::recv(&file, &mut { PLUG }, RecvFlags::DONTWAIT)?;
        if let Some(client_file) = self.sockets[client].file.upgrade() {
            sockopt::set_socket_send_buffer_size(&client_file, BUFFER_BYTES)?;
        }
        let attempt = Attempt {
            client: self.sockets[client].local.ok_or(Errno::NOTCONN)?,
            server: self.sockets[near].local.ok_or(Errno::NOTCONN)?,
            server_host: self.sockets[near].host,
        };
        match self.dial_for(client, attempt, || 0) {
            Ok(server_side) => return self.join(near, server_side),
            Err(Errno::CONNREFUSED | Errno::AGAIN) => {}
            Err(error) => return Err(error),
        }
        self.sockets[client].is_reset = true;
        self.sockets[client].error = Some(Errno::CONNREFUSED);
        self.hang_up(near, true);
        Ok(())
    }
}
