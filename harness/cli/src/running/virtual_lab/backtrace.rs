//! Adds the backtrace of the dying thread to a crash. A debugger for the node's runtime takes it in
//! a replay that stops before the death, so the run stays the same and no core is written.

use std::time::Duration;
use std::{env, fs, io, thread};

use anyhow::anyhow;
use testimony_box::{Account, Act, Breakpoint, Landmark, Point, StoppedProcess};
use testimony_engine::finding::Finding;
use testimony_report::LogLine;

use super::runtime::Runtime;
use super::stopped_run::StoppedRun;
use super::{VirtualRun, breakpoints, debugger};
use crate::files::run_folder::RunFolder;
use crate::shell::console;
use crate::shell::failure::Failure;
use crate::shell::failure::stored::StoredFailure;

/// The gdb command that prints a backtrace. It hides the arguments of frames, which may hold
/// secrets. The user has not asked for this gdb, so it runs no scripts and downloads no symbols.
const GDB: &str = "gdb -batch -nx -iex 'set auto-load off' -iex 'set debuginfod enabled off' \
                   -iex 'set print frame-arguments presence' -iex 'set print address off' \
                   -ex 'backtrace 32'";
/// The time limit for a debugger, which takes long to read the symbols of a large program.
const LIMIT: Duration = Duration::from_secs(60);

/// The most frames that are quoted from the JVM.
const JAVA_FRAMES_MAX: usize = 8;
/// The exit codes of a process that a signal has ended.
const SIGNALLED: std::ops::RangeInclusive<i32> = 129..=192;

impl VirtualRun {
    /// Extends the evidence of the run's first crash, if it has one.
    pub(super) fn add_backtrace(&self, folder: &RunFolder, account: &Account) {
        let mut findings = folder.findings().unwrap_or_default();
        for finding in findings.iter_mut().filter(|finding| finding.is_violation()) {
            let logged = logged_frames(finding, folder);
            let lines = match breakpoints::death(finding, &account.landmarks) {
                _ if !logged.is_empty() => logged,
                Some(death) => self.backtrace(death, account).unwrap_or_default(),
                None => continue,
            };
            if !lines.is_empty() {
                finding.lines.extend(lines);
                console::warn_on_error(folder.write(Finding::FILE, &Finding::to_lines(&findings)));
            }
            return;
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
            .filter(|death| is_by_signal(death))
            .and_then(|death| self.backtrace(death, account));
        failure
            .why
            .extend(lines.iter().flatten().map(|line| format!("\n    | {line}")));
    }

    fn backtrace(&self, death: &Landmark, account: &Account) -> Option<Vec<String>> {
        if !account.preempted.is_empty() || !["gdb", "jhsdb"].into_iter().any(is_installed) {
            return None;
        }
        console::progress("a crash: running it again, to take its backtrace");
        self.try_backtrace(death, account)
            .unwrap_or_else(|failure| {
                console::warn(&format!("the crash has no backtrace: {failure}"));
                None
            })
    }

    /// Replays the run up to a node's `death`, and returns its backtrace below a heading. `None` if
    /// a debugger could add nothing to the node's log.
    fn try_backtrace(
        &self,
        death: &Landmark,
        account: &Account,
    ) -> Result<Option<Vec<String>>, Failure> {
        let run = self.stopped_at(death.point, account)?;
        let StackTrace { tool, mut frames } = self.read_stack(&run, death)?;

        // A Go program dies on its runtime's own stack, and has logged the trace that matters.
        let is_go_panic = frames
            .iter()
            .any(|frame| frame.contains(" runtime.fatalpanic"));
        if frames.is_empty() || is_go_panic {
            return Ok(None);
        }

        let node = breakpoints::node_on(death.host);
        frames.insert(0, format!("backtrace of {node}, from {tool} in a replay:"));
        Ok(Some(frames))
    }

    /// Reads the stack of a dying process with the debugger that suits its language.
    fn read_stack(&self, run: &StoppedRun, death: &Landmark) -> Result<StackTrace, Failure> {
        let process = first_process(run)?;
        let runtime = Runtime::detect(process.thread);
        match runtime.stack_command(process.thread) {
            Some(command) if runtime == Runtime::Jvm => Ok(StackTrace {
                tool: "jhsdb",
                frames: exiting_java_thread(&self.output_of(&command, process)?),
            }),
            // An exception has unwound Python's stack by the exit, and has logged its traceback.
            Some(command) if !is_by_signal(death) => StackTrace::if_installed("py-spy", || {
                Ok(python_frames(&self.output_of(&command, process)?))
            }),
            _ => StackTrace::if_installed("gdb", || self.native_frames(run)),
        }
    }

    /// Replays the run up to a point that its `account` names.
    pub(super) fn stopped_at(
        &self,
        point: Point,
        account: &Account,
    ) -> Result<StoppedRun, Failure> {
        let run = self.run_to(Breakpoint::Point(point), account)?;
        if !run.is_same {
            return Err(Failure::Broken(anyhow!("its replay was another run")));
        }
        Ok(run)
    }

    /// The lines of gdb's backtrace for the thread at which a run has stopped.
    pub(super) fn native_frames(&self, run: &StoppedRun) -> Result<Vec<String>, Failure> {
        let output = self.output_of(GDB, first_process(run)?)?;
        // gdb also prints the innermost frame when it selects the thread.
        let backtrace = &output[output.rfind("\n#0 ").unwrap_or(0)..];
        let frames = backtrace.lines().filter(|line| line.starts_with('#'));
        let frames = Vec::from_iter(frames.map(str::to_owned));
        if frames.is_empty() {
            let why = "gdb printed none; replay with --stop-at finding --exec 'gdb -batch -ex bt' \
                       to see why";
            return Err(Failure::Broken(anyhow!(why)));
        }
        Ok(frames)
    }

    /// What a debugger prints about a stopped process, without secrets.
    fn output_of(&self, command: &str, process: &StoppedProcess) -> Result<String, Failure> {
        let (reader, writer) = io::pipe()?;
        let output = thread::Builder::new().spawn(|| io::read_to_string(reader))?;
        let command = debugger::attached_to(command, process.process, process.thread);
        debugger::run(
            &format!("exec 2>/dev/null; {command}"),
            writer.into(),
            LIMIT,
        )?;
        let output = output.join().ok().transpose()?.unwrap_or_default();
        // Remove the process id, so that every replay writes the same files.
        let output = output.replace(&format!("/proc/{}/root", process.thread), "");
        Ok(self.secrets.redact(&output).into_owned())
    }
}

/// The frames of a thread, and the debugger that read them.
struct StackTrace {
    tool: &'static str,
    frames: Vec<String>,
}

impl StackTrace {
    /// Reads the frames if `tool` is installed. Otherwise the trace is empty.
    fn if_installed(
        tool: &'static str,
        read_frames: impl FnOnce() -> Result<Vec<String>, Failure>,
    ) -> Result<Self, Failure> {
        let frames = if is_installed(tool) {
            read_frames()?
        } else {
            Vec::new()
        };
        Ok(StackTrace { tool, frames })
    }
}

fn first_process(run: &StoppedRun) -> Result<&StoppedProcess, Failure> {
    let (_, process) = run
        .processes()
        .next()
        .ok_or_else(|| Failure::Broken(anyhow!("no node was running")))?;
    Ok(process)
}

fn is_by_signal(death: &Landmark) -> bool {
    matches!(death.act, Act::Exit(code) if SIGNALLED.contains(&code))
}

/// The frames that the JVM has logged below an exception, if the finding quotes only that line.
fn logged_frames(finding: &Finding, folder: &RunFolder) -> Vec<String> {
    let ([node], [quoted]) = (&finding.nodes[..], &finding.lines[..]) else {
        return Vec::new();
    };
    let log = fs::read(folder.file(&format!("nodes/{node}/stderr"))).unwrap_or_default();
    let log = String::from_utf8_lossy(&log);
    let below = log.lines().skip_while(|line| line != quoted).skip(1);
    let frames = below.take_while(|line| line.starts_with("\tat "));
    let frames = frames.take(JAVA_FRAMES_MAX);
    Vec::from_iter(frames.map(|frame| format!(" {}", LogLine::new(0, frame.trim()).text)))
}

/// The frames of the thread that has called `System.exit`, from the output of `jhsdb jstack`.
fn exiting_java_thread(stacks: &str) -> Vec<String> {
    let is_exit =
        |line: &&str| line.contains(" java.lang.Shutdown.") || line.contains(" java.lang.Runtime.");
    let mut threads = stacks.split("\n\n");
    let exiting = threads.find(|thread| thread.contains(" java.lang.Shutdown.halt"));
    let lines = exiting.unwrap_or_default().lines();
    let frames = lines.filter(|line| line.starts_with(" - ") && !is_exit(line));
    let in_brief = |frame: &str| {
        let (method, _) = frame[3..].split_once('(').unwrap_or((&frame[3..], ""));
        match frame.split_once("line=") {
            Some((_, rest)) => {
                let digits = rest.split(|letter: char| !letter.is_ascii_digit()).next();
                format!(" at {method}, line {}", digits.unwrap_or_default())
            }
            None => format!(" at {method}"),
        }
    };
    frames.take(JAVA_FRAMES_MAX).map(in_brief).collect()
}

/// The frames of the thread that holds the interpreter, from the output of `py-spy dump`.
fn python_frames(stacks: &str) -> Vec<String> {
    let mut threads = stacks.split("\nThread ");
    let running = threads.find(|thread| {
        thread
            .lines()
            .next()
            .is_some_and(|head| head.contains("gil"))
    });
    let frames = running.unwrap_or_default().lines().skip(1);
    frames
        .map(|frame| format!(" at {}", frame.trim()))
        .collect()
}

pub(super) fn is_installed(program: &str) -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    env::split_paths(&path).any(|folder| folder.join(program).is_file())
}
