//! A client program's pipes, with a copy of every line in the run's folder.

use std::fs::{self, File};
use std::io::{self, Write};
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
    output: BufReader<pipe::Receiver>,
    copy: File,
}

impl ClientProcess {
    /// Starts a client program, in the network namespace `net` if there is one. `folder` gets a
    /// copy of each of its three streams.
    pub(super) async fn start(
        spawner: &Spawner,
        command: &[String],
        net: Option<PathBuf>,
        folder: PathBuf,
    ) -> io::Result<Self> {
        let (program, args) = command.split_first().ok_or(io::ErrorKind::InvalidInput)?;
        fs::create_dir_all(&folder)?;
        let sent = File::create(folder.join("stdin"))?;
        let received = File::create(folder.join("stdout"))?;

        let start = Start {
            net,
            talks: true,
            ..Start::plain(program, args, folder.join("stderr"))
        };
        let mut started = spawner.start_asserting(start).await?;
        let pipes = started.pipes.take();
        let child = Arc::new(Child::new(started)?);

        let pipes = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
        let output = BufReader::new(pipe::Receiver::from_owned_fd(pipes.stdout)?);
        let (input, lines) = mpsc::unbounded_channel();
        tokio::spawn(feed(lines, pipe::Sender::from_owned_fd(pipes.stdin)?, sent));

        // Reaping a program kills its children, which would hold the pipe open and hide its death.
        let reaped = Arc::clone(&child);
        tokio::spawn(async move { reaped.ended().await });

        Ok(ClientProcess {
            child,
            folder,
            secrets: Arc::clone(spawner.secrets()),
            input,
            output: Mutex::new(ClientOutput {
                output,
                copy: received,
            }),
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

impl Conversation for ClientProcess {
    fn send(&self, line: String) {
        // Ignore a failed send: if the program has stopped reading, the reader of its output
        // notices its exit or silence.
        let _ = self.input.send(line + "\n");
    }

    fn receive(&self) -> BoxFuture<'_, Result<String, String>> {
        Box::pin(async {
            let ClientOutput { output, copy } = &mut *self.output.lock().await;
            let mut line = Vec::new();
            let read = output.take(LINE_MAX).read_until(b'\n', &mut line).await;
            // The copy of the output only helps with debugging, so a failure to write it does not
            // end the run.
            let mut redacted = Vec::new();
            self.secrets.redact_stream(&line, true, &mut redacted);
            let _ = copy.write_all(&redacted);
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
