//! Sending and receiving. Calls on anything but a TCP socket are passed on to `streams`.

use std::rc::Rc;

use libc::{SYS_recvfrom, SYS_recvmsg, SYS_sendmsg, SYS_sendto};
use rustix::event::PollFlags;
use rustix::io::{Errno, Result, ioctl_fionread};
use testimony_engine::plan::virtual_lab::Difference;

use super::Network;
use super::buffer::{self, BUFFER_BYTES};
use super::socket::Handshake;
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Reply};
use crate::machine::descriptor::Descriptor;
use crate::waiting::streams::{self, Outgoing, flags, may_block, wait_for};

impl Network {
    /// Answers a call of the `read` or `recv` family. TCP is emulated with Unix sockets, so this
    /// adds the errors and the end of the stream that TCP would give.
    pub(crate) fn receive(
        &mut self,
        machine: &mut Machine,
        call: &mut Call,
        descriptor: Rc<Descriptor>,
    ) -> Answer {
        let Some(index) = self.tcp_index(&descriptor) else {
            return streams::read(machine, call, descriptor);
        };
        self.sockets[index].file = Rc::downgrade(&descriptor);
        if self.sockets[index].handshake == Handshake::Refused {
            return self.read_after_refusal(call, &descriptor, index);
        }

        // A pending error shows only once all bytes are read.
        self.check_for_closed_peer(&descriptor, index)?;
        if self.sockets[index].error.is_some() && ioctl_fionread(&descriptor)? == 0 {
            return self.read_after_reset(call, &descriptor, index);
        }

        read_without_sender_address(machine, call, descriptor)
    }

    /// Updates a socket's state if its peer has closed. Fails if it has never had a peer.
    fn check_for_closed_peer(&mut self, descriptor: &Descriptor, index: usize) -> Result<()> {
        // The peer may have closed its socket, unless the supervisor still holds a copy of it.
        let peer = self.sockets[index].peer.ok_or(Errno::NOTCONN)?;
        if self.sockets[peer].file.strong_count() == 0 {
            self.poll_socket(index, descriptor)?;
        }
        Ok(())
    }

    /// Answers a read on a refused connection: once with the error, and then with no bytes.
    fn read_after_refusal(&mut self, call: &Call, descriptor: &Descriptor, index: usize) -> Answer {
        match self.take_error(index, descriptor) {
            Some(error) => Err(error),
            None => self.end_of_stream(call),
        }
    }

    /// Answers a read on a reset connection that has no bytes left.
    fn read_after_reset(&mut self, call: &Call, descriptor: &Descriptor, index: usize) -> Answer {
        match self.sockets[index].error {
            // A FIN that came before the reset still ends the stream in an orderly way.
            Some(Errno::PIPE) => self.end_of_stream(call),
            _ => self.take_error(index, descriptor).map_or(Reply::DONE, Err),
        }
    }

    /// Answers a read with no bytes, and with no address of a sender.
    fn end_of_stream(&self, call: &Call) -> Answer {
        if let Some(length) = sender_length(call)? {
            call.thread.write(length, &[0; 4])?;
        }
        Reply::DONE
    }

    /// Answers a call of the `write` or `send` family. Only ordinary data on a TCP socket needs
    /// emulation here.
    pub(crate) fn send(
        &mut self,
        machine: &mut Machine,
        call: &mut Call,
        descriptor: Rc<Descriptor>,
    ) -> Answer {
        if flags(call) & libc::MSG_OOB != 0 {
            return streams::write(machine, call, descriptor);
        }
        let Some(index) = self.tcp_index(&descriptor) else {
            return streams::write(machine, call, descriptor);
        };
        match self.sockets[index].peer {
            Some(peer) => self.send_to_peer(machine, call, descriptor, index, peer),
            None => self.fail_unconnected_send(call, &descriptor, index),
        }
    }

    /// Sends a program's bytes over an emulated TCP connection, in the cheapest way that works.
    fn send_to_peer(
        &mut self,
        machine: &mut Machine,
        call: &mut Call,
        descriptor: Rc<Descriptor>,
        socket: usize,
        peer: usize,
    ) -> Answer {
        // A large send goes out in chunks, so `bytes` may be only a part of its `total` length.
        let Outgoing { bytes, total } = streams::outgoing(machine, call)?;
        let is_whole_send = bytes.len() == total;

        // Nothing can be sent while a network partition holds up the handshake.
        if self.sockets[socket].handshake == Handshake::AwaitsHeal {
            return wait_until_writable_or_fail(machine, call, descriptor);
        }

        // Keep a weak handle, by which the peer can tell that this socket is still open.
        self.sockets[socket].file = Rc::downgrade(&descriptor);

        // First choice: skip the socket, and hand the bytes straight to the proxy between hosts.
        let can_send_all = is_whole_send && !self.sockets[socket].shut_write;
        if can_send_all && self.try_queue_in_relay(peer, &bytes, machine.moment) {
            return Reply::count(total);
        }

        // These bytes take the socket, so later ones must not overtake them by that shortcut.
        self.suspend_relay_shortcut(peer);

        // Second choice: let the kernel execute the call. It must not see an address or control
        // messages, because TCP ignores those, but the Unix socket in its place would not.
        let is_first_try = !call.has_waited;
        if is_first_try {
            let surely_fits = self.try_reserve_buffer(machine, &descriptor, socket, peer, total)?;
            if surely_fits && !may_have_address_or_control(call) {
                return Ok(Reply::Kernel);
            }
        }

        // Last choice: write the bytes on the program's behalf, which can handle a full buffer.
        self.send_through_supervisor(machine, call, descriptor, socket, &bytes, total)
    }

    /// Fails a send on a TCP socket that has no connection, with the error that Linux gives.
    fn fail_unconnected_send(
        &mut self,
        call: &Call,
        descriptor: &Descriptor,
        index: usize,
    ) -> Answer {
        if let Some(error) = self.take_error(index, descriptor) {
            return Err(error);
        }
        if flags(call) & libc::MSG_FASTOPEN != 0 {
            return Err(Errno::OPNOTSUPP);
        }
        broken_pipe(call)
    }

    /// Writes the next `bytes` of a send of `total` bytes to a socket, on a program's behalf. A
    /// call that has to wait comes here again, with the count sent so far in `call.progress`.
    fn send_through_supervisor(
        &mut self,
        machine: &mut Machine,
        call: &mut Call,
        descriptor: Rc<Descriptor>,
        socket_index: usize,
        bytes: &[u8],
        total: usize,
    ) -> Answer {
        let sent = match buffer::send(&descriptor, bytes) {
            Ok(sent) => sent,
            // Like Linux, report an error only if nothing has been sent yet.
            Err(_) if call.progress > 0 => return Reply::count(call.progress),
            Err(Errno::PIPE) => {
                return self.send_to_closed_peer(machine, call, &descriptor, socket_index, total);
            }
            Err(error) => return Err(error),
        };
        call.progress += sent;

        // The estimate of free buffer space assumes that each send goes out at once. After a
        // partial or retried send, stop trusting it.
        let takes_several_writes = call.progress < total || call.has_waited;
        if takes_several_writes {
            self.sockets[socket_index].burst.may_be_full = true;
        }
        // Record a full buffer, because a real TCP socket might have behaved differently.
        let is_buffer_full = sent < bytes.len();
        if is_buffer_full {
            machine.journal.note_difference(Difference::FullSocket);
        }

        finish_send_or_wait(machine, call, descriptor, total)
    }

    /// Counts a send against the socket's buffer, whether or not it fits. Returns whether it will
    /// surely succeed in full, so that the kernel can carry it out, which is faster.
    fn try_reserve_buffer(
        &mut self,
        machine: &mut Machine,
        descriptor: &Descriptor,
        index: usize,
        peer: usize,
        length: usize,
    ) -> Result<bool> {
        let is_shut = self.sockets[index].shut_write || self.sockets[peer].shut_read;
        let receiver = if is_shut {
            None
        } else {
            self.sockets[peer].file.upgrade()
        };
        let burst = &mut self.sockets[index].burst;
        if burst.is_over() && burst.renew(descriptor, receiver.as_deref())? {
            machine.journal.note_difference(Difference::FullSocket);
        }
        Ok(burst.add(length) && receiver.is_some())
    }

    /// Handles a send that the Unix socket refused with `EPIPE`. TCP would not know yet that the
    /// peer has closed, so the first such send succeeds and its bytes are dropped.
    fn send_to_closed_peer(
        &mut self,
        machine: &mut Machine,
        call: &Call,
        descriptor: &Descriptor,
        index: usize,
        length: usize,
    ) -> Answer {
        let events = self.check_sendable(call, descriptor, index)?;
        if length == 0 {
            return Reply::DONE;
        }
        if events.contains(PollFlags::HUP) {
            self.provoke_reset(index, descriptor)?;
        } else {
            machine.journal.note_difference(Difference::ShutForReading);
        }
        Reply::count(length.min(BUFFER_BYTES))
    }

    /// Fails as a send does on a socket that is reset or shut. Returns the kernel's events.
    fn check_sendable(
        &mut self,
        call: &Call,
        descriptor: &Descriptor,
        index: usize,
    ) -> Result<PollFlags> {
        let events = self.poll_socket(index, descriptor)?;
        if let Some(error @ (Errno::CONNRESET | Errno::CONNREFUSED)) =
            self.take_error(index, descriptor)
        {
            return Err(error);
        }
        let socket = &self.sockets[index];
        if socket.is_reset || socket.shut_write {
            broken_pipe(call)
        } else {
            Ok(events)
        }
    }

    /// Updates and checks a socket's state before the kernel executes `sendfile` or `sendmmsg`.
    pub(crate) fn prepare_send(
        &mut self,
        machine: &mut Machine,
        call: &Call,
        descriptor: &Descriptor,
    ) -> Result<()> {
        let Some(index) = self.tcp_index(descriptor) else {
            return Ok(());
        };
        self.sockets[index].burst.may_be_full = true;
        if let Some(peer) = self.sockets[index].peer {
            self.suspend_relay_shortcut(peer);
        }
        if self
            .check_sendable(call, descriptor, index)?
            .contains(PollFlags::HUP)
        {
            machine.journal.note_difference(Difference::EarlyBrokenPipe);
        }
        Ok(())
    }
}

/// Has a blocking call wait until the socket is writable, and fails any other with `EAGAIN`.
fn wait_until_writable_or_fail(
    machine: &mut Machine,
    call: &mut Call,
    descriptor: Rc<Descriptor>,
) -> Answer {
    if may_block(call, &descriptor)? {
        return wait_for(machine, call, descriptor, PollFlags::OUT);
    }
    Err(Errno::AGAIN)
}

/// Answers a send that has written `call.progress` of its `total` bytes. If some remain, a blocking
/// call waits for room, and any other returns a short count or `EAGAIN`.
fn finish_send_or_wait(
    machine: &mut Machine,
    call: &mut Call,
    descriptor: Rc<Descriptor>,
    total: usize,
) -> Answer {
    if call.progress == total {
        return Reply::count(total);
    }
    if may_block(call, &descriptor)? {
        return wait_for(machine, call, descriptor, PollFlags::OUT);
    }
    if call.progress == 0 {
        return Err(Errno::AGAIN);
    }
    Reply::count(call.progress)
}

fn broken_pipe<T>(call: &Call) -> Result<T> {
    if flags(call) & libc::MSG_NOSIGNAL == 0 {
        call.thread.interrupt(libc::SIGPIPE)?;
    }
    Err(Errno::PIPE)
}

/// Where the call returns the length of the sender's address, if it asks for that address.
fn sender_length(call: &Call) -> Result<Option<u64>> {
    let (address, length) = match call.number {
        SYS_recvfrom => (call.args[4], call.args[5]),
        SYS_recvmsg => (
            call.thread.read_words::<1>(call.args[1])?[0],
            call.args[1] + 8,
        ),
        _ => (0, 0),
    };
    Ok((address != 0).then_some(length))
}

/// Reads from a Unix socket, and like TCP reports no address of the sender.
fn read_without_sender_address(
    machine: &mut Machine,
    call: &mut Call,
    from: Rc<Descriptor>,
) -> Answer {
    let reply = streams::read(machine, call, from)?;
    let (Reply::Kernel, Some(length_at)) = (&reply, sender_length(call)?) else {
        return Ok(reply);
    };

    // Set the length of the sender's address to 0, as TCP does. The kernel would return the
    // Unix socket's name.
    let received = machine.execute(call)?;
    call.thread.write(length_at, &[0; 4])?;
    Ok(Reply::Value(received))
}

/// Whether a sending call names an address, or may carry one or control messages in a header.
fn may_have_address_or_control(call: &Call) -> bool {
    let [.., address_at, _] = call.args;
    call.number == SYS_sendmsg || (call.number == SYS_sendto && address_at != 0)
}
