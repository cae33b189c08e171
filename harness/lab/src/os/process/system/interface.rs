//! What the lab asks of an operating system.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io;
use std::ops::RangeInclusive;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rustix::process::{Signal, WaitId, WaitIdOptions, getppid, waitid};
use testimony_engine::finding::Exit;

pub(crate) trait System: Sync {
    /// Whether the lab can see what becomes of processes; otherwise what to do about that.
    fn sees_processes(&self) -> Result<(), String>;

    /// Makes a handle for a process that has not been reaped. Only a child can be waited for.
    fn handle(&self, process: u32) -> io::Result<Box<dyn Handle>>;

    /// The states of a process's threads, as letters of ps(1). There are none once it has ended.
    fn states(&self, process: u32) -> io::Result<Vec<char>>;

    /// The direct children of a process.
    fn children(&self, process: u32) -> io::Result<Vec<u32>>;

    /// The program that a process executes. For a script, that is its interpreter.
    fn program(&self, process: u32) -> io::Result<PathBuf>;

    /// The scheduler's statistics of these processes and their descendants.
    fn cpu_times(&self, processes: &[u32]) -> CpuTimes;

    fn watch_load(&self) -> Box<dyn LoadMeter>;

    /// The ports that the kernel gives to connections, and to programs that bind port 0.
    fn ephemeral_ports(&self) -> RangeInclusive<u16>;

    /// Whether a server can use a port that a socket of the lab holds without listening.
    fn shares_held_ports(&self) -> bool;

    /// Prepares this process to become a node.
    fn enter(&self, entrance: &Entrance) -> io::Result<()>;
}

/// Refers to one process.
pub(crate) trait Handle: Debug + Send + Sync {
    /// Sends SIGSTOP. Returns whether the process still existed.
    fn stop(&self) -> bool;

    /// Sends a signal. It is no error if the process has ended.
    fn signal(&self, signal: Signal) -> io::Result<()>;

    /// Whether the process has ended, without reaping it. With `wait`, blocks until it has.
    fn has_ended(&self, wait: bool) -> io::Result<bool>;

    /// Reaps the process if it has ended.
    fn reap(&self) -> io::Result<Option<Exit>>;

    /// A descriptor that is readable once the process has ended, if the system has one.
    fn exit_descriptor(&self) -> Option<Arc<OwnedFd>>;
}

pub(crate) trait LoadMeter: Send {
    /// The share of all cores' time that was idle lately, from 0 to 1.
    fn idle_share(&self) -> Option<f64>;
}

/// The scheduler's statistics of a node at one moment.
#[derive(Clone, Debug, Default)]
pub(crate) struct CpuTimes {
    /// By the number of a thread, or of a process where threads cannot be told apart.
    pub(crate) threads: BTreeMap<u32, ThreadTimes>,
    /// The threads' states, as the letters of ps(1).
    pub(crate) states: Vec<char>,
    /// How many threads of the machine want each core, where waiting times are not known.
    pub(crate) load_per_core: Option<f64>,
}

/// How long a thread has run, and how long it has waited for a processor.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ThreadTimes {
    pub(crate) ran: Duration,
    pub(crate) waited: Duration,
}

/// Implements [`Handle::has_ended`] for both systems.
pub(super) fn has_ended(child: &WaitId<'_>, wait: bool) -> io::Result<bool> {
    let mut options = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
    options.set(WaitIdOptions::NOHANG, !wait);
    loop {
        // The call may report a stop although it was asked only for exits. macOS does so for every
        // paused child (Go's issue 19314), and Linux for one that a clock fault traces (ptrace(2)).
        let status = waitid(child.clone(), options)?;
        let has_ended =
            status.is_some_and(|status| status.exited() || status.killed() || status.dumped());
        if has_ended || !wait {
            return Ok(has_ended);
        }
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// The settings that a new process applies to itself before it executes a node's program.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entrance {
    /// The process id of the harness; on Linux the node dies with the thread that started it.
    pub parent: u32,
    /// The network namespace that the node lives in, if not that of the harness.
    pub net: Option<PathBuf>,
    /// The node's data folder, if its program refuses to run as root. It then runs as another user,
    /// which owns the folder.
    pub unprivileged: Option<PathBuf>,
    /// Whether standard input is a socket to the supervisor that intercepts the node's syncs.
    pub announce_saves: bool,
}

/// Fails unless `parent` is still this process's parent. If it died before the death signal was
/// set, nothing would kill this process.
pub(super) fn check_parent(parent: u32) -> io::Result<()> {
    if getppid().map(|pid| pid.as_raw_pid()) != i32::try_from(parent).ok() {
        let text = format!("the harness (process {parent}) that started this process is gone");
        return Err(io::Error::other(text));
    }
    Ok(())
}
