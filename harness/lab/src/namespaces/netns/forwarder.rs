//! A process that waits for its child, forwards signals to it, and ends with its exit code.

use std::io;
use std::os::fd::OwnedFd;
use std::process::{Child, Command};

use rustix::process::{Pid, Signal, WaitOptions, WaitStatus, kill_process, wait};
use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe;
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{Signal as Signals, SignalKind, signal};

/// Waits for this process's only child, and forwards signals to it. Returns its exit code, which is
/// 128 plus the signal's number after a signal.
pub(super) fn wait_for_child(child: &Child) -> io::Result<u8> {
    let pid = super::enter::pid_of(child)?;
    runtime()?.block_on(async {
        let mut stop_signals = StopSignals::listen()?;
        let mut deaths = signal(SignalKind::child())?;
        loop {
            // The child may have ended before the signal handler was installed.
            if let Some(code) = reap_all(pid)? {
                return Ok(code);
            }
            tokio::select! {
                signal = stop_signals.next() => pass_on(pid, signal),
                _ = deaths.recv() => {}
            }
        }
    })
}

/// Starts the command and waits for it as PID 1, which also reaps all orphans. Returns early if the
/// other end of `parent_pipe` closes.
pub(super) fn run_as_init(mut command: Command, parent_pipe: OwnedFd) -> io::Result<u8> {
    runtime()?.block_on(async {
        let mut stop_signals = StopSignals::listen()?;
        let mut deaths = signal(SignalKind::child())?;
        let mut parent_pipe = pipe::Receiver::from_owned_fd(parent_pipe)?;
        let pid = super::enter::pid_of(&command.spawn()?)?;
        loop {
            if let Some(code) = reap_all(pid)? {
                return Ok(code);
            }
            tokio::select! {
                signal = stop_signals.next() => pass_on(pid, signal),
                _ = deaths.recv() => {}
                // The parent is gone, so nothing reads the exit code.
                _ = parent_pipe.read_u8() => return Ok(u8::MAX),
            }
        }
    })
}

/// A runtime without threads. A process whose children get another PID namespace cannot start any.
fn runtime() -> io::Result<Runtime> {
    Builder::new_current_thread().enable_all().build()
}

/// The signals with which a person or a service manager stops this process.
struct StopSignals {
    interrupt: Signals,
    terminate: Signals,
    hang_up: Signals,
}

impl StopSignals {
    fn listen() -> io::Result<Self> {
        Ok(StopSignals {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            hang_up: signal(SignalKind::hangup())?,
        })
    }

    async fn next(&mut self) -> Signal {
        tokio::select! {
            _ = self.interrupt.recv() => Signal::INT,
            _ = self.terminate.recv() => Signal::TERM,
            _ = self.hang_up.recv() => Signal::HUP,
        }
    }
}

fn pass_on(pid: Pid, signal: Signal) {
    // The child may have ended, which the next round of the loop notices.
    let _ = kill_process(pid, signal);
}

/// Reaps every child that has ended. Returns the exit code of `pid`, if it is among them.
fn reap_all(pid: Pid) -> io::Result<Option<u8>> {
    let mut code = None;
    loop {
        match wait(WaitOptions::NOHANG) {
            Ok(Some((dead, status))) if dead == pid => code = Some(code_of(status)),
            Ok(Some(_)) => {}
            Ok(None) | Err(rustix::io::Errno::CHILD) => return Ok(code),
            Err(error) => return Err(error.into()),
        }
    }
}

fn code_of(status: WaitStatus) -> u8 {
    let code = status
        .exit_status()
        .or_else(|| status.terminating_signal().map(|signal| 128 + signal));
    code.and_then(|code| u8::try_from(code).ok())
        .unwrap_or(u8::MAX)
}
