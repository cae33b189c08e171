//! Holds a thread between the load and the store of one instruction, such as `add [count], rax`.
//!
//! Without a `lock` prefix, another core can write the word between the two, and its write is then
//! lost (volume 3 of Intel's manual, "Locked Atomic Operations"). No breakpoint can stop there. So
//! the thread executes the instruction when its hold begins, and the box takes the effects back
//! until the hold ends. The processor itself thus computes the value, the flags and the registers.

use rustix::io::Result;

use super::instruction::{self, Instruction};
use crate::kernel::tracee::{Registers, Stop, Tracee};
use crate::machine::Machine;
use crate::machine::stepping::Stepped;

/// An instruction that has loaded its word, and has yet to store the result.
pub(super) struct PendingStore {
    address: u64,
    loaded: Vec<u8>,
    result: Vec<u8>,
    before: Registers,
    after: Registers,
}

pub(super) enum Split {
    /// The thread is held before its whole instruction.
    Whole,
    Pending(Box<PendingStore>),
    /// The thread has stopped instead of executing the instruction, as for a signal.
    Stopped(Stop),
}

/// Makes the load of the instruction at which a thread stands, if other cores could come between
/// that and its store. The thread and its memory are left as they were.
pub(super) fn begin(machine: &mut Machine, thread: Tracee) -> Result<Split> {
    if !may_split(machine, thread)? {
        return Ok(Split::Whole);
    }
    let before = thread.registers()?;
    let Instruction::Update(operand) = instruction::read(thread, before.rip) else {
        return Ok(Split::Whole);
    };
    let Some(address) = operand.address(&before) else {
        return Ok(Split::Whole);
    };
    let Ok(loaded) = thread.read(address, operand.bytes()) else {
        return Ok(Split::Whole);
    };

    let after = match machine.step_instruction(thread)? {
        Stepped::To(after) => *after,
        Stepped::Stopped(stop) => return Ok(Split::Stopped(stop)),
    };
    let result = thread.read(address, loaded.len())?;
    thread.set_registers(&before)?;

    // An instruction that changes nothing, such as a shift by zero, may have stored nothing.
    if result == loaded {
        return Ok(Split::Whole);
    }
    thread.write(address, &loaded)?;
    Ok(Split::Pending(Box::new(PendingStore {
        address,
        loaded,
        result,
        before,
        after,
    })))
}

/// Whether this thread's instructions may be split. Threads that share one core are switched only
/// between two instructions, and a program that pins its threads may rely on that.
pub(super) fn may_split(machine: &mut Machine, thread: Tracee) -> Result<bool> {
    let host = machine.thread(thread)?.host;
    Ok(machine.behaviours.splits_updates && !machine.pinning_hosts.contains(&host))
}

impl PendingStore {
    /// Makes the store, before the thread runs any code. A signal's handler thus never comes
    /// between the load and the store, as on real hardware.
    pub(super) fn finish(&self, thread: Tracee) -> Result<()> {
        // The held thread may have died, and another may have its number now.
        let now = thread.registers()?;
        if now.rip != self.before.rip || now.rsp != self.before.rsp {
            return Ok(());
        }

        // If the word is as it was, or its page has been protected meanwhile, the thread executes
        // the whole instruction itself.
        let word = thread.read(self.address, self.loaded.len());
        let is_overtaken = word.is_ok_and(|word| word != self.loaded);
        if is_overtaken && thread.write(self.address, &self.result).is_ok() {
            thread.set_registers(&self.after)?;
        }
        Ok(())
    }
}
