//! The supervisor's record of each thread and process.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::os::fd::OwnedFd;
use std::rc::Rc;

use rustix::io::{Errno, Result};
use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

use super::call::{Call, Wait};
use super::descriptor::Descriptor;
use crate::clocks::NEVER;
use crate::clocks::day::Day;
use crate::kernel::tracee::Tracee;
use crate::scheduler::Place;
use crate::terms::requests::{Host, Interception};

/// How much of a command line a message shows.
const COMMAND_CHARS: usize = 100;

/// A thread. Unless it is the one that runs, it stands in a ptrace stop.
pub(crate) struct Thread {
    pub(crate) process: Tracee,
    pub(crate) place: Place,
    /// The host of the sockets that it makes.
    pub(crate) host: Host,
    /// When it goes on, unless it is woken earlier. Only [`schedule`](super::Machine::schedule)
    /// changes it.
    pub(super) due: u64,
    /// The call that it stands before; none if it only has to be resumed.
    pub(crate) call: Option<Box<Call>>,
    pub(crate) wait: Option<Wait>,
    /// Whether its process has received `SIGSTOP`.
    pub(crate) is_stopped: bool,
    /// How many threads and processes it has made.
    pub(crate) births: u64,
    /// The futex that tells others of its end.
    pub(crate) exit_futex: u64,
    /// How often in a row it has yielded.
    pub(crate) yields: u32,
    /// Whether its last turn was ended by its processor time.
    pub(crate) spins: bool,
    /// Its processor time before the present turn.
    pub(crate) busy: u64,
}

impl Thread {
    pub(crate) fn new(process: Tracee, place: Place) -> Self {
        Thread {
            process,
            place,
            host: Host::FIRST,
            due: NEVER,
            call: None,
            wait: None,
            is_stopped: false,
            births: 0,
            exit_futex: 0,
            yields: 0,
            spins: false,
            busy: 0,
        }
    }
}

pub(crate) struct Process {
    pub(crate) handle: OwnedFd,
    pub(crate) day: Day,
    /// Whether a signal may be pending.
    pub(crate) is_signalled: bool,
    /// Its descriptors of files from outside the box, which cannot change.
    pub(crate) unchanging: BTreeSet<i32>,
    /// The supervisor's copies of its descriptors. Each goes before the process closes its own.
    pub(crate) copies: BTreeMap<i32, Rc<Descriptor>>,
    /// Its signal descriptors, each with its set of signals.
    pub(crate) signal_files: BTreeMap<i32, (u64, Rc<Descriptor>)>,
    /// All copies of a timerfd share one timer, also between processes.
    pub(crate) timers: BTreeMap<Bell, Rc<Cell<Timer>>>,
    /// The processor time of all its threads before the present turn.
    pub(crate) busy: u64,
    /// Its last stop or continuation, until its parent has waited for that.
    pub(crate) change: Option<Change>,
    /// Whether it has asked for no `SIGCHLD` when a child stops or continues: `SA_NOCLDSTOP`.
    pub(crate) ignores_stops: bool,
    pub(crate) interceptor: Option<Rc<Interceptor>>,
}

/// The calls of some processes that wait for a decision, and the socket on which they are told.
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
            day: Day::default(),
            is_signalled: false,
            unchanging: BTreeSet::new(),
            copies: BTreeMap::new(),
            signal_files: BTreeMap::new(),
            timers: BTreeMap::new(),
            busy: 0,
            change: None,
            ignores_stops: false,
            interceptor: None,
        })
    }

    /// Its child, with what that inherits.
    pub(crate) fn fork(&self, child: Tracee) -> Result<Self> {
        let mut timers = self.timers.clone();
        timers.retain(|bell, _| matches!(bell, Bell::Descriptor(_)));
        Ok(Process {
            day: self.day,
            unchanging: self.unchanging.clone(),
            signal_files: self.signal_files.clone(),
            timers,
            ignores_stops: self.ignores_stops,
            interceptor: self.interceptor.clone(),
            ..Process::new(child)?
        })
    }

    /// It has become another program, and the kernel has closed some of its descriptors.
    pub(crate) fn exec(&mut self) {
        self.unchanging.clear();
        self.copies.clear();
        for number in Vec::from_iter(self.emulated()) {
            if pidfd_getfd(&self.handle, number, PidfdGetfdFlags::empty()).is_err() {
                self.close(&(number..=number));
            }
        }
        self.timers
            .retain(|bell, _| !matches!(bell, Bell::Posix(_)));
        self.ignores_stops = false;
    }

    /// Its timer and signal descriptors, which are eventfds to the kernel.
    pub(crate) fn emulated(&self) -> impl Iterator<Item = i32> {
        let timers = self.timers.keys().filter_map(|bell| match bell {
            Bell::Descriptor(number) => Some(*number),
            _ => None,
        });
        timers.chain(self.signal_files.keys().copied())
    }

    /// One of its [emulated](Self::emulated) descriptors has got a copy.
    pub(crate) fn duplicate(&mut self, original: i32, copy: i32) {
        if let Some(timer) = self.timers.get(&Bell::Descriptor(original)).cloned() {
            self.timers.insert(Bell::Descriptor(copy), timer);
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
        self.unchanging
            .extract_if(numbers.clone(), |_| true)
            .count();
        self.copies.extract_if(numbers.clone(), |_, _| true).count();
        self.signal_files
            .retain(|number, _| !numbers.contains(number));
        let is_closed = |bell: &Bell| matches!(bell, Bell::Descriptor(it) if numbers.contains(it));
        self.timers.retain(|bell, _| !is_closed(bell));
    }
}

/// How a timer tells that it has expired.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Bell {
    /// By `SIGALRM`.
    Alarm,
    /// This descriptor becomes readable.
    Descriptor(i32),
    /// As the timer with this number was told at its creation.
    Posix(i32),
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Timer {
    pub(crate) clock: i32,
    pub(crate) due: u64,
    /// 0 if it expires once.
    pub(crate) every: u64,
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
