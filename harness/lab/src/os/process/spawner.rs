//! The one thread from which all nodes are started.
//!
//! Linux binds a child's parent-death signal to the *thread* that started it. A worker thread
//! of the runtime may end at any time and would take nodes with it, so this thread does nothing
//! else and lives as long as the lab.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread;

use rustix::process::Signal;
use testimony_engine::Plan;
use testimony_engine::scenario::secrets::Secrets;
use tokio::sync::oneshot;

use super::assertion_files;
use super::exec::EXEC_SUBCOMMAND;
use super::guard::Guard;
use super::output::OutputCopy;
use super::output::terminal::{self, Terminal};
use super::system;
use super::system::interface::Handle;

/// Environment variables that make Python and Perl flush each line even to a pipe. Perl has no
/// variable for that, but runs the text of an option `-M` as the rest of a `use` statement.
const UNBUFFERING_VARIABLES: [(&str, &str); 2] =
    [("PYTHONUNBUFFERED", "1"), ("PERL5OPT", "-M5;$|=1")];

/// A command line that starts the program whose `__exec` subcommand calls
/// [`Entrance::become_node`](crate::Entrance::become_node); normally the path of the harness alone.
#[derive(Clone, Debug)]
pub struct Launcher {
    /// The executable that offers the `__exec` subcommand.
    pub program: PathBuf,
    /// Arguments before `__exec`.
    pub args: Vec<OsString>,
}

/// A request to start a process.
#[derive(Debug)]
pub(crate) struct Start {
    pub(crate) program: PathBuf,
    pub(crate) args: Vec<OsString>,
    pub(crate) env: Vec<(OsString, OsString)>,
    /// The network namespace to start the process in, if not that of the harness.
    pub(crate) net: Option<PathBuf>,
    /// The data folder of a program that refuses to run as root. Its user must own that folder.
    pub(crate) unprivileged: Option<PathBuf>,
    /// The socket to the supervisor that intercepts the process's syncs, if there is one.
    pub(crate) saves: Option<OwnedFd>,
    /// The process's standard output is appended here.
    pub(crate) stdout: PathBuf,
    /// The process's standard error is appended here.
    pub(crate) stderr: PathBuf,
    /// Whether the process's standard input and output are pipes to the lab.
    pub(crate) talks: bool,
    /// Whether the process has to write line by line, because the run searches its output.
    pub(crate) unbuffered: bool,
}

/// A child of the spawner's thread.
#[derive(Debug)]
pub(crate) struct Started {
    pub(crate) pid: u32,
    pub(super) handle: Box<dyn Handle>,
    /// Kills what the node leaves behind, if the harness cannot.
    pub(super) guard: Arc<Guard>,
    /// The pipes and the terminal through which the process's output is copied to its log files.
    pub(super) outputs: Vec<Arc<OutputCopy>>,
    /// The pipes to the process, if they were requested.
    pub(crate) pipes: Option<Pipes>,
}

/// The lab's ends of a child's standard streams.
#[derive(Debug)]
pub(crate) struct Pipes {
    pub(crate) stdin: OwnedFd,
    pub(crate) stdout: OwnedFd,
}

/// A handle to the thread that starts all child processes. Dropping it ends the thread, and Linux
/// then kills the remaining children.
#[derive(Debug)]
pub(crate) struct Spawner {
    requests: mpsc::Sender<Request>,
    /// How often a program was started with its output in each folder. `None` if the run reads no
    /// assertions.
    starts: Option<Mutex<BTreeMap<PathBuf, u64>>>,
    secrets: Arc<Secrets>,
    unbuffers_nodes: bool,
}

type Request = (Start, oneshot::Sender<io::Result<Started>>);

impl Spawner {
    #[cfg(test)]
    pub(crate) fn new(launcher: Launcher) -> io::Result<Self> {
        Spawner::with(launcher, BTreeMap::new(), Secrets::default())
    }

    /// A spawner whose children get the plan's variables and secrets, and have their logs redacted.
    pub(crate) fn for_plan(launcher: Launcher, plan: &Plan) -> io::Result<Self> {
        let secrets = secrets_of(plan)?;
        Ok(Spawner {
            starts: plan.reads_assertions().then(Mutex::default),
            unbuffers_nodes: plan.searches_node_output(),
            ..Spawner::with(launcher, plan.variables_with(&secrets), secrets)?
        })
    }

    /// Starts the thread that spawns all child processes, and returns a handle for sending it
    /// requests. Each child gets the environment `variables`, and has `secrets` redacted from its
    /// logs.
    pub(super) fn with(
        launcher: Launcher,
        variables: BTreeMap<String, String>,
        secrets: Secrets,
    ) -> io::Result<Self> {
        let secrets = Arc::new(secrets);
        let thread_secrets = Arc::clone(&secrets);
        let (requests, inbox) = mpsc::channel::<Request>();
        let guard = Arc::new(Guard::new()?);

        thread::Builder::new()
            .name("spawner".to_owned())
            .spawn(move || {
                for (mut start, caller) in inbox {
                    start.add_default_variables(&variables);
                    let started = start.run(&launcher, &guard, &thread_secrets);
                    send_or_kill(started, caller);
                }
            })?;

        Ok(Spawner {
            requests,
            secrets,
            starts: None,
            unbuffers_nodes: false,
        })
    }

    /// The secrets to remove from a text before it is written to the run's folder.
    pub(crate) fn secrets(&self) -> &Arc<Secrets> {
        &self.secrets
    }

    /// Whether the nodes have to write line by line.
    pub(crate) fn unbuffers_nodes(&self) -> bool {
        self.unbuffers_nodes
    }

    /// Makes the file for the assertions of the next program with its output in this folder.
    pub(crate) fn assertion_file(&self, output: &Path) -> io::Result<Option<PathBuf>> {
        let Some(starts) = &self.starts else {
            return Ok(None);
        };
        let mut starts = starts.lock().unwrap_or_else(PoisonError::into_inner);
        let count = starts.entry(output.to_owned()).or_default();
        let path = assertion_files::create(output, *count + 1)?;
        *count += 1;
        Ok(Some(path))
    }

    /// Starts a program whose assertions the run reads, unless its own environment sets the SDK's
    /// variable to nothing.
    pub(crate) async fn start_asserting(&self, mut start: Start) -> io::Result<Started> {
        let file = self.assertion_file(start.stderr.parent().unwrap_or(&start.stderr))?;
        let mut variables = start.env.iter();
        let is_switched_off =
            variables.any(|(name, value)| name == assertion_files::VARIABLE && value.is_empty());
        if let Some(path) = file
            && !is_switched_off
        {
            start
                .env
                .extend([(assertion_files::VARIABLE.into(), path.into())]);
        }
        self.start(start).await
    }

    pub(crate) async fn start(&self, start: Start) -> io::Result<Started> {
        let (answer, answered) = oneshot::channel();
        let gone = || io::Error::other("the thread that starts nodes has ended");
        self.requests.send((start, answer)).map_err(|_| gone())?;
        answered.await.map_err(|_| gone())?
    }
}

/// Hands a new child to the caller that requested it. If the caller no longer waits, kills and
/// reaps the child, since nothing else would.
fn send_or_kill(started: io::Result<Started>, caller: oneshot::Sender<io::Result<Started>>) {
    if let Err(Ok(unwanted)) = caller.send(started) {
        unwanted.discard();
    }
}

/// The plan's secrets, with the values that it holds or else those of the environment.
pub(crate) fn secrets_of(plan: &Plan) -> io::Result<Secrets> {
    let secrets = plan.secrets(&|name| std::env::var(name).ok());
    secrets.map_err(io::Error::other)
}

impl Started {
    fn discard(self) {
        let _ = self.handle.signal(Signal::KILL);
        let _ = self.guard.reap_group(self.pid, &*self.handle, true);
    }
}

impl Start {
    /// A program that is not a node, with all its output in one file.
    pub(crate) fn with_log_file(program: &str, args: &[String], output: PathBuf) -> Self {
        Start {
            program: program.into(),
            args: args.iter().map(OsString::from).collect(),
            env: Vec::new(),
            net: None,
            unprivileged: None,
            saves: None,
            stdout: output.clone(),
            stderr: output,
            talks: false,
            unbuffered: false,
        }
    }

    /// The launcher with its options, up to the `--` before the program.
    fn launcher_command(&self, launcher: &Launcher) -> Command {
        #[expect(
            clippy::disallowed_methods,
            reason = "this is the lab starting a process"
        )]
        let mut command = Command::new(&launcher.program);
        command.args(&launcher.args).arg(EXEC_SUBCOMMAND);
        command.arg("--parent").arg(std::process::id().to_string());
        if let Some(net) = &self.net {
            command.arg("--net").arg(net);
        }
        if let Some(data) = &self.unprivileged {
            command.arg("--unprivileged").arg(data);
        }
        if self.saves.is_some() {
            command.arg("--announce-saves");
        }
        command.arg("--");
        command
    }

    /// Adds environment variables in front of the program's own, which therefore override them.
    fn add_default_variables(&mut self, variables: &BTreeMap<String, String>) {
        let defaults = variables
            .iter()
            .map(|(name, value)| (name.into(), value.into()));
        self.env.splice(..0, defaults);
    }

    /// Makes the program flush its output after each line, if that was requested. Most programs do
    /// so at a terminal, so this returns one to use as the standard output.
    fn unbuffer(&self, command: &mut Command) -> io::Result<Option<Terminal>> {
        if !self.unbuffered {
            return Ok(None);
        }

        for (name, value) in UNBUFFERING_VARIABLES {
            if std::env::var_os(name).is_none() {
                command.env(name, value);
            }
        }

        command.envs(terminal::VARIABLES);
        Terminal::open().map(Some)
    }

    /// Spawns the program with its output redirected to its log files. An interactive program gets
    /// pipes for its standard input and output instead.
    fn run(
        self,
        launcher: &Launcher,
        guard: &Arc<Guard>,
        secrets: &Arc<Secrets>,
    ) -> io::Result<Started> {
        let mut command = self.launcher_command(launcher);
        let terminal = self.unbuffer(&mut command)?;
        command.arg(&self.program).args(&self.args).envs(self.env);

        let mut logs = LogOpener::new(&self.stdout, terminal, secrets);
        let stderr = logs.open(&self.stderr)?;

        let is_interactive = self.talks;
        if is_interactive {
            command.stdin(Stdio::piped()).stdout(Stdio::piped());
        } else {
            // If `fsync` calls are intercepted, the launcher expects the socket for that as stdin.
            let interceptor_socket = self.saves;
            command.stdin(interceptor_socket.map_or_else(Stdio::null, Stdio::from));
            command.stdout(logs.open_stdout(&self.stderr, &stderr)?);
        }
        command.stderr(stderr);

        spawn_guarded(&mut command, guard, logs.copies)
    }
}

/// Opens the log files of one child process.
struct LogOpener<'a> {
    stdout_path: &'a Path,
    /// The streams that reach their files through a pipe or the terminal.
    copies: Vec<Arc<OutputCopy>>,
    /// The terminal for the standard output, until that is opened.
    terminal: Option<Terminal>,
    is_searched: bool,
    secrets: &'a Arc<Secrets>,
}

impl<'a> LogOpener<'a> {
    fn new(stdout_path: &'a Path, terminal: Option<Terminal>, secrets: &'a Arc<Secrets>) -> Self {
        LogOpener {
            stdout_path,
            copies: Vec::new(),
            is_searched: terminal.is_some(),
            terminal,
            secrets,
        }
    }

    /// Returns a descriptor that appends to the log at `path`. It leads straight to the file,
    /// unless the output has secrets to redact or is searched. A script's `> /dev/stderr` would
    /// empty a file, with the lines that the search has yet to read.
    fn open(&mut self, path: &Path) -> io::Result<OwnedFd> {
        let file = append(path)?;
        // Give the terminal only to the standard output: no runtime buffers standard error, and
        // many loggers change their format at a terminal.
        let terminal = self.terminal.take_if(|_| path == self.stdout_path);
        if !self.is_searched && self.secrets.is_empty() {
            return Ok(file.into());
        }
        let (copy, writer) = OutputCopy::start(terminal, file, path, self.secrets)?;
        self.copies.push(copy);
        Ok(writer)
    }

    /// Returns the descriptor for the standard output. It duplicates `stderr` if both have the same
    /// log, because two pipes to one file would lose the order of the lines.
    fn open_stdout(&mut self, stderr_path: &Path, stderr: &OwnedFd) -> io::Result<OwnedFd> {
        if self.stdout_path == stderr_path {
            stderr.try_clone()
        } else {
            self.open(self.stdout_path)
        }
    }
}

fn append(path: &Path) -> io::Result<File> {
    OpenOptions::new().create(true).append(true).open(path)
}

/// Spawns a command, and registers the child with `guard`, which kills it if this process cannot.
fn spawn_guarded(
    command: &mut Command,
    guard: &Arc<Guard>,
    outputs: Vec<Arc<OutputCopy>>,
) -> io::Result<Started> {
    // Give the child its own process group, so that Ctrl-C reaches only this process, which still
    // has work to do.
    command.process_group(0);
    let mut child = command.spawn()?;
    let pid = child.id();
    guard.watch(pid);
    let pipes = take_pipes(&mut child);

    // Without a handle the child could not be ended later, so end it now if there is none.
    let handle = system::current()
        .handle(pid)
        .inspect_err(|_| kill_and_unregister(&mut child, guard))?;

    Ok(Started {
        pid,
        handle,
        guard: Arc::clone(guard),
        outputs,
        pipes,
    })
}

/// Takes the child's standard input and output, if both are pipes.
fn take_pipes(child: &mut Child) -> Option<Pipes> {
    let stdin = child.stdin.take();
    let stdout = child.stdout.take();
    Some(Pipes {
        stdin: stdin?.into(),
        stdout: stdout?.into(),
    })
}

/// Kills and reaps a child, and tells `guard` that it is gone.
fn kill_and_unregister(child: &mut Child, guard: &Guard) {
    let _ = child.kill();
    let _ = child.wait();
    guard.forget(child.id());
}
