//! Runs the long commands of Compose and the engine as children that cannot outlive the run.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use testimony_engine::finding::Exit;
use testimony_engine::finding::printable;
use tokio::io::AsyncWriteExt;
use tokio::net::unix::pipe;

use super::cleaner::Cleaner;
use super::engine::{ComposeProgram, DOCKER};
use super::project::Project;
use crate::lab::death::last_lines;
use crate::os::process::{Child, Pipes, Spawner, Start};

/// The file in the run's folder with the output of the Compose and Docker commands.
pub(super) const LOG: &str = "compose.log";

/// Runs one run's commands of the container engine. Dropping it removes all that they created.
pub(super) struct Commands {
    pub(super) spawner: Spawner,
    compose: ComposeProgram,
    log: PathBuf,
    children: Mutex<Vec<Weak<Child>>>,
    /// How many commands are still running or were killed, so that the container engine may still
    /// create something for them.
    unfinished: AtomicUsize,
    is_shutting_down: AtomicBool,
    cleaner: Cleaner,
}

impl Commands {
    pub(super) fn new(
        spawner: Spawner,
        compose: ComposeProgram,
        project: &str,
        folder: &Path,
    ) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        Ok(Commands {
            spawner,
            compose,
            log: folder.join(LOG),
            children: Mutex::default(),
            unfinished: AtomicUsize::new(0),
            is_shutting_down: AtomicBool::new(false),
            cleaner: Cleaner::start(project)?,
        })
    }

    /// Runs a command of Compose on the project.
    pub(super) async fn compose(&self, project: &Project, words: &[&str]) -> Result<(), String> {
        let folder = project.folder.to_string_lossy();
        let mut command = Vec::from_iter(self.compose.command.iter().map(String::as_str));
        command.extend(["--ansi=never", "--project-name", &project.name]);
        command.extend(["--project-directory", &folder, "--file", "-"]);
        command.extend(words);
        let model = project.model.to_string();
        self.run(&command, model.as_bytes()).await
    }

    /// Runs a command to its end. The error is the last line of its output.
    pub(super) async fn run(&self, command: &[&str], input: &[u8]) -> Result<(), String> {
        let broken = |error: io::Error| format!("`{}` cannot be run: {error}", command[0]);
        let from = self.note(command).map_err(broken)?;
        // With `spawn_piped`, stdout is a pipe and stderr the log. Redirect stdout to the log too.
        let words = ["-c", "exec \"$@\" >&2", "sh"].iter().chain(command);
        let words = Vec::from_iter(words.map(|word| (*word).to_owned()));
        self.unfinished.fetch_add(1, Ordering::SeqCst);
        let (child, pipes) = self.spawn_piped("sh", &words).await.map_err(broken)?;
        let mut stdin = pipe::Sender::from_owned_fd(pipes.stdin).map_err(broken)?;
        // Ignore a failed write: a command that stops reading reports its own error when it exits.
        let _ = stdin.write_all(input).await;
        drop(stdin);
        let exit = child.ended().await.map_err(broken)?;
        if exit.code.is_some() {
            self.unfinished.fetch_sub(1, Ordering::SeqCst);
        }
        match (exit, last_lines(&self.log, from).last()) {
            (Exit { code: Some(0), .. }, _) => Ok(()),
            (_, Some(line)) => Err(printable(line)),
            (exit, None) => Err(format!("`{}` ended with {exit}", command[0])),
        }
    }

    /// Copies the folder `source` into a container's volume at `target`, and keeps the files'
    /// owners.
    ///
    /// This avoids `docker cp --archive`, which would look the service's `user` up on this machine
    /// (moby/moby issue 34142).
    pub(super) async fn copy_folder(
        &self,
        source: &Path,
        container: &str,
        target: &str,
    ) -> Result<(), String> {
        // Try the folder as a whole first, because only then does it keep its own owner and mode.
        if self
            .try_copy_whole_folder(source, container, Path::new(target))
            .await
        {
            return Ok(());
        }

        // A container with a read-only root refuses that, so copy only the folder's content.
        let from = format!("{}/.", source.display());
        let to = format!("{container}:{target}");
        self.run(&[DOCKER, "cp", &from, &to], &[]).await
    }

    /// Copies the folder `source` into the parent of `target` in a container, under the name of
    /// `target`. Returns whether that worked.
    async fn try_copy_whole_folder(&self, source: &Path, container: &str, target: &Path) -> bool {
        // `docker cp` keeps the folder's name, so rename it by means of a temporary symlink.
        let scratch = self.log.with_file_name(".copying");
        let link = scratch.join(target.file_name().unwrap_or_default());
        let is_linked = fs::create_dir_all(&scratch).is_ok() && symlink(source, &link).is_ok();

        let parent = target.parent().unwrap_or(Path::new("/"));
        let from = link.to_string_lossy();
        let to = format!("{container}:{}", parent.display());
        let copy_command = [DOCKER, "cp", "-L", &from, &to];
        let is_copied = is_linked && self.run(&copy_command, &[]).await.is_ok();

        // If the removal fails, the folder is hidden, so no pack will include it.
        let _ = fs::remove_dir_all(&scratch);
        is_copied
    }

    /// Starts a program whose standard input and output are pipes to the lab.
    pub(super) async fn spawn_piped(
        &self,
        program: &str,
        words: &[String],
    ) -> io::Result<(Arc<Child>, Pipes)> {
        let start = Start {
            talks: true,
            ..Start::with_log_file(program, words, self.log.clone())
        };
        let (child, pipes) = self.start(start).await?;
        Ok((child, pipes.ok_or(io::ErrorKind::BrokenPipe)?))
    }

    /// Starts a command of the engine that copies a container's output into the folder `to`.
    pub(super) async fn copy_output(&self, words: &[&str], to: &Path) -> io::Result<Arc<Child>> {
        fs::create_dir_all(to)?;
        let words = Vec::from_iter(words.iter().map(|word| (*word).to_owned()));
        let start = Start {
            stderr: to.join("stderr"),
            ..Start::with_log_file(DOCKER, &words, to.join("stdout"))
        };
        let (child, _) = self.start(start).await?;
        Ok(child)
    }

    /// Whether the clean-up has begun, after which containers are expected to exit.
    pub(super) fn is_shutting_down(&self) -> bool {
        self.is_shutting_down.load(Ordering::SeqCst)
    }

    /// Ends the commands, and removes all that the run has made. It blocks.
    pub(super) fn clean(&self) -> Result<(), String> {
        self.is_shutting_down.store(true, Ordering::SeqCst);
        let children = std::mem::take(&mut *self.children());
        let children = children.iter().filter_map(Weak::upgrade);
        children.for_each(|child| child.destroy());
        let is_idle = self.unfinished.load(Ordering::SeqCst) == 0;
        self.cleaner.clean(is_idle)
    }

    async fn start(&self, mut start: Start) -> io::Result<(Arc<Child>, Option<Pipes>)> {
        // If this variable were true, Compose would name containers as its version 1 did.
        start.env = vec![("COMPOSE_COMPATIBILITY".into(), "false".into())];
        let mut started = self.spawner.start(start).await?;
        let pipes = started.pipes.take();
        let child = Arc::new(Child::new(started)?);
        let mut children = self.children();
        if self.is_shutting_down() {
            return Err(io::Error::other("the run is over"));
        }
        children.retain(|child| child.strong_count() > 0);
        children.push(Arc::downgrade(&child));
        Ok((child, pipes))
    }

    /// Writes the command into the log, and returns where its output begins.
    fn note(&self, command: &[&str]) -> io::Result<u64> {
        let line = format!("$ {}\n", command.join(" "));
        let mut options = OpenOptions::new();
        let mut log = options.create(true).append(true).open(&self.log)?;
        log.write_all(self.spawner.secrets().redact(&line).as_bytes())?;
        Ok(log.metadata()?.len())
    }

    fn children(&self) -> MutexGuard<'_, Vec<Weak<Child>>> {
        self.children.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Commands {
    fn drop(&mut self) {
        if let Err(advice) = self.clean() {
            tracing::warn!("{advice}");
        }
    }
}
