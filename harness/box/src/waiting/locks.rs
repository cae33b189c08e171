//! Locks on files. The kernel does not tell when one is released, so a waiting call looks again.

use rustix::fs::{FlockOperation, flock as try_flock};
use rustix::io::Errno;

use crate::clocks::MILLISECOND;
use crate::kernel::int;
use crate::kernel::setup::test_lock;
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Cause, OnSignal, Reply, Wait};

/// Has the call tried again soon.
pub(crate) fn look_again(machine: &Machine) -> Answer {
    Wait::until(
        Cause::Time,
        machine.clock.now() + MILLISECOND,
        OnSignal::Kernel,
    )
}

pub(crate) fn flock(machine: &mut Machine, call: &Call) -> Answer {
    let operation = match call.int(1) {
        libc::LOCK_SH => FlockOperation::NonBlockingLockShared,
        libc::LOCK_EX => FlockOperation::NonBlockingLockExclusive,
        _ => return Ok(Reply::Kernel),
    };
    // Such a lock belongs to the open file, which the copy shares.
    match try_flock(machine.descriptor(call, call.int(0))?, operation) {
        Err(Errno::AGAIN) => look_again(machine),
        taken => taken.and(Reply::DONE),
    }
}

/// `fcntl`, of which only the commands that wait for a lock need care.
pub(crate) fn fcntl(machine: &mut Machine, call: &Call) -> Answer {
    let question = match call.int(1) {
        libc::F_SETLKW => libc::F_GETLK,
        libc::F_OFD_SETLKW => libc::F_OFD_GETLK,
        _ => return Ok(Reply::Kernel),
    };
    let file = machine.descriptor(call, call.int(0))?;
    let wanted: [u64; 4] = call.thread.words(call.args[2])?;
    let mut found = wanted;
    let is_held = |lock: &[u64; 4]| int(lock[0]) & 0xffff != libc::F_UNLCK;
    if !is_held(&wanted) || test_lock(&file.file, question, &mut found).is_err() || !is_held(&found)
    {
        return Ok(Reply::Kernel);
    }
    // To the supervisor, the caller's own locks are in the way too.
    match question == libc::F_GETLK && int(found[3]) == call.process.0 {
        true => Ok(Reply::Kernel),
        false => look_again(machine),
    }
}
