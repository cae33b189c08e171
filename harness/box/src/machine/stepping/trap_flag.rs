//! Keeps the trap flag of a single step from the program, which would later die of SIGTRAP.
//!
//! A stepped `pushf` saves that flag on the stack. After a stepped `popf`, Linux takes the flag of
//! all further steps for the program's own, and leaves it set. The JVM's stubs use both
//! instructions.

use rustix::io::Result;

use crate::kernel::tracee::{Registers, Tracee};

/// The bit of the flags that makes the processor stop after each instruction.
const TRAP_FLAG: u64 = 1 << 8;
/// The flags of arithmetic and the direction of strings, which ptrace can set.
const PLAIN_FLAGS: u64 = 0xcd5;
/// The flag with which the processor resumes from a breakpoint. `pushf` never saves it.
const RESUME_FLAG: u64 = 1 << 16;
/// The two instructions are one byte long.
const PUSH_FLAGS: u8 = 0x9c;
const POP_FLAGS: u8 = 0x9d;
const WORD: u64 = 8;

/// Carries out the thread's next instruction if that is a `popf` which changes only plain flags.
/// Returns the registers after it.
pub(super) fn emulate_pop(thread: Tracee, before: &Registers) -> Result<Option<Registers>> {
    // A system call may still be restarted, from an address that Linux derives from `rip`.
    let is_in_call = before.orig_rax != u64::MAX;
    if is_in_call || !has_instruction(thread, before.rip, POP_FLAGS) {
        return Ok(None);
    }
    let Ok([flags]) = thread.read_words(before.rsp) else {
        return Ok(None);
    };
    if (flags ^ before.eflags) & !(PLAIN_FLAGS | RESUME_FLAG) != 0 {
        return Ok(None);
    }
    let after = Registers {
        rip: before.rip + 1,
        rsp: before.rsp + WORD,
        eflags: flags,
        ..*before
    };
    thread.set_registers(&after)?;
    Ok(Some(after))
}

/// Takes the trap flag out of the stack and the registers, after a step from `before` to `after`.
pub(super) fn hide(thread: Tracee, before: &Registers, after: &mut Registers) -> Result<()> {
    let has_pushed = after.rip == before.rip + 1 && after.rsp + WORD == before.rsp;
    if has_pushed && has_instruction(thread, before.rip, PUSH_FLAGS) {
        let [flags] = thread.read_words(after.rsp)?;
        thread.write_words(after.rsp, &[flags & !TRAP_FLAG])?;
    }
    if after.eflags & TRAP_FLAG != 0 {
        after.eflags &= !TRAP_FLAG;
        thread.set_registers(after)?;
    }
    Ok(())
}

fn has_instruction(thread: Tracee, address: u64, code: u8) -> bool {
    thread.read(address, 1).is_ok_and(|bytes| bytes == [code])
}
