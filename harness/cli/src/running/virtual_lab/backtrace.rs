//! Adds the backtrace of the dying thread to a crash. gdb takes it in a replay that stops before
//! the death, so the run stays the same and no core is written.

use std::time::Duration;
use std::{env, io, thread};

use anyhow::anyhow;
use testimony_box::{Account, Act, Breakpoint, Landmark, Point};
use testimony_engine::finding::Finding;

use super::{VirtualRun, breakpoints, debugger};
use crate::files::run_folder::RunFolder;
use crate::shell::console;
use crate::shell::failure::Failure;
use crate::shell::failure::stored::StoredFailure;

/// The gdb command that prints a backtrace. It hides the arguments of frames, which may hold
/// secrets. The user has not asked for this gdb, so it runs no scripts and downloads no symbols.
const GDB: &str = "gdb -batch -nx -iex 'set auto-load off' -iex 'set debuginfod enabled off' \
                   -iex 'set print frame-arguments presence' -iex 'set print address off' \
                   -ex 'backtrace 32' 2>/dev/null";
/// The time limit for gdb, which takes long to read the symbols of a large program.
const LIMIT: Duration = Duration::from_secs(60);

impl VirtualRun {
    /// Extends the evidence of the run's first crash, if it has one and gdb is installed.
    pub(super) fn add_backtrace(&self, folder: &RunFolder, account: &Account) {
        let mut findings = folder.findings().unwrap_or_default();
        let mut violations = findings.iter_mut().filter(|finding| finding.is_violation());
        let first = violations
            .find_map(|finding| Some((breakpoints::death(finding, &account.landmarks)?, finding)));
        if let Some((death, crash)) = first
            && let Some(lines) = self.backtrace(death, account)
        {
            crash.lines.extend(lines);
            console::warn_on_error(folder.replace(Finding::FILE, &Finding::to_lines(&findings)));
        }
    }

    /// Appends a backtrace to the `failure` of a run in which a signal killed a node before it
    /// served. A server that exits normally at its start usually logs why.
    pub(super) fn add_backtrace_at_start(
        &self,
        folder: &RunFolder,
        failure: &mut StoredFailure,
        account: &Account,
    ) {
        let lines = breakpoints::crash_at_start(folder, failure, &account.landmarks)
            .and_then(|crash| breakpoints::death(&crash, &account.landmarks))
            .filter(|death| matches!(death.act, Act::Exit(129..=192)))
            .and_then(|death| self.backtrace(death, account));
        failure
            .why
            .extend(lines.iter().flatten().map(|line| format!("\n    | {line}")));
    }

    fn backtrace(&self, death: &Landmark, account: &Account) -> Option<Vec<String>> {
        if !account.preempted.is_empty() || !has_gdb() {
            return None;
        }
        console::progress("a crash: running it again, to take its backtrace");
        match self.frames_at(death.point, account) {
            // A Go program dies on its runtime's own stack, and has logged the trace that matters.
            Ok(frames)
                if frames
                    .iter()
                    .any(|frame| frame.contains(" runtime.fatalpanic")) =>
            {
                None
            }
            Ok(frames) => {
                let node = breakpoints::node_on(death.host);
                Some(
                    [
                        vec![format!("backtrace of {node}, from gdb in a replay:")],
                        frames,
                    ]
                    .concat(),
                )
            }
            Err(Failure::Broken(error) | Failure::Usage { error, .. }) => {
                console::tell(&format!("warning: the crash has no backtrace: {error:#}"));
                None
            }
        }
    }

    fn frames_at(&self, point: Point, account: &Account) -> Result<Vec<String>, Failure> {
        let run = self.run_to(Breakpoint::Point(point), account)?;
        let process = match run.processes().next() {
            Some((_, process)) if run.is_same => process,
            _ => return Err(Failure::Broken(anyhow!("its replay was another run"))),
        };
        let (reader, writer) = io::pipe()?;
        let output = thread::Builder::new().spawn(|| io::read_to_string(reader))?;
        let gdb = debugger::attached_to(GDB, process.process, process.thread);
        debugger::run(&gdb, writer.into(), LIMIT)?;
        let output = output.join().ok().transpose()?.unwrap_or_default();
        // Remove the process id, so that every replay writes the same files.
        let output = output.replace(&format!("/proc/{}/root", process.thread), "");
        // gdb also prints the innermost frame when it selects the thread.
        let backtrace = &output[output.rfind("\n#0 ").unwrap_or(0)..];
        let frames = backtrace.lines().filter(|line| line.starts_with('#'));
        let frames = Vec::from_iter(frames.map(|frame| self.secrets.redact(frame).into_owned()));
        if frames.is_empty() {
            let why = "gdb printed none; replay with --stop-at finding --exec 'gdb -batch -ex bt' \
                       to see why";
            return Err(Failure::Broken(anyhow!(why)));
        }
        Ok(frames)
    }
}

fn has_gdb() -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    env::split_paths(&path).any(|folder| folder.join("gdb").is_file())
}
