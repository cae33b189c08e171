//! The specification of a run in the box (`Order`), and its result (`Account`).

pub(crate) mod landmarks;
pub(crate) mod requests;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use testimony_engine::CodeSample;
use testimony_engine::plan::virtual_lab::CodeAddress;

use landmarks::{Breakpoint, Hold, Landmark, Standstill};

/// Where things are inside the box, wherever they are outside.
pub mod paths {
    /// Where the box mounts the executable [`Order::program`](super::Order::program).
    pub const PROGRAM: &str = "/box/testimony";
    /// Where the box mounts the run's folder, [`Order::folder`](super::Order::folder).
    pub const FOLDER: &str = "/box/run";
    /// The folder below which the box mounts the user's [`Project`](super::Project).
    pub const PROJECT: &str = "/box/work";
    /// An empty home folder.
    pub const HOME: &str = "/box/home";
    /// The file in the run's folder with the command's standard output and error.
    pub const OUTPUT: &str = "harness.log";
    /// The file in the run's folder that lists every scheduled system call, if a trace was
    /// requested.
    pub const TRACE: &str = "calls.log";
}

/// The environment variable that tells the command that it runs in the box.
pub(crate) const INSIDE: &str = "TESTIMONY_BOX";

/// The system call by which a program makes a request of the supervisor. Linux has none near it.
pub(crate) const REQUEST_CALL: i64 = 0x7e57;
/// The number of the pseudo system call by which the command marks its time zero. It takes no
/// virtual time, so it changes no run.
pub(crate) const MARK_TIME_ZERO_CALL: i64 = 0x7e58;

/// The specification of a run. Equal orders give equal runs, wherever their files and folders lie.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Order {
    /// The first program and its arguments. The run ends when it exits, and the scheduler gives it
    /// only short delays.
    pub command: Vec<String>,
    /// The command's whole environment.
    pub environment: BTreeMap<String, String>,
    /// Decides the random bytes that programs get.
    pub seed: u64,
    /// Decides, with the seed, the delays of calls and so the order of threads.
    pub interleaving: u64,
    /// The only folder whose changes outlive the box.
    pub folder: PathBuf,
    /// Folders below `folder` that are kept in memory, so that the run does not depend on the
    /// machine's file system.
    pub in_memory: Vec<PathBuf>,
    /// Whether each [host](crate::inside::Host) has an address and a loopback of its own.
    pub has_addresses: bool,
    /// An executable to mount read-only at [`paths::PROGRAM`] in the box.
    pub program: Option<PathBuf>,
    /// The user's project folder, which the box mounts and in which the command starts.
    pub project: Option<Project>,
    /// The machine's paths that the box's own `/tmp` must not hide.
    pub shown: Vec<PathBuf>,
    /// The real time after which the run is aborted, if virtual time stands still or a busy thread
    /// makes it lag that much.
    pub patience: Duration,
    /// The real time that an interrupted command gets to end by itself.
    pub grace: Duration,
    /// Whether to write [`paths::TRACE`].
    pub trace: bool,
    /// Whether the run also records its programs' answers and log lines as [points to stop
    /// at](Account::landmarks). Its in-memory folders are then not saved.
    pub survey: bool,
    /// Whether the box skips work that tests nothing, such as Go's idle polls and the memory of
    /// preallocated files. The same seed then gives another run.
    pub lean: bool,
    /// The instructions before which threads on the hosts may be held.
    pub breakpoints: Vec<CodeAddress>,
    /// The only hit of a breakpoint on each host that holds its thread. Without it they are drawn.
    pub hit: Option<u64>,
    /// How much of the code on the hosts is single-stepped for [`Account::sample`].
    pub sampling: Option<Sampling>,
    /// The real time that those steps may take.
    pub sample_time: Option<Duration>,
    /// One instruction of each loop in which threads are known to wait, from earlier runs that
    /// ended with [`Ending::FoundLoop`].
    pub loops: Vec<CodeAddress>,
    /// Whether the run may end with [`Ending::FoundLoop`].
    pub finds_loops: bool,
    pub(crate) breakpoint: Option<Breakpoint>,
}

/// The size of a sample of the code on the hosts.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Sampling {
    /// About how many instructions are stepped at most.
    pub steps: u64,
    /// The virtual time over which the steps are spread.
    pub over: Duration,
}

impl Order {
    /// Runs `command` with seed 0 and an empty environment.
    pub fn new(command: Vec<String>, folder: PathBuf) -> Self {
        Order {
            command,
            environment: BTreeMap::new(),
            seed: 0,
            interleaving: 0,
            folder,
            in_memory: Vec::new(),
            has_addresses: false,
            program: None,
            project: None,
            shown: Vec::new(),
            patience: Duration::from_secs(60),
            grace: Duration::from_secs(1),
            trace: false,
            survey: false,
            lean: false,
            breakpoints: Vec::new(),
            hit: None,
            sampling: None,
            sample_time: None,
            loops: Vec::new(),
            finds_loops: false,
            breakpoint: None,
        }
    }
}

/// A folder that is shown below [`paths::PROJECT`]. Programs may change it, but only in the box.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Project {
    /// The folder on this machine.
    pub source: PathBuf,
    /// Where the folder is shown, relative to [`paths::PROJECT`].
    pub place: PathBuf,
    /// Where the command starts, relative to [`paths::PROJECT`].
    pub start: PathBuf,
}

/// The result of a run in the box.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// How the run ended.
    pub ending: Ending,
    /// A hash of the order of threads, their calls, the times of these, and the bytes written.
    pub digest: u64,
    /// How much virtual time passed.
    pub elapsed: Duration,
    /// How many calls the scheduler ordered.
    pub calls: u64,
    /// The calls that the supervisor does not know, and answered with `ENOSYS`.
    pub unknown_calls: BTreeSet<String>,
    /// The ways in which the box behaved otherwise than Linux may, each as a sentence.
    pub differences: BTreeSet<String>,
    /// The threads that were interrupted because they computed for too long. A run with any is not
    /// repeatable.
    pub preempted: BTreeSet<String>,
    /// The programs, libraries and other files from outside that were opened, by their paths
    /// inside. Some of those in the project may exist only in the box.
    pub files: BTreeSet<PathBuf>,
    /// The points at which programs on the hosts exited, and with [`Order::survey`] those at which
    /// they answered or logged.
    pub landmarks: Vec<Landmark>,
    /// The time of the run's last [point](crate::Point).
    pub length: Duration,
    /// The threads that were held at the order's breakpoints.
    pub holds: Vec<Hold>,
    /// The result of [`Order::sampling`].
    pub sample: Option<CodeSample>,
}

/// How a run in the box ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    /// The command ended with this exit code; 128 and its number for a signal.
    Exited(i32),
    /// Virtual time could not go on. The text names the thread.
    Stalled(String),
    /// The caller interrupted the command, and it did not end in the real time that it was given.
    Interrupted,
    /// A thread made system calls without a pause, until virtual time lagged real time by more than
    /// [`Order::patience`].
    Overrun {
        /// The host of the thread that made the run lag.
        host: requests::Host,
        /// The id, name and command line of the thread that made the run lag.
        thread: String,
    },
    /// A thread has waited in a loop whose rounds differ, so the run is not repeatable. It will be
    /// with this instruction among the order's [loops](Order::loops).
    FoundLoop(CodeAddress),
}

/// A line from the supervisor to its caller.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Note {
    /// A progress report: the virtual time since the run's start.
    Elapsed(Duration),
    Ended(Account),
    Stopped(Standstill),
    /// This machine cannot run the box, or the supervisor failed.
    Refused(String),
}

impl Note {
    /// Writes the note to stdout as one line. Errors are ignored, because the caller may be gone.
    pub(crate) fn send(&self) {
        use std::io::Write;
        if let Ok(line) = serde_json::to_string(self) {
            let _ = writeln!(std::io::stdout(), "{line}");
        }
    }
}
