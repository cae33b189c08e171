//! A client program's pipes, with a copy of every line in the run's folder.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use testimony_engine::BoxFuture;
use testimony_engine::scenario::secrets::Secrets;
use testimony_engine::target::host::Conversation;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::unix::pipe;
use tokio::sync::{Mutex, mpsc};
use tokio::time::timeout;

use crate::lab::death::{quote_stderr, tail};
use crate::os::process::{Child, Spawner, Start};

/// The longest line that a client program or a Maelstrom node may write.
pub(crate) const LINE_MAX: u64 = 16 << 20;
/// How long a program may take to exit after it has closed its output.
const EXIT_PATIENCE: Duration = Duration::from_secs(2);

pub(super) struct ClientProcess {
    child: Arc<Child>,
    folder: PathBuf,
    secrets: Arc<Secrets>,
    input: mpsc::UnboundedSender<String>,
    output: Mutex<ClientOutput>,
}

/// A client program's standard output, and the file that gets a copy of it.
struct ClientOutput {
    stdout: BufReader<pipe::Receiver>,
    stdout_log: File,
}

impl ClientProcess {
    /// Starts a client program as a child process, with pipes for exchanging lines with it. Its
    /// stdin, stdout and stderr are each logged to a file in `log_folder`.
    pub(super) async fn start(
        spawner: &Spawner,
        command: &[String],
        network_namespace: Option<PathBuf>,
        log_folder: PathBuf,
    ) -> io::Result<Self> {
        let (program, args) = command.split_first().ok_or(io::ErrorKind::InvalidInput)?;

        fs::create_dir_all(&log_folder)?;
        let stdin_log = File::create(log_folder.join("stdin"))?;
        let stdout_log = File::create(log_folder.join("stdout"))?;

        // Spawn the program, inside the network namespace if one is given.
        let mut spawn_options = Start::with_log_file(program, args, log_folder.join("stderr"));
        spawn_options.net = network_namespace;
        let process = spawn_with_pipes(spawner, spawn_options).await?;

        let stdout = BufReader::new(pipe::Receiver::from_owned_fd(process.stdout)?);
        let input = spawn_line_writer(process.stdin, stdin_log)?;
        reap_in_background(Arc::clone(&process.child));

        Ok(ClientProcess {
            child: process.child,
            folder: log_folder,
            secrets: Arc::clone(spawner.secrets()),
            input,
            output: Mutex::new(ClientOutput { stdout, stdout_log }),
        })
    }

    pub(super) fn destroy(&self) {
        self.child.destroy();
    }

    async fn end(&self) -> String {
        let how = match timeout(EXIT_PATIENCE, self.child.ended()).await {
            Ok(Ok(exit)) => format!("ended with {exit}"),
            _ => "closed its standard output".to_owned(),
        };
        let stderr = tail(&self.folder.join("stderr")).unwrap_or_default();
        format!("{how}; {}", quote_stderr(&stderr))
    }
}

/// A child process, with the lab's ends of its pipes.
struct PipedChild {
    stdin: OwnedFd,
    stdout: OwnedFd,
    child: Arc<Child>,
}

/// Starts a program with pipes as its standard input and output.
async fn spawn_with_pipes(spawner: &Spawner, mut request: Start) -> io::Result<PipedChild> {
    request.talks = true;
    let mut started = spawner.start_asserting(request).await?;
    let pipes = started.pipes.take();
    let child = Arc::new(Child::new(started)?);
    let pipes = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
    Ok(PipedChild {
        stdin: pipes.stdin,
        stdout: pipes.stdout,
        child,
    })
}

/// Starts a task that writes each line from the returned channel to `stdin` and to `log`.
fn spawn_line_writer(stdin: OwnedFd, log: File) -> io::Result<mpsc::UnboundedSender<String>> {
    let (sender, lines) = mpsc::unbounded_channel();
    tokio::spawn(feed(lines, pipe::Sender::from_owned_fd(stdin)?, log));
    Ok(sender)
}

/// Reaps a program as soon as it exits. That kills its children, which would hold its pipes open
/// and hide its death.
fn reap_in_background(child: Arc<Child>) {
    tokio::spawn(async move { child.ended().await });
}

impl Conversation for ClientProcess {
    fn send(&self, line: String) {
        // Ignore a failed send: if the program has stopped reading, the reader of its output
        // notices its exit or silence.
        let _ = self.input.send(line + "\n");
    }

    fn receive(&self) -> BoxFuture<'_, Result<String, String>> {
        Box::pin(async {
            let ClientOutput { stdout, stdout_log } = &mut *self.output.lock().await;
            let mut line = Vec::new();
            let read = stdout.take(LINE_MAX).read_until(b'\n', &mut line).await;
            // The copy of the output only helps with debugging, so a failure to write it does not
            // end the run.
            let mut redacted = Vec::new();
            self.secrets.redact_stream(&line, true, &mut redacted);
            let _ = stdout_log.write_all(&redacted);
            match read {
                Ok(_) if line.ends_with(b"\n") => Ok(String::from_utf8_lossy(&line).into_owned()),
                Ok(length) if length as u64 == LINE_MAX => {
                    Err(format!("wrote {} MiB without a newline", LINE_MAX >> 20))
                }
                _ => Err(self.end().await),
            }
        })
    }

    fn transcript(&self) -> String {
        self.folder.join("stdout").display().to_string()
    }
}

async fn feed(mut lines: mpsc::UnboundedReceiver<String>, mut input: pipe::Sender, mut copy: File) {
    while let Some(line) = lines.recv().await {
        let _ = copy.write_all(line.as_bytes());
        if input.write_all(line.as_bytes()).await.is_err() {
            return;
        }
    }
}
