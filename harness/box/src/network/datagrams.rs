//! UDP, carried by Unix datagram sockets.
//!
//! The supervisor takes each datagram out of the sender's call, leads it over its link, and writes
//! it to the receiver through a *feed*: a socket of its own that is connected to the receiver's. It
//! remembers the senders in the same order, and tells each in the call that reads the datagram.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::OwnedFd;
use std::rc::Rc;

use libc::{SYS_recvfrom, SYS_recvmmsg, SYS_recvmsg, SYS_sendmmsg, SYS_sendmsg, SYS_sendto};
use rustix::event::PollFlags;
use rustix::io::{Errno, Result};
use rustix::net::{self, AddressFamily, SendFlags, SocketAddrUnix, SocketType, sockopt};
use testimony_engine::plan::virtual_lab::Difference;

use super::address::{self, AddressBuffer};
use super::buffer::BUFFER_BYTES;
use super::links::{Departure, nanos};
use super::socket::{is_closed, name};
use super::{Network, is_link};
use crate::clocks::{NEVER, SECOND};
use crate::kernel::register;
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Reply};
use crate::machine::descriptor::Descriptor;
use crate::terms::requests::Host;
use crate::waiting::streams::{self, Outgoing, flags, may_block, wait_for};

/// The most that fits into an IPv4 packet.
const PAYLOAD_BYTES_MAX: usize = 65_507;
/// The offset of `msg_len` in a `struct mmsghdr`.
const LENGTH_AT: u64 = 56;
/// A throttled link drops a datagram that it could not carry within this time after its delay.
const QUEUE_TIME_MAX: u64 = SECOND;

/// The state of a UDP socket, besides its address.
pub(super) struct Mailbox {
    feed: OwnedFd,
    /// The sender of each unread datagram, oldest first.
    senders: VecDeque<SocketAddr>,
    /// The only address that the socket talks to, if it is connected.
    pub(super) connected_to: Option<SocketAddr>,
    /// The address that the socket was bound to before `connect` chose a source address.
    unconnected: Option<SocketAddr>,
}

/// A datagram in flight between two hosts.
pub(super) struct Datagram {
    departure: Departure,
    lateness: u64,
    packet: Packet,
}

#[derive(Clone)]
struct Packet {
    /// The index of the sending socket.
    sender: usize,
    from: SocketAddr,
    to: SocketAddr,
    bytes: Vec<u8>,
}

/// The source and the destination of a datagram.
struct Addressing {
    from: SocketAddr,
    to: SocketAddr,
    /// The host of the destination.
    host: Host,
}

impl Mailbox {
    /// Creates the supervisor's socket that delivers datagrams to a program's socket, and connects
    /// the two to each other. Its buffer then limits the unread datagrams, and no setting of the
    /// machine does.
    fn connect(file: &Descriptor, index: usize) -> Result<Self> {
        let feed = net::socket(AddressFamily::UNIX, SocketType::DGRAM, None)?;
        let feed_name = SocketAddrUnix::new_abstract_name(format!("feed {index}").as_bytes())?;
        net::bind(&feed, &feed_name)?;
        sockopt::set_socket_send_buffer_size(&feed, BUFFER_BYTES)?;
        net::connect(&feed, &name(index)?)?;
        net::connect(file, &feed_name)?;
        Ok(Mailbox {
            feed,
            senders: VecDeque::new(),
            connected_to: None,
            unconnected: None,
        })
    }

    /// Makes the program's socket poll with an error. A Unix socket gets one when its peer
    /// disconnects with a datagram unread; see `unix_dgram_disconnected` in net/unix/af_unix.c.
    fn raise_error(&self, file: &Descriptor, index: usize) -> Result<()> {
        net::send(file, &[], SendFlags::DONTWAIT | SendFlags::NOSIGNAL)?;
        net::connect_unspec(&self.feed)?;
        net::connect(&self.feed, &name(index)?)
    }

    /// Puts a datagram into the socket, or drops it if the socket is full.
    fn put(&mut self, from: SocketAddr, bytes: &[u8]) {
        if net::send(&self.feed, bytes, SendFlags::DONTWAIT | SendFlags::NOSIGNAL).is_ok() {
            self.senders.push_back(from);
        }
    }
}

impl Network {
    /// The index of the UDP socket that a descriptor stands for, if it does.
    pub(crate) fn udp_index(&self, descriptor: &Descriptor) -> Option<usize> {
        self.socket_index(descriptor)
            .filter(|index| self.sockets[*index].is_udp)
    }

    /// Sets up the delivery to a new UDP socket. First drops that of closed sockets, since each
    /// holds a descriptor.
    pub(super) fn open_mailbox(&mut self, file: &Descriptor, index: usize) -> Result<()> {
        let is_open = |index: usize| is_closed(index, &self.sockets[index]) != Ok(true);
        self.mailboxes.retain(|index, _| is_open(*index));
        self.sockets[index].bind_unix_name(file, index)?;
        self.mailboxes.insert(index, Mailbox::connect(file, index)?);
        Ok(())
    }

    pub(super) fn connect_datagrams(
        &mut self,
        machine: &mut Machine,
        call: &Call,
        descriptor: &Descriptor,
        index: usize,
    ) -> Answer {
        let [family] = call.thread.read(call.args[1], 1)?[..] else {
            return Err(Errno::INVAL);
        };
        if i32::from(family) == libc::AF_UNSPEC {
            return self.disconnect(index).and(Reply::DONE);
        }
        // Linux chooses a port before it looks at the destination.
        self.choose_port(descriptor, index)?;
        let asked = address::read(call, call.args[1], call.int(2))?;
        let Addressing { from, to, .. } = self.resolve_addresses(machine, index, asked)?;
        let bound = self.sockets[index].local.replace(from);
        let mailbox = self.mailbox(index)?;
        mailbox.unconnected = mailbox.unconnected.or(bound);
        mailbox.connected_to = Some(to);
        Reply::DONE
    }

    /// Dissolves a socket's connection. Linux also takes back the address and the port that it has
    /// chosen for the socket; see `__udp_disconnect` in net/ipv4/udp.c. glibc's `getaddrinfo`
    /// connects one socket to both families in turn, and aborts if the source keeps its family.
    fn disconnect(&mut self, index: usize) -> Result<()> {
        self.mailbox(index)?.connected_to = None;
        if let Some(bound) = self.mailbox(index)?.unconnected.take() {
            self.sockets[index].local = Some(bound);
        }
        if std::mem::take(&mut self.sockets[index].has_chosen_port) {
            self.unbind(index);
        }
        Ok(())
    }

    /// Binds a socket that has no port to a free one.
    fn choose_port(&mut self, descriptor: &Descriptor, index: usize) -> Result<()> {
        let socket = &mut self.sockets[index];
        if socket.local.is_some() {
            return Ok(());
        }
        socket.has_chosen_port = true;
        let wildcard = address::unspecified(socket.is_v6);
        self.bind_to(descriptor, index, wildcard)
    }

    /// Emulates a system call of the `write` or `send` family on a UDP socket. `sendmmsg` sends
    /// only its first message, which its specification allows.
    pub(crate) fn send_datagram(
        &mut self,
        machine: &mut Machine,
        call: &Call,
        descriptor: &Descriptor,
        socket_index: usize,
    ) -> Answer {
        // Choose a source port first, because Linux does so even if the destination is invalid.
        self.choose_port(descriptor, socket_index)?;
        if is_empty_sendmmsg(call) {
            return Reply::DONE;
        }

        // Read and validate the arguments.
        let destination = self.explicit_or_connected_destination(call, socket_index)?;
        let payload: Outgoing = streams::outgoing(machine, call)?;
        let length = payload.total;
        if length > PAYLOAD_BYTES_MAX {
            return Err(Errno::MSGSIZE);
        }
        let addresses = self.resolve_addresses(machine, socket_index, destination)?;

        // If an earlier datagram was refused, report that instead of sending, as Linux does.
        if let Some(error) = self.take_error(socket_index, descriptor) {
            return Err(error);
        }

        let packet = Packet {
            sender: socket_index,
            from: addresses.from,
            to: addresses.to,
            bytes: payload.bytes,
        };
        let now = machine.moment;
        self.transmit(&packet, addresses.host, now)?;
        reply_with_length(call, (length as u64).cast_signed())
    }

    /// Returns the address that a sending call names, or else that of the socket's connected peer.
    fn explicit_or_connected_destination(
        &mut self,
        call: &Call,
        index: usize,
    ) -> Result<SocketAddr> {
        match explicit_destination(call)? {
            Some(destination) => Ok(destination),
            None => self.mailbox(index)?.connected_to.ok_or(Errno::DESTADDRREQ),
        }
    }

    /// Emulates a system call of the `read` or `recv` family on the UDP socket with this index. The
    /// kernel supplies the payload, and the socket's mailbox the address of the sender.
    pub(crate) fn receive_datagram(
        &mut self,
        machine: &mut Machine,
        call: &mut Call,
        descriptor: Rc<Descriptor>,
        index: usize,
    ) -> Answer {
        if let Some(error) = self.take_error(index, &descriptor) {
            return Err(error);
        }

        // The mailbox has an entry for each unread datagram.
        let Some(sender) = self.mailbox(index)?.senders.front().copied() else {
            return self.wait_for_datagram(machine, call, descriptor, index);
        };

        // The kernel would name a Unix socket as the sender. Note where the program wants that
        // address, to overwrite it after the read.
        let address_buffer = sender_address_buffer(call)?;
        let length = self.receive_payload(machine, call, index)?;
        address::write(call, address_buffer, sender, self.sockets[index].is_v6)?;
        reply_with_length(call, length)
    }

    /// Blocks a read on an empty UDP socket, unless it must not block or the socket is shut down.
    fn wait_for_datagram(
        &self,
        machine: &mut Machine,
        call: &mut Call,
        descriptor: Rc<Descriptor>,
        index: usize,
    ) -> Answer {
        if !may_block(call, &descriptor)? {
            return Err(Errno::AGAIN);
        }
        if self.sockets[index].shut_read {
            return Reply::DONE;
        }
        wait_for(machine, call, descriptor, PollFlags::IN)
    }

    /// Has the kernel read one datagram, and keeps the mailbox in step. Returns the length.
    fn receive_payload(
        &mut self,
        machine: &mut Machine,
        call: &mut Call,
        index: usize,
    ) -> Result<i64> {
        let received = receive_one_message(machine, call);
        // The kernel also consumes the datagram if the read fails with `EFAULT`.
        let is_peek = flags(call) & libc::MSG_PEEK != 0;
        if !is_peek && matches!(received, Ok(_) | Err(Errno::FAULT)) {
            self.mailbox(index)?.senders.pop_front();
        }
        received
    }

    /// Finds the source and destination of a datagram to `asked`.
    fn resolve_addresses(
        &mut self,
        machine: &mut Machine,
        index: usize,
        asked: SocketAddr,
    ) -> Result<Addressing> {
        if asked.ip().is_multicast() || asked.ip() == Ipv4Addr::BROADCAST {
            machine.journal.note_difference(Difference::Multicast);
        }
        let connected_to = self.mailbox(index)?.connected_to;
        if connected_to.is_some_and(|connected_to| connected_to.is_ipv4() != asked.is_ipv4()) {
            machine.journal.note_difference(Difference::OtherFamily);
        }
        let host = self.sockets[index].host;
        let to = self.destination(index, asked)?;
        let from = address::source(host, self.sockets[index].local, to, || 0);
        Ok(Addressing {
            from,
            to,
            host: self.hosts.of(host, to, true),
        })
    }

    /// Puts a packet on its link, which may lose, double or delay it. Without a link it arrives at
    /// once.
    fn transmit(&mut self, packet: &Packet, to: Host, now: u64) -> Result<()> {
        let route = (self.sockets[packet.sender].host, to);
        if !is_link(route) {
            return self.deliver_packet(packet, to);
        }
        self.links.count_traffic(route);
        let departure = self.links.depart(route, &packet.bytes, now);
        let flaws = self.links.conditions(route).flaws;
        // `depart` has used the random numbers of `now`, so take those of the next nanosecond.
        let mut share = self.links.chance_at(route, now + 1);
        let mut happens = |percent: u32| share() * 100.0 < f64::from(percent);
        let is_lost = happens(flaws.lost);
        let is_doubled = happens(flaws.doubled);
        let copies = if is_lost {
            0
        } else {
            1 + u32::from(is_doubled)
        };
        for _ in 0..copies {
            let lateness = nanos(flaws.lateness) * u64::from(happens(flaws.late));
            self.datagrams.push(Datagram {
                departure,
                lateness,
                packet: packet.clone(),
            });
        }
        Ok(())
    }

    /// Delivers the datagrams in flight that are due, and returns when the next one will be.
    pub(super) fn carry_datagrams(&mut self, now: u64) -> Result<u64> {
        let mut next_due = NEVER;
        let mut blocked_routes = Vec::new();
        for datagram in std::mem::take(&mut self.datagrams) {
            let route = datagram.departure.route;
            let due = self.links.due_after(&datagram.departure, datagram.lateness);
            if due > self.delivery_deadline(&datagram) {
                // Drop the datagram, because its link is cut or too slow.
                self.links.count_hold(route);
                continue;
            }

            if blocked_routes.contains(&route) {
                self.datagrams.push(datagram);
            } else if due <= now {
                self.deliver_datagram(&datagram, now)?;
            } else {
                // A waiting datagram holds up the later ones on its link, unless a fault has chosen
                // it to be reordered.
                if datagram.lateness == 0 {
                    blocked_routes.push(route);
                }
                next_due = next_due.min(due);
                self.datagrams.push(datagram);
            }
        }
        Ok(next_due)
    }

    /// Returns the latest time at which a datagram may arrive.
    fn delivery_deadline(&self, datagram: &Datagram) -> u64 {
        let conditions = self.links.conditions(datagram.departure.route);
        let longest_delay = nanos(conditions.delay + conditions.jitter) + datagram.lateness;
        datagram.departure.at + longest_delay + QUEUE_TIME_MAX
    }

    /// Records that a datagram has crossed its link, and hands it to the receiving host.
    fn deliver_datagram(&mut self, datagram: &Datagram, now: u64) -> Result<()> {
        let length = datagram.packet.bytes.len();
        self.links.record_crossing(&datagram.departure, length, now);
        let (_, receiver) = datagram.departure.route;
        self.deliver_packet(&datagram.packet, receiver)
    }

    /// Delivers a packet to the socket on `host` that matches its addresses most specifically.
    fn deliver_packet(&mut self, packet: &Packet, host: Host) -> Result<()> {
        let port = self.hosts.port(host, packet.to.port(), true);
        self.forget_closed(port)?;

        // A connected socket goes before an unconnected one, and then one with an address before
        // one with a wildcard.
        let bound = self.bound.get(&port).into_iter().flatten().copied();
        let receiver = bound
            .filter(|index| {
                self.sockets[*index].covers(packet.to.ip())
                    && self
                        .connected_to(*index)
                        .is_none_or(|connected_to| connected_to == packet.from)
            })
            .min_by_key(|index| {
                let local = self.sockets[*index].local;
                let is_wildcard = local.map(|local| local.ip().is_unspecified());
                (self.connected_to(*index).is_none(), is_wildcard)
            });

        if let Some(index) = receiver {
            self.mailbox(index)?.put(packet.from, &packet.bytes);
        } else if self.connected_to(packet.sender) == Some(packet.to) {
            // Only a connected socket hears that the port is closed; see udp(7).
            self.refuse(packet.sender)?;
        }
        Ok(())
    }

    /// The address to which the UDP socket with this index is connected.
    fn connected_to(&self, index: usize) -> Option<SocketAddr> {
        self.mailboxes.get(&index)?.connected_to
    }

    /// Gives a socket the error `ECONNREFUSED`, which its next call returns.
    fn refuse(&mut self, index: usize) -> Result<()> {
        self.sockets[index].error = Some(Errno::CONNREFUSED);
        if let Some(file) = self.sockets[index].file.upgrade() {
            // This fails only for a socket that is shut down, which no program waits for.
            let _ = self.mailbox(index)?.raise_error(&file, index);
        }
        Ok(())
    }

    fn mailbox(&mut self, index: usize) -> Result<&mut Mailbox> {
        self.mailboxes.get_mut(&index).ok_or(Errno::BADF)
    }
}

/// Whether the call is a `sendmmsg` without any message.
fn is_empty_sendmmsg(call: &Call) -> bool {
    call.number == SYS_sendmmsg && call.int(2) == 0
}

/// Answers a call that has moved one datagram of length `bytes`. `sendmmsg` and `recvmmsg` return
/// 1, and get the length in `msg_len`.
fn reply_with_length(call: &Call, bytes: i64) -> Answer {
    if !matches!(call.number, SYS_recvmmsg | SYS_sendmmsg) {
        return Ok(Reply::Value(bytes));
    }
    let length = &bytes.to_le_bytes()[..4];
    call.thread.write(call.args[1] + LENGTH_AT, length)?;
    Reply::count(1)
}

/// Reads the address that a sending call names, if it names one.
fn explicit_destination(call: &Call) -> Result<Option<SocketAddr>> {
    let [address_at, length] = match call.number {
        SYS_sendto => [call.args[4], call.args[5]],
        SYS_sendmsg | SYS_sendmmsg => call.thread.read_words(call.args[1])?,
        _ => return Ok(None),
    };
    if address_at == 0 {
        return Ok(None);
    }
    address::read(call, address_at, crate::kernel::int(length)).map(Some)
}

/// Finds the buffer in which a receiving call wants the sender's address, if it has one.
fn sender_address_buffer(call: &Call) -> Result<Option<AddressBuffer>> {
    match call.number {
        SYS_recvfrom => AddressBuffer::read(call, call.args[4], call.args[5]),
        SYS_recvmsg | SYS_recvmmsg => {
            let header_at = call.args[1];
            let [address_at] = call.thread.read_words(header_at)?;
            let length_at = header_at + std::mem::offset_of!(libc::msghdr, msg_namelen) as u64;
            AddressBuffer::read(call, address_at, length_at)
        }
        _ => Ok(None),
    }
}

/// Has the kernel execute a receiving call, and returns the message's length. `recvmmsg` takes only
/// one message, which its specification allows.
fn receive_one_message(machine: &mut Machine, call: &mut Call) -> Result<i64> {
    let [number, header, ..] = call.args;
    match call.number {
        SYS_recvmmsg => {
            let flags = register(flags(call) & !libc::MSG_WAITFORONE);
            machine.execute_as(call, SYS_recvmsg, &[number, header, flags])
        }
        _ => machine.execute(call),
    }
}
