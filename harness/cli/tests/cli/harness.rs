//! A harness in the background, and the processes that it has started.

use std::path::Path;
use std::process::{Child, Stdio};

use prerequisites::Process;
use rustix::process::Signal;

use crate::program::{Answer, command};

/// A run of a minute in the background; killed, and its nodes with it, when the test ends or fails.
pub(crate) struct Harness(Option<Child>);

impl Harness {
    /// Starts `testimony run` for a minute, with these further arguments.
    pub(crate) fn start(folder: &Path, words: &[&str]) -> Self {
        Harness::of(folder, &["run", "--time", "60s"], words)
    }

    /// Starts the command `first` in the background, with these further arguments.
    pub(crate) fn of(folder: &Path, first: &[&str], words: &[&str]) -> Self {
        let child = command(folder)
            .args(first)
            .arg("--out")
            .arg(folder.join("runs"))
            .args(words)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn();
        Harness(Some(child.expect("the program starts")))
    }

    /// Kills the harness with SIGKILL, and reaps it.
    pub(crate) fn kill(&mut self) {
        if let Some(mut child) = self.0.take() {
            child.kill().expect("the harness is killed");
            child.wait().expect("the harness is reaped");
        }
    }

    /// Sends SIGINT as Ctrl-C does, and waits for the exit code and the output.
    pub(crate) fn interrupt(self) -> Answer {
        self.signal(Signal::INT)
    }

    /// Sends a signal, and waits for the exit code and the output.
    pub(crate) fn signal(mut self, signal: Signal) -> Answer {
        let child = self.0.take().expect("the harness runs");
        let pid = rustix::process::Pid::from_child(&child);
        rustix::process::kill_process(pid, signal).expect("the signal is sent");
        Answer::of(child.wait_with_output().expect("the harness ends"))
    }

    /// Waits for the harness to exit by itself, and returns its exit code and output.
    pub(crate) fn answer(mut self) -> Answer {
        let child = self.0.take().expect("the harness runs");
        Answer::of(child.wait_with_output().expect("the harness ends"))
    }
}

impl Drop for Harness {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Processes whose command line names the folder: the harness, which makes its runs in it, and the
/// nodes, which keep their data in it.
pub(crate) fn processes_in(folder: &Path) -> Vec<Process> {
    let name = folder.display().to_string();
    let mut processes = prerequisites::processes();
    processes.retain(|process| process.line.contains(&name));
    processes
}
