//! Prepares a program that has just been loaded, before its first instruction.

use rustix::io::{Errno, Result};

use crate::kernel::page::ADDRESS;
use crate::kernel::tracee::{Stop, Tracee};
use crate::kernel::{WORD_BYTES, register};
use crate::machine::Machine;
use crate::machine::call::set_arguments;

/// The instruction `syscall`.
const SYSCALL: u64 = 0x050f;
/// From `linux/shm.h`.
const SHM_EXEC: u64 = 0o100_000;
/// How many bytes `AT_RANDOM` points to; see getauxval(3).
const RANDOM_BYTES: usize = 16;

/// Gives the process the box's clock and its first random bytes.
pub(crate) fn prepare(machine: &mut Machine, process: Tracee) -> Result<()> {
    // Run to the end of `execve` first, because the kernel changes the registers until then.
    let mut postponed = Vec::new();
    step(machine, process, &mut postponed)?;
    let start = process.registers()?;
    // Replace the first instruction for a moment, so that the process attaches the shared page.
    let [code] = process.read_words(start.rip)?;
    process.poke(start.rip, SYSCALL)?;
    let mut attach = start;
    attach.rax = register(libc::SYS_shmat);
    set_arguments(
        &mut attach,
        &[register(machine.clock.page.id), ADDRESS, SHM_EXEC],
    );
    process.set_registers(&attach)?;
    step(machine, process, &mut postponed)?;
    step(machine, process, &mut postponed)?;
    if process.registers()?.rax != ADDRESS {
        return Err(Errno::NOEXEC);
    }
    process.poke(start.rip, code)?;
    process.set_registers(&start)?;
    rewrite_auxiliary_vector(machine, process, start.rsp)?;
    postponed
        .into_iter()
        .try_for_each(|signal| process.kill(signal))
}

/// Runs the process to the next entry or exit of a call. Signals that arrive meanwhile are added to
/// `postponed`.
fn step(machine: &mut Machine, process: Tracee, postponed: &mut Vec<i32>) -> Result<()> {
    loop {
        process.step()?;
        match machine.await_stop(process) {
            Stop::Step => return Ok(()),
            Stop::Gone(_) => return Err(Errno::SRCH),
            Stop::Signal(libc::SIGSEGV | libc::SIGILL) => return Err(Errno::NOEXEC),
            Stop::Signal(signal) => postponed.push(signal),
            _ => {}
        }
    }
}

/// Points the auxiliary vector to the box's vDSO, and replaces its random bytes. The stack holds
/// the number of arguments, two lists that end with null, and then the vector.
fn rewrite_auxiliary_vector(machine: &mut Machine, process: Tracee, stack: u64) -> Result<()> {
    let [arguments] = process.read_words(stack)?;
    let mut at = stack + WORD_BYTES * (arguments + 2);
    while process.read_words(at)? != [0] {
        at += WORD_BYTES;
    }
    at += WORD_BYTES;
    loop {
        match process.read_words(at)? {
            [libc::AT_NULL, _] => return Ok(()),
            [libc::AT_SYSINFO_EHDR, _] => process.write_words(at + WORD_BYTES, &[ADDRESS])?,
            [libc::AT_RANDOM, bytes] => {
                process.write(bytes, &machine.random(process, RANDOM_BYTES)?)?;
            }
            _ => {}
        }
        at += 2 * WORD_BYTES;
    }
}
