//! Signals stay pending in the kernel until a thread runs. This wakes the thread that takes them.

use super::Machine;
use super::call::{Cause, OnSignal, Wait};
use super::thread::{Process, SignalFile};
use crate::kernel::tracee::Tracee;

/// The set with one signal.
pub(crate) const fn set_of(signal: i32) -> u64 {
    1 << (signal - 1)
}

/// The signals that do nothing unless they are caught.
const HARMLESS: u64 =
    set_of(libc::SIGCHLD) | set_of(libc::SIGCONT) | set_of(libc::SIGURG) | set_of(libc::SIGWINCH);

/// A thread's pending, blocked, ignored and caught signals, as bit sets.
pub(crate) struct Signals {
    pending_for_thread: u64,
    pending_for_process: u64,
    blocked: u64,
    ignored: u64,
    pub(crate) caught: u64,
}

impl Signals {
    pub(crate) fn read(thread: Tracee) -> Self {
        let status = thread.proc("status");
        let set = |name| {
            let digits = status.lines().find_map(|line| line.strip_prefix(name));
            digits.map_or(0, |digits| {
                u64::from_str_radix(digits.trim(), 16).unwrap_or(0)
            })
        };
        Signals {
            pending_for_thread: set("SigPnd:"),
            pending_for_process: set("ShdPnd:"),
            blocked: set("SigBlk:"),
            ignored: set("SigIgn:"),
            caught: set("SigCgt:"),
        }
    }

    pub(crate) fn has_default_action(&self, signal: i32) -> bool {
        (self.caught | self.ignored | self.blocked) & set_of(signal) == 0
    }

    pub(crate) fn pending(&self) -> u64 {
        self.pending_for_thread | self.pending_for_process
    }

    /// The pending signals that end this wait. A traced process is also sent those that it ignores.
    pub(crate) fn interrupting(&self, thread: Tracee, wait: &Wait) -> u64 {
        let blocked = match (wait.on_signal, &wait.cause) {
            (_, Cause::Vfork(_) | Cause::Decision(_)) => u64::MAX,
            (OnSignal::FailUnderMask(mask), _) => thread.read_words(mask).map_or(0, |[mask]| mask),
            _ => self.blocked,
        };
        self.pending() & !blocked & !self.ignored & (self.caught | !HARMLESS)
    }

    /// The pending signals that the thread would accept or be interrupted by, given its `wait`.
    fn deliverable(&self, thread: Tracee, wait: Option<&Wait>) -> u64 {
        let Some(wait) = wait else {
            return self.interrupting(thread, &Wait::on(Cause::Time));
        };
        let awaited = match wait.cause {
            Cause::Signals(set) => self.pending() & set,
            _ => 0,
        };
        awaited | self.interrupting(thread, wait)
    }
}

impl Machine {
    /// Schedules the threads that will take the pending signals of a process.
    ///
    /// Whichever thread runs next would take a signal of the process. Linux prefers the first
    /// thread, and Python depends on that, so the chosen thread is due at once.
    pub(crate) fn wake_signal_receivers(&mut self, process_id: Tracee) {
        let mut assignment = SignalAssignment::default();
        let mut receivers = Vec::new();
        for (thread_id, thread) in &self.threads {
            if thread.process == process_id && assignment.offer(*thread_id, thread.wait.as_ref()) {
                receivers.push((*thread_id, thread.due.min(self.moment)));
            }
        }

        for (thread_id, due) in receivers {
            self.schedule(thread_id, due);
        }

        if let Some(process) = self.processes.get_mut(&process_id) {
            process.may_have_pending_signal = assignment.pending != 0;
            update_signalfds(process, assignment.pending);
        }
    }

    /// Whether a signal keeps the thread from beginning this wait.
    pub(crate) fn is_interrupted(&mut self, thread: Tracee, process: Tracee, wait: &Wait) -> bool {
        if !self
            .process(process)
            .is_ok_and(|process| process.may_have_pending_signal)
        {
            return false;
        }
        if Signals::read(thread).interrupting(thread, wait) != 0 {
            return true;
        }
        self.wake_signal_receivers(process);
        false
    }
}

/// Assigns the pending signals of a process to its threads. Each set has one bit for each signal.
#[derive(Default)]
struct SignalAssignment {
    /// The signals that are pending for any thread seen so far.
    pending: u64,
    /// The signals for the whole process that already have a receiver.
    assigned: u64,
}

impl SignalAssignment {
    /// Offers a thread its pending signals, and returns whether it takes any.
    fn offer(&mut self, thread: Tracee, wait: Option<&Wait>) -> bool {
        let signals = Signals::read(thread);
        self.pending |= signals.pending();
        let deliverable = signals.deliverable(thread, wait);

        // A signal for the whole process goes only to the first thread that can take it.
        let available = signals.pending_for_thread | !self.assigned;
        if deliverable & available == 0 {
            return false;
        }
        self.assigned |= deliverable & signals.pending_for_process;
        true
    }
}

/// Makes each signalfd of the process readable exactly if one of its signals is `pending`.
fn update_signalfds(process: &Process, pending: u64) {
    for SignalFile { set, file } in process.signal_files.values() {
        let _ = if pending & set == 0 {
            file.lower()
        } else {
            file.raise()
        };
    }
}
