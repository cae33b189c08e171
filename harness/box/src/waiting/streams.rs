//! Reads and writes. A call goes to the kernel once it cannot block there.

use std::rc::Rc;

use libc::{SYS_pread64, SYS_pwrite64, SYS_read, SYS_recvfrom, SYS_recvmsg, SYS_sendmsg};
use libc::{SYS_sendto, SYS_write};
use rustix::event::PollFlags;
use rustix::fs::{FileType, OFlags, fcntl_getfl, fcntl_setfl};
use rustix::io::{Errno, Result};
use rustix::net::SocketType;
use rustix::net::sockopt::{Timeout, socket_timeout, socket_type};

use super::locks::retry_soon;
use crate::clocks::NEVER;
use crate::kernel::size;
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Cause, OnSignal, Reply, Wait};
use crate::machine::descriptor::Descriptor;

/// How much of a call's bytes is looked at in one try.
const BYTES_MAX: usize = 1 << 20;
/// With this much unread, the sender may be blocked until some of it is read.
const BACKLOG_BYTES: usize = 1 << 16;
/// `UIO_MAXIOV`.
const BUFFERS_MAX: usize = 1024;
/// The bytes that a socket or pipe accepts without blocking once it polls as writable.
const SURE_BYTES: u64 = 4096;

/// A buffer in the caller's memory.
#[derive(Clone, Copy, Default)]
struct Buffer {
    address: u64,
    length: usize,
}

/// The data of a write.
pub(crate) struct Outgoing {
    /// The next bytes that the write has to pass on.
    pub(crate) bytes: Vec<u8>,
    /// The length of the whole write.
    pub(crate) total: usize,
}

/// The `read` and `recv` families.
pub(crate) fn read(machine: &mut Machine, call: &mut Call, from: Rc<Descriptor>) -> Answer {
    if from.is_random() {
        let Buffer { address, length } = buffers(call)?.first().copied().unwrap_or_default();
        let bytes = machine.random(call.thread, length.min(BYTES_MAX))?;
        return call
            .thread
            .write(address, &bytes)
            .and(Reply::count(bytes.len()));
    }
    if !may_block(call, &from)? {
        return Ok(Reply::Kernel);
    }
    let events = from.events(PollFlags::IN | PollFlags::RDHUP)?;
    if events.is_empty() {
        return wait_for(machine, call, from, PollFlags::IN);
    }
    if flags(call) & libc::MSG_WAITALL != 0 && events == PollFlags::IN && is_stream(&from) {
        return read_all(machine, call, &from);
    }
    Ok(Reply::Kernel)
}

/// Handles a read with `MSG_WAITALL`, for which the kernel would block until the buffers are full.
fn read_all(machine: &mut Machine, call: &mut Call, from: &Descriptor) -> Answer {
    let wanted: usize = buffers(call)?.iter().map(|buffer| buffer.length).sum();
    let available = size(rustix::io::ioctl_fionread(&from.file)?);
    match available {
        _ if available >= wanted => Ok(Reply::Kernel),
        // While more bytes keep arriving, try again soon. Once they stop, the sender may be waiting
        // for room, so a short read is allowed, as on Linux after a signal.
        _ if available > call.progress => {
            call.progress = available;
            retry_soon(machine)
        }
        _ if available < BACKLOG_BYTES => retry_soon(machine),
        _ => without_blocking(from, || machine.execute(call)).map(Reply::Value),
    }
}

/// The `write` and `send` families.
pub(crate) fn write(machine: &mut Machine, call: &mut Call, to: Rc<Descriptor>) -> Answer {
    let Outgoing { bytes, total } = outgoing(machine, call)?;
    if !may_block(call, &to)? {
        return Ok(Reply::Kernel);
    }
    let has_control =
        call.number == SYS_sendmsg && call.thread.read_words::<6>(call.args[1])?[5] > 0;
    if has_control || !is_stream(&to) {
        return if to.events(PollFlags::OUT)?.is_empty() {
            wait_for(machine, call, to, PollFlags::OUT)
        } else {
            without_blocking(&to, || machine.execute(call)).map(Reply::Value)
        };
    }
    // A blocking write returns when all is written, which may take many turns of the reader.
    match without_blocking(&to, || rustix::io::write(&to.file, &bytes)) {
        Ok(written) => call.progress += written,
        Err(Errno::AGAIN) => {}
        Err(_) if call.progress > 0 => return Reply::count(call.progress),
        // The call fails in the kernel too, which also raises SIGPIPE if it has to.
        Err(Errno::PIPE) => return Ok(Reply::Kernel),
        Err(error) => return Err(error),
    }
    if call.progress < total {
        wait_for(machine, call, to, PollFlags::OUT)
    } else {
        Reply::count(call.progress)
    }
}

/// Has the kernel write only the first `bytes` of a call's first buffer that is not empty.
pub(crate) fn write_part(machine: &mut Machine, call: &mut Call, bytes: usize) -> Answer {
    let first = buffers(call)?.into_iter().find(|buffer| buffer.length > 0);
    let Buffer { address, length } = first.ok_or(Errno::INVAL)?;
    let [file, _, _, offset, ..] = call.args;
    // To `pwritev2`, the offset -1 means the descriptor's position.
    let is_at_position = matches!(call.number, SYS_write | libc::SYS_writev) || offset == u64::MAX;
    let number = if is_at_position {
        SYS_write
    } else {
        SYS_pwrite64
    };
    let args = [file, address, length.min(bytes) as u64, offset];
    machine.execute_as(call, number, &args).map(Reply::Value)
}

/// Reads the data of a write from the caller. The first try also adds it to the run's digest.
pub(crate) fn outgoing(machine: &mut Machine, call: &Call) -> Result<Outgoing> {
    let buffers = buffers(call)?;
    let bytes = gather(call, &buffers, call.progress)?;
    if !call.has_waited {
        machine.journal.written(&bytes);
    }
    let total = buffers.iter().map(|buffer| buffer.length).sum();
    Ok(Outgoing { bytes, total })
}

/// Reads the first bytes of a write without adding them to the run's digest.
pub(crate) fn peek(call: &Call) -> Result<Vec<u8>> {
    gather(call, &buffers(call)?, 0)
}

/// `recvmmsg` and `sendmmsg` pass as many messages as they can without waiting, and at least one.
pub(crate) fn messages(machine: &mut Machine, call: &mut Call, on: Rc<Descriptor>) -> Answer {
    let event = if call.number == libc::SYS_recvmmsg {
        PollFlags::IN
    } else {
        PollFlags::OUT
    };
    if may_block(call, &on)? && on.events(event)?.is_empty() {
        return wait_for(machine, call, on, event);
    }
    without_blocking(&on, || machine.execute(call)).map(Reply::Value)
}

pub(crate) fn sendfile(machine: &mut Machine, call: &mut Call, to: Rc<Descriptor>) -> Answer {
    if !may_block(call, &to)? {
        return Ok(Reply::Kernel);
    }
    if to.events(PollFlags::OUT)?.is_empty() {
        return wait_for(machine, call, to, PollFlags::OUT);
    }
    let [to, from, offset, count, ..] = call.args;
    let args = [to, from, offset, count.min(SURE_BYTES)];
    machine
        .execute_as(call, call.number, &args)
        .map(Reply::Value)
}

/// Waits for an event, no longer than the socket's timeout.
pub(crate) fn wait_for(
    machine: &Machine,
    call: &mut Call,
    on: Rc<Descriptor>,
    event: PollFlags,
) -> Answer {
    let now = machine.clock.now();
    let direction = if event == PollFlags::IN {
        Timeout::Recv
    } else {
        Timeout::Send
    };
    let until = call.deadline(|_| {
        let timeout = socket_timeout(&on.file, direction).ok().flatten();
        let timeout = timeout.and_then(|span| u64::try_from(span.as_nanos()).ok());
        Ok(timeout.map_or(NEVER, |span| now.saturating_add(span)))
    })?;
    let cause = Cause::Descriptors(vec![(on, event)]);
    match (call.progress, until) {
        (0, _) if now >= until => Err(Errno::AGAIN),
        (0, NEVER) => Wait::until(cause, until, OnSignal::Kernel),
        (0, _) => Wait::until(cause, until, OnSignal::Fail),
        (done, _) if now >= until => Reply::count(done),
        (done, _) => Wait::until(cause, until, OnSignal::Return(done)),
    }
}

pub(crate) fn may_block(call: &Call, on: &Descriptor) -> Result<bool> {
    Ok(on.may_wait() && flags(call) & libc::MSG_DONTWAIT == 0 && on.blocks()?)
}

/// Runs `act` with `O_NONBLOCK` set on the file. No other thread runs, so none sees the flag.
pub(crate) fn without_blocking<T>(on: &Descriptor, act: impl FnOnce() -> Result<T>) -> Result<T> {
    let flags = fcntl_getfl(&on.file)?;
    fcntl_setfl(&on.file, flags | OFlags::NONBLOCK)?;
    let result = act();
    fcntl_setfl(&on.file, flags)?;
    result
}

fn is_stream(descriptor: &Descriptor) -> bool {
    descriptor.kind() == FileType::Fifo || socket_type(&descriptor.file) == Ok(SocketType::STREAM)
}

pub(crate) fn flags(call: &Call) -> i32 {
    match call.number {
        SYS_recvfrom | SYS_sendto | libc::SYS_recvmmsg | libc::SYS_sendmmsg => call.int(3),
        SYS_recvmsg | SYS_sendmsg => call.int(2),
        _ => 0,
    }
}

/// The addresses and lengths of the call's buffers.
fn buffers(call: &Call) -> Result<Vec<Buffer>> {
    let length = |register: u64| size(register.min(u64::from(u32::MAX)));
    let (list, count) = match call.number {
        SYS_read | SYS_pread64 | SYS_recvfrom | SYS_write | SYS_pwrite64 | SYS_sendto => {
            return Ok(vec![Buffer {
                address: call.args[1],
                length: length(call.args[2]),
            }]);
        }
        SYS_recvmsg | SYS_sendmsg | libc::SYS_sendmmsg => {
            let [_, _, list, count] = call.thread.read_words(call.args[1])?;
            (list, count)
        }
        _ => (call.args[1], call.args[2]),
    };
    let count = Some(size(count)).filter(|count| *count <= BUFFERS_MAX);
    let bytes = call
        .thread
        .read(list, size_of::<libc::iovec>() * count.ok_or(Errno::INVAL)?)?;
    let (words, _) = bytes.as_chunks::<8>();
    let (vectors, _) = words.as_chunks::<2>();
    let buffer = |[base, bytes]: &[[u8; 8]; 2]| Buffer {
        address: u64::from_ne_bytes(*base),
        length: length(u64::from_ne_bytes(*bytes)),
    };
    Ok(vectors.iter().map(buffer).collect())
}

/// The bytes of the buffers after the first `skipped`.
fn gather(call: &Call, buffers: &[Buffer], mut skipped: usize) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    for Buffer { address, length } in buffers {
        let from = skipped.min(*length);
        let start = bytes.len();
        skipped -= from;
        bytes.resize(BYTES_MAX.min(start + length - from), 0);
        call.thread
            .read_into(address.wrapping_add(from as u64), &mut bytes[start..])?;
    }
    Ok(bytes)
}
