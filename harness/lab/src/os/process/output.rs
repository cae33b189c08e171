//! Copies a child's output to a file, in a run that has secrets. They are removed before the bytes
//! are written, so that even `kill -9` of the harness leaves none in a log.

use std::fs::File;
use std::io::{self, PipeReader, PipeWriter, Read, Write};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

use rustix::event::{PollFd, PollFlags, poll};
use testimony_engine::scenario::secrets::Secrets;

const PIECE: usize = 1 << 16;
/// A program may grow its pipe to 1 MiB (`pipe-max-size` in pipe(7)).
const PIECES_IN_A_PIPE: usize = 16;

/// A pipe, and the thread that copies it to a file until its last writer closes it.
#[derive(Debug)]
pub(super) struct RedactedOutput {
    pipe: PipeReader,
    secrets: Arc<Secrets>,
    /// The file, and the bytes that wait because they may begin a secret.
    out: Mutex<(File, Vec<u8>)>,
}

impl RedactedOutput {
    /// Also returns the end that the child writes to.
    pub(super) fn start(file: File, secrets: Arc<Secrets>) -> io::Result<(Arc<Self>, PipeWriter)> {
        let (pipe, writer) = io::pipe()?;
        rustix::fs::fcntl_setfl(&pipe, rustix::fs::OFlags::NONBLOCK)?;
        let out = Mutex::new((file, Vec::new()));
        let output = Arc::new(RedactedOutput { pipe, secrets, out });
        let copied = Arc::clone(&output);
        let copy = move || {
            while copied.drain() {
                // An interrupted wait only costs one more read.
                let _ = poll(&mut [PollFd::new(&copied.pipe, PollFlags::IN)], None);
            }
        };
        thread::Builder::new()
            .name("output".to_owned())
            .spawn(copy)?;
        Ok((output, writer))
    }

    /// Copies what the pipe holds now, and returns whether more may come.
    pub(super) fn drain(&self) -> bool {
        let (file, waiting) = &mut *self.out.lock().unwrap_or_else(PoisonError::into_inner);
        let (mut piece, mut redacted) = (vec![0; PIECE], Vec::new());
        for _ in 0..PIECES_IN_A_PIPE {
            let length = match (&self.pipe).read(&mut piece) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                read => read.unwrap_or(0),
            };
            waiting.extend(&piece[..length]);
            let taken = self
                .secrets
                .redact_stream(waiting, length == 0, &mut redacted);
            waiting.drain(..taken);
            // On a full disk the program must not wait for its log; the history meets the error.
            let _ = file.write_all(&redacted);
            redacted.clear();
            if length == 0 {
                return false;
            }
        }
        true
    }
}
