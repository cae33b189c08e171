//! Controls processes on other Unix systems, with pids and the program `ps`.
//!
//! The kernel kills no process when its parent goes. Children are killed when their
//! [`Child`](super::Child) is dropped, so also after an error, a panic or Ctrl-C; after `kill -9`
//! of the harness by the [guard](super::guard).

use std::io;
use std::process::{Child, Command};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, WaitOptions, waitid, waitpid};
use tokio::time::sleep;

use super::exec::{Entrance, check_parent};
use super::{Exit, family, needs_linux};

/// How often a process is polled for its exit.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Refers to a child by its pid, which is not reused until the child is reaped.
#[derive(Debug)]
pub(super) struct Handle {
    number: u32,
    /// Held while the pid is used, so that the child is not reaped meanwhile.
    is_reaped: Mutex<bool>,
}

impl Handle {
    /// The child must not have been reaped.
    pub(super) fn of(child: &Child) -> io::Result<Self> {
        Handle::of_process(child.id())
    }

    /// Makes a handle for any process. Only a child can be waited for.
    pub(super) fn of_process(number: u32) -> io::Result<Self> {
        Ok(Handle {
            number,
            is_reaped: Mutex::new(false),
        })
    }

    /// SIGSTOP. Returns whether the process was still there.
    pub(super) fn stop(&self) -> bool {
        !family::is_gone(self.number) && self.signal(Signal::STOP).is_ok()
    }

    /// Sends a signal. It is no error if the process has ended.
    pub(super) fn signal(&self, signal: Signal) -> io::Result<()> {
        let is_reaped = self
            .is_reaped
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if *is_reaped {
            Ok(())
        } else {
            family::signal(self.number, signal)
        }
    }

    /// Whether the process has ended, without reaping it. With `wait`, blocks until it has.
    pub(super) fn has_ended(&self, wait: bool) -> io::Result<bool> {
        let patience = if wait {
            WaitIdOptions::empty()
        } else {
            WaitIdOptions::NOHANG
        };
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT | patience;
        let pid = self.pid().ok_or(rustix::io::Errno::SRCH)?;
        Ok(waitid(WaitId::Pid(pid), options)?.is_some())
    }

    /// Reaps the process if it has ended.
    pub(super) fn reap(&self) -> io::Result<Option<Exit>> {
        let mut is_reaped = self
            .is_reaped
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let ended = waitpid(self.pid(), WaitOptions::NOHANG)?;
        *is_reaped = ended.is_some();
        Ok(ended.map(|(_, status)| Exit {
            code: status.exit_status(),
            signal: status.terminating_signal(),
        }))
    }

    fn pid(&self) -> Option<Pid> {
        i32::try_from(self.number).ok().and_then(Pid::from_raw)
    }
}

/// The end of a process, which has to be polled for.
#[derive(Debug)]
pub(super) struct ExitWatch;

impl ExitWatch {
    pub(super) fn of(_: &Handle) -> io::Result<Self> {
        Ok(ExitWatch)
    }

    /// Returns when the process may have ended.
    pub(super) async fn await_possible_exit(&self) -> io::Result<()> {
        sleep(POLL_INTERVAL).await;
        Ok(())
    }
}

/// Whether the lab can see what becomes of processes; otherwise what to do about that.
pub fn sees_processes() -> Result<(), String> {
    let advice =
        |why| format!("the lab verifies pauses and kills with `ps`, which {why}; install it");
    match states(std::process::id()) {
        Ok(states) if states.is_empty() => Err(advice("does not list this process".to_owned())),
        Ok(_) => Ok(()),
        Err(error) => Err(advice(format!("does not work ({error})"))),
    }
}

/// The state of a process, as the letter of ps(1), if it has not ended.
pub(super) fn states(process: u32) -> io::Result<Vec<char>> {
    let all = listed()?.into_iter();
    let own = all.filter(|row| row.number == process);
    let states = own.map(|row| row.state);
    Ok(states.filter(|state| *state != 'Z').collect())
}

/// The direct children of a process.
pub(super) fn children(process: u32) -> io::Result<Vec<u32>> {
    let all = listed()?.into_iter();
    let own = all.filter(|row| row.parent == process);
    Ok(own.map(|row| row.number).collect())
}

/// A line of the output of `ps`.
struct ProcessRow {
    number: u32,
    parent: u32,
    state: char,
}

/// The number, the parent and the state of every process.
fn listed() -> io::Result<Vec<ProcessRow>> {
    #[expect(
        clippy::disallowed_methods,
        reason = "this is the lab looking at processes"
    )]
    let output = Command::new("ps")
        .args(["-A", "-o", "pid=", "-o", "ppid=", "-o", "stat="])
        .output()?;
    if !output.status.success() {
        let said = String::from_utf8_lossy(&output.stderr);
        return Err(io::Error::other(format!("ps: {}", said.trim())));
    }
    let process = |line: &str| {
        let mut words = line.split_whitespace();
        let number = words.next()?.parse().ok()?;
        let parent = words.next()?.parse().ok()?;
        let state = words.next()?.chars().next()?;
        Some(ProcessRow {
            number,
            parent,
            state,
        })
    };
    let lines = String::from_utf8_lossy(&output.stdout);
    Ok(lines.lines().filter_map(process).collect())
}

/// Fails if `entrance` needs a feature of Linux, or if the harness is gone.
pub(super) fn enter(entrance: &Entrance) -> io::Result<()> {
    if entrance.net.is_some() || entrance.announce_saves {
        return Err(needs_linux());
    }
    if entrance.unprivileged.is_some() && rustix::process::geteuid().is_root() {
        return Err(io::Error::other(
            "this program refuses to run as root; run testimony as another user",
        ));
    }
    check_parent(entrance.parent)
}
