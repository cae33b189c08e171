//! One node: a process that reads and writes messages on its standard streams.

use std::fs;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde_json::json;
use testimony_engine::NodeName;
use testimony_engine::finding::Exit;
use testimony_engine::finding::own::is_banner;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::unix::pipe;
use tokio::sync::{Notify, mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::message::{MaelstromMessage, body};
use super::network::MessageRouter;
use crate::lab::RunChannels;
use crate::lab::death::watch as watch_over;
use crate::lab::error::LabError;
use crate::os::process::{Child, Pipes, Spawner, Start};
use crate::run::host::conversation::LINE_MAX;

/// The sender of `init`, as in Maelstrom itself.
const INIT_SENDER: &str = "c0";
/// The `msg_id` of `init`.
const INIT: u64 = 1;
/// The `msg_id` of `topology`, which follows `init` in a broadcast workload.
const TOPOLOGY: u64 = 2;
/// How long other messages are held back from a node that has written nothing since `init`. This is
/// Maelstrom's timeout for `init` (`src/maelstrom/db.clj`).
const PATIENCE: Duration = Duration::from_secs(10);
/// How many characters of an invalid line an error quotes.
const QUOTED_CHARS_MAX: usize = 200;

/// A node and, while it runs, its process.
pub(crate) struct MaelstromNode {
    name: NodeName,
    node_index: usize,
    command: Vec<String>,
    folder: PathBuf,
    network: Arc<MessageRouter>,
    channels: RunChannels,
    current_process: Mutex<Option<NodeProcess>>,
    is_paused: AtomicBool,
}

/// A process of a node.
struct NodeProcess {
    child: Arc<Child>,
    /// Whether the node has answered `init`.
    ready: watch::Receiver<bool>,
    /// The tasks that write the process's stdin and read its stdout.
    _streams: JoinSet<()>,
}

impl MaelstromNode {
    pub(crate) fn new(
        node_index: usize,
        name: NodeName,
        command: Vec<String>,
        folder: PathBuf,
        network: Arc<MessageRouter>,
        channels: RunChannels,
    ) -> Self {
        MaelstromNode {
            name,
            node_index,
            command,
            folder,
            network,
            channels,
            current_process: Mutex::new(None),
            is_paused: AtomicBool::new(false),
        }
    }

    /// Starts the node's process, with tasks that write its input, read its output and report its
    /// exit. The first input is Maelstrom's `init` message.
    pub(crate) async fn start(&self, spawner: &Spawner) -> io::Result<()> {
        let mut started = spawner.start_asserting(self.command()?).await?;
        let pipes = started.pipes.take();
        let child = Arc::new(Child::new(started)?);
        let Some(pipes) = pipes else {
            return Err(io::Error::other("the process has no standard streams"));
        };

        let (ready_sender, ready) = watch::channel(false);
        let streams = self.connect_to_network(pipes, ready_sender)?;
        self.spawn_exit_watcher(Arc::clone(&child));

        self.is_paused.store(false, Ordering::SeqCst);
        *self.current_process() = Some(NodeProcess {
            child,
            ready,
            _streams: streams,
        });
        Ok(())
    }

    /// Spawns the tasks that carry messages between the network and the process's stdin and stdout.
    /// They set `ready` once the node is initialised.
    fn connect_to_network(
        &self,
        pipes: Pipes,
        ready: watch::Sender<bool>,
    ) -> io::Result<JoinSet<()>> {
        let (inbox_sender, inbox) = mpsc::unbounded_channel();
        let mut tasks = JoinSet::new();

        // Write incoming messages to stdin, beginning with `init`, which tells the node its name.
        // Later messages wait for its first output, since it needs its name to answer them.
        let first_output = Arc::new(Notify::new());
        let writer = InputWriter {
            init: self.init_message().line(),
            first_output: Arc::clone(&first_output),
            inbox,
        };
        tasks.spawn(writer.write(async_stdin(pipes.stdin)?));

        // Read outgoing messages from stdout.
        let reader = Reader {
            name: self.name.clone(),
            node_index: self.node_index,
            network: Arc::clone(&self.network),
            fatal_errors: self.channels.fatal_errors.clone(),
            ready,
            first_output,
        };
        tasks.spawn(reader.read(async_stdout(pipes.stdout)?));

        self.network.set_inbox(self.node_index, Some(inbox_sender));
        Ok(tasks)
    }

    /// Spawns a task that reports it if the process exits by itself.
    fn spawn_exit_watcher(&self, child: Arc<Child>) {
        let stderr = self.folder.join("stderr");
        let deaths = self.channels.deaths.clone();
        tokio::spawn(watch_over(
            self.name.clone(),
            child,
            // No fault of this lab allows a node to exit.
            |_| false,
            stderr,
            deaths,
        ));
    }

    /// Kills the node, and waits until it is reaped.
    pub(crate) async fn kill(&self) -> io::Result<Exit> {
        let child = self.child()?;
        self.network.set_inbox(self.node_index, None);
        let exit = child.kill().await?;
        *self.current_process() = None;
        Ok(exit)
    }

    /// Sends SIGSTOP, and waits until the node is stopped.
    pub(crate) async fn pause(&self) -> io::Result<()> {
        self.child()?.pause().await?;
        self.is_paused.store(true, Ordering::SeqCst);
        Ok(())
    }

    /// Sends SIGCONT, and waits until the node runs.
    pub(crate) async fn resume(&self) -> io::Result<()> {
        self.child()?.resume().await?;
        self.is_paused.store(false, Ordering::SeqCst);
        Ok(())
    }

    /// Whether the node's process is alive.
    pub(crate) fn is_running(&self) -> bool {
        let current_process = self.current_process();
        current_process
            .as_ref()
            .is_some_and(|current_process| !current_process.child.has_ended())
    }

    /// The id of the node's process, if it is alive.
    pub(crate) fn process(&self) -> Option<u32> {
        let child = self.child().ok().filter(|child| !child.has_ended())?;
        Some(child.pid())
    }

    /// Whether the node is alive, has answered `init`, and is not paused.
    pub(crate) fn serves(&self) -> bool {
        let is_ready = self
            .current_process()
            .as_ref()
            .is_some_and(|current_process| *current_process.ready.borrow());
        is_ready && self.is_running() && !self.is_paused.load(Ordering::SeqCst)
    }

    /// Sends SIGTERM. If the node outlasts `patience`, kills it and returns a warning.
    pub(crate) async fn stop(&self, patience: Duration) -> Option<String> {
        let current_process = self.current_process().take()?;
        let ended = current_process.child.terminate(patience).await;
        current_process.child.destroy();
        ended
            .err()
            .map(|error| format!("{} had to be killed: {error}", self.name))
    }

    /// Kills and reaps the node, without the runtime.
    pub(crate) fn destroy(&self) {
        if let Some(current_process) = self.current_process().take() {
            current_process.child.destroy();
        }
    }

    fn init_message(&self) -> MaelstromMessage {
        let name = self.name.as_str();
        let names = self.network.node_names();
        MaelstromMessage {
            src: INIT_SENDER.to_owned(),
            dest: name.to_owned(),
            body: body(json!({
                "type": "init", "msg_id": INIT, "node_id": name, "node_ids": names
            })),
        }
    }

    fn command(&self) -> io::Result<Start> {
        let mut words = self.command.iter();
        let program = words
            .next()
            .ok_or_else(|| io::Error::other("no program is named"))?;
        let data = self.folder.join("data");
        fs::create_dir_all(&data)?;
        Ok(Start {
            program: program.into(),
            args: words.map(Into::into).collect(),
            env: vec![("TESTIMONY_DATA".into(), absolute(&data)?.into())],
            stdout: self.folder.join("stdout"),
            stderr: self.folder.join("stderr"),
            talks: true,
            net: None,
            unprivileged: None,
            saves: None,
            unbuffered: false,
        })
    }

    fn child(&self) -> io::Result<Arc<Child>> {
        let current_process = self.current_process();
        let child = current_process
            .as_ref()
            .map(|current_process| Arc::clone(&current_process.child));
        let living = child.filter(|child| !child.has_ended());
        living.ok_or_else(|| io::Error::other("the node is not running"))
    }

    fn current_process(&self) -> MutexGuard<'_, Option<NodeProcess>> {
        self.current_process
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

fn absolute(path: &Path) -> io::Result<PathBuf> {
    std::path::absolute(path)
}

fn async_stdin(stdin: OwnedFd) -> io::Result<pipe::Sender> {
    pipe::Sender::from_owned_fd(stdin)
}

fn async_stdout(stdout: OwnedFd) -> io::Result<pipe::Receiver> {
    pipe::Receiver::from_owned_fd(stdout)
}

/// The messages to deliver to a node.
struct InputWriter {
    init: String,
    /// Notified when the node has written a message.
    first_output: Arc<Notify>,
    inbox: mpsc::UnboundedReceiver<String>,
}

impl InputWriter {
    /// Writes `init` and then the other messages to the node, until its input closes.
    ///
    /// Messages from peers wait for the node's first output, because peers that started earlier
    /// send at once. A node that handles each message in a thread, as Maelstrom's own in Ruby do,
    /// would otherwise answer some before it knew its name. Maelstrom holds them back too when it
    /// restarts a node (`requeue!` in `src/maelstrom/net.clj`).
    async fn write(mut self, mut stdin: pipe::Sender) {
        if write_line(&mut stdin, self.init).await.is_err() {
            return;
        }
        // After the timeout, even a silent node gets the other messages.
        let _ = timeout(PATIENCE, self.first_output.notified()).await;
        while let Some(line) = self.inbox.recv().await {
            if write_line(&mut stdin, line).await.is_err() {
                return;
            }
        }
    }
}

async fn write_line(stdin: &mut pipe::Sender, mut line: String) -> io::Result<()> {
    line.push('\n');
    stdin.write_all(line.as_bytes()).await
}

/// Reads a node's standard output, and routes the messages in it.
struct Reader {
    name: NodeName,
    node_index: usize,
    network: Arc<MessageRouter>,
    fatal_errors: mpsc::UnboundedSender<LabError>,
    ready: watch::Sender<bool>,
    first_output: Arc<Notify>,
}

impl Reader {
    async fn read(self, stdout: pipe::Receiver) {
        let mut stdout = BufReader::new(stdout);
        for number in 1_u64.. {
            let mut line = Vec::new();
            let mut limited = (&mut stdout).take(LINE_MAX);
            let Ok(1..) = limited.read_until(b'\n', &mut line).await else {
                return;
            };
            let is_endless = limited.limit() == 0 && !line.ends_with(b"\n");
            let line = String::from_utf8_lossy(line.strip_suffix(b"\n").unwrap_or(&line));
            let heard = match line.trim() {
                _ if is_endless => Err(format!("a line has at most {} MiB", LINE_MAX >> 20)),
                "" => Ok(()),
                line if is_banner(line) => Ok(()),
                _ => self.handle_line(&line),
            };
            if let Err(problem) = heard {
                let error = LabError::Protocol {
                    node: self.name.clone(),
                    place: format!(" (line {number} of its standard output)"),
                    problem,
                    text: line.chars().take(QUOTED_CHARS_MAX).collect(),
                };
                // This ends the run. The send fails only if the run is over already.
                let _ = self.fatal_errors.send(error);
                return;
            }
        }
    }

    fn handle_line(&self, line: &str) -> Result<(), String> {
        let message = MaelstromMessage::parse(line)?;
        self.first_output.notify_one();
        if message.dest == INIT_SENDER {
            return self.handle_setup_reply(&message);
        }
        let sent = self.network.send(self.node_index, message);
        sent.map_err(|unknown| unknown.to_string())
    }

    /// Handles a node's replies to `init` and `topology`, and marks the node ready after the last
    /// one. Other messages to the sender of `init` are ignored, as by Maelstrom's clients (`recv!`
    /// in `src/maelstrom/client.clj`): a node may greet every name that it hears of.
    fn handle_setup_reply(&self, message: &MaelstromMessage) -> Result<(), String> {
        match message.kind() {
            "init_ok" if let Some(topology) = self.network.topology() => {
                self.network.call(&MaelstromMessage {
                    src: INIT_SENDER.to_owned(),
                    dest: self.name.to_string(),
                    body: body(json!({
                        "type": "topology", "msg_id": TOPOLOGY, "topology": topology
                    })),
                });
                Ok(())
            }
            "init_ok" | "topology_ok" => {
                self.ready.send_replace(true);
                Ok(())
            }
            other if message.in_reply_to() == Some(INIT) => Err(format!(
                "the reply to `init` must be `init_ok`, not `{other}`"
            )),
            other if message.in_reply_to() == Some(TOPOLOGY) => Err(format!(
                "the reply to `topology` must be `topology_ok`, not `{other}`"
            )),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_node_gets_only_init_until_it_has_written_a_message() {
        let (stdin, stdout) = pipe::pipe().unwrap();
        let (lines, inbox) = mpsc::unbounded_channel();
        let first_output = Arc::new(Notify::new());
        let writer = InputWriter {
            init: "init".to_owned(),
            first_output: Arc::clone(&first_output),
            inbox,
        };
        tokio::spawn(writer.write(stdin));
        lines.send("early".to_owned()).unwrap();
        let mut hears = BufReader::new(stdout).lines();
        assert_eq!(hears.next_line().await.unwrap().unwrap(), "init");
        let early = timeout(PATIENCE / 100, hears.next_line()).await;
        assert!(early.is_err(), "{early:?}");
        first_output.notify_one();
        assert_eq!(hears.next_line().await.unwrap().unwrap(), "early");
    }
}
