//! A pseudo-terminal for a child's standard output. Python, C, Perl and Ruby write each line to a
//! terminal at once, but keep the lines for a file or a pipe in a buffer, which a kill discards.

use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::OpenOptionsExt;

use rustix::pty::{grantpt, ptsname, unlockpt};
use rustix::termios::{OptionalActions, tcgetattr, tcsetattr};
use testimony_box::inside;

/// Environment variables that turn off colours and pagers. A pager would wait for a key.
pub(in crate::os::process) const VARIABLES: [(&str, &str); 3] =
    [("TERM", "dumb"), ("NO_COLOR", "1"), ("PAGER", "cat")];

const ESCAPE: u8 = 0x1b;

/// Both ends of a terminal that passes bytes unchanged, and controls no process.
pub(in crate::os::process) struct Terminal {
    pub(super) reader: OwnedFd,
    pub(super) writer: OwnedFd,
}

impl Terminal {
    pub(in crate::os::process) fn open() -> io::Result<Self> {
        if inside::is_inside() {
            let (reader, writer) = io::pipe()?;
            inside::present_as_terminal(reader.as_fd())?;
            return Ok(Terminal {
                reader: reader.into(),
                writer: writer.into(),
            });
        }
        Terminal::open_pseudo_terminal().map_err(|error| {
            io::Error::other(format!(
                "the run searches this program's output, and would miss the lines in its buffer, \
                 because no pseudo-terminal can be opened ({error}): mount /dev/pts"
            ))
        })
    }

    fn open_pseudo_terminal() -> io::Result<Self> {
        let reader = open_device("/dev/ptmx".as_ref())?;
        grantpt(&reader)?;
        unlockpt(&reader)?;
        let name = ptsname(&reader, Vec::new())?;
        let writer = open_device(OsStr::from_bytes(name.as_bytes()))?;
        let mut settings = tcgetattr(&writer)?;
        settings.make_raw();
        tcsetattr(&writer, OptionalActions::Now, &settings)?;
        Ok(Terminal { reader, writer })
    }
}

fn open_device(path: &OsStr) -> io::Result<OwnedFd> {
    let mut options = File::options();
    options.read(true).write(true).custom_flags(libc::O_NOCTTY);
    Ok(options.open(path)?.into())
}

/// Removes the sequences `ESC [ ... LETTER` from a stream. They set colours and move the cursor,
/// and would keep a pattern from matching the line of a program that ignores [`VARIABLES`].
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum ColourFilter {
    #[default]
    InText,
    AfterEscape,
    InSequence,
}

impl ColourFilter {
    /// Appends the text in the next piece of the stream to `text`.
    pub(super) fn pass(&mut self, piece: &[u8], text: &mut Vec<u8>) {
        // Most pieces have no sequence, and a program waits for its terminal to be read.
        if matches!(self, ColourFilter::InText) && !piece.contains(&ESCAPE) {
            return text.extend_from_slice(piece);
        }
        for &byte in piece {
            *self = match (*self, byte) {
                (_, ESCAPE) => ColourFilter::AfterEscape,
                (ColourFilter::AfterEscape, b'[') => ColourFilter::InSequence,
                (ColourFilter::InSequence, b' '..=b'?') => ColourFilter::InSequence,
                (ColourFilter::InSequence, b'@'..=b'~') => ColourFilter::InText,
                // Any other byte is text, so an incomplete escape sequence does not swallow a
                // newline.
                _ => {
                    text.push(byte);
                    ColourFilter::InText
                }
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colours_go_and_text_stays_wherever_the_stream_is_cut() {
        let stream = "\x1b[1;31mbad\x1b[0m sum [0m\x1b[K\n\x1b[3\né\n".as_bytes();
        for size in 1..stream.len() {
            let mut filter = ColourFilter::default();
            let mut text = Vec::new();
            for piece in stream.chunks(size) {
                filter.pass(piece, &mut text);
            }
            assert_eq!(text, "bad sum [0m\n\né\n".as_bytes(), "{size}");
        }
    }
}
