//! The only part of the box that knows real time: it watches the running thread, and the caller.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use crate::clocks::MILLISECOND;
use crate::kernel::names;
use crate::kernel::tracee::Tracee;
use crate::machine::thread::describe;
use crate::terms::Note;

/// The processor time after which a turn is interrupted. An interruption costs the run its
/// repeatability, so a slow machine must be able to start a large program within it.
const TURN_NANOS: u64 = 3_000 * MILLISECOND;
/// The same for a thread whose last turn was interrupted.
pub(super) const SLICE_NANOS: u64 = 50 * MILLISECOND;
/// The unit of processor time in `/proc`.
const TICK_NANOS: u64 = 10 * MILLISECOND;
const INTERVAL: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 25_000_000,
};

#[derive(Default)]
pub(super) struct Watchdog {
    /// Counts the turns.
    turn: AtomicU64,
    thread: AtomicI32,
    spins: AtomicBool,
    elapsed_nanos: AtomicU64,
    is_interrupted: AtomicBool,
    is_resting: AtomicBool,
    stall: OnceLock<String>,
}

impl Watchdog {
    pub(super) fn start(patience: Duration) -> io::Result<Arc<Self>> {
        let watchdog = Arc::new(Watchdog::default());
        let watching = Arc::clone(&watchdog);
        std::thread::Builder::new().spawn(move || watching.keep_watch(patience))?;
        Ok(watchdog)
    }

    /// A turn begins.
    pub(super) fn watch(&self, thread: Tracee, spins: bool) {
        self.thread.store(thread.0, Relaxed);
        self.spins.store(spins, Relaxed);
        self.turn.fetch_add(1, Relaxed);
    }

    pub(super) fn advance(&self, elapsed: Duration) {
        let nanos = u64::try_from(elapsed.as_nanos()).unwrap_or(u64::MAX);
        self.elapsed_nanos.store(nanos, Relaxed);
    }

    /// No thread runs any more.
    pub(super) fn rest(&self) {
        self.is_resting.store(true, Relaxed);
    }

    /// Whether the caller has asked for an interrupt since the last question.
    pub(super) fn is_interrupted(&self) -> bool {
        self.is_interrupted.swap(false, Relaxed)
    }

    /// Why virtual time has stood still for too long, if it has.
    pub(super) fn stall(&self) -> Option<String> {
        self.stall.get().cloned()
    }

    #[expect(
        clippy::disallowed_methods,
        reason = "a stall is measured in real time"
    )]
    fn keep_watch(&self, patience: Duration) {
        let (mut turn, mut spent_before) = (0, None);
        let (mut elapsed, mut advanced) = (0, Instant::now());
        for round in 0_u64.. {
            self.listen();
            let now = self.elapsed_nanos.load(Relaxed);
            if round % 4 == 0 {
                Note::Elapsed(Duration::from_nanos(now)).send();
            }
            let thread = Tracee(self.thread.load(Relaxed));
            if now != elapsed || self.is_resting.load(Relaxed) {
                (elapsed, advanced) = (now, Instant::now());
            } else if advanced.elapsed() >= patience {
                self.stall.get_or_init(|| stalled(thread, patience));
                let _ = thread.kill(libc::SIGKILL);
            }
            let latest = self.turn.load(Relaxed);
            if latest != turn {
                (turn, spent_before) = (latest, None);
                continue;
            }
            let allowed = if self.spins.load(Relaxed) {
                SLICE_NANOS
            } else {
                TURN_NANOS
            };
            let spent = processor_nanos(thread);
            if spent.saturating_sub(*spent_before.get_or_insert(spent)) >= allowed {
                spent_before = None;
                let _ = thread.interrupt(libc::SIGSTOP);
            }
        }
    }

    /// Waits a moment for the caller. Without the caller the box ends, and all in it.
    fn listen(&self) {
        let input = io::stdin();
        if poll(&mut [PollFd::new(&input, PollFlags::IN)], Some(&INTERVAL)) != Ok(1) {
            return;
        }
        match rustix::io::read(&input, &mut [0]) {
            Ok(1) => self.is_interrupted.store(true, Relaxed),
            _ => std::process::exit(1),
        }
    }
}

fn processor_nanos(thread: Tracee) -> u64 {
    // Fields, by their numbers in proc_pid_stat(5).
    const USER_TIME: usize = 14;
    const SYSTEM_TIME: usize = 15;
    let ticks = |field| thread.stat_field(field)?.parse::<u64>().ok();
    (ticks(USER_TIME).unwrap_or(0) + ticks(SYSTEM_TIME).unwrap_or(0)) * TICK_NANOS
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
    let (seconds, thread) = (patience.as_secs(), describe(thread));
    format!("virtual time stood still for {seconds} s: {thread} {doing}")
}
