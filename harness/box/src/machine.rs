//! The state of the box: its processes and threads, its clock, and what has happened so far.

pub(crate) mod call;
pub(crate) mod descriptor;
pub(crate) mod journal;
mod life;
pub(crate) mod signals;
pub(crate) mod thread;

use std::collections::BTreeMap;
use std::os::fd::OwnedFd;
use std::rc::Rc;

use rustix::io::{Errno, Result};
use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};
use testimony_engine::Moments;
use testimony_engine::Nanos;

use crate::clocks::{Clock, START};
use crate::kernel::tracee::{Stop, Tracee};
use crate::scheduler::{Place, Scheduler};
use crate::terms::Order;
use call::{Call, Cause};
use descriptor::Descriptor;
use journal::Journal;
use thread::{Process, Thread};

/// A system call returns an error as a number from this to -1: the kernel's `-MAX_ERRNO`.
const LOWEST_ERROR: i64 = -4095;

pub(crate) struct Machine {
    pub(crate) threads: BTreeMap<Tracee, Thread>,
    pub(crate) processes: BTreeMap<Tracee, Process>,
    pub(crate) clock: Clock,
    /// When the running thread was due. The clock may be later, by the readings of other threads.
    pub(crate) moment: u64,
    pub(crate) scheduler: Scheduler,
    pub(crate) journal: Journal,
    /// The process of the order's command, and its exit code once it has ended.
    pub(crate) first: (Tracee, Option<i32>),
    chance: Moments,
    /// The stops that came while another thread was waited for.
    early: BTreeMap<Tracee, Stop>,
}

impl Machine {
    /// A machine whose only process stands still.
    pub(crate) fn new(order: &Order, clock: Clock, first: Tracee) -> std::io::Result<Self> {
        let place = Place::default().child(0, true);
        Ok(Machine {
            threads: [(first, Thread::new(first, place, START))].into(),
            processes: [(first, Process::new(first)?)].into(),
            clock,
            moment: START,
            scheduler: Scheduler::new(order.seed, order.interleaving),
            journal: Journal::new(order.trace)?,
            first: (first, None),
            chance: Moments::new(order.seed, "random bytes"),
            early: BTreeMap::new(),
        })
    }

    pub(crate) fn thread(&mut self, thread: Tracee) -> Result<&mut Thread> {
        self.threads.get_mut(&thread).ok_or(Errno::SRCH)
    }

    pub(crate) fn process(&mut self, process: Tracee) -> Result<&mut Process> {
        self.processes.get_mut(&process).ok_or(Errno::SRCH)
    }

    /// The thread that is due first, and when. Threads of stopped processes are never due.
    pub(crate) fn next(&self) -> Option<(u64, Tracee)> {
        let running = self.threads.iter().filter(|(_, it)| !it.is_stopped);
        let first = running.min_by_key(|(_, it)| (it.due, it.place))?;
        Some((first.1.due, *first.0))
    }

    /// Ends a thread's wait: it tries its call again after a delay.
    pub(crate) fn wake(&mut self, thread: Tracee) {
        if let Some(thread) = self.threads.get_mut(&thread) {
            thread.wait = None;
            thread.due = self.scheduler.due(thread.place, self.moment);
        }
    }

    /// Wakes every thread whose wait has such a cause.
    pub(crate) fn wake_all(&mut self, is_over: impl Fn(&Thread, &Cause) -> bool) {
        let is_over = |it: &Thread| {
            it.wait
                .as_ref()
                .is_some_and(|wait| is_over(it, &wait.cause))
        };
        let over = self.threads.iter().filter(|(_, it)| is_over(it));
        for thread in Vec::from_iter(over.map(|(thread, _)| *thread)) {
            self.wake(thread);
        }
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
        let place = self.thread(thread)?.place;
        let mut chance = self.chance.at(place.key, Nanos(self.moment));
        let words = std::iter::repeat_with(|| chance.below(u64::MAX).to_le_bytes());
        Ok(words.flatten().take(length).collect())
    }

    /// The supervisor's own descriptor for what the caller has open as `number`.
    pub(crate) fn descriptor(&mut self, call: &Call, number: i32) -> Result<Rc<Descriptor>> {
        if let Some(copy) = self.process(call.process)?.copies.get(&number) {
            return Ok(Rc::clone(copy));
        }
        let copy = match self.copy(call, number) {
            Err(Errno::MFILE) => {
                self.processes.values_mut().for_each(|it| it.copies.clear());
                self.copy(call, number)
            }
            copied => copied,
        };
        let copy = Rc::new(Descriptor::of(copy?)?);
        let copies = &mut self.process(call.process)?.copies;
        Ok(Rc::clone(copies.entry(number).or_insert(copy)))
    }

    fn copy(&mut self, call: &Call, number: i32) -> Result<OwnedFd> {
        let flags = PidfdGetfdFlags::empty();
        if self.threads.contains_key(&call.process) {
            return pidfd_getfd(&self.process(call.process)?.handle, number, flags);
        }
        // A first thread that has ended holds no files. Linux 6.9 has handles of other threads.
        let thread = Pid::from_raw(call.thread.0).ok_or(Errno::SRCH)?;
        let of_thread = PidfdFlags::from_bits_retain(libc::O_EXCL.cast_unsigned());
        pidfd_getfd(pidfd_open(thread, of_thread)?, number, flags)
    }

    /// Has the kernel carry out another call in place of the thread's, and returns its result. The
    /// thread then stands at the end of its call. That call must not block.
    pub(crate) fn execute_as(&mut self, call: &mut Call, number: i64, args: &[u64]) -> Result<i64> {
        call.thread.set_registers(&call.rewritten(number, args))?;
        call.thread.step()?;
        call.is_spent = true;
        if self.await_plain_stop(call.thread, call.process) != Stop::Step {
            return Err(Errno::SRCH);
        }
        match call.thread.registers()?.rax.cast_signed() {
            error @ LOWEST_ERROR..0 => Err(Errno::from_raw_os_error(-crate::kernel::int(
                error.cast_unsigned(),
            ))),
            result => Ok(result),
        }
    }

    /// The same with the call as it is.
    pub(crate) fn execute(&mut self, call: &mut Call) -> Result<i64> {
        self.execute_as(call, call.number, &[])
    }
}
