//! One turn of a thread: its call is carried out, and it runs until it reaches the next one.

use std::io;

use rustix::io::{Errno, Result};

use super::Supervisor;
use super::spinning::{self, Activity};
use super::watchdog::SLICE_NANOS;
use crate::clocks::{MICROSECOND, MILLISECOND, span_words};
use crate::files;
use crate::kernel::tracee::{Stop, Tracee};
use crate::machine::call::{Answer, Call, OnSignal, Reply, Wait};
use crate::machine::thread::describe;
use crate::processes::{exec, inquiries};
use crate::waiting::futex;

/// After so many calls that take no time, the next one does: the thread may be waiting in a loop.
const TIMELESS_MAX: u32 = 100_000;

/// The processor time of a turn, beside its readings of the clock.
const TURN_NANOS: u64 = MICROSECOND;

/// Whether a thread keeps its turn.
enum Next {
    /// It runs on, in the kernel if its call is not yet carried out.
    Runs,
    /// Its turn is over.
    Rests,
}

impl Supervisor {
    pub(super) fn turn(&mut self, thread: Tracee) -> io::Result<()> {
        if self.survey.stops_before(&self.machine, thread) {
            return Ok(());
        }
        let began = self.machine.clock.now();
        match self.try_turn(thread) {
            Ok(()) => {
                let spent = self.machine.clock.now() - began + TURN_NANOS;
                // The thread may have ended.
                let _ = self.machine.charge(thread, spent);
                Ok(())
            }
            // It has been killed.
            Err(Errno::SRCH) => {
                self.machine.bury();
                Ok(())
            }
            Err(error) => Err(io::Error::other(format!(
                "the supervisor cannot go on with {}: {error}",
                describe(thread)
            ))),
        }
    }

    fn try_turn(&mut self, thread: Tracee) -> Result<()> {
        let it = self.machine.thread(thread)?;
        let (process, spins, mut call) =
            (it.process, std::mem::take(&mut it.spins), it.call.take());
        it.wait = None;
        self.watchdog.place(it.host);
        let (busy, of_process) = (it.busy, self.machine.process(process)?.busy);
        self.machine.clock.show_busy(of_process, busy);
        self.watchdog.watch(thread, spins);
        if let Some(ordered) = call.take() {
            self.machine
                .journal
                .call(self.machine.clock.now(), &ordered);
            call = self.carry_out(ordered, true)?;
            if call.is_none() {
                return Ok(());
            }
        }
        let day = self.machine.process(process)?.day;
        self.machine.clock.show(&day);
        self.run_on(thread, process, call)
    }

    /// Lets the thread run, out of its `last` call.
    fn run_on(
        &mut self,
        mut thread: Tracee,
        process: Tracee,
        mut last: Option<Box<Call>>,
    ) -> Result<()> {
        let (began, mut signal, mut timeless) = (self.machine.clock.now(), 0, 0);
        let mut program = None;
        loop {
            if let Some(call) = last.as_ref().filter(|call| is_exec(call)) {
                program = files::path_of(call).ok();
            }
            thread.resume(std::mem::take(&mut signal))?;
            let mut stop = match last.as_ref().is_some_and(|call| is_exec(call)) {
                true => self.machine.await_stop(thread),
                false => self.machine.await_plain_stop(thread, process),
            };
            // Only the watchdog sends it: programs' stops never reach the kernel.
            if stop == Stop::Signal(libc::SIGSTOP) {
                match spinning::examine(&mut self.machine, thread)? {
                    Activity::Spins => return self.set_aside(thread),
                    Activity::Computes if self.watchdog.is_overdue() => {
                        return self.preempt(thread);
                    }
                    Activity::Computes => continue,
                    Activity::Stopped(other) => stop = other,
                }
            }
            self.watchdog.count_stop();
            match stop {
                Stop::Call => {
                    let call = Call::of(thread, process)?;
                    timeless += 1;
                    if timeless > TIMELESS_MAX || !self.is_timeless(&call) {
                        return self.line_up(call, self.machine.clock.now() - began);
                    }
                    last = self.carry_out(call, false)?;
                    if last.is_none() {
                        return Ok(());
                    }
                }
                Stop::Birth => return self.machine.give_birth(&*last.ok_or(Errno::INVAL)?),
                Stop::Exec => {
                    self.machine.take_over(thread, process)?;
                    (thread, last) = (process, None);
                    self.watchdog.watch(thread, false);
                    let path = program.take().unwrap_or_default();
                    self.files.note_program(&mut self.machine, process, &path);
                    exec::prepare(&mut self.machine, process)?;
                }
                Stop::Gone(code) => return self.end(thread, code),
                Stop::Signal(libc::SIGSEGV) if inquiries::count_cycles(&self.machine, thread)? => {}
                Stop::Step | Stop::Notice | Stop::Signal(libc::SIGSTOP) => {}
                Stop::Signal(_) if self.survey.stops_before(&self.machine, thread) => return Ok(()),
                Stop::Signal(received) => signal = received,
            }
        }
    }

    /// The thread has reached a call after reading the clock for so long, and waits for its turn.
    fn line_up(&mut self, call: Box<Call>, spent: u64) -> Result<()> {
        let machine = &mut self.machine;
        machine.schedule_after(call.thread, machine.moment + spent);
        let thread = machine.thread(call.thread)?;
        if call.number != libc::SYS_sched_yield {
            thread.yields = 0;
        }
        thread.call = Some(call);
        Ok(())
    }

    /// Decides on a call. Gives it back if the thread is to run on.
    fn carry_out(&mut self, mut call: Box<Call>, is_ordered: bool) -> Result<Option<Box<Call>>> {
        let answer = match self.decide(&mut call) {
            Ok(Reply::Wait(wait))
                if self
                    .machine
                    .is_interrupted(call.thread, call.process, &wait) =>
            {
                self.interrupt(&mut call, &wait)
            }
            answer => answer,
        };
        let place = self.machine.thread(call.thread)?.place;
        let hold = self.machine.scheduler.hold(place, self.machine.moment);
        let hold = hold.filter(|_| is_ordered && may_be_held(&call));
        let answer = match answer {
            Ok(Reply::Kernel) if hold.is_some() => {
                self.machine.execute(&mut call).map(Reply::Value)
            }
            answer => answer,
        };
        match answer {
            Ok(Reply::Wait(wait)) => return self.park(call, wait).map(|()| None),
            Ok(Reply::Kernel) => {}
            Ok(Reply::Value(value)) => call.answer(value)?,
            Ok(Reply::Unknown(name)) => {
                self.machine.journal.unknown_calls.insert(name);
                call.answer(-i64::from(libc::ENOSYS))?;
            }
            Err(error) => call.answer(-i64::from(error.raw_os_error()))?,
        }
        Ok(match self.after(&call, hold)? {
            Next::Runs => Some(call),
            Next::Rests => None,
        })
    }

    fn after(&mut self, call: &Call, hold: Option<u64>) -> Result<Next> {
        let siblings = self
            .machine
            .threads
            .values()
            .filter(|it| it.process == call.process);
        if call.number == libc::SYS_exit && call.thread == call.process && siblings.count() > 1 {
            return self.end_first_thread(call.thread).map(|()| Next::Rests);
        }
        if let Some(due) = hold {
            self.machine.schedule(call.thread, due);
        }
        let thread = self.machine.thread(call.thread)?;
        Ok(match hold.is_some() || thread.is_stopped {
            true => Next::Rests,
            false => Next::Runs,
        })
    }

    fn park(&mut self, mut call: Box<Call>, wait: Wait) -> Result<()> {
        let machine = &mut self.machine;
        machine.schedule_after(call.thread, wait.until.max(machine.moment));
        let thread = machine.thread(call.thread)?;
        call.has_waited = true;
        (thread.call, thread.wait) = (Some(call), Some(wait));
        Ok(())
    }

    /// A signal is pending, and ends the call that would wait.
    fn interrupt(&mut self, call: &mut Call, wait: &Wait) -> Answer {
        match wait.on_signal {
            OnSignal::Kernel => Ok(Reply::Kernel),
            OnSignal::Fail => Err(Errno::INTR),
            OnSignal::FailWithRest(address) => {
                let rest = wait.until.saturating_sub(self.machine.clock.now());
                call.thread
                    .put(address, &span_words(rest, 1))
                    .and(Err(Errno::INTR))
            }
            OnSignal::FailUnderMask(mask) => {
                let suspended = self
                    .machine
                    .execute_as(call, libc::SYS_rt_sigsuspend, &[mask, 8]);
                suspended.map(Reply::Value)
            }
            OnSignal::Return(done) => Reply::count(done),
        }
    }

    /// The thread waits in a loop for another one. The longer it does, the later it looks again.
    fn set_aside(&mut self, thread: Tracee) -> Result<()> {
        let now = self.machine.clock.now();
        let it = self.machine.thread(thread)?;
        let due = now + (MILLISECOND << it.yields.min(6));
        it.yields = it.yields.saturating_add(1);
        self.machine.schedule(thread, due);
        Ok(())
    }

    /// The thread has computed for too long. Others get as much virtual time as it may go on for.
    fn preempt(&mut self, thread: Tracee) -> Result<()> {
        self.machine.journal.preempted.insert(describe(thread));
        let due = self.machine.clock.now() + SLICE_NANOS;
        self.machine.thread(thread)?.spins = true;
        self.machine.schedule(thread, due);
        Ok(())
    }

    fn end(&mut self, thread: Tracee, code: i32) -> Result<()> {
        let it = self.machine.thread(thread)?;
        let (process, address, host) = (it.process, it.exit_futex, it.host);
        self.machine.bury();
        if !self.machine.processes.contains_key(&process) {
            self.survey.note_exit(host, code);
        }
        futex::tell_of_exit(&mut self.machine, process, address);
        Ok(())
    }

    /// The kernel tells of a first thread's end only when its whole process has ended.
    fn end_first_thread(&mut self, thread: Tracee) -> Result<()> {
        let address = self.machine.thread(thread)?.exit_futex;
        self.machine.threads.remove(&thread);
        thread.resume(0)?;
        while thread.stat_field(3).is_some_and(|state| state != "Z") {
            std::thread::yield_now();
        }
        futex::tell_of_exit(&mut self.machine, thread, address);
        self.machine.release_robust_futexes();
        Ok(())
    }
}

fn is_exec(call: &Call) -> bool {
    matches!(call.number, libc::SYS_execve | libc::SYS_execveat)
}

/// Whether the thread can stand still between the call and its next instruction. Older kernels
/// finish a close only on the way there.
fn may_be_held(call: &Call) -> bool {
    use libc::{SYS_clone, SYS_close, SYS_dup2, SYS_dup3, SYS_exit, SYS_exit_group};
    let is_birth = matches!(call.number, SYS_clone | libc::SYS_fork | libc::SYS_vfork);
    let is_end = matches!(
        call.number,
        SYS_exit | SYS_exit_group | SYS_close | SYS_dup2 | SYS_dup3
    );
    !(is_birth || is_end || is_exec(call))
}
