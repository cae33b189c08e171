//! The processes of a model program, or of a client program that is asked for its operations. They
//! end when this program does, however it ends.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, PipeReader, Read};
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};

use crate::shell::console;

/// A shell script that waits until a pipe held only by this program closes, and then kills the
/// process group `$0`. After Ctrl-C or `kill -9` no code of ours runs, and a model in a loop never
/// sees its input end.
const GUARD: &str = r#"read -r _; kill -s KILL -- "-$0""#;

/// How long to wait for the end of a killed model's standard error, which a daemon may hold open.
const STDERR_TIMEOUT: Duration = Duration::from_secs(2);
/// The longest piece in which a line of the model's standard error is passed on.
const PIECE_BYTES: u64 = 1 << 16;

/// A shell command in a process group of its own.
pub(crate) struct Process {
    shell: Child,
    guard: Option<Child>,
    /// This channel disconnects when all of the command's standard error has been passed on.
    relayed: Receiver<()>,
}

impl Process {
    /// Starts a shell command with `streams` as its standard input and output, in `folder` or else
    /// in the current one. The command is killed if this program dies.
    pub(crate) fn start(
        command: &str,
        folder: Option<&Path>,
        variables: &BTreeMap<String, String>,
        streams: OwnedFd,
    ) -> io::Result<Self> {
        let (stderr_reader, stderr_writer) = io::pipe()?;
        let relayed = relay_stderr(stderr_reader)?;

        let mut builder = sh(command);
        if let Some(folder) = folder {
            builder.current_dir(folder);
        }
        let shell = builder
            .envs(variables)
            .stdin(streams.try_clone()?)
            .stdout(streams)
            .stderr(stderr_writer)
            .spawn()?;

        // Build `process` first, so that dropping it kills the shell if the guard fails to start.
        let mut process = Process {
            shell,
            guard: None,
            relayed,
        };
        process.guard = Some(spawn_guard(&process.shell)?);
        Ok(process)
    }
}

/// Starts a second shell, which kills the process group of `child` if this program dies.
fn spawn_guard(child: &Child) -> io::Result<Child> {
    sh(GUARD)
        .arg(child.id().to_string())
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
}

impl Drop for Process {
    fn drop(&mut self) {
        // Kill the guard before reaping the shell, after which another process may get the group's
        // id.
        let _ = kill_process_group(Pid::from_child(&self.shell), Signal::KILL);
        if let Some(guard) = &mut self.guard {
            let _ = guard.kill();
            let _ = guard.wait();
        }
        let _ = self.shell.wait();
        let _ = self.relayed.recv_timeout(STDERR_TIMEOUT);
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "a model is no node, and has a guard of its own"
)]
fn sh(script: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", script]).process_group(0);
    command
}

/// Copies the model program's stderr to ours on a thread, escaped because a traceback may quote the
/// history. The returned channel closes when all is copied.
fn relay_stderr(stderr: PipeReader) -> io::Result<Receiver<()>> {
    let (running, relayed) = mpsc::channel();
    std::thread::Builder::new().spawn(move || {
        let _running = running;
        let mut stderr = BufReader::new(stderr);
        let mut line = Vec::new();
        while let Ok(1..) = (&mut stderr).take(PIECE_BYTES).read_until(b'\n', &mut line) {
            console::tell(String::from_utf8_lossy(&line).trim_end_matches('\n'));
            line.clear();
        }
    })?;
    Ok(relayed)
}
