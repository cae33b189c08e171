//! Closes, shuts down and resets connections.
//!
//! A Unix socket hangs up as soon as its peer closes, and has an error if the peer left bytes
//! unread. TCP hangs up only when both directions are shut or the connection is reset (`tcp_poll`
//! in net/ipv4/tcp.c). A reset comes from a peer that closes with bytes unread or with a linger
//! time of zero, or that is sent bytes after its close.

use rustix::event::PollFlags;
use rustix::io::{Errno, Result};
use rustix::net::{self, Shutdown, sockopt};

use super::Network;
use super::socket::{Handshake, State};
use crate::machine::call::{Answer, Call, Reply};
use crate::machine::descriptor::{Descriptor, FileId};

impl Network {
    /// The events that a program is to see of a file for which the kernel has reported a hang-up.
    pub(crate) fn translate_hang_up(&mut self, file: FileId, found: PollFlags) -> PollFlags {
        let Some(index) = self.indexes.get(&file).copied() else {
            return found;
        };
        self.notice_reset(index, found);
        let socket = &self.sockets[index];
        let mut shown = found;
        if socket.handshake == Handshake::Refused {
            shown |= PollFlags::IN | PollFlags::RDNORM | PollFlags::RDHUP;
        } else if socket.peer.is_some() {
            shown.set(PollFlags::HUP, socket.is_reset || socket.shut_write);
        }
        shown.set(PollFlags::ERR, socket.error.is_some());
        shown
    }

    /// The kernel's events of a socket, after learning from them whether it is reset.
    pub(super) fn poll_socket(&mut self, index: usize, on: &Descriptor) -> Result<PollFlags> {
        let found = on.events(PollFlags::RDHUP)?;
        self.notice_reset(index, found);
        Ok(found)
    }

    pub(super) fn state(&mut self, index: usize, on: &Descriptor) -> Result<State> {
        let has_peer_shut = self.poll_socket(index, on)?.contains(PollFlags::RDHUP);
        let socket = &self.sockets[index];
        Ok(match (socket.shut_write, has_peer_shut) {
            _ if socket.is_listening => State::Listen,
            _ if socket.is_reset || socket.peer.is_none() => State::Close,
            _ if socket.handshake == Handshake::AwaitsHeal => State::SynSent,
            (false, false) => State::Established,
            (false, true) => State::CloseWait,
            (true, false) => State::FinWait2,
            (true, true) => State::Close,
        })
    }

    fn notice_reset(&mut self, index: usize, found: PollFlags) {
        let socket = &self.sockets[index];
        if socket.is_reset || !found.contains(PollFlags::HUP) {
            return;
        }
        let Some(peer) = socket.peer.map(|peer| &self.sockets[peer]) else {
            return;
        };
        // Shutdowns alone can hang a Unix socket up, while its peer is still open.
        let is_shut =
            (socket.shut_read || peer.shut_write) && (socket.shut_write || peer.shut_read);
        if found.contains(PollFlags::ERR) || peer.options.aborts() && !is_shut {
            // A reset after the peer's FIN gives `EPIPE`, not `ECONNRESET`: see `tcp_reset` in
            // net/ipv4/tcp_input.c.
            let error = if peer.shut_write && !socket.shut_write {
                Errno::PIPE
            } else {
                Errno::CONNRESET
            };
            let socket = &mut self.sockets[index];
            socket.is_reset = true;
            socket.error = Some(error);
        }
    }

    /// Resets a socket that has sent bytes to a closed peer, as that peer's TCP would.
    pub(super) fn provoke_reset(&mut self, index: usize, on: &Descriptor) -> Result<()> {
        let socket = &mut self.sockets[index];
        socket.is_reset = true;
        socket.error = Some(Errno::PIPE);
        // The socket is hung up already, but the shutdown gives an edge-triggered epoll a new
        // event.
        net::shutdown(on, Shutdown::Both)
    }

    /// The error of a reset, which only one call returns.
    pub(super) fn take_error(&mut self, index: usize, on: &Descriptor) -> Option<Errno> {
        let error = self.sockets[index].error.take()?;
        let _ = sockopt::socket_error(on);
        Some(error)
    }

    pub(crate) fn shutdown(&mut self, call: &Call, on: &Descriptor) -> Answer {
        let (Some(index), how @ libc::SHUT_RD..=libc::SHUT_RDWR) =
            (self.socket_index(on), call.int(1))
        else {
            return Ok(Reply::Kernel);
        };
        let state = self.state(index, on)?;
        let socket = &mut self.sockets[index];
        if state == State::Close && !socket.is_udp {
            return Err(Errno::NOTCONN);
        }
        if socket.handshake == Handshake::Completed {
            socket.handshake = Handshake::Reported;
        }
        socket.shut_read |= how != libc::SHUT_WR;
        socket.shut_write |= how != libc::SHUT_RD;
        socket.is_listening &= !socket.shut_read;
        Ok(Reply::Kernel)
    }
}
