//! The only part of the box that knows real time: it watches the running thread, and the caller.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU8, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::lag::{Lag, Progress};
use crate::clocks::MILLISECOND;
use crate::kernel::names;
use crate::kernel::tracee::Tracee;
use crate::machine::thread::describe;
use crate::terms::requests::Host;
use crate::terms::{Ending, Note};

/// The processor time after which a turn is interrupted. An interruption costs the run its
/// repeatability, so a slow machine must be able to start a large program within it.
const TURN_NANOS: u64 = 3_000 * MILLISECOND;
/// The processor time after which a thread is interrupted if its last turn was interrupted too.
pub(super) const SLICE_NANOS: u64 = 50 * MILLISECOND;
/// The unit of processor time in `/proc`.
const TICK_NANOS: u64 = 10 * MILLISECOND;
/// Fields, by their numbers in proc_pid_stat(5).
const STATE: usize = 3;
const USER_TIME: usize = 14;
const SYSTEM_TIME: usize = 15;
/// The real time that a command gets to end by itself after a second interrupt.
const LAST_GRACE: Duration = Duration::from_secs(1);
const INTERVAL: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 25_000_000,
};

#[derive(Default)]
pub(super) struct Watchdog {
    /// How many times the scheduler has let a thread run.
    turn: AtomicU64,
    /// How many ptrace stops the running threads have had. One turn of a thread may have many.
    stops: AtomicU64,
    running_thread: AtomicI32,
    host: AtomicU8,
    /// Whether the running thread has used up the processor time of its turn.
    is_overdue: AtomicBool,
    was_preempted: AtomicBool,
    elapsed_nanos: AtomicU64,
    real_nanos: AtomicU64,
    is_interrupted: AtomicBool,
    is_run_over: AtomicBool,
    ending: OnceLock<Ending>,
}

/// How much processor time the running thread has used since its last ptrace stop.
#[derive(Default)]
struct SpinCheck {
    stops: u64,
    /// The thread's user time, in ticks, when the watchdog first saw it without a new ptrace stop.
    first_ticks: Option<u64>,
    /// How many ticks the thread had run without a ptrace stop when it was last checked for a spin
    /// loop.
    examined_after: u64,
}

/// The start of the watchdog's measurement of one turn.
#[derive(Default)]
struct TimeSliceUsage {
    turn: u64,
    /// The thread's processor time when the watchdog first read it in this turn.
    first_nanos: Option<u64>,
}

impl Watchdog {
    pub(super) fn start(patience: Duration, grace: Duration) -> io::Result<Arc<Self>> {
        let watchdog = Arc::new(Watchdog::default());
        let watching = Arc::clone(&watchdog);
        std::thread::Builder::new().spawn(move || watching.keep_watch(patience, grace))?;
        Ok(watchdog)
    }

    /// Records that a turn of `thread` begins.
    pub(super) fn watch(&self, thread: Tracee, was_preempted: bool) {
        self.running_thread.store(thread.0, Relaxed);
        self.was_preempted.store(was_preempted, Relaxed);
        self.is_overdue.store(false, Relaxed);
        self.turn.fetch_add(1, Relaxed);
        self.count_stop();
    }

    /// Records the host of the thread whose turn it is.
    pub(super) fn set_host(&self, host: Host) {
        self.host.store(host.0, Relaxed);
    }

    pub(super) fn count_stop(&self) {
        self.stops.fetch_add(1, Relaxed);
    }

    pub(super) fn is_overdue(&self) -> bool {
        self.is_overdue.load(Relaxed)
    }

    pub(super) fn advance(&self, elapsed: Duration) {
        let nanos = u64::try_from(elapsed.as_nanos()).unwrap_or(u64::MAX);
        self.elapsed_nanos.store(nanos, Relaxed);
    }

    /// The real time since the run began, as of the watchdog's last round. No run may depend on it.
    pub(super) fn real_time(&self) -> Duration {
        Duration::from_nanos(self.real_nanos.load(Relaxed))
    }

    /// Stops watching threads, because the run is over.
    pub(super) fn disable_hang_detection(&self) {
        self.is_run_over.store(true, Relaxed);
    }

    /// Whether the caller has asked for an interrupt since the last question.
    pub(super) fn take_interrupt_request(&self) -> bool {
        self.is_interrupted.swap(false, Relaxed)
    }

    /// Why the run cannot go on, if it cannot.
    pub(super) fn ending(&self) -> Option<Ending> {
        self.ending.get().cloned()
    }

    /// Runs the watchdog's loop, which keeps a simulated run from hanging. `patience` is how long
    /// virtual time may stall or lag, and `grace` is how long the run may go on after Ctrl-C.
    #[expect(clippy::disallowed_methods, reason = "a stall is in real time")]
    fn keep_watch(&self, patience: Duration, grace: Duration) {
        let mut last_advance = LastAdvance {
            virtual_time: Duration::ZERO,
            at: Instant::now(),
        };
        let mut exit_deadline = None;
        let mut lag = Lag::default();
        let mut spin_check = SpinCheck::default();
        let mut cpu_usage = TimeSliceUsage::default();
        let began = Instant::now();

        for round in 0..=u64::MAX {
            // Wait briefly for Ctrl-C, which also paces the loop.
            if self.wait_for_ctrl_c() {
                exit_deadline = Some(deadline_after_ctrl_c(exit_deadline, grace));
            }

            self.publish_real_time(began.elapsed());
            let virtual_time = Duration::from_nanos(self.elapsed_nanos.load(Relaxed));
            report_progress_periodically(round, virtual_time);

            let thread = Tracee(self.running_thread.load(Relaxed));
            if self.is_run_over.load(Relaxed) {
                // Keep looping, because `wait_for_ctrl_c` also ends this process once stdin closes.
                continue;
            }

            // End a run that ignores Ctrl-C, stands still or crawls.
            if exit_deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                self.end_run(thread, Ending::Interrupted);
            } else {
                self.end_if_stalled(thread, &mut last_advance, virtual_time, patience);
            }
            let progress = self.progress_at(began.elapsed(), virtual_time);
            self.end_if_too_slow(thread, &mut lag, progress, patience);

            // Only one thread runs at a time, so preempt one that would starve the others.
            self.preempt_possible_spin(thread, &mut spin_check);
            self.preempt_if_time_slice_used_up(thread, &mut cpu_usage);
        }
    }

    /// Sets the time that [`Self::real_time`] returns.
    fn publish_real_time(&self, elapsed: Duration) {
        let nanos = u64::try_from(elapsed.as_nanos()).unwrap_or(u64::MAX);
        self.real_nanos.store(nanos, Relaxed);
    }

    /// Combines these times with the number of ptrace stops so far.
    fn progress_at(&self, real: Duration, simulated: Duration) -> Progress {
        Progress {
            real,
            simulated,
            stops: self.stops.load(Relaxed),
        }
    }

    /// Ends the run if virtual time has stood still for `patience`.
    #[expect(clippy::disallowed_methods, reason = "a stall is in real time")]
    fn end_if_stalled(
        &self,
        thread: Tracee,
        last_advance: &mut LastAdvance,
        virtual_time: Duration,
        patience: Duration,
    ) {
        if virtual_time != last_advance.virtual_time {
            last_advance.virtual_time = virtual_time;
            last_advance.at = Instant::now();
        } else if last_advance.at.elapsed() >= patience {
            self.end_run(thread, Ending::Stalled(stalled(thread, patience)));
        }
    }

    /// Ends the run if virtual time passes, but has fallen behind by more than `patience`.
    fn end_if_too_slow(
        &self,
        thread: Tracee,
        lag: &mut Lag,
        progress: Progress,
        patience: Duration,
    ) {
        let running = (thread, Host(self.host.load(Relaxed)));
        if let Some((busy, host)) = lag.note(progress, running, patience) {
            let overrun = Ending::Overrun {
                host,
                thread: describe(busy),
            };
            self.end_run(thread, overrun);
        }
    }

    /// Interrupts a turn that has used up its processor time, since only one thread runs at a time.
    fn preempt_if_time_slice_used_up(&self, thread: Tracee, usage: &mut TimeSliceUsage) {
        let turn = self.turn.load(Relaxed);
        if turn != usage.turn {
            usage.turn = turn;
            usage.first_nanos = None;
            return;
        }

        let allowed = if self.was_preempted.load(Relaxed) {
            SLICE_NANOS
        } else {
            TURN_NANOS
        };
        let spent = processor_nanos(thread);
        let spent_before = *usage.first_nanos.get_or_insert(spent);
        if spent.saturating_sub(spent_before) >= allowed {
            usage.first_nanos = None;
            self.is_overdue.store(true, Relaxed);
            let _ = thread.interrupt(libc::SIGSTOP);
        }
    }

    /// Interrupts a thread that has run its own code for a while without a stop, so that the
    /// supervisor can see whether it spins. A thread that computes is interrupted ever more rarely.
    fn preempt_possible_spin(&self, thread: Tracee, spin_check: &mut SpinCheck) {
        let stops = self.stops.load(Relaxed);
        if stops != spin_check.stops {
            *spin_check = SpinCheck {
                stops,
                ..SpinCheck::default()
            };
            return;
        }
        let ticks = ticks(thread, USER_TIME);
        let spent = ticks.saturating_sub(*spin_check.first_ticks.get_or_insert(ticks));
        // Signal the thread only if it really runs: a signal at a system call would change the run.
        // The thread may have stopped before the supervisor could count that stop.
        let runs = || thread.stat_field(STATE).is_some_and(|state| state == "R");
        if spent > 2 * spin_check.examined_after + 1 && runs() && self.stops.load(Relaxed) == stops
        {
            spin_check.examined_after = spent;
            let _ = thread.interrupt(libc::SIGSTOP);
        }
    }

    /// Ends the run. The running thread is killed, because it may never stop by itself.
    fn end_run(&self, thread: Tracee, ending: Ending) {
        self.ending.get_or_init(|| ending);
        let _ = thread.kill(libc::SIGKILL);
    }

    /// Waits briefly for a byte from the caller, and returns whether it asks for an interrupt. If
    /// the caller is gone, exits, which ends every process in the box.
    fn wait_for_ctrl_c(&self) -> bool {
        let input = io::stdin();
        if poll(&mut [PollFd::new(&input, PollFlags::IN)], Some(&INTERVAL)) != Ok(1) {
            return false;
        }
        match rustix::io::read(&input, &mut [0]) {
            Ok(1) => self.is_interrupted.store(true, Relaxed),
            _ => std::process::exit(1),
        }
        true
    }
}

/// The latest virtual time, and when the watchdog first saw it.
struct LastAdvance {
    virtual_time: Duration,
    at: Instant,
}

/// When a command that is interrupted now must have ended. A second interrupt shortens the wait.
#[expect(clippy::disallowed_methods, reason = "the caller waits in real time")]
fn deadline_after_ctrl_c(earlier_deadline: Option<Instant>, grace: Duration) -> Instant {
    match earlier_deadline {
        Some(earlier) => earlier.min(Instant::now() + LAST_GRACE),
        None => Instant::now() + grace,
    }
}

/// Tells the caller the virtual time, once in every few rounds of the watchdog.
fn report_progress_periodically(round: u64, virtual_time: Duration) {
    const ROUNDS_PER_REPORT: u64 = 4;

    if round.is_multiple_of(ROUNDS_PER_REPORT) {
        Note::Elapsed(virtual_time).send();
    }
}

fn processor_nanos(thread: Tracee) -> u64 {
    (ticks(thread, USER_TIME) + ticks(thread, SYSTEM_TIME)) * TICK_NANOS
}

fn ticks(thread: Tracee, field: usize) -> u64 {
    let ticks = thread
        .stat_field(field)
        .and_then(|ticks| ticks.parse().ok());
    ticks.unwrap_or(0)
}

fn stalled(thread: Tracee, patience: Duration) -> String {
    let call = thread.proc("syscall");
    let call = call
        .split(' ')
        .next()
        .and_then(|number| number.parse().ok());
    let doing = match call.filter(|number| *number >= 0) {
        Some(number) => format!("is blocked in {}", names::of_call(number)),
        None => "does not stop".to_owned(),
    };
    let seconds = patience.as_secs();
    let thread = describe(thread);
    format!("virtual time stood still for {seconds} s: {thread} {doing}")
}
