//! One node: a process that hears and says messages on its standard streams.

use std::fs;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde_json::json;
use testimony_engine::NodeName;
use testimony_engine::finding::own::is_banner;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::unix::pipe;
use tokio::sync::{Notify, mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::message::{MaelstromMessage, body};
use super::network::MessageRouter;
use crate::lab::Notes;
use crate::lab::death::watch as watch_over;
use crate::lab::error::LabError;
use crate::os::process::{Child, Exit, Pipes, Spawner, Start};
use crate::run::host::conversation::LINE_MAX;

/// The sender of `init`, as in Maelstrom itself.
const DIRECTOR: &str = "c0";
/// The number of that message.
const INIT: u64 = 1;
/// The number of the message `topology`, which follows it in a broadcast.
const TOPOLOGY: u64 = 2;
/// How long a node that has not said a word yet hears nothing but `init`: as long as Maelstrom lets
/// it think about that (`src/maelstrom/db.clj`). One that waits for the others hears them then.
const PATIENCE: Duration = Duration::from_secs(10);
/// How much of a line that is no message is told.
const TOLD_MAX: usize = 200;

/// A node and, while it runs, its process.
pub(crate) struct MaelstromNode {
    name: NodeName,
    place: usize,
    command: Vec<String>,
    folder: PathBuf,
    network: Arc<MessageRouter>,
    notes: Notes,
    present: Mutex<Option<Present>>,
    is_paused: AtomicBool,
}

/// A process of a node.
struct Present {
    child: Arc<Child>,
    /// Whether it has answered `init`.
    ready: watch::Receiver<bool>,
    /// The tasks that read and write its streams.
    _streams: JoinSet<()>,
}

impl MaelstromNode {
    pub(crate) fn new(
        place: usize,
        name: NodeName,
        command: Vec<String>,
        folder: PathBuf,
        network: Arc<MessageRouter>,
        notes: Notes,
    ) -> Self {
        MaelstromNode {
            name,
            place,
            command,
            folder,
            network,
            notes,
            present: Mutex::new(None),
            is_paused: AtomicBool::new(false),
        }
    }

    /// Starts the process and says `init` to it.
    pub(crate) async fn start(&self, spawner: &Spawner) -> io::Result<()> {
        let mut started = spawner.start_asserting(self.command()?).await?;
        let pipes = started.pipes.take();
        let child = Arc::new(Child::new(started)?);
        let pipes = pipes.ok_or_else(|| io::Error::other("the process has no standard streams"))?;
        let Pipes { stdin, stdout } = pipes;
        let (lines, inbox) = mpsc::unbounded_channel();
        let (is_ready, ready) = watch::channel(false);
        let mut streams = JoinSet::new();
        let first_words = Arc::new(Notify::new());
        let mail = Mail {
            init: self.init().line(),
            first_words: Arc::clone(&first_words),
            inbox,
        };
        streams.spawn(mail.write(sender(stdin)?));
        let reader = Reader {
            name: self.name.clone(),
            place: self.place,
            network: Arc::clone(&self.network),
            breaks: self.notes.breaks.clone(),
            ready: is_ready,
            first_words,
        };
        streams.spawn(reader.read(receiver(stdout)?));
        self.network.attend(self.place, Some(lines));
        let stderr = self.folder.join("stderr");
        let deaths = self.notes.deaths.clone();
        tokio::spawn(watch_over(
            self.name.clone(),
            Arc::clone(&child),
            // It has no disk that could be taken from it: it never may.
            Arc::new(AtomicBool::new(false)),
            stderr,
            deaths,
        ));
        self.is_paused.store(false, Ordering::SeqCst);
        *self.present() = Some(Present {
            child,
            ready,
            _streams: streams,
        });
        Ok(())
    }

    /// SIGKILL; returns when it is gone and reaped.
    pub(crate) async fn kill(&self) -> io::Result<Exit> {
        let child = self.child()?;
        self.network.attend(self.place, None);
        let exit = child.kill().await?;
        *self.present() = None;
        Ok(exit)
    }

    /// SIGSTOP; returns when it stands still.
    pub(crate) async fn pause(&self) -> io::Result<()> {
        self.child()?.pause().await?;
        self.is_paused.store(true, Ordering::SeqCst);
        Ok(())
    }

    /// SIGCONT; returns when it goes on.
    pub(crate) async fn resume(&self) -> io::Result<()> {
        self.child()?.resume().await?;
        self.is_paused.store(false, Ordering::SeqCst);
        Ok(())
    }

    /// Whether its process is there.
    pub(crate) fn is_running(&self) -> bool {
        let present = self.present();
        present
            .as_ref()
            .is_some_and(|present| !present.child.has_ended())
    }

    /// The number of its process, if that is there.
    pub(crate) fn process(&self) -> Option<u32> {
        let child = self.child().ok().filter(|child| !child.has_ended())?;
        Some(child.pid())
    }

    /// Whether it is there, has answered `init`, and does not stand still.
    pub(crate) fn serves(&self) -> bool {
        let is_ready = self
            .present()
            .as_ref()
            .is_some_and(|present| *present.ready.borrow());
        is_ready && self.is_running() && !self.is_paused.load(Ordering::SeqCst)
    }

    /// Asks it to end, and kills it if it does not. What did not go as it should.
    pub(crate) async fn stop(&self, patience: Duration) -> Option<String> {
        let present = self.present().take()?;
        let ended = present.child.terminate(patience).await;
        present.child.destroy();
        ended
            .err()
            .map(|error| format!("{} had to be killed: {error}", self.name))
    }

    /// Kills and reaps it, without the runtime.
    pub(crate) fn destroy(&self) {
        if let Some(present) = self.present().take() {
            present.child.destroy();
        }
    }

    fn init(&self) -> MaelstromMessage {
        let (name, names) = (self.name.as_str(), self.network.everyone());
        MaelstromMessage {
            src: DIRECTOR.to_owned(),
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
        let present = self.present();
        let child = present.as_ref().map(|present| Arc::clone(&present.child));
        let living = child.filter(|child| !child.has_ended());
        living.ok_or_else(|| io::Error::other("the node is not running"))
    }

    fn present(&self) -> MutexGuard<'_, Option<Present>> {
        self.present.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn absolute(path: &Path) -> io::Result<PathBuf> {
    std::path::absolute(path)
}

fn sender(stdin: OwnedFd) -> io::Result<pipe::Sender> {
    pipe::Sender::from_owned_fd(stdin)
}

fn receiver(stdout: OwnedFd) -> io::Result<pipe::Receiver> {
    pipe::Receiver::from_owned_fd(stdout)
}

/// The messages to deliver to a node.
struct Mail {
    init: String,
    /// Told when the node has said something.
    first_words: Arc<Notify>,
    inbox: mpsc::UnboundedReceiver<String>,
}

impl Mail {
    /// Hands a node its lines. One that stands still takes none for a while; one that is gone, no
    /// more.
    ///
    /// The others do not wait for the last one to start. If their messages came right behind
    /// `init`, a node that handles each in a thread, as Maelstrom's own in Ruby do, would answer
    /// some before it knew its name. Maelstrom keeps them back as well when it starts a node again
    /// (`requeue!` in `src/maelstrom/net.clj`).
    async fn write(mut self, mut stdin: pipe::Sender) {
        if say(&mut stdin, self.init).await.is_err() {
            return;
        }
        // Whether it has spoken or not, it hears the others now.
        let _ = timeout(PATIENCE, self.first_words.notified()).await;
        while let Some(line) = self.inbox.recv().await {
            if say(&mut stdin, line).await.is_err() {
                return;
            }
        }
    }
}

async fn say(stdin: &mut pipe::Sender, mut line: String) -> io::Result<()> {
    line.push('\n');
    stdin.write_all(line.as_bytes()).await
}

/// Listens to a node.
struct Reader {
    name: NodeName,
    place: usize,
    network: Arc<MessageRouter>,
    breaks: mpsc::UnboundedSender<LabError>,
    ready: watch::Sender<bool>,
    first_words: Arc<Notify>,
}

impl Reader {
    async fn read(self, stdout: pipe::Receiver) {
        let mut stdout = BufReader::new(stdout);
        for number in 1_u64.. {
            let (mut line, mut limited) = (Vec::new(), (&mut stdout).take(LINE_MAX));
            let Ok(1..) = limited.read_until(b'\n', &mut line).await else {
                return;
            };
            let is_endless = limited.limit() == 0 && !line.ends_with(b"\n");
            let line = String::from_utf8_lossy(line.strip_suffix(b"\n").unwrap_or(&line));
            let heard = match line.trim() {
                _ if is_endless => Err(format!("a line has at most {} MiB", LINE_MAX >> 20)),
                "" => Ok(()),
                line if is_banner(line) => Ok(()),
                _ => self.hear(&line),
            };
            if let Err(problem) = heard {
                let error = LabError::Protocol {
                    node: self.name.clone(),
                    place: format!(" (line {number} of its standard output)"),
                    problem,
                    text: line.chars().take(TOLD_MAX).collect(),
                };
                // The run is over then, and the receiver is gone after its end.
                let _ = self.breaks.send(error);
                return;
            }
        }
    }

    fn hear(&self, line: &str) -> Result<(), String> {
        let message = MaelstromMessage::parse(line)?;
        self.first_words.notify_one();
        if message.dest == DIRECTOR {
            return self.hear_of_init(&message);
        }
        let sent = self.network.send(self.place, message);
        sent.map_err(|nobody| nobody.to_string())
    }

    /// The sender of `init` waits for its reply and ignores everything else, as every client of
    /// Maelstrom does (`recv!` in `src/maelstrom/client.clj`): a node may greet all that it hears
    /// of.
    fn hear_of_init(&self, message: &MaelstromMessage) -> Result<(), String> {
        match message.kind() {
            "init_ok" if let Some(topology) = self.network.topology() => {
                self.network.call(&MaelstromMessage {
                    src: DIRECTOR.to_owned(),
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
    async fn a_node_hears_nobody_until_it_has_said_a_word() {
        let (stdin, stdout) = pipe::pipe().unwrap();
        let (lines, inbox) = mpsc::unbounded_channel();
        let first_words = Arc::new(Notify::new());
        let mail = Mail {
            init: "init".to_owned(),
            first_words: Arc::clone(&first_words),
            inbox,
        };
        tokio::spawn(mail.write(stdin));
        lines.send("early".to_owned()).unwrap();
        let mut hears = BufReader::new(stdout).lines();
        assert_eq!(hears.next_line().await.unwrap().unwrap(), "init");
        let early = timeout(PATIENCE / 100, hears.next_line()).await;
        assert!(early.is_err(), "{early:?}");
        first_words.notify_one();
        assert_eq!(hears.next_line().await.unwrap().unwrap(), "early");
    }
}
