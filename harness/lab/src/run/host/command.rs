//! Runs the user's shell commands, and keeps their output in the run's folder.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use testimony_engine::finding::Exit;

use crate::lab::death::tail_within;
use crate::lab::verification::Seen;
use crate::os::process::{Child, Spawner, Start};
use crate::recording::folder::Folder;

/// How many characters of a command's output are quoted.
const QUOTED_CHARS_MAX: usize = 300;
/// How often the size of a command's output is compared with its limit.
const SIZE_INTERVAL: Duration = Duration::from_millis(50);

/// Runs commands with `sh -c`.
pub(crate) struct Shell {
    pub(crate) spawner: Spawner,
    folder: PathBuf,
    commands: AtomicU64,
    /// The error of the first command whose program the shell could not start.
    unstarted: Mutex<Option<String>>,
}

/// A command that runs. When it is dropped, whatever it started is killed.
pub(crate) struct Running(pub(crate) Child);

impl Shell {
    /// The output of commands is kept in the run's folder.
    pub(crate) fn new(spawner: Spawner, folder: &Folder) -> Arc<Self> {
        Arc::new(Shell {
            spawner,
            folder: folder.file("commands"),
            commands: AtomicU64::new(1),
            unstarted: Mutex::default(),
        })
    }

    /// Runs a command, and returns the end of its output, or why it failed. The command is killed
    /// when the future is dropped, or when it has written more than `mebibytes`.
    pub(crate) async fn run(&self, text: &str, mebibytes: Option<u64>) -> Seen {
        let args = ["-c".into(), text.into()];
        let text = self.spawner.secrets().redact(text);
        let broken = |error: io::Error| format!("`{text}` could not be run: {error}");
        fs::create_dir_all(&self.folder).map_err(broken)?;
        let number = self.commands.fetch_add(1, Ordering::Relaxed);
        let path = self.folder.join(format!("{number}.txt"));
        let heading = format!("$ {text}\n");
        fs::write(&path, &heading).map_err(broken)?;
        let start = Start::with_log_file("/bin/sh", &args, path.clone());
        let started = self.spawner.start(start).await.map_err(broken)?;
        let running = Running(Child::new(started).map_err(broken)?);
        let exit = match mebibytes {
            Some(limit) => running
                .ended_within(&path, limit)
                .await
                .map_err(|why| format!("`{text}` {why}"))?,
            None => running.0.ended().await.map_err(broken)?,
        };
        let output_tail = output_tail(&path, heading.len() as u64);
        if exit.code == Some(0) {
            return Ok((!output_tail.is_empty()).then_some(output_tail));
        }
        let failure = format!("`{text}` ended with {exit}: {output_tail}");
        if exit.is_of_unstarted_program() {
            self.unstarted().get_or_insert_with(|| failure.clone());
        }
        Err(failure)
    }

    /// Takes the error of the first command since the last call whose program could not start.
    pub(crate) fn take_unstarted(&self) -> Option<String> {
        self.unstarted().take()
    }

    fn unstarted(&self) -> MutexGuard<'_, Option<String>> {
        self.unstarted
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

impl Running {
    /// Waits for the command to end. Kills it if its `output` file grows beyond `mebibytes`.
    pub(crate) async fn ended_within(self, output: &Path, mebibytes: u64) -> Result<Exit, String> {
        loop {
            let ended = tokio::time::timeout(SIZE_INTERVAL, self.0.ended()).await;
            if fs::metadata(output).is_ok_and(|metadata| metadata.len() > mebibytes << 20) {
                drop(self);
                // Truncate the output to 1 MiB, so that a command that floods at each injection
                // does not fill the disk.
                let _ = fs::File::options()
                    .write(true)
                    .open(output)
                    .and_then(|file| file.set_len(1 << 20));
                return Err(format!(
                    "wrote more than {mebibytes} MiB of output, and was killed"
                ));
            }
            if let Ok(ended) = ended {
                return ended.map_err(|error| format!("could not be awaited: {error}"));
            }
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if self.0.has_ended() {
            return;
        }
        // Each command leads its own process group, so killing the group also kills the command's
        // children.
        let group = i32::try_from(self.0.pid()).ok().and_then(Pid::from_raw);
        if let Some(group) = group {
            let _ = kill_process_group(group, Signal::KILL);
        }
    }
}

/// The end of a command's output, which begins at the offset `from` of the file.
fn output_tail(path: &Path, from: u64) -> String {
    let output_tail = tail_within(path, from, 8 * QUOTED_CHARS_MAX as u64).unwrap_or_default();
    let too_many = output_tail.chars().count().saturating_sub(QUOTED_CHARS_MAX);
    output_tail.chars().skip(too_many).collect()
}
