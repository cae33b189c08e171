//! The supervisor's record of each thread and process.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::rc::Rc;

use rustix::io::{Errno, Result};
use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

use super::call::{Call, Wait};
use super::descriptor::Descriptor;
use super::mappings::Mappings;
use crate::clocks::NEVER;
use crate::clocks::wall_clock::WallClock;
use crate::kernel::tracee::Tracee;
use crate::machine::scheduler::StableThreadId;
use crate::terms::requests::{Host, Interception};

/// How much of a command line a message shows.
const COMMAND_CHARS: usize = 100;

/// A thread. Unless it is the one that runs, it stands in a ptrace stop.
pub(crate) struct Thread {
    pub(crate) process: Tracee,
    pub(crate) stable_id: StableThreadId,
    /// The host of the sockets that the thread makes.
    pub(crate) host: Host,
    /// When the thread runs next, unless it is woken earlier. Only
    /// [`schedule`](super::Machine::schedule) changes this.
    pub(super) due: u64,
    /// The call at which the thread is stopped. `None` if the thread only has to be resumed.
    pub(crate) call: Option<Box<Call>>,
    pub(crate) wait: Option<Wait>,
    /// Whether the thread's process has received `SIGSTOP`.
    pub(crate) is_stopped: bool,
    /// How many threads and processes the thread has made.
    pub(crate) children_created: u64,
    /// The address of the futex that is woken when the thread ends.
    pub(crate) exit_futex: u64,
    /// How often in a row the thread has yielded.
    pub(crate) yields: u32,
    /// Whether the thread's last turn was interrupted for using too much processor time.
    pub(crate) was_preempted: bool,
    /// The thread's processor time before the present turn.
    pub(crate) busy: u64,
    /// The addresses in the thread's debug registers.
    pub(super) breakpoints: Vec<u64>,
}

impl Thread {
    pub(crate) fn new(process: Tracee, stable_id: StableThreadId) -> Self {
        Thread {
            process,
            stable_id,
            host: Host::FIRST,
            due: NEVER,
            call: None,
            wait: None,
            is_stopped: false,
            children_created: 0,
            exit_futex: 0,
            yields: 0,
            was_preempted: false,
            busy: 0,
            breakpoints: Vec::new(),
        }
    }
}

pub(crate) struct Process {
    pub(crate) handle: OwnedFd,
    pub(crate) wall_clock: WallClock,
    /// Whether a signal may be pending.
    pub(crate) may_have_pending_signal: bool,
    /// The process's descriptors of files from outside the box, which cannot change.
    pub(crate) unchanging_descriptors: BTreeSet<i32>,
    /// The supervisor's copies of the process's descriptors. Each is dropped before the process
    /// closes the original.
    pub(crate) copies: BTreeMap<i32, Rc<Descriptor>>,
    /// The process's signalfds, by descriptor.
    pub(crate) signal_files: BTreeMap<i32, SignalFile>,
    /// All copies of a timerfd share one timer, also between processes.
    pub(crate) timers: BTreeMap<TimerId, Rc<Cell<Timer>>>,
    /// The processor time of all the process's threads before the present turn.
    pub(crate) busy: u64,
    /// The process's last stop or continuation, until its parent has waited for that.
    pub(crate) change: Option<Change>,
    /// The flags of the process's action for `SIGCHLD`, such as `SA_NOCLDSTOP`.
    pub(crate) child_signal_flags: i32,
    pub(crate) interceptor: Option<Rc<Interceptor>>,
    /// A cache of the process's mapped files. It is dropped whenever the process opens a file,
    /// which may be a library.
    pub(crate) mappings: Option<Mappings>,
    /// The file of libstdc++, while the loader has it open.
    pub(crate) cpp_library: Option<OpenFile>,
    /// The state in which a thread of the process was last seen to spin.
    pub(crate) spin: Option<SpinState>,
}

/// The registers of a thread in a spin loop. The first is the address of its next instruction.
pub(crate) type SpinState = [u64; 18];

/// An emulated signalfd.
#[derive(Clone)]
pub(crate) struct SignalFile {
    /// The set of signals that the signalfd accepts.
    pub(crate) set: u64,
    /// The eventfd that replaces the signalfd. It is readable while a signal of `set` is pending.
    pub(crate) file: Rc<Descriptor>,
}

/// Which system calls of a process must wait for another program's decision, and the socket on
/// which they are reported.
pub(crate) struct Interceptor {
    pub(crate) socket: Rc<Descriptor>,
    pub(crate) calls: Vec<Interception>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Change {
    Stopped,
    Continued,
}

impl Process {
    pub(crate) fn new(process: Tracee) -> Result<Self> {
        let process = Pid::from_raw(process.0).ok_or(Errno::SRCH)?;
        Ok(Process {
            handle: pidfd_open(process, PidfdFlags::empty())?,
            wall_clock: WallClock::default(),
            may_have_pending_signal: false,
            unchanging_descriptors: BTreeSet::new(),
            copies: BTreeMap::new(),
            signal_files: BTreeMap::new(),
            timers: BTreeMap::new(),
            busy: 0,
            change: None,
            child_signal_flags: 0,
            interceptor: None,
            mappings: None,
            cpp_library: None,
            spin: None,
        })
    }

    /// The record of a new child of this process, with the state that a fork inherits.
    pub(crate) fn fork(&self, child: Tracee) -> Result<Self> {
        let mut timers = self.timers.clone();
        timers.retain(|timer_id, _| matches!(timer_id, TimerId::Descriptor(_)));
        Ok(Process {
            wall_clock: self.wall_clock,
            unchanging_descriptors: self.unchanging_descriptors.clone(),
            signal_files: self.signal_files.clone(),
            timers,
            child_signal_flags: self.child_signal_flags,
            interceptor: self.interceptor.clone(),
            ..Process::new(child)?
        })
    }

    /// Forgets the descriptors, timers and flags that the process has lost in an exec.
    pub(crate) fn exec(&mut self) {
        self.unchanging_descriptors.clear();
        self.copies.clear();
        for number in Vec::from_iter(self.emulated()) {
            if pidfd_getfd(&self.handle, number, PidfdGetfdFlags::empty()).is_err() {
                self.close(&(number..=number));
            }
        }
        self.timers
            .retain(|timer_id, _| !matches!(timer_id, TimerId::Posix(_)));
        self.child_signal_flags = 0;
        self.mappings = None;
        self.cpp_library = None;
        self.spin = None;
    }

    /// The process's timer and signal descriptors, which are eventfds to the kernel.
    pub(crate) fn emulated(&self) -> impl Iterator<Item = i32> {
        let timers = self.timers.keys().filter_map(|timer_id| match timer_id {
            TimerId::Descriptor(number) => Some(*number),
            _ => None,
        });
        timers.chain(self.signal_files.keys().copied())
    }

    /// Records that an [emulated](Self::emulated) descriptor was duplicated.
    pub(crate) fn duplicate(&mut self, original: i32, copy: i32) {
        if let Some(timer) = self.timers.get(&TimerId::Descriptor(original)).cloned() {
            self.timers.insert(TimerId::Descriptor(copy), timer);
        }
        if let Some(file) = self.signal_files.get(&original).cloned() {
            self.signal_files.insert(copy, file);
        }
    }

    /// Forgets descriptors that are being closed.
    pub(crate) fn close(&mut self, numbers: &std::ops::RangeInclusive<i32>) {
        if numbers.is_empty() {
            return;
        }
        self.unchanging_descriptors
            .extract_if(numbers.clone(), |_| true)
            .count();
        self.copies.extract_if(numbers.clone(), |_, _| true).count();
        self.signal_files
            .retain(|number, _| !numbers.contains(number));
        self.timers.retain(|timer_id, _| match timer_id {
            TimerId::Descriptor(number) => !numbers.contains(number),
            TimerId::Alarm | TimerId::Posix(_) => true,
        });
    }
}

/// A file that a process has open under this descriptor.
pub(crate) struct OpenFile {
    pub(crate) number: i32,
    pub(crate) path: PathBuf,
}

/// Identifies a timer within its process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TimerId {
    /// The timer of `alarm` and `setitimer`, which sends `SIGALRM`.
    Alarm,
    /// The timerfd with this descriptor.
    Descriptor(i32),
    /// The POSIX timer with this number.
    Posix(i32),
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Timer {
    pub(crate) clock: i32,
    pub(crate) due: u64,
    /// The period in nanoseconds, or 0 if the timer expires once.
    pub(crate) interval: u64,
    /// Whether the timer has expired since it was set.
    pub(crate) has_expired: bool,
    /// The notification that a POSIX timer sends.
    pub(crate) notice: Option<Notice>,
}

/// A signal with a value, for a process or for one of its threads.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Notice {
    pub(crate) signal: i32,
    pub(crate) value: u64,
    pub(crate) thread: Option<Tracee>,
}

/// A thread as a person can find it: `thread 31 (worker) of "python3 server.py n1"`.
pub(crate) fn describe(thread: Tracee) -> String {
    let name = thread.proc(&format!("task/{}/comm", thread.0));
    let command = thread.proc("cmdline").replace('\0', " ");
    let command: String = command.trim_end().chars().take(COMMAND_CHARS).collect();
    format!("thread {} ({}) of {command:?}", thread.0, name.trim_end())
}
