//! The calls that copy a descriptor. A copy of a timerfd or a signalfd has to be one too.

use crate::kernel::{int, register};
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Reply};

/// `dup`, `dup2`, `dup3`, and `fcntl` with `F_DUPFD` or `F_DUPFD_CLOEXEC`.
pub(crate) fn duplicate(machine: &mut Machine, call: &mut Call) -> Answer {
    let original = call.int(0);
    let process = machine.process(call.process)?;
    if matches!(call.number, libc::SYS_dup2 | libc::SYS_dup3) && call.int(1) != original {
        process.close(&(call.int(1)..=call.int(1)));
    }
    if !process.emulated().any(|number| number == original) {
        return Ok(Reply::Kernel);
    }
    let copy = machine.execute(call)?;
    let process = machine.process(call.process)?;
    process.duplicate(original, int(register(copy)));
    Ok(Reply::Value(copy))
}
