//! Calls that wait until another program in the box has decided on them.
//!
//! This module replaces seccomp's user notifications, with which a call would block in the kernel.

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
        Decision::Proceed => Ok(None),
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

/// Lets the call with this id go on or fail, unless its thread has ended.
pub(crate) fn decide(machine: &mut Machine, id: u64, error: Option<i32>) {
    let calls = machine
        .threads
        .values_mut()
        .filter_map(|thread| thread.call.as_mut());
    for call in calls.filter(|call| call.decision == Decision::Awaited(id)) {
        let is_error_number = |number: &i32| (1..=libc::EHWPOISON).contains(number);
        let error = error.filter(is_error_number).map(Errno::from_raw_os_error);
        // The wait for the decision must not count as a wait of the call itself.
        call.decision = error.map_or(Decision::Proceed, Decision::Fail);
        call.has_waited = false;
    }
    machine.wake_all(|_, cause| matches!(cause, Cause::Decision(awaited) if *awaited == id));
}
