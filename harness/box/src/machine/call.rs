//! A system call at which a thread is stopped, and the ways to answer it.

use std::rc::Rc;

use rustix::event::PollFlags;
use rustix::io::{Errno, Result};

use super::descriptor::Descriptor;
use crate::clocks::NEVER;
use crate::kernel::tracee::{Registers, Tracee};
use crate::kernel::{int, register};

/// An intercepted system call. A call that has to wait is retried from its start, and keeps its
/// progress here.
#[derive(Clone)]
pub(crate) struct Call {
    pub(crate) thread: Tracee,
    pub(crate) process: Tracee,
    pub(crate) number: i64,
    pub(crate) args: [u64; 6],
    registers: Registers,
    /// Whether the call has waited before.
    pub(crate) has_waited: bool,
    /// When the call times out, once that is known.
    deadline: Option<u64>,
    /// How many bytes the call has written; for a futex, 1 once it is woken.
    pub(crate) progress: usize,
    /// Whether the kernel has executed the call, so that the thread is stopped at the call's exit.
    pub(crate) is_executed: bool,
    pub(crate) decision: Decision,
}

/// Whether the program that intercepts a system call, such as the lab for a sync, lets it proceed
/// or fail.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Decision {
    NotAsked,
    /// The call was sent to the interceptor under this id, and waits for the answer.
    Awaited(u64),
    Proceed,
    Fail(Errno),
    /// The write passes on only so many bytes of its first buffer.
    CutShort(usize),
}

impl Call {
    pub(crate) fn read(thread: Tracee, process: Tracee) -> Result<Box<Self>> {
        let registers = thread.call_registers()?;
        Ok(Box::new(Call {
            thread,
            process,
            number: registers.orig_rax.cast_signed(),
            args: [
                registers.rdi,
                registers.rsi,
                registers.rdx,
                registers.r10,
                registers.r8,
                registers.r9,
            ],
            registers,
            has_waited: false,
            deadline: None,
            progress: 0,
            is_executed: false,
            decision: Decision::NotAsked,
        }))
    }

    /// An argument of type `int`.
    pub(crate) fn int(&self, index: usize) -> i32 {
        int(self.args[index])
    }

    /// When the call times out. `first` computes that at the first try only, so that a wake-up does
    /// not restart the timeout.
    pub(crate) fn deadline(&mut self, first: impl FnOnce(&Call) -> Result<u64>) -> Result<u64> {
        let deadline = self.deadline.map_or_else(|| first(self), Ok)?;
        Ok(*self.deadline.insert(deadline))
    }

    /// The thread's registers for another call, with these first arguments.
    pub(crate) fn rewritten(&self, number: i64, args: &[u64]) -> Registers {
        let mut registers = self.registers;
        registers.orig_rax = register(number);
        set_arguments(&mut registers, args);
        registers
    }

    /// Makes the call return `result`, and restores the argument registers, as compilers expect.
    pub(crate) fn answer(&self, result: i64) -> Result<()> {
        // The kernel skips a call whose number is -1.
        let skipped = if self.is_executed { self.number } else { -1 };
        let mut registers = self.rewritten(skipped, &[]);
        registers.rax = register(result);
        self.thread.set_call_registers(registers)
    }
}

/// Puts the first arguments of a call into their registers.
pub(crate) fn set_arguments(registers: &mut Registers, args: &[u64]) {
    let Registers {
        rdi,
        rsi,
        rdx,
        r10,
        r8,
        r9,
        ..
    } = registers;
    for (register, argument) in [rdi, rsi, rdx, r10, r8, r9].into_iter().zip(args) {
        *register = *argument;
    }
}

/// The handling of a system call. An error becomes the call's return value.
pub(crate) type Answer = Result<Reply>;

pub(crate) enum Reply {
    /// The call returns this value.
    Value(i64),
    /// The kernel executes the call, and will not block.
    Kernel,
    Wait(Wait),
    /// The supervisor does not know this form of the call.
    Unknown(String),
}

impl Reply {
    pub(crate) const DONE: Answer = Ok(Reply::Value(0));

    pub(crate) fn count(count: usize) -> Answer {
        Ok(Reply::Value((count as u64).cast_signed()))
    }
}

/// The conditions that end a call's wait.
pub(crate) struct Wait {
    pub(crate) cause: Cause,
    pub(crate) until: u64,
    pub(crate) on_signal: OnSignal,
}

impl Wait {
    /// A wait without a deadline.
    pub(crate) fn on(cause: Cause) -> Self {
        Wait {
            cause,
            until: NEVER,
            on_signal: OnSignal::Kernel,
        }
    }

    pub(crate) fn until(cause: Cause, until: u64, on_signal: OnSignal) -> Answer {
        Ok(Reply::Wait(Wait {
            cause,
            until,
            on_signal,
        }))
    }
}

/// The event that a blocked call waits for.
pub(crate) enum Cause {
    /// No event: only the deadline or a signal ends the wait.
    Time,
    /// One of these descriptors gets one of its events.
    Descriptors(Vec<(Rc<Descriptor>, PollFlags)>),
    Futex {
        key: FutexKey,
        bits: u32,
        since: u64,
    },
    /// A child that ends, stops or continues.
    Children,
    /// The call waits to accept one of the signals in this set, as `sigtimedwait` does.
    Signals(u64),
    /// The parent of a `vfork` waits until this child execs or exits.
    Vfork(Tracee),
    /// The call with this id waits until the program that intercepts it lets it proceed or fail.
    Decision(u64),
}

/// A process and an address in it, or a shared file and an offset in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum FutexKey {
    Private(Tracee, u64),
    Shared(String, u64),
}

/// How a signal ends a wait.
#[derive(Clone, Copy)]
pub(crate) enum OnSignal {
    /// The kernel executes the call, which the pending signal interrupts at once. It restarts the
    /// call if the handler asks for that.
    Kernel,
    /// As with `Kernel`, but the kernel executes a `read` of the call's descriptor in its place.
    AsRead,
    /// The call fails with `EINTR`.
    Fail,
    /// The call fails with `EINTR`, and writes the remaining time to the `timespec` at this
    /// address.
    FailWithRest(u64),
    /// The call fails with `EINTR`. During the wait, the signal mask at this address replaces the
    /// thread's.
    FailUnderMask(u64),
    /// The call returns what it has written so far.
    Return(usize),
}
