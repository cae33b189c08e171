//! Signal descriptors. The kernel's are ready only for the thread that asks, which would be the
//! supervisor. So each is an eventfd, which is raised while one of its signals is pending.

use std::mem::offset_of;
use std::ops::Range;

use libc::signalfd_siginfo;
use rustix::io::Errno;

use crate::kernel::WORD_BYTES;
use crate::kernel::page::SCRATCH;
use crate::kernel::{int, register};
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Cause, Reply, Wait};
use crate::machine::descriptor::Descriptor;
use crate::machine::signals::Signals;
use crate::machine::thread::SignalFile;

// The parts of a `siginfo_t`. A child's status stands where a sender's value does.
const SIGNAL_ERROR_AND_CODE: Range<usize> = 0..12;
const SENDER_AND_USER: Range<usize> = 16..24;
const SHORT_VALUE: Range<usize> = 24..28;
const VALUE: Range<usize> = 24..32;

/// The size of a `struct signalfd_siginfo`.
const INFO_BYTES: usize = 128;

/// `signalfd` and `signalfd4`.
pub(crate) fn signalfd(machine: &mut Machine, call: &mut Call) -> Answer {
    let [set] = call.thread.read_words(call.args[1])?;
    let flags = if call.number == libc::SYS_signalfd4 {
        call.args[3]
    } else {
        0
    };
    let number = match call.int(0) {
        // A signalfd and an eventfd take the same flags.
        -1 => int(register(machine.execute_as(
            call,
            libc::SYS_eventfd2,
            &[0, flags],
        )?)),
        number if set_of(machine, call).is_some() => number,
        _ => return Err(Errno::INVAL),
    };
    let file = machine.descriptor(call, number)?;
    machine
        .process(call.process)?
        .signal_files
        .insert(number, SignalFile { set, file });
    machine.wake_signal_receivers(call.process);
    Ok(Reply::Value(number.into()))
}

/// The signal set of the descriptor in the call's first argument, if it is a signalfd.
pub(crate) fn set_of(machine: &Machine, call: &Call) -> Option<u64> {
    let process = machine.processes.get(&call.process)?;
    process.signal_files.get(&call.int(0)).map(|file| file.set)
}

/// Answers a read of a signalfd with one pending signal of `set`.
pub(crate) fn read(machine: &mut Machine, call: &mut Call, from: &Descriptor, set: u64) -> Answer {
    let [_, buffer_at, buffer_size, ..] = call.args;
    if buffer_size < INFO_BYTES as u64 {
        return Err(Errno::INVAL);
    }
    if Signals::read(call.thread).pending() & set == 0 {
        return if from.blocks()? {
            Ok(Reply::Wait(Wait::on(Cause::Signals(set))))
        } else {
            Err(Errno::AGAIN)
        };
    }

    // The thread itself has to take the signal from the kernel. The scratch space holds the set,
    // and behind it the `siginfo_t` that the kernel fills in.
    let set_at = machine.clock.page.fill(SCRATCH, &set.to_ne_bytes());
    let siginfo_at = set_at + WORD_BYTES;
    let args = [set_at, siginfo_at, 0, WORD_BYTES];
    machine.execute_as(call, libc::SYS_rt_sigtimedwait, &args)?;
    machine.wake_signal_receivers(call.process);
    let siginfo = call.thread.read(siginfo_at, VALUE.end)?;

    call.thread
        .write(buffer_at, &to_signalfd_siginfo(&siginfo))?;
    Reply::count(INFO_BYTES)
}

/// Converts a `siginfo_t` to a `signalfd_siginfo`, which has the same fields at other offsets.
fn to_signalfd_siginfo(siginfo: &[u8]) -> [u8; INFO_BYTES] {
    let mut info = [0; INFO_BYTES];
    for (to, from) in [
        (
            offset_of!(signalfd_siginfo, ssi_signo),
            SIGNAL_ERROR_AND_CODE,
        ),
        (offset_of!(signalfd_siginfo, ssi_pid), SENDER_AND_USER),
        (offset_of!(signalfd_siginfo, ssi_status), SHORT_VALUE),
        (offset_of!(signalfd_siginfo, ssi_int), SHORT_VALUE),
        (offset_of!(signalfd_siginfo, ssi_ptr), VALUE),
    ] {
        info[to..to + from.len()].copy_from_slice(&siginfo[from]);
    }
    info
}
