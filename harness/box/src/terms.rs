//! The order that the box is given, and the account that it returns.

pub(crate) mod landmarks;
pub(crate) mod requests;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use landmarks::{Breakpoint, Landmark, Standstill};

/// Where things are inside the box, wherever they are outside.
pub mod paths {
    /// [`Order::program`](super::Order::program).
    pub const PROGRAM: &str = "/box/testimony";
    /// [`Order::folder`](super::Order::folder).
    pub const FOLDER: &str = "/box/run";
    /// The top of the [`Project`](super::Project).
    pub const PROJECT: &str = "/box/work";
    /// An empty home folder.
    pub const HOME: &str = "/box/home";
    /// In the folder: the standard output and error of the command.
    pub const OUTPUT: &str = "harness.log";
    /// In the folder: every call in order, if the order asks for a trace.
    pub const TRACE: &str = "calls.log";
}

/// Set in the environment of the command.
pub(crate) const INSIDE: &str = "TESTIMONY_BOX";

/// The system call by which a program makes a request of the supervisor. Linux has none near it.
pub(crate) const REQUEST_CALL: i64 = 0x7e57;
/// The call by which the command starts its clock. Unlike a request it takes no turn, so it changes
/// no run.
pub(crate) const CLOCK_CALL: i64 = 0x7e58;

/// The specification of a run. Equal orders give equal runs, wherever their files and folders lie.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Order {
    /// The first program and its arguments. The run ends with it, and it is never held for long.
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
    /// A program to show at [`paths::PROGRAM`].
    pub program: Option<PathBuf>,
    /// The files among which the command starts.
    pub project: Option<Project>,
    /// The machine's paths that the box's own `/tmp` must not hide.
    pub shown: Vec<PathBuf>,
    /// How long virtual time may stand still, and how far a spinning thread may put it behind.
    pub patience: Duration,
    /// Whether to write [`paths::TRACE`].
    pub trace: bool,
    /// Whether answers and lines of logs are [landmarks](Account::landmarks) too. Such a run leaves
    /// nothing of the folders that it keeps in memory.
    #[serde(default)]
    pub survey: bool,
    /// Whether the box skips work that tests nothing, such as Go's idle polls and the memory of
    /// preallocated files. The same seed then gives another run.
    #[serde(default)]
    pub lean: bool,
    #[serde(default)]
    pub(crate) breakpoint: Option<Breakpoint>,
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
            trace: false,
            survey: false,
            lean: false,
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
#[non_exhaustive]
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
    #[serde(default)]
    pub differences: BTreeSet<String>,
    /// The threads that were interrupted by their processor time. Such a run is not repeatable.
    pub preempted: BTreeSet<String>,
    /// The programs, libraries and other files from outside that were opened, by their paths
    /// inside. Some of those in the project may exist only in the box.
    pub files: BTreeSet<PathBuf>,
    /// The exits of the programs on the hosts, and what a [survey](Order::survey) adds.
    #[serde(default)]
    pub landmarks: Vec<Landmark>,
    /// The time of the run's last [point](crate::Point).
    #[serde(default)]
    pub length: Duration,
}

/// How a run in the box ended. It may gain variants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Ending {
    /// The command ended with this exit code; 128 and its number for a signal.
    Exited(i32),
    /// Virtual time could not go on. The text names the thread.
    Stalled(String),
    /// The caller interrupted the command, and it did not end within a second of real time.
    Interrupted,
    /// A thread made calls without a pause, until the run was behind by more than its patience.
    Overrun {
        /// Where the thread ran.
        host: requests::Host,
        /// The thread, in words.
        thread: String,
    },
}

/// A line from the supervisor to its caller.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Note {
    /// So much virtual time has passed.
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
