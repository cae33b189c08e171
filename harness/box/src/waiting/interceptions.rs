//! Calls that wait until another program in the box has decided on them.
//!
//! This module replaces seccomp's user notifications, with which a call would block in the kernel.

use rustix::fs::FileType;
use rustix::io::{Errno, Result};
use rustix::net::{SendFlags, send};

use super::locks::retry_soon;
use crate::machine::Machine;
use crate::machine::call::{Call, Cause, Decision, Reply, Wait};
use crate::terms::requests::{Intercepted, Interception};

/// Holds an intercepted call until it is decided. `None` once it may be carried out.
pub(crate) fn hold(machine: &mut Machine, call: &mut Call) -> Result<Option<Reply>> {
    match call.decision {
        Decision::NotAsked => ask(machine, call),
        Decision::Awaited(id) => Ok(Some(Reply::Wait(Wait::on(Cause::Decision(id))))),
        Decision::Proceed | Decision::CutShort(_) => Ok(None),
        Decision::Fail(error) => Err(error),
    }
}

fn ask(machine: &mut Machine, call: &mut Call) -> Result<Option<Reply>> {
    let interceptor = machine.process(call.process)?.interceptor.clone();
    let Some(interceptor) = interceptor
        .filter(|interceptor| interceptor.calls.iter().any(|rule| applies_to(rule, call)))
    else {
        return Ok(None);
    };
    if writes_to_no_file(machine, call)? {
        return Ok(None);
    }
    let intercepted = Intercepted {
        id: machine.journal.calls << u32::BITS | u64::from(call.thread.0.cast_unsigned()),
        thread: call.thread.0.cast_unsigned(),
        number: call.number,
        arguments: call.args,
    };
    let packet = serde_json::to_vec(&intercepted).map_err(|_| Errno::INVAL)?;
    let flags = SendFlags::DONTWAIT | SendFlags::NOSIGNAL;
    match send(&interceptor.socket, &packet, flags) {
        Ok(_) => call.decision = Decision::Awaited(intercepted.id),
        Err(Errno::AGAIN) => return retry_soon(machine).map(Some),
        // The intercepting program is gone. Fail as Linux does if a seccomp listener is closed; see
        // seccomp_unotify(2).
        Err(_) => return Err(Errno::NOSYS),
    }
    hold(machine, call)
}

fn applies_to(interception: &Interception, call: &Call) -> bool {
    let has_bits = |(index, bits): (usize, u64)| {
        call.args
            .get(index)
            .is_some_and(|argument| argument & bits != 0)
    };
    interception.number == call.number && interception.only_with.is_none_or(has_bits)
}

/// Whether the call writes to a socket, a pipe or a device. Most writes do, and asking about each
/// would multiply the calls of a run.
fn writes_to_no_file(machine: &mut Machine, call: &Call) -> Result<bool> {
    use libc::{SYS_pwritev2, SYS_sendfile, SYS_write, SYS_writev};
    if ![SYS_write, SYS_writev, SYS_pwritev2, SYS_sendfile].contains(&call.number) {
        return Ok(false);
    }
    Ok(machine.descriptor(call, call.int(0))?.kind() != FileType::RegularFile)
}

/// Decides on the call with this id, unless its thread has ended.
pub(crate) fn decide(machine: &mut Machine, id: u64, decision: Decision) {
    let calls = machine
        .threads
        .values_mut()
        .filter_map(|thread| thread.call.as_mut());
    for call in calls.filter(|call| call.decision == Decision::Awaited(id)) {
        call.decision = decision;
        // The wait for the decision must not count as a wait of the call itself.
        call.has_waited = false;
    }
    machine.wake_all(|_, cause| matches!(cause, Cause::Decision(awaited) if *awaited == id));
}
