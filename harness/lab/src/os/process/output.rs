//! Copies a child's output to a file, where the child cannot write to the file itself.
//!
//! Secrets are removed before the bytes are written, so that even `kill -9` of the harness leaves
//! none in a log. Output that the run searches goes through a terminal.

pub(super) mod terminal;

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread;

use rustix::event::{PollFd, PollFlags, poll};
use testimony_engine::scenario::secrets::{Redaction, Secrets};

use terminal::{ColourFilter, Terminal};

const PIECE: usize = 1 << 16;
/// How many reads empty a full pipe. A program may grow its pipe to 1 MiB (`pipe-max-size` in
/// pipe(7)).
const PIPE_READS_MAX: usize = 16;
/// How many reads surely empty a terminal. It holds some 70 kB on Linux, and hands over at most 4
/// kB at a time.
const TERMINAL_READS_MAX: usize = 256;

/// All output streams that are being copied to files. The list is global, because a log's reader
/// knows only the file's path.
static COPIES: Mutex<Vec<Weak<OutputCopy>>> = Mutex::new(Vec::new());

/// A pipe or a terminal, and the thread that copies it to a file until its last writer closes it.
#[derive(Debug)]
pub(super) struct OutputCopy {
    source: File,
    max_reads_per_drain: usize,
    path: PathBuf,
    secrets: Arc<Secrets>,
    out: Mutex<Destination>,
}

#[derive(Debug)]
struct Destination {
    file: File,
    /// Strips colour codes. It is set only for a terminal, where programs add them.
    colours: Option<ColourFilter>,
    redaction: Redaction,
}

/// Brings the file at `path` up to date with all that a child has written so far. On a busy machine
/// the copying thread may be late, and the last search of a run would miss a line.
pub(crate) fn catch_up(path: &Path) {
    let running: Vec<_> = copies().iter().filter_map(Weak::upgrade).collect();
    for copy in running.iter().filter(|copy| copy.path == path) {
        copy.drain();
    }
}

fn copies() -> MutexGuard<'static, Vec<Weak<OutputCopy>>> {
    COPIES.lock().unwrap_or_else(PoisonError::into_inner)
}

impl OutputCopy {
    /// Starts a thread that copies a child process's output to a log file, with `secrets` redacted.
    /// Returns a handle to the copier, and the descriptor that the child is to write to.
    pub(super) fn start(
        terminal: Option<Terminal>,
        file: File,
        path: &Path,
        secrets: &Arc<Secrets>,
    ) -> io::Result<(Arc<Self>, OwnedFd)> {
        // Programs add colour codes only at a terminal, so only then do they need stripping.
        let colour_filter = terminal.as_ref().map(|_| ColourFilter::default());
        // A terminal returns fewer bytes per read than a pipe, so draining it takes more reads.
        let max_reads_per_drain = match terminal {
            Some(_) => TERMINAL_READS_MAX,
            None => PIPE_READS_MAX,
        };

        let (reader, writer) = terminal_or_new_pipe(terminal)?;
        rustix::fs::fcntl_setfl(&reader, rustix::fs::OFlags::NONBLOCK)?;

        let copier = Arc::new(OutputCopy {
            source: reader.into(),
            max_reads_per_drain,
            path: path.to_owned(),
            secrets: Arc::clone(secrets),
            out: Mutex::new(Destination {
                file,
                colours: colour_filter,
                redaction: Redaction::default(),
            }),
        });
        copier.spawn_thread()?;

        // The thread may lag, so let readers of the log bring it up to date themselves.
        copier.register_for_catch_up();
        Ok((copier, writer))
    }

    /// Starts the thread that copies the output until its last writer closes it.
    fn spawn_thread(self: &Arc<Self>) -> io::Result<()> {
        let copier = Arc::clone(self);
        let builder = thread::Builder::new().name("output".to_owned());
        builder.spawn(move || {
            while copier.drain() {
                // An interrupted wait only costs one more read.
                let _ = poll(&mut [PollFd::new(&copier.source, PollFlags::IN)], None);
            }
        })?;
        Ok(())
    }

    /// Lets [`catch_up`] find this copy.
    fn register_for_catch_up(self: &Arc<Self>) {
        let mut copies = copies();
        copies.retain(|copy| copy.strong_count() > 0);
        copies.push(Arc::downgrade(self));
    }

    /// Copies what the source holds now, and returns whether more may come.
    pub(super) fn drain(&self) -> bool {
        let mut out = self.out.lock().unwrap_or_else(PoisonError::into_inner);
        let mut piece = vec![0; PIECE];
        for _ in 0..self.max_reads_per_drain {
            let length = match (&self.source).read(&mut piece) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                // A terminal without writers ends with an error, after its last bytes.
                read => read.unwrap_or(0),
            };
            out.write(&piece[..length], &self.secrets);
            if length == 0 {
                return false;
            }
        }
        true
    }
}

/// The reading and the writing end of the terminal, or of a new pipe if there is none.
fn terminal_or_new_pipe(terminal: Option<Terminal>) -> io::Result<(OwnedFd, OwnedFd)> {
    if let Some(Terminal { reader, writer }) = terminal {
        return Ok((reader, writer));
    }
    let (reader, writer) = io::pipe()?;
    Ok((reader.into(), writer.into()))
}

impl Destination {
    /// Takes the next bytes of the output. An empty piece is its end.
    fn write(&mut self, piece: &[u8], secrets: &Secrets) {
        // Strip colour codes before redacting, because a code inside a secret would keep it from
        // matching.
        let mut plain = Vec::new();
        match &mut self.colours {
            Some(filter) => filter.pass(piece, &mut plain),
            None => plain.extend(piece),
        }
        let mut redacted = Vec::new();
        if secrets.is_empty() {
            redacted = plain;
        } else {
            self.redaction
                .feed(secrets, &plain, piece.is_empty(), &mut redacted);
        }
        // Ignore a failed write, so that a full disk does not block the program. Writing the
        // history will report the error.
        let _ = self.file.write_all(&redacted);
    }
}
