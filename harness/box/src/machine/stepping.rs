//! Stops a thread between two system calls: after one instruction, or at a breakpoint.
//!
//! A breakpoint is an address in one of the thread's four debug registers. The program's code stays
//! as it is, so a wrong address does no harm. A thread reaches an address for the nth time at the
//! same point of every replay, so a breakpoint is as exact as a system call.

mod trap_flag;

use rustix::io::Result;

use super::Machine;
use super::mappings::Mappings;
use crate::kernel::tracee::{Registers, Stop, Tracee, Trap};

/// How many debug registers can hold an address.
pub(crate) const BREAKPOINTS_MAX: usize = 4;
/// The debug register that switches the others on, with two bits for each.
const CONTROL_REGISTER: usize = 7;

/// What has become of a single step.
pub(crate) enum Stepped {
    /// The thread stands before its next instruction, with these registers.
    To(Box<Registers>),
    /// The thread has stopped for another reason, such as a system call.
    Stopped(Stop),
}

impl Machine {
    /// Lets a thread execute one instruction. No program can tell that it was stepped. Its
    /// breakpoints still fire, so the steps do not change which of them it reaches.
    pub(crate) fn step_instruction(&mut self, thread: Tracee) -> Result<Stepped> {
        let before = thread.registers()?;
        if let Some(after) = trap_flag::emulate_pop(thread, &before)? {
            return Ok(Stepped::To(Box::new(after)));
        }
        thread.step_instruction()?;
        match self.await_stop(thread) {
            Stop::Signal(libc::SIGTRAP) if thread.trap()? == Trap::Step => {
                let mut after = thread.registers()?;
                trap_flag::hide(thread, &before, &mut after)?;
                Ok(Stepped::To(Box::new(after)))
            }
            stop => Ok(Stepped::Stopped(stop)),
        }
    }

    /// Gives a thread breakpoints at the first four of these addresses, and no others.
    pub(crate) fn set_breakpoints(&mut self, thread: Tracee, addresses: &[u64]) -> Result<()> {
        let addresses = &addresses[..addresses.len().min(BREAKPOINTS_MAX)];
        let armed = &mut self.thread(thread)?.breakpoints;
        if armed == addresses {
            return Ok(());
        }
        let mut control = 0;
        for (number, address) in addresses.iter().enumerate() {
            // The kernel refuses an address of its own, and any on a machine without debug
            // registers. The thread then runs on without that breakpoint.
            if thread.set_debug_register(number, *address).is_ok() {
                control |= 1 << (2 * number);
            }
        }
        let _ = thread.set_debug_register(CONTROL_REGISTER, control);
        *armed = addresses.to_vec();
        Ok(())
    }

    /// Tests a breakpoint at `address`, where the thread stands after a single step. Returns `None`
    /// if it fires, and otherwise the stop after the thread's instruction.
    pub(crate) fn try_breakpoint(&mut self, thread: Tracee, address: u64) -> Result<Option<Stop>> {
        let before = self.thread(thread)?.breakpoints.clone();
        self.set_breakpoints(thread, &[address])?;
        let stepped = self.step_instruction(thread)?;
        self.set_breakpoints(thread, &before)?;
        match stepped {
            Stepped::To(_) => Ok(Some(Stop::Notice)),
            Stepped::Stopped(Stop::Signal(libc::SIGTRAP))
                if matches!(thread.trap()?, Trap::Breakpoint(_)) =>
            {
                Ok(None)
            }
            Stepped::Stopped(stop) => Ok(Some(stop)),
        }
    }

    /// The files that a process has mapped.
    pub(crate) fn mappings(&mut self, thread: Tracee) -> Result<&Mappings> {
        let process = self.thread(thread)?.process;
        let cached = &mut self.process(process)?.mappings;
        Ok(cached.get_or_insert_with(|| Mappings::parse(&thread.proc("maps"))))
    }
}
