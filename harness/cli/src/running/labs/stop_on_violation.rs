//! Watches the history of a run while it is being written, and ends the run at the first violation.
//!
//! The watcher only reads the history file, so neither the engine nor the lab knows of it. The
//! whole recording is judged again when the run is over.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, TryRecvError, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use testimony_engine::Plan;
use testimony_report::StoppedEarly;
use tokio::sync::mpsc::UnboundedSender;

use crate::files::tail::Tail;
use crate::judge::decided_run::as_recorded;
use crate::judge::live::{Live, described, key_of};
use crate::shell::console;
use crate::shell::failure::Failure;

/// How often the history file is polled. The recorder flushes it equally often.
const POLL: Duration = Duration::from_millis(100);

/// Sends interrupts to a run. A second interrupt aborts the run without healing, so only the user
/// can send one.
#[derive(Clone)]
pub(crate) struct Interrupter {
    interrupt: UnboundedSender<()>,
    interrupted: Arc<AtomicBool>,
}

impl Interrupter {
    pub(crate) fn new(interrupt: UnboundedSender<()>) -> Self {
        Interrupter {
            interrupt,
            interrupted: Arc::new(AtomicBool::new(false)),
        }
    }

    /// Passes on an interrupt by the user. Returns whether the run was still listening.
    pub(crate) fn interrupt(&self) -> bool {
        self.interrupted.store(true, Ordering::Relaxed);
        self.interrupt.send(()).is_ok()
    }

    /// Interrupts the run for a violation, unless it is interrupted already. Returns whether it
    /// did.
    fn interrupt_once(&self) -> bool {
        !self.interrupted.swap(true, Ordering::Relaxed) && self.interrupt.send(()).is_ok()
    }
}

/// A thread that watches a run.
pub(crate) struct StopOnViolation {
    over: Sender<()>,
    thread: JoinHandle<Option<StoppedEarly>>,
}

impl StopOnViolation {
    /// Whether the live check can judge this plan. It would stop at a stale read that a weaker
    /// promise or an excuse allows, knows no model of the user's, and does not see the calls of a
    /// workload program.
    pub(crate) fn can_watch(plan: &Plan) -> bool {
        let excuses = plan.keys.findings.excuses.iter();
        let mut excused = excuses.flat_map(|excuse| &excuse.findings);
        plan.weaker_promise().is_none()
            && plan.keys.own_test.workload.is_none()
            && !excused.any(|finding| finding.is_of_history())
    }

    /// Starts to watch the run in `folder`.
    pub(crate) fn start(plan: &Plan, folder: &Path, interrupter: Interrupter) -> Self {
        let (over, is_over) = channel();
        let history = folder.join("history.jsonl");
        let live = Live::new(history.display().to_string(), &as_recorded(plan));
        let thread = thread::spawn(move || match watch(&history, live, &is_over) {
            Ok(Some(found)) if stop(&interrupter) => Some(found),
            Ok(_) => None,
            Err(failure) => {
                console::warn(&format!("the run is no longer watched: {failure}"));
                None
            }
        });
        StopOnViolation { over, thread }
    }

    /// Stops watching. Returns the violation for which this watcher stopped the run, if any.
    pub(crate) fn end(self) -> Option<StoppedEarly> {
        drop(self.over);
        self.thread.join().unwrap_or_else(|_| {
            console::warn(
                "watching the run failed; this is a bug in Testimony, please \
                report it",
            );
            None
        })
    }
}

fn stop(interrupter: &Interrupter) -> bool {
    let stopped = interrupter.interrupt_once();
    if stopped {
        console::progress("a wrong answer: stopping early (--to-the-end goes on)");
    }
    stopped
}

/// Feeds the growing `history` file to `checker`, and returns the first violation in it. Returns
/// `None` if the run ends first, which disconnects the channel `is_over`.
fn watch(
    history: &Path,
    mut checker: Live,
    is_over: &Receiver<()>,
) -> Result<Option<StoppedEarly>, Failure> {
    let mut tail = None;
    while is_over.recv_timeout(POLL) == Err(RecvTimeoutError::Timeout) {
        // The watcher starts before the lab, so the file may not exist yet.
        if tail.is_none() && history.exists() {
            tail = Some(Tail::open(history)?);
        }
        let Some(tail) = &mut tail else { continue };

        tail.read(|bytes| {
            checker.feed(bytes)?;
            // `true` stops the reading. A run that is over is about to be judged in full anyway.
            Ok(checker.violation().is_some()
                || is_over.try_recv() == Err(TryRecvError::Disconnected))
        })?;
        // Judge what was read. `false` says that more events with the latest timestamp may follow.
        checker.catch_up(false)?;

        if let Some(violation) = checker.violation() {
            console::detail(&format!("violation: {}", described(violation)));
            let event = violation.event;
            return Ok(Some(StoppedEarly {
                event: event.index,
                line: event.line,
                key: key_of(violation),
                seconds: Duration::from_nanos(event.time.unwrap_or(0)).as_secs_f64(),
            }));
        }
    }
    Ok(None)
}
