//! The state of the box: its processes and threads, its clock, and what has happened so far.

pub(crate) mod call;
pub(crate) mod descriptor;
pub(crate) mod journal;
mod life;
pub(crate) mod mappings;
pub(crate) mod scheduler;
pub(crate) mod signals;
pub(crate) mod stepping;
pub(crate) mod thread;

use std::collections::{BTreeMap, BTreeSet};
use std::os::fd::OwnedFd;
use std::rc::Rc;

use rustix::io::{Errno, Result};
use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};
use testimony_engine::Moments;
use testimony_engine::Nanos;

use crate::clocks::{Clock, NEVER, START};
use crate::kernel::tracee::{Stop, Tracee};
use crate::terms::Order;
use crate::terms::requests::Host;
use call::{Call, Cause};
use descriptor::Descriptor;
use journal::Journal;
use scheduler::{Scheduler, StableThreadId};
use thread::{Process, Thread};

/// A system call returns an error as a number from this to -1: the kernel's `-MAX_ERRNO`.
const LOWEST_ERROR: i64 = -4095;

pub(crate) struct Machine {
    pub(crate) threads: BTreeMap<Tracee, Thread>,
    pub(crate) processes: BTreeMap<Tracee, Process>,
    pub(crate) clock: Clock,
    /// The virtual time at which the running thread was scheduled. The clock may be later, because
    /// each reading advances it.
    pub(crate) moment: u64,
    pub(crate) scheduler: Scheduler,
    pub(crate) journal: Journal,
    /// Whether the box skips work that tests nothing; see [`Order::lean`].
    pub(crate) is_lean: bool,
    /// Whether a disk's size has been limited, so that it can become full.
    pub(crate) disks_can_fill_up: bool,
    /// The hosts on which a program has asked to pin a thread to one core.
    pub(crate) pinning_hosts: BTreeSet<Host>,
    /// The process of the command that the box runs.
    pub(crate) first_process: Tracee,
    /// The exit code of the command that the box runs, once it has ended.
    pub(crate) exit_code: Option<i32>,
    /// The threads in the order in which they are due. An entry may outlast its thread.
    agenda: BTreeSet<DueThread>,
    chance: Moments,
    /// The ptrace stops that arrived while the supervisor waited for another thread.
    early_stops: BTreeMap<Tracee, Stop>,
}

/// A scheduled turn of a thread. Turns are ordered by time, and then by a key of the thread that is
/// the same in every run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct DueThread {
    pub(crate) due: u64,
    stable_id: StableThreadId,
    pub(crate) thread: Tracee,
}

impl Machine {
    /// The initial state, with one process that is stopped under ptrace and scheduled to run first.
    pub(crate) fn new(order: &Order, clock: Clock, first: Tracee) -> std::io::Result<Self> {
        let stable_id = StableThreadId::default().child(0, true);
        let mut machine = Machine {
            threads: [(first, Thread::new(first, stable_id))].into(),
            processes: [(first, Process::new(first)?)].into(),
            clock,
            moment: START,
            scheduler: Scheduler::new(order.seed, order.interleaving),
            journal: Journal::new(order.trace)?,
            is_lean: order.lean,
            disks_can_fill_up: false,
            pinning_hosts: BTreeSet::new(),
            first_process: first,
            exit_code: None,
            chance: Moments::new(order.seed, "random bytes"),
            agenda: BTreeSet::new(),
            early_stops: BTreeMap::new(),
        };
        machine.schedule(first, START);
        Ok(machine)
    }

    pub(crate) fn thread(&mut self, thread: Tracee) -> Result<&mut Thread> {
        self.threads.get_mut(&thread).ok_or(Errno::SRCH)
    }

    pub(crate) fn process(&mut self, process: Tracee) -> Result<&mut Process> {
        self.processes.get_mut(&process).ok_or(Errno::SRCH)
    }

    /// The thread that is due first, and when. Threads of stopped processes are never due.
    pub(crate) fn next(&mut self) -> Option<DueThread> {
        loop {
            let first = *self.agenda.first()?;
            let is_due = |thread: &Thread| {
                thread.due == first.due && thread.stable_id == first.stable_id && !thread.is_stopped
            };
            if self.threads.get(&first.thread).is_some_and(is_due) {
                return Some(first);
            }
            self.agenda.pop_first();
        }
    }

    /// Sets when a thread runs next.
    pub(crate) fn schedule(&mut self, thread: Tracee, due: u64) {
        if let Some(record) = self.threads.get_mut(&thread) {
            let old = DueThread {
                due: record.due,
                stable_id: record.stable_id,
                thread,
            };
            self.agenda.remove(&old);
            record.due = due;
            if due != NEVER {
                self.agenda.insert(DueThread { due, ..old });
            }
        }
    }

    /// Schedules a thread that is ready at `moment` to run after its random delay.
    pub(crate) fn schedule_after(&mut self, thread: Tracee, moment: u64) {
        if let Some(record) = self.threads.get(&thread) {
            self.schedule(thread, self.scheduler.due(record.stable_id, moment));
        }
    }

    /// Stops the threads of a process, or lets them go on. Returns whether that changed any.
    pub(crate) fn set_stopped(&mut self, process: Tracee, is_stopped: bool) -> bool {
        let mut has_changed = false;
        let mut dues = Vec::new();
        for (number, thread) in self
            .threads
            .iter_mut()
            .filter(|(_, thread)| thread.process == process)
        {
            has_changed |= std::mem::replace(&mut thread.is_stopped, is_stopped) != is_stopped;
            dues.push((*number, thread.due));
        }
        for (thread, due) in dues {
            if due <= self.moment {
                // Threads that fell due during a pause run after it, in a new order.
                self.schedule_after(thread, self.moment);
            } else {
                self.schedule(thread, due);
            }
        }
        has_changed
    }

    /// Ends a thread's wait: it tries its call again after a delay.
    pub(crate) fn wake(&mut self, thread: Tracee) {
        if let Some(record) = self.threads.get_mut(&thread) {
            record.wait = None;
            self.schedule_after(thread, self.moment);
        }
    }

    /// Wakes every waiting thread for which `is_over` holds.
    pub(crate) fn wake_all(&mut self, is_over: impl Fn(&Thread, &Cause) -> bool) {
        let is_over = |thread: &Thread| {
            thread
                .wait
                .as_ref()
                .is_some_and(|wait| is_over(thread, &wait.cause))
        };
        let over = self.threads.iter().filter(|(_, thread)| is_over(thread));
        for thread in Vec::from_iter(over.map(|(thread, _)| *thread)) {
            self.wake(thread);
        }
    }

    /// The caller's timer and signal descriptors. Linux never lets a program write to them, unlike
    /// the eventfds that stand in for them.
    pub(crate) fn read_only_descriptors(&self, call: &Call) -> impl Iterator<Item = i32> {
        let process = self.processes.get(&call.process);
        process.into_iter().flat_map(Process::emulated)
    }

    pub(crate) fn is_read_only(&self, call: &Call, number: i32) -> bool {
        self.read_only_descriptors(call)
            .any(|read_only| read_only == number)
    }

    /// Adds to the processor time of a thread and of its process.
    pub(crate) fn charge(&mut self, thread: Tracee, nanos: u64) -> Result<()> {
        let thread = self.thread(thread)?;
        thread.busy += nanos;
        let process = thread.process;
        self.process(process)?.busy += nanos;
        Ok(())
    }

    /// Random bytes for a thread, from the seed.
    pub(crate) fn random(&mut self, thread: Tracee, length: usize) -> Result<Vec<u8>> {
        let stable_id = self.thread(thread)?.stable_id;
        let mut chance = self.chance.at(stable_id.key, Nanos(self.moment));
        let words = std::iter::repeat_with(|| chance.below(u64::MAX).to_le_bytes());
        Ok(words.flatten().take(length).collect())
    }

    /// The supervisor's own descriptor for what the caller has open as `number`.
    pub(crate) fn descriptor(&mut self, call: &Call, number: i32) -> Result<Rc<Descriptor>> {
        if let Some(copy) = self.process(call.process)?.copies.get(&number) {
            return Ok(Rc::clone(copy));
        }
        let copy = match self.copy(call, number) {
            // The supervisor is out of descriptors. The copies are only a cache.
            Err(Errno::MFILE) => {
                self.processes
                    .values_mut()
                    .for_each(|process| process.copies.clear());
                self.copy(call, number)
            }
            copied => copied,
        };
        let copy = Rc::new(Descriptor::new(copy?)?);
        let copies = &mut self.process(call.process)?.copies;
        Ok(Rc::clone(copies.entry(number).or_insert(copy)))
    }

    fn copy(&mut self, call: &Call, number: i32) -> Result<OwnedFd> {
        let flags = PidfdGetfdFlags::empty();
        if self.threads.contains_key(&call.process) {
            return pidfd_getfd(&self.process(call.process)?.handle, number, flags);
        }
        // The main thread has ended, so the process's pidfd gives no files. Use a pidfd of the
        // calling thread, which needs Linux 6.9.
        let thread = Pid::from_raw(call.thread.0).ok_or(Errno::SRCH)?;
        let of_thread = PidfdFlags::from_bits_retain(libc::O_EXCL.cast_unsigned());
        pidfd_getfd(pidfd_open(thread, of_thread)?, number, flags)
    }

    /// Has the kernel carry out another call in place of the thread's, and returns its result. The
    /// thread then stands at the end of its call. That call must not block.
    pub(crate) fn execute_as(&mut self, call: &mut Call, number: i64, args: &[u64]) -> Result<i64> {
        call.thread
            .set_call_registers(call.rewritten(number, args))?;
        call.thread.step()?;
        call.is_executed = true;
        if self.await_plain_stop(call.thread, call.process) != Stop::Step {
            return Err(Errno::SRCH);
        }
        match call.thread.call_registers()?.rax.cast_signed() {
            error @ LOWEST_ERROR..0 => Err(Errno::from_raw_os_error(-crate::kernel::int(
                error.cast_unsigned(),
            ))),
            result => Ok(result),
        }
    }

    /// Has the kernel execute the thread's call unchanged, and returns its result.
    pub(crate) fn execute(&mut self, call: &mut Call) -> Result<i64> {
        self.execute_as(call, call.number, &[])
    }
}
