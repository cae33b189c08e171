//! A running node process, which can be signalled safely and awaited.

pub(super) mod orphans;

use std::io;
use std::os::fd::OwnedFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rustix::process::Signal;
use testimony_engine::finding::Exit;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::time::{sleep, timeout};

use super::family::{self, EFFECT_DEADLINE};
use super::guard::Guard;
use super::output::OutputCopy;
use super::spawner::Started;
use super::system::interface::Handle;

/// How often a process is asked for its exit, where no descriptor tells it.
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A child process. Dropping it kills and reaps it. When it has ended, by whatever cause, all that
/// is left of its process group is killed.
#[derive(Debug)]
pub(crate) struct Child {
    pid: u32,
    handle: Box<dyn Handle>,
    guard: Arc<Guard>,
    outputs: Vec<Arc<OutputCopy>>,
    end: Option<AsyncFd<Arc<OwnedFd>>>,
    exit: Mutex<Option<Exit>>,
    expected_to_end: AtomicBool,
    /// Whether the process's children are to outlive it. The process is not reaped meanwhile, so
    /// that its group's id is not reused.
    has_orphans: AtomicBool,
}

impl Child {
    /// Must be called within a runtime.
    pub(crate) fn new(started: Started) -> io::Result<Self> {
        let Started {
            pid,
            handle,
            guard,
            outputs,
            ..
        } = started;
        #[expect(
            deprecated,
            reason = "the replacement is unsafe for the sake of other types: an OwnedFd never changes"
        )]
        let end = match handle.exit_descriptor() {
            Some(descriptor) => Some(AsyncFd::with_interest(descriptor, Interest::READABLE)?),
            None => None,
        };
        let exit = Mutex::new(None);
        let expected_to_end = AtomicBool::new(false);
        Ok(Child {
            pid,
            handle,
            guard,
            outputs,
            end,
            exit,
            expected_to_end,
            has_orphans: AtomicBool::new(false),
        })
    }

    pub(crate) fn pid(&self) -> u32 {
        self.pid
    }

    #[cfg(test)]
    pub(super) fn guard(&self) -> &Guard {
        &self.guard
    }

    /// Whether the lab itself has asked the process to end.
    pub(crate) fn expected_to_end(&self) -> bool {
        self.expected_to_end.load(Ordering::SeqCst)
    }

    /// Whether the process has ended, by whatever cause.
    pub(crate) fn has_ended(&self) -> bool {
        self.exit(false).is_ok_and(|exit| exit.is_some())
    }

    /// How the process has ended, unless the lab asked it to.
    pub(crate) fn own_exit(&self) -> Option<Exit> {
        let exit = self.exit(false).ok()??;
        if self.expected_to_end() {
            None
        } else {
            Some(exit)
        }
    }

    /// Waits for the process to end and reaps it.
    pub(crate) async fn ended(&self) -> io::Result<Exit> {
        loop {
            if let Some(exit) = self.exit(false)? {
                return Ok(exit);
            }
            match &self.end {
                // The descriptor stays readable, so its readiness need not be cleared.
                Some(end) => drop(end.readable().await?),
                None => sleep(EXIT_POLL_INTERVAL).await,
            }
        }
    }

    /// Kills the process and all its descendants. Returns when they are gone and it is reaped.
    pub(crate) async fn kill(&self) -> io::Result<Exit> {
        // Set this first, because the process may exit by itself before it is stopped.
        self.expected_to_end.store(true, Ordering::SeqCst);
        // A stopped process cannot start a child that the search would miss.
        let descendants = match self.pause().await {
            Ok(()) => family::find_descendants(self.pid).await?,
            Err(_) => Vec::new(),
        };
        self.kill_with(descendants).await
    }

    /// Like [`Self::kill`], but does not wait for the process to stop first. A thread in a held
    /// system call never stops.
    pub(crate) async fn kill_at_once(&self) -> io::Result<Exit> {
        self.handle.signal(Signal::STOP)?;
        let descendants = family::stop_descendants_at_once(self.pid);
        self.kill_with(descendants).await
    }

    async fn kill_with(&self, descendants: Vec<u32>) -> io::Result<Exit> {
        let exit = self.end_by(Signal::KILL, EFFECT_DEADLINE).await?;
        for member in &descendants {
            family::signal(*member, Signal::KILL)?;
        }
        for member in descendants {
            family::await_gone(member).await?;
        }
        Ok(exit)
    }

    /// Sends SIGTERM, and waits until the process is reaped. Fails after `patience`.
    pub(crate) async fn terminate(&self, patience: Duration) -> io::Result<Exit> {
        // The process may be waiting for a stopped child.
        for member in family::find_descendants(self.pid).await? {
            family::signal(member, Signal::CONT)?;
        }
        self.end_by(Signal::TERM, patience).await
    }

    /// Stops the process and all its descendants, and waits until the kernel shows all their
    /// threads as stopped.
    pub(crate) async fn pause(&self) -> io::Result<()> {
        self.handle.signal(Signal::STOP)?;
        if !family::await_stopped(self.pid).await? {
            return Err(io::Error::other("it has ended"));
        }
        family::stop_descendants(self.pid).await.map(drop)
    }

    /// Continues the process and all its descendants, and waits until the kernel shows none of
    /// their threads as stopped.
    pub(crate) async fn resume(&self) -> io::Result<()> {
        let descendants = family::find_descendants(self.pid).await?;
        self.handle.signal(Signal::CONT)?;
        for member in &descendants {
            family::signal(*member, Signal::CONT)?;
        }
        for member in descendants {
            family::await_running(member).await?;
        }
        if family::await_running(self.pid).await? {
            Ok(())
        } else {
            Err(io::Error::other("it has ended"))
        }
    }

    async fn end_by(&self, signal: Signal, patience: Duration) -> io::Result<Exit> {
        self.expected_to_end.store(true, Ordering::SeqCst);
        self.handle.signal(signal)?;
        // A stopped process would not handle the signal.
        self.handle.signal(Signal::CONT)?;
        match timeout(patience, self.ended()).await {
            Ok(exit) => exit,
            Err(_) => Err(late(self.pid, "ended")),
        }
    }

    /// The process's exit, if it has ended. It is reaped unless it has orphans. With `wait`, this
    /// blocks the thread until the process ends.
    fn exit(&self, wait: bool) -> io::Result<Option<Exit>> {
        let mut exit = self.exit.lock().unwrap_or_else(PoisonError::into_inner);
        if exit.is_none() && self.has_orphans.load(Ordering::SeqCst) {
            let killed = Exit {
                code: None,
                signal: Some(Signal::KILL.as_raw()),
            };
            return Ok(self.handle.has_ended(wait)?.then_some(killed));
        }
        if exit.is_none() {
            *exit = self.guard.reap_group(self.pid, &*self.handle, wait)?;
            // Callers read the output files as soon as they know of the exit, so complete them.
            if exit.is_some() {
                for output in &self.outputs {
                    output.drain();
                }
            }
        }
        Ok(*exit)
    }
}

impl Child {
    /// Kills the process and its descendants, and reaps it, without the async runtime. Does nothing
    /// if it has ended.
    pub(crate) fn destroy(&self) {
        self.expected_to_end.store(true, Ordering::SeqCst);
        if self.has_ended() {
            return;
        }
        let _ = self.handle.signal(Signal::STOP);
        for member in family::stop_descendants_at_once(self.pid) {
            let _ = family::signal(member, Signal::KILL);
        }
        // SIGKILL ends a stopped process as well, at once; the wait is for the reaping only.
        let _ = self.handle.signal(Signal::KILL);
        let _ = self.exit(true);
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        self.destroy();
    }
}

fn late(pid: u32, what: &str) -> io::Error {
    let text = format!("process {pid} has not {what} in time");
    io::Error::new(io::ErrorKind::TimedOut, text)
}
