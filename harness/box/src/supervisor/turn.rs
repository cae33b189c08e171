//! One turn of a thread: its call is carried out, and it runs until it reaches the next one.

use std::io;
use std::path::{Path, PathBuf};

use rustix::io::{Errno, Result};

use super::Supervisor;
use crate::clocks::{MICROSECOND, NANOSECOND, encode_duration};
use crate::files;
use crate::kernel::page::SCRATCH;
use crate::kernel::tracee::{Stop, Tracee};
use crate::machine::call::{Answer, Call, OnSignal, Reply, Wait};
use crate::machine::thread::describe;
use crate::processes::{exec, inquiries};
use crate::waiting::futex;

/// After this many system calls in a row that take no virtual time, the next one does: the thread
/// may be waiting in a loop.
const TIMELESS_MAX: u32 = 100_000;

/// The processor time that a thread is charged for each turn, in addition to its readings of the
/// clock.
const TURN_NANOS: u64 = MICROSECOND;

/// When a system call is carried out.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CallTiming {
    /// The call takes no virtual time, and is carried out as soon as the thread makes it.
    Immediate,
    /// The call has waited for its thread's turn, and may be followed by a delay.
    Scheduled,
}

/// Whether a thread keeps its turn.
enum Next {
    /// The thread runs on, in the kernel if its call is not yet carried out.
    KeepsRunning,
    /// The thread's turn is over.
    TurnEnds,
}

impl Supervisor {
    pub(super) fn turn(&mut self, thread: Tracee) -> io::Result<()> {
        if self.survey.check_breakpoint_before(&self.machine, thread) {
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
            // The thread has been killed.
            Err(Errno::SRCH) => {
                self.machine.reap();
                Ok(())
            }
            Err(error) => Err(io::Error::other(format!(
                "the supervisor cannot go on with {}: {error}",
                describe(thread)
            ))),
        }
    }

    fn try_turn(&mut self, thread: Tracee) -> Result<()> {
        let record = self.machine.thread(thread)?;
        let process = record.process;
        let was_preempted = std::mem::take(&mut record.was_preempted);
        let mut call = record.call.take();
        record.wait = None;
        self.watchdog.set_host(record.host);
        let busy = record.busy;
        let of_process = self.machine.process(process)?.busy;
        self.machine.clock.set_processor_times(of_process, busy);
        self.watchdog.watch(thread, was_preempted);
        if let Some(ordered) = call.take() {
            self.machine
                .journal
                .call(self.machine.clock.now(), &ordered);
            call = self.carry_out(ordered, CallTiming::Scheduled)?;
            if call.is_none() {
                return Ok(());
            }
        }
        let wall_clock = self.machine.process(process)?.wall_clock;
        self.machine.clock.show(&wall_clock);
        self.begin_running(thread, was_preempted)?;
        self.run_on(thread, process, call)
    }

    /// Resumes the thread, and handles its ptrace stops until its turn (time slice) is over.
    /// `last_call` is the system call at which the thread stands, if any.
    fn run_on(
        &mut self,
        thread: Tracee,
        process: Tracee,
        last_call: Option<Box<Call>>,
    ) -> Result<()> {
        let mut turn = RunningTurn {
            thread,
            process,
            last_call,
            began: self.machine.clock.now(),
            signal_to_deliver: None,
            timeless_calls: 0,
            exec_path: None,
        };
        while let Some(stop) = self.resume_until_stop(&mut turn)? {
            self.watchdog.count_stop();
            match self.handle_ptrace_stop(&mut turn, stop)? {
                Next::KeepsRunning => {}
                Next::TurnEnds => break,
            }
        }
        Ok(())
    }

    /// Resumes the thread, and returns its next ptrace stop, or `None` if its turn ends first.
    fn resume_until_stop(&mut self, turn: &mut RunningTurn) -> Result<Option<Stop>> {
        const NO_SIGNAL: i32 = 0;

        let signal = turn.signal_to_deliver.take().unwrap_or(NO_SIGNAL);
        if let Some(call) = &turn.last_call
            && is_exec(call)
        {
            // Read the path now, because the exec replaces the memory that holds it.
            turn.exec_path = files::path_of(call).ok();
            return self.execute_program(turn.thread, signal).map(Some);
        }
        self.run_code(turn.thread, turn.process, signal)
    }

    /// Handles one ptrace stop of the running thread, and says whether its turn goes on.
    fn handle_ptrace_stop(&mut self, turn: &mut RunningTurn, stop: Stop) -> Result<Next> {
        match stop {
            Stop::Call => self.handle_call_stop(turn),
            Stop::Signal(signal) => self.handle_signal_stop(turn, signal),
            Stop::Spawn => {
                let spawning_call = turn.last_call.take().ok_or(Errno::INVAL)?;
                self.machine.register_child(&spawning_call)?;
                Ok(Next::TurnEnds)
            }
            Stop::Exec => {
                let path = turn.exec_path.take().unwrap_or_default();
                self.finish_exec(turn.thread, turn.process, &path)?;
                // A thread that execs takes the id of its process.
                turn.thread = turn.process;
                turn.last_call = None;
                Ok(Next::KeepsRunning)
            }
            Stop::Gone(code) => {
                self.handle_exit(turn.thread, code)?;
                Ok(Next::TurnEnds)
            }
            Stop::Step | Stop::Notice => Ok(Next::KeepsRunning),
        }
    }

    /// Carries out the system call that the thread has reached, or queues it for its next turn.
    fn handle_call_stop(&mut self, turn: &mut RunningTurn) -> Result<Next> {
        // A call that takes virtual time ends the turn. So do too many that take none, since the
        // thread may be waiting in a loop.
        let call = Call::read(turn.thread, turn.process)?;
        turn.timeless_calls += 1;
        if turn.timeless_calls > TIMELESS_MAX || !self.is_timeless(&call) {
            self.queue_call(call, self.machine.clock.now() - turn.began)?;
            return Ok(Next::TurnEnds);
        }

        turn.last_call = self.carry_out(call, CallTiming::Immediate)?;
        match turn.last_call {
            Some(_) => Ok(Next::KeepsRunning),
            None => Ok(Next::TurnEnds),
        }
    }

    /// Passes a signal on to the thread, unless the box itself has caused it or the run stops here.
    fn handle_signal_stop(&mut self, turn: &mut RunningTurn, signal: i32) -> Result<Next> {
        // `rdtsc` faults in the box, and is answered from the virtual clock.
        if signal == libc::SIGSEGV && inquiries::emulate_rdtsc(&self.machine, turn.thread)? {
            return Ok(Next::KeepsRunning);
        }
        // The watchdog has interrupted a thread whose exec has failed.
        if signal == libc::SIGSTOP {
            turn.last_call = None;
            return Ok(Next::KeepsRunning);
        }
        if self
            .survey
            .check_breakpoint_before(&self.machine, turn.thread)
        {
            return Ok(Next::TurnEnds);
        }
        turn.signal_to_deliver = Some(signal);
        Ok(Next::KeepsRunning)
    }

    /// Updates the supervisor's records after a successful exec, and prepares the new program.
    fn finish_exec(&mut self, thread: Tracee, process: Tracee, path: &Path) -> Result<()> {
        self.machine.register_exec(thread, process)?;
        self.watchdog.watch(process, false);
        self.files.note_program(&mut self.machine, process, path);
        exec::prepare(&mut self.machine, process)
    }

    /// Lets the kernel carry out a thread's `execve`, and returns the thread's next stop.
    fn execute_program(&mut self, thread: Tracee, signal: i32) -> Result<Stop> {
        self.machine.set_breakpoints(thread, &[])?;
        thread.resume(signal)?;
        Ok(self.machine.await_stop(thread))
    }

    /// Schedules the call that a thread has reached. Its clock readings on the way took `spent`.
    fn queue_call(&mut self, call: Box<Call>, spent: u64) -> Result<()> {
        let machine = &mut self.machine;
        machine.schedule_after(call.thread, machine.moment + spent);
        let thread = machine.thread(call.thread)?;
        if call.number != libc::SYS_sched_yield {
            thread.yields = 0;
        }
        thread.call = Some(call);
        Ok(())
    }

    /// Answers a system call, or parks its thread if the call has to wait. Returns the call if the
    /// thread keeps running, and `None` if its turn is over.
    fn carry_out(&mut self, mut call: Box<Call>, timing: CallTiming) -> Result<Option<Box<Call>>> {
        let mut answer = self.decide_or_interrupt(&mut call);

        // The kernel would execute a delayed thread's call only after the delay, so do that now.
        let delayed_until = self.draw_delay_after(&call, timing)?;
        if delayed_until.is_some() && matches!(answer, Ok(Reply::Kernel)) {
            answer = self.machine.execute(&mut call).map(Reply::Value);
        }

        match answer {
            Ok(Reply::Wait(wait)) => {
                self.park(call, wait)?;
                return Ok(None);
            }
            Ok(Reply::Kernel) => {}
            Ok(Reply::Value(value)) => call.answer(value)?,
            Ok(Reply::Unknown(name)) => self.reject_unknown_call(&call, name)?,
            Err(error) => call.answer(-i64::from(error.raw_os_error()))?,
        }

        match self.finish_call(&call, delayed_until)? {
            Next::KeepsRunning => Ok(Some(call)),
            Next::TurnEnds => Ok(None),
        }
    }

    /// Decides on a system call. A pending signal ends a wait before it begins.
    fn decide_or_interrupt(&mut self, call: &mut Call) -> Answer {
        let reply = self.decide(call)?;
        if let Reply::Wait(wait) = &reply
            && self.machine.is_interrupted(call.thread, call.process, wait)
        {
            return self.interrupt(call, wait);
        }
        Ok(reply)
    }

    /// Lets the scheduler delay a thread after its call, to vary the order of threads. Returns when
    /// the delay ends, if there is one.
    fn draw_delay_after(&mut self, call: &Call, timing: CallTiming) -> Result<Option<u64>> {
        let machine = &mut self.machine;
        let stable_id = machine.thread(call.thread)?.stable_id;
        if timing == CallTiming::Scheduled && may_be_delayed_after(call) {
            return Ok(machine
                .scheduler
                .delay_after_call(stable_id, machine.moment));
        }
        Ok(None)
    }

    /// Fails an unsupported system call with `ENOSYS`, and records its name.
    fn reject_unknown_call(&mut self, call: &Call, name: String) -> Result<()> {
        self.machine.journal.unknown_calls.insert(name);
        call.answer(-i64::from(libc::ENOSYS))
    }

    fn finish_call(&mut self, call: &Call, hold: Option<u64>) -> Result<Next> {
        let siblings = self
            .machine
            .threads
            .values()
            .filter(|thread| thread.process == call.process);
        if call.number == libc::SYS_exit && call.thread == call.process && siblings.count() > 1 {
            return self.end_first_thread(call.thread).map(|()| Next::TurnEnds);
        }
        if let Some(due) = hold {
            self.machine.schedule(call.thread, due);
        }
        let thread = self.machine.thread(call.thread)?;
        Ok(if hold.is_some() || thread.is_stopped {
            Next::TurnEnds
        } else {
            Next::KeepsRunning
        })
    }

    fn park(&mut self, mut call: Box<Call>, wait: Wait) -> Result<()> {
        let machine = &mut self.machine;
        machine.schedule_after(call.thread, wait.until.max(machine.moment));
        let thread = machine.thread(call.thread)?;
        call.has_waited = true;
        thread.call = Some(call);
        thread.wait = Some(wait);
        Ok(())
    }

    /// Answers a call whose wait is ended by a pending signal.
    fn interrupt(&mut self, call: &mut Call, wait: &Wait) -> Answer {
        match wait.on_signal {
            OnSignal::Kernel => Ok(Reply::Kernel),
            OnSignal::AsRead => {
                let buffer = self.machine.clock.page.fill(SCRATCH, &[]);
                let args = [call.args[0], buffer, 1];
                let interrupted = self.machine.execute_as(call, libc::SYS_read, &args);
                interrupted.map(Reply::Value)
            }
            OnSignal::Fail => Err(Errno::INTR),
            OnSignal::FailWithRest(address) => {
                let rest = wait.until.saturating_sub(self.machine.clock.now());
                call.thread
                    .write_words(address, &encode_duration(rest, NANOSECOND))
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

    fn handle_exit(&mut self, thread: Tracee, code: i32) -> Result<()> {
        let record = self.machine.thread(thread)?;
        let process = record.process;
        let address = record.exit_futex;
        let host = record.host;
        self.machine.reap();
        if !self.machine.processes.contains_key(&process) {
            self.survey.note_exit(host, code);
        }
        futex::wake_exit_futex(&mut self.machine, process, address);
        Ok(())
    }

    /// Lets a main thread exit while other threads live. The kernel reports that exit only when the
    /// whole process has ended, so this polls `/proc`.
    fn end_first_thread(&mut self, thread: Tracee) -> Result<()> {
        let address = self.machine.thread(thread)?.exit_futex;
        self.machine.threads.remove(&thread);
        thread.resume(0)?;
        while thread.stat_field(3).is_some_and(|state| state != "Z") {
            std::thread::yield_now();
        }
        futex::wake_exit_futex(&mut self.machine, thread, address);
        self.machine.release_robust_futexes();
        Ok(())
    }
}

/// What the supervisor remembers between the ptrace stops of one turn.
struct RunningTurn {
    thread: Tracee,
    process: Tracee,
    last_call: Option<Box<Call>>,
    /// The virtual time at which the thread began to run.
    began: u64,
    signal_to_deliver: Option<i32>,
    /// How many system calls the thread has made that took no virtual time.
    timeless_calls: u32,
    /// The program that the thread's pending `execve` names.
    exec_path: Option<PathBuf>,
}

fn is_exec(call: &Call) -> bool {
    matches!(call.number, libc::SYS_execve | libc::SYS_execveat)
}

/// Whether the thread can stand still between the call and its next instruction. Older kernels
/// finish a close only on the way there.
fn may_be_delayed_after(call: &Call) -> bool {
    use libc::{SYS_clone, SYS_close, SYS_dup2, SYS_dup3, SYS_exit, SYS_exit_group};
    let is_birth = matches!(call.number, SYS_clone | libc::SYS_fork | libc::SYS_vfork);
    let is_end = matches!(
        call.number,
        SYS_exit | SYS_exit_group | SYS_close | SYS_dup2 | SYS_dup3
    );
    !(is_birth || is_end || is_exec(call))
}
