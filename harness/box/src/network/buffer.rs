//! Limits how many unread bytes a connection holds.
//!
//! A Unix socket charges each send some 700 bytes beside its payload, whereas TCP joins small
//! sends. A client that pipelines a thousand short requests would block. So the supervisor takes
//! the sends that pile up out of the receiver's queue, and sends them again as one.

use rustix::event::PollFlags;
use rustix::io::{Errno, Result, ioctl_fionread};
use rustix::net::{self, RecvFlags, SendFlags, sockopt};

use crate::kernel::size;
use crate::machine::descriptor::Descriptor;

/// The send buffer of every socket; the kernel doubles it. It is Linux's usual maximum, so that
/// runs do not depend on the machine's setting.
pub(super) const BUFFER_BYTES: usize = 212_992;
/// A Unix socket stops polling as writable at a quarter of its limit. From this many unread bytes
/// on, it may get there before the end of the next burst.
const NEARLY_FULL: usize = BUFFER_BYTES / 3;
const BURST_SENDS: usize = 32;
/// The kernel charges a send less than twice its bytes plus this overhead.
const SEND_OVERHEAD: usize = 1024;

/// Counts a socket's recent sends, to tell whether the next one surely fits into its buffer.
#[derive(Default)]
pub(super) struct Burst {
    sends: usize,
    bytes: usize,
    /// Whether the socket's buffer may hold much more than the counted sends.
    pub(super) may_be_full: bool,
}

impl Burst {
    /// Counts a send. Returns whether it surely fits.
    pub(super) fn add(&mut self, bytes: usize) -> bool {
        self.sends += 1;
        self.bytes = self.bytes.saturating_add(bytes);
        let room = BUFFER_BYTES.saturating_sub(self.sends * SEND_OVERHEAD) / 2;
        !self.may_be_full && self.bytes <= room
    }

    pub(super) fn is_over(&self) -> bool {
        self.sends >= BURST_SENDS
    }

    /// Resets the count of recent sends. If they are unread, takes all waiting bytes out of `to`
    /// and resends them as one, which uses less buffer. Returns whether the sender's buffer is full
    /// or nearly so.
    pub(super) fn renew(&mut self, from: &Descriptor, to: Option<&Descriptor>) -> Result<bool> {
        let unread = to.map_or(Ok(0), ioctl_fionread).map(size)?;
        // Merge the unread sends only if they will fit into the buffer again, with the overhead of
        // a few large sends.
        if let Some(to) = to
            && unread >= self.bytes.max(1)
            && unread <= sockopt::socket_send_buffer_size(from)? / 8 * 7
        {
            let mut bytes = vec![0; unread];
            let (taken, _) = net::recv(to, &mut bytes[..], RecvFlags::DONTWAIT)?;
            if send(from, &bytes[..taken])? < taken {
                return Err(Errno::NOBUFS);
            }
        }
        *self = Burst {
            may_be_full: !from.events(PollFlags::OUT)?.contains(PollFlags::OUT),
            ..Burst::default()
        };
        Ok(self.may_be_full || unread >= NEARLY_FULL)
    }
}

/// Sends as much as there is room for.
pub(super) fn send(from: &Descriptor, bytes: &[u8]) -> Result<usize> {
    match net::send(from, bytes, SendFlags::DONTWAIT | SendFlags::NOSIGNAL) {
        Err(Errno::AGAIN) => Ok(0),
        sent => sent,
    }
}
