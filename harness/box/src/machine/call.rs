//! A system call at which a thread is stopped, and the ways to answer it.

use std::rc::Rc;

use rustix::event::PollFlags;
use rustix::io::{Errno, Result};

use super::descriptor::Descriptor;
use crate::clocks::NEVER;
use crate::kernel::tracee::{Registers, Tracee};
use crate::kernel::{int, register};

/// A call. One that has to wait is tried again from its start, and keeps its progress here.
#[derive(Clone)]
pub(crate) struct Call {
    pub(crate) thread: Tracee,
    pub(crate) process: Tracee,
    pub(crate) number: i64,
    pub(crate) args: [u64; 6],
    registers: Registers,
    /// Whether it has waited before.
    pub(crate) has_waited: bool,
    /// When it times out, once that is known.
    deadline: Option<u64>,
    /// How many bytes it has written; for a futex, 1 once it is woken.
    pub(crate) progress: usize,
    /// Whether the kernel has carried it out, so that the thread stands at its end.
    pub(crate) is_spent: bool,
    pub(crate) decision: Decision,
}

/// The interceptor's decision on a call.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Decision {
    NotAsked,
    /// The call was told under this id.
    Awaited(u64),
    GoOn,
    Fail(Errno),
}

impl Call {
    pub(crate) fn of(thread: Tracee, process: Tracee) -> Result<Box<Self>> {
        let it = thread.call_registers()?;
        Ok(Box::new(Call {
            thread,
            process,
            number: it.orig_rax.cast_signed(),
            args: [it.rdi, it.rsi, it.rdx, it.r10, it.r8, it.r9],
            registers: it,
            has_waited: false,
            deadline: None,
            progress: 0,
            is_spent: false,
            decision: Decision::NotAsked,
        }))
    }

    /// An argument of type `int`.
    pub(crate) fn int(&self, index: usize) -> i32 {
        int(self.args[index])
    }

    /// When it times out: computed at the first try, so that waking does not start it anew.
    pub(crate) fn deadline(&mut self, first: impl FnOnce(&Call) -> Result<u64>) -> Result<u64> {
        let deadline = self.deadline.map_or_else(|| first(self), Ok)?;
        Ok(*self.deadline.insert(deadline))
    }

    /// The thread's registers for another call, with these first arguments.
    pub(crate) fn rewritten(&self, number: i64, args: &[u64]) -> Registers {
        let mut it = self.registers;
        it.orig_rax = register(number);
        pass(&mut it, args);
        it
    }

    /// Lets it return `result`. The arguments get their registers back, as compilers expect.
    pub(crate) fn answer(&self, result: i64) -> Result<()> {
        let skipped = if self.is_spent { self.number } else { -1 };
        let mut registers = self.rewritten(skipped, &[]);
        registers.rax = register(result);
        self.thread.set_call_registers(registers)
    }
}

/// Puts the first arguments of a call into their registers.
pub(crate) fn pass(it: &mut Registers, args: &[u64]) {
    let (first, second, third) = (&mut it.rdi, &mut it.rsi, &mut it.rdx);
    let registers = [first, second, third, &mut it.r10, &mut it.r8, &mut it.r9];
    for (register, argument) in registers.into_iter().zip(args) {
        *register = *argument;
    }
}

/// The handling of a system call. An error becomes the call's return value.
pub(crate) type Answer = Result<Reply>;

pub(crate) enum Reply {
    /// It returns this.
    Value(i64),
    /// The kernel carries it out, and will not block.
    Kernel,
    Wait(Wait),
    /// The supervisor does not know this form of it.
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
    /// Without a deadline.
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

pub(crate) enum Cause {
    /// Only its deadline, or a signal.
    Time,
    /// One of these becoming ready.
    Descriptors(Vec<(Rc<Descriptor>, PollFlags)>),
    Futex {
        key: FutexKey,
        bits: u32,
        since: u64,
    },
    /// A child that ends, stops or continues.
    Children,
    /// One of these signals, which the thread takes itself.
    Signals(u64),
    /// The exec or the end of a child that borrows the thread's memory.
    Vfork(Tracee),
    /// The decision on the intercepted call with this id.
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
    /// The kernel gets the call. It returns at once, and restarts it if the handler asks for that.
    Kernel,
    /// The call fails with `EINTR`.
    Fail,
    /// The same, and the time that is left goes to the `timespec` at this address.
    FailWithRest(u64),
    /// The same, while the set of signals at this address is blocked in place of the thread's.
    FailUnderMask(u64),
    /// The call returns what it has written so far.
    Return(usize),
}
