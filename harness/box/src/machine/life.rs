//! Handles the stops, starts and exits of threads.
//!
//! The threads of a killed process die in real time and in any order. So their stops are put aside
//! until all have come, and nothing else runs until the last of their sockets is closed.

use rustix::io::{Errno, Result};

use super::Machine;
use super::call::{Call, Cause, Wait};
use super::thread::Thread;
use crate::clocks::NEVER;
use crate::kernel::int;
use crate::kernel::tracee::{SIGNALLED, Stop, Tracee, next_stop};

impl Machine {
    /// Waits until a running thread has stopped. If it has died, that stays recorded for
    /// [`Machine::reap`].
    pub(crate) fn await_stop(&mut self, thread: Tracee) -> Stop {
        self.await_among(thread, None)
    }

    /// A faster [`Self::await_stop`] for a thread that is not in an exec, which waits for this
    /// thread alone if it can. The kernel reports an exec, and the end of a main thread, only after
    /// the other threads of the process have been waited for.
    pub(crate) fn await_plain_stop(&mut self, thread: Tracee, process: Tracee) -> Stop {
        self.await_among(thread, (thread != process).then_some(thread))
    }

    /// Waits for a stop of `thread`, and saves the stops of other threads that come first. With
    /// `only`, the kernel is asked about that thread alone.
    fn await_among(&mut self, thread: Tracee, only: Option<Tracee>) -> Stop {
        loop {
            match self.early_stops.get(&thread).copied() {
                Some(gone @ Stop::Gone(_)) => return gone,
                Some(stop) => return self.early_stops.remove(&thread).unwrap_or(stop),
                None => {}
            }
            match next_stop(only) {
                // A thread that execs takes the number of its process.
                Ok((_, Stop::Exec)) => return Stop::Exec,
                Ok((stopped, stop)) if stopped == thread && !matches!(stop, Stop::Gone(_)) => {
                    return stop;
                }
                Ok((stopped, stop)) => self.early_stops.insert(stopped, stop),
                // No thread is left at all.
                Err(_) => self
                    .early_stops
                    .insert(thread, Stop::Gone(SIGNALLED + libc::SIGKILL)),
            };
        }
    }

    /// Starts tracking the thread or process that a `clone`, `fork` or `vfork` has just created.
    pub(crate) fn register_child(&mut self, call: &Call) -> Result<()> {
        let parent = call.thread;
        let child = parent.event_thread_id()?;
        self.await_stop(child);

        let is_new_process = !has_clone_flag(call, libc::CLONE_THREAD);
        if is_new_process {
            let process = self.process(call.process)?.fork(child)?;
            self.processes.insert(child, process);
        }
        let thread = self.new_child_thread(call, child)?;
        self.threads.insert(child, thread);

        // Both go on, except that the parent of a `vfork` waits until its child execs or exits.
        self.wake(child);
        self.wake(parent);
        if has_clone_flag(call, libc::CLONE_VFORK) {
            self.thread(parent)?.wait = Some(Wait::on(Cause::Vfork(child)));
            self.schedule(parent, NEVER);
        }
        Ok(())
    }

    /// Builds the record of the thread that `call` has created, from that of its parent.
    fn new_child_thread(&mut self, call: &Call, child: Tracee) -> Result<Thread> {
        let shares_process = has_clone_flag(call, libc::CLONE_THREAD);
        let parent = self.thread(call.thread)?;
        let has_short_delays = shares_process && parent.stable_id.has_short_delays;
        let stable_id = parent
            .stable_id
            .child(parent.children_created, has_short_delays);
        parent.children_created += 1;

        let process = if shares_process { call.process } else { child };
        let mut thread = Thread::new(process, stable_id);
        thread.host = parent.host;
        if shares_process && has_clone_flag(call, libc::CLONE_CHILD_CLEARTID) {
            let [_, _, _, child_tid_at, ..] = call.args;
            thread.exit_futex = child_tid_at;
        }
        Ok(thread)
    }

    /// Records an exec, after which `thread` is the only thread of its process and has its id.
    pub(crate) fn register_exec(&mut self, thread: Tracee, process: Tracee) -> Result<()> {
        let mut survivor = self.threads.remove(&thread).ok_or(Errno::SRCH)?;
        survivor.exit_futex = 0;
        // The kernel clears the debug registers at an exec.
        survivor.breakpoints.clear();
        self.threads.retain(|_, other| other.process != process);
        self.threads.insert(process, survivor);
        self.schedule(process, self.moment);
        self.process(process)?.exec();
        self.release_robust_futexes();
        self.wake_all(|_, cause| matches!(cause, Cause::Vfork(child) if *child == process));
        Ok(())
    }

    /// Waits for every thread that is dying, and tells the parents of processes that have ended.
    pub(crate) fn reap(&mut self) {
        // One death may cause others: a child can ask to die with its parent.
        loop {
            let dying = self
                .threads
                .keys()
                .filter(|thread| thread.event_thread_id().is_err());
            let dying = Vec::from_iter(dying.copied());
            for thread in &dying {
                self.await_death(*thread);
            }
            self.threads.retain(|thread, _| !dying.contains(thread));
            let is_empty = |process: &&Tracee| {
                !self
                    .threads
                    .values()
                    .any(|thread| thread.process == **process)
            };
            let ended = Vec::from_iter(self.processes.keys().filter(is_empty).copied());
            if dying.is_empty() && ended.is_empty() {
                self.early_stops.clear();
                self.release_robust_futexes();
                return;
            }
            ended
                .into_iter()
                .for_each(|process| self.reap_process(process));
        }
    }

    /// Wakes the waiters of robust futexes whose owner has died or called exec. The kernel has
    /// taken the owner's number out of those words, but knows of no waiter; see set_robust_list(2).
    pub(crate) fn release_robust_futexes(&mut self) {
        let owner = |word: i32| word.cast_unsigned() & libc::FUTEX_TID_MASK;
        self.wake_all(|thread, cause| {
            let (Cause::Futex { .. }, Some(call)) = (cause, &thread.call) else {
                return false;
            };
            let is_shared = call.int(1) & libc::FUTEX_PRIVATE_FLAG == 0;
            let expected = call.int(2);
            let has_waiters = expected.cast_unsigned() & libc::FUTEX_WAITERS != 0;
            is_shared
                && has_waiters
                && owner(expected) != 0
                && call.thread.int(call.args[0]).map(owner) == Ok(0)
        });
    }

    fn await_death(&mut self, thread: Tracee) -> i32 {
        loop {
            match self.await_stop(thread) {
                Stop::Gone(code) => return code,
                _ => drop(thread.resume(0)),
            }
        }
    }

    /// Removes a process whose threads have all ended, and wakes the threads that wait for it.
    fn reap_process(&mut self, process: Tracee) {
        let code = self.await_death(process);
        self.processes.remove(&process);
        if process == self.first_process {
            self.exit_code = Some(code);
        }
        self.wake_all(|_, cause| match cause {
            Cause::Vfork(child) => *child == process,
            cause => matches!(cause, Cause::Children),
        });
        // Have the parent take its `SIGCHLD`. A child that was reaped automatically is gone from
        // `/proc`, and sends none.
        let parent = process.stat_field(4).and_then(|field| field.parse().ok());
        if let Some(parent) = parent {
            self.wake_signal_receivers(Tracee(parent));
        }
    }
}

/// Whether a `clone` has this flag. A `vfork` counts as having `CLONE_VFORK`, and a `fork` none.
fn has_clone_flag(call: &Call, flag: i32) -> bool {
    let flags = match call.number {
        libc::SYS_clone => int(call.args[0]),
        libc::SYS_vfork => libc::CLONE_VFORK,
        _ => 0,
    };
    flags & flag != 0
}
