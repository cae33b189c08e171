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

/// How often it is looked whether a process has ended.
const LOOK_INTERVAL: Duration = Duration::from_millis(5);

/// A child by its number, which is its own until it is reaped.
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

    /// The same for any process. Only a child can be waited for.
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

    /// A process that has ended already is not an error.
    pub(super) fn signal(&self, signal: Signal) -> io::Result<()> {
        let is_reaped = self
            .is_reaped
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        match *is_reaped {
            true => Ok(()),
            false => family::signal(self.number, signal),
        }
    }

    /// Whether it has ended; perhaps waits for that, without the runtime. It keeps its number.
    pub(super) fn has_ended(&self, wait: bool) -> io::Result<bool> {
        let patience = match wait {
            true => WaitIdOptions::empty(),
            false => WaitIdOptions::NOHANG,
        };
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT | patience;
        let pid = self.pid().ok_or(rustix::io::Errno::SRCH)?;
        Ok(waitid(WaitId::Pid(pid), options)?.is_some())
    }

    /// Reaps it if it has ended.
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
    pub(super) async fn is_near(&self) -> io::Result<()> {
        sleep(LOOK_INTERVAL).await;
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
    let own = all.filter(|(number, ..)| *number == process);
    let states = own.map(|(_, _, state)| state);
    Ok(states.filter(|state| *state != 'Z').collect())
}

/// Those that a process has started.
pub(super) fn children(process: u32) -> io::Result<Vec<u32>> {
    let all = listed()?.into_iter();
    let own = all.filter(|(_, parent, _)| *parent == process);
    Ok(own.map(|(number, ..)| number).collect())
}

/// The number, the parent and the state of every process.
fn listed() -> io::Result<Vec<(u32, u32, char)>> {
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
        let (number, parent) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
        Some((number, parent, words.next()?.chars().next()?))
    };
    let lines = String::from_utf8_lossy(&output.stdout);
    Ok(lines.lines().filter_map(process).collect())
}

/// Sees that the node can be where it is to be, which is here.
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
