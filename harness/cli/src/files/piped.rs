//! Reads standard input while it is judged, and keeps a copy that can be read again.
//!
//! Explaining a violation needs the whole history, and so does checking one that is too hard to
//! follow. A pipe can be read only once, so a compressed copy, a tenth of the size or less, goes to
//! `TMPDIR`. That file has no name, and disappears when this process ends.

use std::fs::File;
use std::io::{self, Read, Write};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread;
use std::time::Duration;

use anyhow::Context;

use crate::files::source::{CHUNK, DiskCopy};
use crate::shell::console;
use crate::shell::failure::Failure;

/// How many chunks of standard input are buffered ahead of the checker.
const AHEAD: usize = 16;

/// The level of zstd. It is low, to keep up with the program that writes the history.
const LEVEL: i32 = 1;

/// Standard input, read by a thread of its own, so that the check never waits for more of it.
pub(crate) struct Piped {
    chunks: Receiver<io::Result<Vec<u8>>>,
    copy: Option<zstd::Encoder<'static, File>>,
    is_over: bool,
}

impl Piped {
    pub(crate) fn open() -> Self {
        let (sender, chunks) = sync_channel(AHEAD);
        thread::spawn(move || send_chunks(io::stdin().lock(), &sender));
        let copy = tempfile::tempfile().and_then(|file| zstd::Encoder::new(file, LEVEL));
        Piped {
            chunks,
            copy: copy.map_err(|error| warn_of_no_copy(&error)).ok(),
            is_over: false,
        }
    }

    /// Passes available chunks to `take` until it returns true, waiting up to `timeout` for the
    /// first. Returns whether there was any.
    pub(crate) fn read(
        &mut self,
        mut timeout: Duration,
        mut take: impl FnMut(&[u8]) -> Result<bool, Failure>,
    ) -> Result<bool, Failure> {
        // Limit the chunks per call, or a writer that never pauses would keep the caller from
        // seeing Ctrl-C.
        for number in 0..AHEAD {
            let chunk = match self.chunks.recv_timeout(timeout) {
                Ok(chunk) => chunk.context("standard input cannot be read"),
                Err(error) => {
                    self.is_over = error == RecvTimeoutError::Disconnected;
                    return Ok(number > 0);
                }
            };
            let chunk = chunk.map_err(Failure::usage)?;
            self.keep(&chunk);
            if take(&chunk)? {
                break;
            }
            timeout = Duration::ZERO;
        }
        Ok(true)
    }

    /// Whether standard input has ended.
    pub(crate) fn is_over(&self) -> bool {
        self.is_over
    }

    fn keep(&mut self, chunk: &[u8]) {
        if let Some(copy) = &mut self.copy
            && let Err(error) = copy.write_all(chunk)
        {
            self.copy = None;
            warn_of_no_copy(&error);
        }
    }

    /// The copy of all input so far, unless it could not be written.
    pub(crate) fn into_copy(self) -> Option<DiskCopy> {
        let file = self.copy?.finish();
        let file = file.map_err(|error| warn_of_no_copy(&error)).ok()?;
        Some(DiskCopy::of(file))
    }
}

/// Reads until the end, or until the receiver is dropped.
fn send_chunks(mut input: impl Read, chunks: &SyncSender<io::Result<Vec<u8>>>) {
    loop {
        let mut chunk = vec![0; CHUNK];
        let read = match input.read(&mut chunk) {
            Ok(0) => return,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            read => read,
        };
        let is_error = read.is_err();
        let sent = chunks.send(read.map(|read| {
            chunk.truncate(read);
            chunk
        }));
        if is_error || sent.is_err() {
            return;
        }
    }
}

fn warn_of_no_copy(error: &io::Error) {
    console::warn(&format!(
        "no copy of standard input can be kept in {} ({error}); without one a violation is \
         not explained. TMPDIR names another folder",
        std::env::temp_dir().display()
    ));
}
