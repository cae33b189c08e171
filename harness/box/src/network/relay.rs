//! Carries the connections between two hosts over their links.
//!
//! A relayed connection has two halves: each program's socket is connected to an *end* that the
//! supervisor holds. The bytes that an end reads wait in a queue until its link lets them cross,
//! and the other end then writes them. A shutdown, a close and a reset travel the same way. Most
//! sends skip the first socket and go straight into the queue.
//!
//! A connection that is open when a cut comes stays open, and delivers after the heal. One that is
//! attempted during a cut has only the client's end, until `opening` completes it at the heal.

mod opening;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::rc::Rc;

use rustix::event::{PollFlags, Timespec, epoll};
use rustix::io::{Errno, Result};
use rustix::net::{self, AddressFamily, RecvFlags, Shutdown, SocketAddrUnix, SocketType};

use super::links::{Departure, Links};
use super::{Network, buffer};
use crate::clocks::{MILLISECOND, NEVER};
use crate::kernel::size;
use crate::machine::descriptor::Descriptor;
use crate::terms::requests::Route;

/// The most bytes of one connection that a link queues. The sender then has to wait, as for a full
/// socket.
const QUEUE_BYTES: usize = 256 * 1024;
const READ_BYTES: usize = 16 * 1024;
const EVENTS_MAX: usize = 256;
/// How soon a receiver that took no more is offered its bytes again.
const RETRY_DELAY: u64 = MILLISECOND;

pub(super) struct Relay {
    /// Programs connect to this in place of a listener on another host.
    entrance: OwnedFd,
    /// Tells which of the relay's sockets have something new to read.
    epoll: OwnedFd,
    /// The supervisor's ends of the relayed connections, by socket index.
    sockets: BTreeMap<usize, End>,
    /// The indexes of the relay's sockets that have queued data, or unread bytes that did not fit
    /// into the queue.
    busy: BTreeSet<usize>,
    buffer: Vec<u8>,
}

/// The supervisor's socket that faces one program of a relayed connection.
struct End {
    file: Rc<Descriptor>,
    /// The link over which this end forwards the bytes that it reads.
    route: Route,
    /// Whether this end's program opened the connection.
    is_client: bool,
    /// The index of the opposite end. `None` if the connection was attempted during a cut.
    other: Option<usize>,
    queue: VecDeque<(Departure, Segment)>,
    queued_bytes: usize,
    /// Whether bytes may be waiting in this end's socket.
    has_unread: bool,
    /// Whether this end has read the end of the stream.
    is_shut: bool,
}

enum Segment {
    Bytes(Vec<u8>),
    Shutdown,
    Close,
    Reset,
}

impl Relay {
    pub(super) fn new() -> Result<Self> {
        let entrance = stream_socket()?;
        net::bind(&entrance, &entrance_name()?)?;
        net::listen(&entrance, 1)?;
        Ok(Relay {
            entrance,
            epoll: epoll::create(epoll::CreateFlags::CLOEXEC)?,
            sockets: BTreeMap::new(),
            busy: BTreeSet::new(),
            buffer: vec![0; READ_BYTES],
        })
    }

    fn add(&mut self, index: usize, end: End) -> Result<()> {
        if end.other.is_some() {
            let events = epoll::EventFlags::IN | epoll::EventFlags::RDHUP | epoll::EventFlags::ET;
            let data = epoll::EventData::new_u64(index as u64);
            epoll::add(&self.epoll, &end.file, data, events)?;
        }
        self.sockets.insert(index, end);
        Ok(())
    }

    /// The ends that have something new, each with whether its program has stopped sending.
    fn readable_ends(&self) -> Result<BTreeMap<usize, bool>> {
        let mut readable_ends = BTreeMap::new();
        let mut room = [MaybeUninit::uninit(); EVENTS_MAX];
        while !self.sockets.is_empty() {
            let (events, rest) = epoll::wait(&self.epoll, &mut room, Some(&Timespec::default()))?;
            for epoll::Event { flags, data } in events.iter().copied() {
                readable_ends.insert(size(data.u64()), flags != epoll::EventFlags::IN);
            }
            if !rest.is_empty() {
                break;
            }
        }
        Ok(readable_ends)
    }
}

impl End {
    fn new(file: Rc<Descriptor>, route: Route, is_client: bool, other: Option<usize>) -> Self {
        End {
            file,
            route,
            is_client,
            other,
            queue: VecDeque::new(),
            queued_bytes: 0,
            has_unread: false,
            is_shut: false,
        }
    }

    /// Moves bytes from the first queued segment into `socket`, as many as the link's throttle and
    /// the socket's buffer allow. Returns their number.
    fn send_throttled(&mut self, socket: &Descriptor, links: &mut Links, now: u64) -> usize {
        let Some((departure, Segment::Bytes(bytes))) = self.queue.front_mut() else {
            return 0;
        };
        let allowed = bytes.len().min(links.max_bytes_at_once(self.route));
        // Bytes for a closed receiver are dropped. Its close will reach the sender.
        let written = buffer::send(socket, &bytes[..allowed]).unwrap_or(allowed);
        if written == 0 {
            return 0;
        }

        links.record_crossing(departure, written, now);
        self.queued_bytes -= written;
        bytes.drain(..written);
        if bytes.is_empty() {
            self.queue.pop_front();
        }
        written
    }
}

impl Network {
    /// Resets the connections that were opened over these links, and returns how many there were.
    pub(crate) fn reset(&mut self, routes: &[Route]) -> usize {
        let ends = self.relay.sockets.iter();
        let opened = ends.filter(|(index, end)| {
            end.is_client && routes.contains(&end.route) && self.awaiting_client(**index).is_none()
        });
        let opened = Vec::from_iter(opened.map(|(index, _)| *index));
        opened.iter().for_each(|index| self.hang_up(*index, true));
        opened.len()
    }

    /// Puts a send straight into the relay's queue, if `index` is a socket of the relay with room
    /// and nothing unread. Otherwise returns false, and the bytes have to go through the socket.
    ///
    /// Bypassing the socket avoids wake-ups: unlike TCP, a Unix socket wakes its sender's
    /// edge-triggered epoll whenever its peer reads.
    pub(super) fn try_queue_in_relay(&mut self, index: usize, bytes: &[u8], now: u64) -> bool {
        let has_room = |end: &End| end.queued_bytes + bytes.len() <= QUEUE_BYTES;
        let takes = |end: &End| end.other.is_some() && !end.has_unread && has_room(end);
        let is_queued = !bytes.is_empty() && self.relay.sockets.get(&index).is_some_and(takes);
        if is_queued {
            self.queue(index, bytes.to_vec(), now);
        }
        is_queued
    }

    /// If `index` is an end of the relay, notes that bytes are about to arrive in its socket.
    pub(super) fn suspend_relay_shortcut(&mut self, index: usize) {
        if let Some(end) = self.relay.sockets.get_mut(&index) {
            end.has_unread = true;
        }
    }

    fn queue(&mut self, index: usize, bytes: Vec<u8>, now: u64) {
        if let Some(end) = self.relay.sockets.get_mut(&index) {
            let departure = self.links.depart(end.route, &bytes, now);
            end.queued_bytes += bytes.len();
            end.queue.push_back((departure, Segment::Bytes(bytes)));
            self.relay.busy.insert(index);
        }
    }

    /// Takes in what programs have sent, and delivers what is due. Returns when more will be due.
    pub(super) fn carry_connections(&mut self, now: u64) -> Result<u64> {
        for (index, has_stopped) in self.relay.readable_ends()? {
            self.read_into_queue(index, has_stopped, now)?;
        }
        // Serve the connection with the oldest queued bytes first, so that connections share a
        // throttled link.
        let first = |index: &usize| {
            let (departure, _) = self.relay.sockets.get(index)?.queue.front()?;
            Some((departure.at, *index))
        };
        let busy = BTreeSet::from_iter(self.relay.busy.iter().filter_map(first));
        let mut next = NEVER;
        for (_, index) in busy {
            next = next.min(self.deliver(index, now));
            let Some(end) = self.relay.sockets.get(&index) else {
                continue;
            };
            if end.has_unread && end.queued_bytes < QUEUE_BYTES {
                self.read_into_queue(index, true, now)?;
                next = now;
            } else if end.queue.is_empty() {
                self.relay.busy.remove(&index);
            }
        }
        Ok(next)
    }

    /// Reads into an end's queue. A short read has emptied the socket, unless its stream `may_end`.
    fn read_into_queue(&mut self, index: usize, may_end: bool, now: u64) -> Result<()> {
        while let Some(end) = self.relay.sockets.get_mut(&index) {
            end.has_unread = end.queued_bytes >= QUEUE_BYTES;
            if end.has_unread {
                break;
            }
            let buffer = &mut self.relay.buffer[..];
            let length = match net::recv(&end.file, &mut *buffer, RecvFlags::DONTWAIT) {
                Err(Errno::AGAIN) => break,
                Ok((length @ 1.., _)) => length,
                read => return self.queue_end_of_stream(index, read.is_err(), now),
            };
            let bytes = buffer[..length].to_vec();
            self.queue(index, bytes, now);
            if length < READ_BYTES && !may_end {
                break;
            }
        }
        Ok(())
    }

    /// Queues the reset, close or shutdown that has ended a program's stream.
    fn queue_end_of_stream(&mut self, index: usize, has_failed: bool, now: u64) -> Result<()> {
        let file = Rc::clone(&self.relay.sockets.get(&index).ok_or(Errno::BADF)?.file);
        let events = self.poll_socket(index, &file)?;
        let end = self.relay.sockets.get_mut(&index).ok_or(Errno::BADF)?;
        let was_shut = std::mem::replace(&mut end.is_shut, true);
        let segment = if has_failed || self.sockets[index].is_reset {
            Segment::Reset
        } else if events.contains(PollFlags::HUP) {
            Segment::Close
        } else if was_shut {
            return Ok(());
        } else {
            Segment::Shutdown
        };
        let departure = self.links.depart(end.route, &[], now);
        end.queue.push_back((departure, segment));
        self.relay.busy.insert(index);
        Ok(())
    }

    /// Forwards the data that a proxied TCP connection has queued from the socket `inbound`, as far
    /// as the simulated network delay allows. Returns when to try again, or `NEVER` if all is sent.
    ///
    /// The proxy has two sockets for the connection: `sender -> [inbound, outbound] -> receiver`.
    fn deliver(&mut self, inbound: usize, now: u64) -> u64 {
        let Some((outbound, outbound_socket)) = self.opposite_relay_socket(inbound) else {
            return NEVER;
        };

        while let Some(inbound_end) = self.relay.sockets.get_mut(&inbound)
            && let Some((departure, segment)) = inbound_end.queue.front()
        {
            // TCP delivers in order, so stop at the first segment that is still on its way.
            let arrival_time = self.links.arrival_time(departure);
            if arrival_time > now {
                if matches!(segment, Segment::Bytes(_)) {
                    self.links.count_hold(departure.route);
                }
                return arrival_time;
            }

            match segment {
                Segment::Bytes(_) => {
                    // This removes the segment from the queue once all its bytes have crossed.
                    let written =
                        inbound_end.send_throttled(&outbound_socket, &mut self.links, now);
                    if written == 0 {
                        return self.await_room(inbound, now);
                    }
                }
                Segment::Shutdown => {
                    self.sockets[outbound].shut_write = true;
                    let _ = net::shutdown(&outbound_socket, Shutdown::Write);
                    inbound_end.queue.pop_front();
                }
                Segment::Close | Segment::Reset => {
                    // The queue goes away with the connection.
                    let is_reset = matches!(segment, Segment::Reset);
                    self.hang_up(inbound, is_reset);
                    return NEVER;
                }
            }
        }
        NEVER
    }

    /// Gives a receiver whose buffer is full time to read, and returns when to try again. A reset
    /// of the sender does not wait for that: it discards the bytes that did not fit.
    fn await_room(&mut self, inbound: usize, now: u64) -> u64 {
        let file = self
            .relay
            .sockets
            .get(&inbound)
            .map(|end| Rc::clone(&end.file));
        let is_polled = file.is_some_and(|file| self.poll_socket(inbound, &file).is_ok());
        if is_polled && self.sockets[inbound].is_reset {
            self.hang_up(inbound, true);
            return NEVER;
        }
        now + RETRY_DELAY
    }

    /// The index and the descriptor of the relay's other socket in the connection of `index`.
    fn opposite_relay_socket(&self, index: usize) -> Option<(usize, Rc<Descriptor>)> {
        let opposite = self.relay.sockets.get(&index)?.other?;
        let socket = &self.relay.sockets.get(&opposite)?.file;
        Some((opposite, Rc::clone(socket)))
    }

    /// Closes both ends of a connection.
    fn hang_up(&mut self, index: usize, is_reset: bool) {
        let other = self.relay.sockets.get(&index).and_then(|end| end.other);
        for index in [index].into_iter().chain(other) {
            if is_reset {
                self.sockets[index].options.abort();
            }
            self.relay.busy.remove(&index);
            self.relay.sockets.remove(&index);
        }
    }
}

fn stream_socket() -> Result<OwnedFd> {
    let flags = net::SocketFlags::NONBLOCK | net::SocketFlags::CLOEXEC;
    net::socket_with(AddressFamily::UNIX, SocketType::STREAM, flags, None)
}

fn entrance_name() -> Result<SocketAddrUnix> {
    SocketAddrUnix::new_abstract_name(b"relay")
}
