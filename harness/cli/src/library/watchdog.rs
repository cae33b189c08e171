//! Fails a test whose protocol never returns from a call, and says in which run.
//!
//! A thread cannot be ended from outside. So the test's work runs on a thread of its own, and the
//! calling thread watches it. That one can return an error, and leave the stuck thread behind.

mod thread_time;

use std::io::{self, Write};
use std::panic::resume_unwind;
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread;
use std::time::Duration;

use anyhow::anyhow;
use testimony_consensus::NodeId;
use testimony_engine::{NodeName, RunSpec, quoted, span};
use testimony_sim::RunWatcher;

use crate::files::run_folder::RunFolder;
use crate::judge::judged_run::REPLAY;
use crate::shell::failure::Failure;
use thread_time::{ObservedThread, Sample};

/// How long one call of a node may take. A usual one takes microseconds.
pub(super) const PATIENCE: Duration = Duration::from_secs(10);
/// A loop that also allocates may get the process killed before the patience is over. So the seed
/// is printed after this time already.
const WARNING_AFTER: Duration = Duration::from_secs(1);
/// How often the runs are looked at. The watchdog counts its looks and reads no clock, so that the
/// time in which the whole process was stopped does not count.
const INTERVAL: Duration = Duration::from_millis(100);
/// That of a program's main thread, on which the caller may be.
const STACK_BYTES: usize = 8 << 20;

/// Follows the runs of one test.
#[derive(Debug, Default)]
pub(super) struct Watchdog {
    runs: Mutex<Vec<WatchedRun>>,
    has_given_up: AtomicBool,
}

/// What a run shows of itself. It lives as long as the run.
#[derive(Debug)]
struct Pulse {
    /// Absent for the start of a node that precedes all plans.
    plan: Option<RunSpec>,
    thread: ObservedThread,
    calls: AtomicU64,
    last_node: AtomicU64,
}

/// A run, as it was at the last look.
#[derive(Debug)]
struct WatchedRun {
    pulse: Weak<Pulse>,
    calls: u64,
    sample: Option<Sample>,
    /// The time that its thread has used since its last call began.
    stuck_for: Duration,
}

/// A run that has made no new call for some time.
struct StuckRun {
    pulse: Arc<Pulse>,
    time: Duration,
}

/// Does the `work` of a test, or fails if one of its runs is stuck for longer than `patience`. The
/// plan of that run is then kept in `out`.
pub(super) fn guard<T: Send + 'static>(
    patience: Duration,
    out: &Path,
    work: impl FnOnce(&'static Watchdog) -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    // The threads that are left behind go on using it.
    let watchdog: &'static Watchdog = Box::leak(Box::default());
    let (alive, ended) = channel::<()>();
    // The name of a test's thread shows in the message of a panic.
    let name = thread::current().name().unwrap_or("testimony").to_owned();
    let builder = thread::Builder::new().name(name).stack_size(stack_bytes());
    let worker = builder.spawn(move || {
        let _alive = alive;
        work(watchdog)
    })?;
    let mut has_warned = false;
    while ended.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
        let Some(StuckRun { pulse, time }) = watchdog.look() else {
            continue;
        };
        if time >= patience {
            watchdog.has_given_up.store(true, Relaxed);
            return Err(pulse.failure(patience, out));
        }
        if time >= WARNING_AFTER && !has_warned {
            has_warned = true;
            // A test shows the output of `eprintln!` only at its end, which may never come.
            let _ = writeln!(io::stderr(), "warning: {}", pulse.describe(WARNING_AFTER));
        }
    }
    worker.join().unwrap_or_else(|panic| resume_unwind(panic))
}

fn stack_bytes() -> usize {
    let wanted = std::env::var("RUST_MIN_STACK").unwrap_or_default();
    wanted.parse().unwrap_or(0).max(STACK_BYTES)
}

impl Watchdog {
    /// Follows a run on this thread, as [`RunWatcher::watch`] does.
    pub(super) fn follow(&self, plan: Option<&RunSpec>) -> Box<dyn Fn(NodeId)> {
        // The test is over, and its other threads must not take the processors from later tests.
        while self.has_given_up.load(Relaxed) {
            thread::park();
        }
        let pulse = Arc::new(Pulse {
            plan: plan.cloned(),
            thread: ObservedThread::current(),
            calls: AtomicU64::new(0),
            last_node: AtomicU64::new(1),
        });
        self.runs().push(WatchedRun {
            pulse: Arc::downgrade(&pulse),
            calls: 0,
            sample: None,
            stuck_for: Duration::ZERO,
        });
        Box::new(move |node| {
            pulse.last_node.store(node.0, Relaxed);
            pulse.calls.fetch_add(1, Relaxed);
        })
    }

    /// Returns the run that has been stuck the longest.
    fn look(&self) -> Option<StuckRun> {
        let mut runs = self.runs();
        runs.retain(|run| run.pulse.strong_count() > 0);
        runs.iter_mut().for_each(WatchedRun::look);
        let worst = runs.iter().max_by_key(|run| run.stuck_for)?;
        Some(StuckRun {
            pulse: worst.pulse.upgrade()?,
            time: worst.stuck_for,
        })
    }

    fn runs(&self) -> MutexGuard<'_, Vec<WatchedRun>> {
        self.runs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RunWatcher for Watchdog {
    fn watch(&self, plan: &RunSpec) -> Box<dyn Fn(NodeId)> {
        self.follow(Some(plan))
    }
}

impl WatchedRun {
    fn look(&mut self) {
        let Some(pulse) = self.pulse.upgrade() else {
            return;
        };
        let calls = pulse.calls.load(Relaxed);
        let sample = pulse.thread.sample();
        if calls == self.calls {
            self.stuck_for += thread_time::used(self.sample, sample, INTERVAL);
        } else {
            self.stuck_for = Duration::ZERO;
        }
        self.calls = calls;
        self.sample = sample;
    }
}

impl Pulse {
    fn describe(&self, time: Duration) -> String {
        let number = u32::try_from(self.last_node.load(Relaxed)).unwrap_or(u32::MAX);
        let node = NodeName::numbered(number);
        let time = span::format(time);
        match &self.plan {
            Some(plan) => format!(
                "the run of seed {} has been stuck for {time} since its last call of {node}",
                plan.seed
            ),
            None => format!("the first start of {node} has been stuck for {time}"),
        }
    }

    fn failure(&self, patience: Duration, out: &Path) -> Failure {
        let mut text = self.describe(patience);
        text += ": look for an endless loop or a deadlock in `step`, or in another method of the \
                 protocol";
        // The seed alone does not repeat a regression or a try of the shrinker.
        if let Some(plan) = &self.plan
            && let Ok(folder) = RunFolder::make(out, plan)
            && let Ok(path) = std::path::absolute(folder.path())
        {
            let path = quoted(&path.display().to_string());
            text += &format!("\nrepeat it: {REPLAY}={path} cargo test");
        }
        Failure::Broken(anyhow!(text))
    }
}

#[cfg(test)]
mod tests;
