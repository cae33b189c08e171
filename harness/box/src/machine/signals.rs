//! Signals stay pending in the kernel until a thread runs. This wakes the thread that takes them.

use super::Machine;
use super::call::{Cause, OnSignal, Wait};
use super::thread::SignalFile;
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
    own: u64,
    shared: u64,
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
            own: set("SigPnd:"),
            shared: set("ShdPnd:"),
            blocked: set("SigBlk:"),
            ignored: set("SigIgn:"),
            caught: set("SigCgt:"),
        }
    }

    pub(crate) fn has_default_action(&self, signal: i32) -> bool {
        (self.caught | self.ignored | self.blocked) & set_of(signal) == 0
    }

    pub(crate) fn pending(&self) -> u64 {
        self.own | self.shared
    }

    /// The pending signals that end this wait. A traced process is also sent those that it ignores.
    pub(crate) fn interrupting(&self, thread: Tracee, wait: &Wait) -> u64 {
        let blocked = match (wait.on_signal, &wait.cause) {
            (_, Cause::Vfork(_) | Cause::Decision(_)) => u64::MAX,
            (OnSignal::FailUnderMask(mask), _) => thread.words(mask).map_or(0, |[mask]| mask),
            _ => self.blocked,
        };
        self.pending() & !blocked & !self.ignored & (self.caught | !HARMLESS)
    }
}

impl Machine {
    /// Schedules the threads that will take the pending signals of a process.
    ///
    /// Whichever thread runs next would take a signal of the process. Linux prefers the first
    /// thread, and Python depends on that, so the chosen thread is due at once.
    pub(crate) fn signalled(&mut self, process: Tracee) {
        // `taken`, `pending` and `takes` are sets of signals, with one bit for each.
        let mut taken = 0;
        let mut pending = 0;
        let mut takers = Vec::new();
        for (number, thread) in &self.threads {
            if thread.process != process {
                continue;
            }

            let signals = Signals::read(*number);
            pending |= signals.pending();
            let takes = match &thread.wait {
                Some(wait) => {
                    let awaited = match wait.cause {
                        Cause::Signals(set) => signals.pending() & set,
                        _ => 0,
                    };
                    awaited | signals.interrupting(*number, wait)
                }
                None => signals.interrupting(*number, &Wait::on(Cause::Time)),
            };

            // A signal for the whole process goes only to the first thread that can take it.
            if takes & (signals.own | !taken) != 0 {
                taken |= takes & signals.shared;
                takers.push((*number, thread.due.min(self.moment)));
            }
        }

        for (thread, due) in takers {
            self.schedule(thread, due);
        }

        let Some(process) = self.processes.get_mut(&process) else {
            return;
        };
        process.is_signalled = pending != 0;

        // A signalfd is readable for as long as one of its signals is pending.
        for SignalFile { set, file } in process.signal_files.values() {
            let _ = if pending & set == 0 {
                file.lower()
            } else {
                file.raise()
            };
        }
    }

    /// Whether a signal keeps the thread from beginning this wait.
    pub(crate) fn is_interrupted(&mut self, thread: Tracee, process: Tracee, wait: &Wait) -> bool {
        if !self
            .process(process)
            .is_ok_and(|process| process.is_signalled)
        {
            return false;
        }
        if Signals::read(thread).interrupting(thread, wait) != 0 {
            return true;
        }
        self.signalled(process);
        false
    }
}
