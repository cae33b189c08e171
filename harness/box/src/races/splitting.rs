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
    old_value: Vec<u8>,
    new_value: Vec<u8>,
    registers_before: Registers,
    registers_after: Registers,
}

pub(super) enum Split {
    /// The thread is held before its whole instruction.
    Undivided,
    Pending(Box<PendingStore>),
    /// The thread has stopped instead of executing the instruction, as for a signal.
    Stopped(Stop),
}

/// Splits the thread's next instruction into a load now and a store later, if it is an unlocked
/// read-modify-write such as `add [count], rax`. Other threads can then run in between, as on
/// another core.
///
/// Returns the store that remains to be made, or `Split::Undivided` for any other instruction.
pub(super) fn split_next_instruction(machine: &mut Machine, thread: Tracee) -> Result<Split> {
    if !may_split(machine, thread)? {
        return Ok(Split::Undivided);
    }
    let registers_before = thread.registers()?;
    let Some((address, old_value)) = memory_about_to_be_updated(thread, &registers_before) else {
        return Ok(Split::Undivided);
    };

    // Execute the instruction, to learn what it stores.
    let registers_after = match machine.step_instruction(thread)? {
        Stepped::To(registers_after) => *registers_after,
        Stepped::Stopped(stop) => return Ok(Split::Stopped(stop)),
    };
    let new_value = thread.read(address, old_value.len())?;

    // Undo it, so that other threads still see the old value.
    thread.set_registers(&registers_before)?;
    if new_value == old_value {
        // There may be no store to postpone, as in a shift by zero.
        return Ok(Split::Undivided);
    }
    thread.write(address, &old_value)?;

    Ok(Split::Pending(Box::new(PendingStore {
        address,
        old_value,
        new_value,
        registers_before,
        registers_after,
    })))
}

/// The address and the present value of the next instruction's operand, if that instruction is an
/// unlocked read-modify-write of readable memory.
fn memory_about_to_be_updated(thread: Tracee, registers: &Registers) -> Option<(u64, Vec<u8>)> {
    let Instruction::Update(operand) = instruction::read(thread, registers.rip) else {
        return None;
    };
    let address = operand.address(registers)?;
    let value = thread.read(address, operand.bytes()).ok()?;
    Some((address, value))
}

/// Whether this thread's instructions may be split. Threads that share one core are switched only
/// between two instructions, and a program that pins its threads may rely on that.
pub(super) fn may_split(machine: &mut Machine, thread: Tracee) -> Result<bool> {
    let host = machine.thread(thread)?.host;
    Ok(!machine.pinning_hosts.contains(&host))
}

impl PendingStore {
    /// Makes the store, before the thread runs any code. A signal's handler thus never comes
    /// between the load and the store, as on real hardware.
    pub(super) fn finish(&self, thread: Tracee) -> Result<()> {
        // The held thread may have died, and another may have its number now.
        let now = thread.registers()?;
        if now.rip != self.registers_before.rip || now.rsp != self.registers_before.rsp {
            return Ok(());
        }

        // If the word is as it was, or its page has been protected meanwhile, the thread executes
        // the whole instruction itself.
        let word = thread.read(self.address, self.old_value.len());
        let is_overtaken = word.is_ok_and(|word| word != self.old_value);
        if is_overtaken && thread.write(self.address, &self.new_value).is_ok() {
            thread.set_registers(&self.registers_after)?;
        }
        Ok(())
    }
}
