//! The part of a text that a reader has in memory, so that a long file is never held whole.

use std::borrow::Cow;
use std::io::Read;

use crate::events::place::{Place, ordinal};
use crate::reading::encoding::BYTE_ORDER_MARK;
use crate::reading::errors::{ReadError, ReadProblem};

/// How many bytes at least lie ahead when a record begins.
pub(crate) const AHEAD: usize = 1 << 20;

/// A text from some byte on.
///
/// A window over a source gives up with an error on whatever is unusual: a record longer than
/// [`AHEAD`], bytes that are no UTF-8, a source that fails. The caller then reads the file whole,
/// which also finds the right words for an error.
pub(crate) struct Window<'a> {
    text: Cow<'a, str>,
    /// The rest of the text, unless it has ended.
    source: Option<&'a mut dyn Read>,
    /// Bytes that were read, and are the beginning of a character.
    begun: Vec<u8>,
    /// How many bytes lie before the window.
    dropped: usize,
    /// Up to which byte of the window lines are counted, and how many have ended there.
    counted: usize,
    lines: usize,
    /// Where the latest line starts, from the beginning of the whole text.
    line_start: usize,
}

impl<'a> Window<'a> {
    /// A window that shows a whole text.
    pub(crate) fn whole(text: &'a str) -> Self {
        Window {
            text: Cow::Borrowed(text),
            source: None,
            begun: Vec::new(),
            dropped: 0,
            counted: 0,
            lines: 0,
            line_start: 0,
        }
    }

    /// A window over a text that begins with `start` and goes on in `source`.
    pub(crate) fn over(start: &[u8], source: &'a mut dyn Read) -> Result<Self, ReadError> {
        let start = start.strip_prefix(BYTE_ORDER_MARK).unwrap_or(start);
        let mut window = Window {
            source: Some(source),
            begun: start.to_vec(),
            ..Window::whole("")
        };
        window.advance(0)?;
        Ok(window)
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    /// Lets go of what lies before `at` if little lies behind it, and returns where that byte
    /// stands then.
    pub(crate) fn advance(&mut self, at: usize) -> Result<usize, ReadError> {
        if self.source.is_none() || self.text.len() - at >= AHEAD {
            return Ok(at);
        }
        if at > 0 {
            self.confirm(at)?;
        }
        self.place(at);
        self.text.to_mut().drain(..at);
        (self.dropped, self.counted) = (self.dropped + at, 0);
        let wanted = 2 * AHEAD;
        if let Some(source) = &mut self.source {
            let read = source.take(wanted as u64).read_to_end(&mut self.begun);
            if read.map_err(|_| gives_up())? < wanted {
                self.source = None;
            }
        }
        let valid = match str::from_utf8(&self.begun) {
            Ok(text) => text,
            Err(error) if error.error_len().is_none() && self.source.is_some() => {
                str::from_utf8(&self.begun[..error.valid_up_to()]).map_err(|_| gives_up())?
            }
            Err(_) => return Err(gives_up()),
        };
        self.text.to_mut().push_str(valid);
        self.begun.drain(..valid.len());
        // Zeros at the end are what a loss of power leaves.
        match self.source.is_none() && self.text.ends_with('\0') {
            true => Err(gives_up()),
            false => Ok(0),
        }
    }

    /// Gives up if a reader that has come to `at` took the end of the window for that of the text.
    pub(crate) fn confirm(&self, at: usize) -> Result<(), ReadError> {
        match self.source.is_some() && at >= self.text.len() {
            true => Err(gives_up()),
            false => Ok(()),
        }
    }

    /// The place of a byte. O(1), amortised, if the bytes asked for rise.
    pub(crate) fn place(&mut self, at: usize) -> Place {
        let text = self.text.as_bytes();
        let at = at.min(text.len());
        if at < self.counted {
            (self.counted, self.lines, self.line_start) = (0, 0, self.dropped);
        }
        for end in memchr::memchr_iter(b'\n', &text[self.counted..at]) {
            self.lines += 1;
            self.line_start = self.dropped + self.counted + end + 1;
        }
        self.counted = at;
        Place {
            line: ordinal(self.lines),
            column: ordinal(self.dropped + at - self.line_start),
        }
    }

    /// Gives the column of each byte of a record that stands at `start..end` and at `place`. A byte
    /// on a later line has the column 0.
    pub(crate) fn columns(
        &self,
        place: Place,
        start: usize,
        end: usize,
    ) -> impl Fn(usize) -> u32 + use<> {
        let newline = memchr::memchr(b'\n', &self.text.as_bytes()[start..end]);
        let line = start..newline.map_or(end, |newline| start + newline);
        move |at| match line.contains(&at) {
            true => (place.column - 1).saturating_add(ordinal(at - start)),
            false => 0,
        }
    }
}

fn gives_up() -> ReadError {
    ReadError::of_file(ReadProblem::Unfinished(
        "the part of the file that was read",
    ))
}
