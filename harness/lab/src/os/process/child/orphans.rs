//! Kills only the main process of a server, and keeps track of the children that it leaves.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rustix::process::Signal;
use tokio::time::{Instant, sleep};

use super::Child;
use crate::os::process::family::{self, EFFECT_DEADLINE};
use crate::os::process::system::interface::Handle;
use crate::os::process::system::{self, look};

/// The programs that start a server and wait for it.
const WRAPPERS: [&str; 14] = [
    "ash", "bash", "busybox", "dash", "go", "ksh", "make", "sh", "sudo", "time", "timeout", "tini",
    "uv", "zsh",
];
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The processes that have outlived their server. Dropping this kills them.
#[derive(Debug)]
pub(crate) struct Orphans {
    leader: Arc<Child>,
    members: Vec<(u32, Box<dyn Handle>)>,
}

impl Orphans {
    /// Kills the server that `leader` is or wraps, and its wrappers. Returns the server's children,
    /// which keep running.
    pub(crate) async fn by_killing(leader: Arc<Child>) -> io::Result<Self> {
        leader.expected_to_end.store(true, Ordering::SeqCst);
        leader.has_orphans.store(true, Ordering::SeqCst);
        let mut orphans = Orphans {
            leader,
            members: Vec::new(),
        };
        let leader = &orphans.leader;
        let pid = leader.pid;
        let victims = look(move || stop_down_to_server(pid)).await??;
        for member in family::find_descendants(pid).await? {
            if let Ok(handle) = system::current().handle(member) {
                // A child may lead a group of its own, as the children of PostgreSQL do.
                leader.guard.watch(member);
                orphans.members.push((member, handle));
            }
        }
        // The leader dies last: the kernel sends SIGHUP to a group that loses its leader while a
        // member is stopped.
        for victim in victims[1..].iter().rev() {
            family::signal(*victim, Signal::KILL)?;
            family::await_gone(*victim).await?;
        }
        leader.end_by(Signal::KILL, EFFECT_DEADLINE).await?;
        Ok(orphans)
    }

    /// How many orphans still run.
    pub(crate) async fn count(&self) -> io::Result<usize> {
        let mut count = 0;
        for &(member, _) in &self.members {
            if !look(move || family::is_gone(member)).await? {
                count += 1;
            }
        }
        Ok(count)
    }

    /// Lets the orphans run until the deadline, and kills the rest. Returns when they are gone.
    pub(crate) async fn end(mut self, deadline: Instant) -> io::Result<()> {
        while self.count().await? > 0 && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }
        for member in self.kill() {
            family::await_gone(member).await?;
        }
        Ok(())
    }

    fn kill(&mut self) -> Vec<u32> {
        let mut killed = Vec::new();
        for (member, handle) in self.members.drain(..) {
            if handle.stop() {
                let descendants = family::stop_descendants_at_once(member);
                for process in descendants.into_iter().chain([member]) {
                    let _ = family::signal(process, Signal::KILL);
                    killed.push(process);
                }
            }
            self.leader.guard.forget(member);
        }
        self.leader.has_orphans.store(false, Ordering::SeqCst);
        self.leader.destroy();
        killed
    }
}

impl Drop for Orphans {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Sends SIGSTOP to a process and, if it is a wrapper such as a shell, to the processes down to the
/// server. No script can then react to the server's death. Returns them, parents first.
fn stop_down_to_server(process: u32) -> io::Result<Vec<u32>> {
    family::signal(process, Signal::STOP)?;
    let mut stopped = vec![process];
    let program = system::current().program(process).unwrap_or_default();
    if WRAPPERS.iter().any(|name| program.ends_with(name)) {
        for child in system::current().children(process).unwrap_or_default() {
            stopped.extend(stop_down_to_server(child)?);
        }
    }
    Ok(stopped)
}
