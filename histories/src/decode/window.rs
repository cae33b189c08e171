//! The part of a text that a reader has in memory, so that a long file is never held whole.

use std::borrow::Cow;
use std::io::Read;

use testimony_core::place::ordinal;
use testimony_core::{Place, ReadError, ReadProblem};

use crate::decode::encoding::BYTE_ORDER_MARK;
use crate::decode::relay;

/// How many bytes the window holds at least beyond the start of a record, unless the text ends.
pub(crate) const AHEAD: usize = 1 << 20;

/// How many bytes a thread scans at a time. Their records still fit a processor's own cache.
pub(crate) const PART: usize = 1 << 17;

/// A sliding window over a text.
///
/// A window over a source gives up with an error on whatever is unusual: a record longer than
/// [`AHEAD`], bytes that are no UTF-8, a source that fails. The caller then reads the file whole,
/// which also finds the right words for an error.
pub(crate) struct Window<'a> {
    text: Cow<'a, str>,
    /// The rest of the text, unless it has ended.
    source: Option<&'a mut dyn Read>,
    /// The bytes of a last, possibly incomplete UTF-8 character, kept for the next refill.
    begun: Vec<u8>,
    lines: LineCounter,
    /// Up to which byte of the whole text [`Window::read_in_parts`] reads nothing.
    is_unusual_until: usize,
}

/// Counts the lines of a window.
#[derive(Clone, Copy, Default)]
struct LineCounter {
    /// How many bytes lie before the window.
    dropped: usize,
    /// Up to which byte of the window lines are counted, and how many have ended there.
    counted: usize,
    ended: usize,
    /// Where the latest line starts, from the beginning of the whole text.
    line_start: usize,
}

/// The bytes `at..end` of a part that are still to be scanned, and the lines counted so far.
struct PartRange {
    at: usize,
    end: usize,
    lines: LineCounter,
}

/// How to guess where a record starts, without reading those before it.
#[derive(Clone, Copy)]
pub(crate) enum Starts {
    /// At the start of a line.
    Line,
    /// With the bytes that the first record has up to the end of its first key.
    FirstKey,
}

/// Reads a part of a text on any thread.
pub(crate) trait PartScanner: Send {
    /// Reads the record at `at` in a text, and returns where the next starts. `None` leaves the
    /// record to the reader that knows the whole format, and must keep nothing of it.
    fn record(&mut self, text: &mut Window<'_>, at: usize) -> Option<usize>;
}

impl<'a> Window<'a> {
    /// A window that shows a whole text.
    pub(crate) fn whole(text: &'a str) -> Self {
        Window {
            text: Cow::Borrowed(text),
            source: None,
            begun: Vec::new(),
            lines: LineCounter::default(),
            is_unusual_until: 0,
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

    /// Goes back to the beginning of the text, and gives up if that has been dropped.
    pub(crate) fn rewind(&mut self) -> Result<(), ReadError> {
        if self.lines.dropped > 0 || self.source.is_some() {
            return Err(gives_up());
        }
        self.lines = LineCounter::default();
        self.is_unusual_until = 0;
        Ok(())
    }

    /// Refills the window if fewer than [`AHEAD`] bytes follow `at`, and drops the bytes before it.
    /// Returns the new offset of the byte at `at`.
    pub(crate) fn advance(&mut self, at: usize) -> Result<usize, ReadError> {
        if self.source.is_none() || self.text.len() - at >= AHEAD {
            return Ok(at);
        }
        if at > 0 {
            self.confirm(at)?;
        }

        // Count the lines up to `at` before their bytes are dropped.
        self.place(at);

        // The source is read straight into the text, since no other thread works meanwhile.
        let mut bytes = std::mem::take(&mut self.text).into_owned().into_bytes();
        bytes.drain(..at);
        bytes.append(&mut self.begun);
        self.lines.dropped += at;
        self.lines.counted = 0;

        let wanted = 4 * AHEAD;
        if let Some(source) = &mut self.source {
            bytes.reserve(wanted + 1);
            let read = source.take(wanted as u64).read_to_end(&mut bytes);
            if read.map_err(|_| gives_up())? < wanted {
                self.source = None;
            }
        }

        // The last character may lack some of its bytes, so it waits for the next refill. It starts
        // at the last byte that is no UTF-8 continuation byte.
        if self.source.is_some()
            && let Some(last) = bytes.iter().rposition(|byte| byte & 0xc0 != 0x80)
            && !bytes[last].is_ascii()
        {
            self.begun = bytes.split_off(last);
        }
        self.text = String::from_utf8(bytes).map_err(|_| gives_up())?.into();

        // Zeros at the end are what a loss of power leaves.
        if self.source.is_none() && self.text.ends_with('\0') {
            return Err(gives_up());
        }
        Ok(0)
    }

    /// Fails if `at` is at the end of the window while the source has more, since the parser may
    /// have taken that for the end of the text.
    pub(crate) fn confirm(&self, at: usize) -> Result<(), ReadError> {
        if self.source.is_some() && at >= self.text.len() {
            Err(gives_up())
        } else {
            Ok(())
        }
    }

    /// The place of a byte. O(1), amortised, if the bytes asked for rise.
    pub(crate) fn place(&mut self, at: usize) -> Place {
        self.lines.place(self.text.as_bytes(), at)
    }

    /// Whether [`Window::read_in_parts`] may read anything from `at` on.
    pub(crate) fn has_parts(&self, at: usize, size: usize) -> bool {
        self.lines.dropped + at >= self.is_unusual_until && self.text.len() - at > 2 * size
    }

    /// Reads records from the one at `at` on, in parts of about `size` bytes that are scanned side
    /// by side, and returns the start of the first record that it left.
    ///
    /// A part counts only if the one before it ended where it starts. So a wrong guess of a start,
    /// as inside a quoted text, costs time and changes nothing.
    pub(crate) fn read_in_parts<S: PartScanner>(
        &mut self,
        at: usize,
        size: usize,
        starts: Starts,
        scanners: &mut [S],
        mut take: impl FnMut(&mut S) -> Result<(), ReadError> + Send,
    ) -> Result<usize, ReadError> {
        // Each part ends where the first record after `size` bytes seems to start.
        let text = &*self.text;
        let mut lines = self.lines;
        let mut start = at;
        let (mark, record_offset) = starts.mark(&text.as_bytes()[at..]);
        let finder = memchr::memmem::Finder::new(mark);
        let parts = std::iter::from_fn(|| {
            let rest = text.as_bytes().get(start + size..)?;
            let end = start + size + finder.find(&rest[..rest.len().min(PART)])? + record_offset;
            lines.place(text.as_bytes(), start);
            Some(PartRange {
                at: std::mem::replace(&mut start, end),
                end,
                lines,
            })
        });

        // The relay stops with `Some(error)`, or with `None` at a part that was not read exactly to
        // its end.
        let mut reached = at;
        let mut unusual_until = at + size;
        let mut lines_reached = self.lines;
        let outcome = relay::run(
            scanners,
            parts,
            |scanner, part| scan_part(scanner, text, &part),
            |scanner, rest| {
                let PartRange { at, end, lines } = rest;
                take(scanner).map_err(Some)?;
                reached = at;
                unusual_until = end;
                // A scanner that stopped may have counted lines behind the start of its last
                // record.
                if lines.counted <= at {
                    lines_reached = lines;
                }
                if at == end { Ok(()) } else { Err(None) }
            },
        );

        self.lines = lines_reached;
        // Starting again after each unusual record would scan the following parts many times.
        self.is_unusual_until = lines_reached.dropped + unusual_until;
        match outcome {
            Err(Some(error)) => Err(error),
            Ok(()) | Err(None) => Ok(reached),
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
        move |at| {
            if line.contains(&at) {
                (place.column - 1).saturating_add(ordinal(at - start))
            } else {
                0
            }
        }
    }
}

/// Scans the records of a part until the scanner leaves one. Returns the rest of the part.
fn scan_part(scanner: &mut impl PartScanner, text: &str, part: &PartRange) -> PartRange {
    let PartRange { mut at, end, lines } = *part;
    let mut window = Window {
        lines,
        ..Window::whole(text)
    };
    while at < end
        && let Some(next) = scanner.record(&mut window, at)
    {
        at = next;
    }
    PartRange {
        at,
        end,
        lines: window.lines,
    }
}

impl LineCounter {
    fn place(&mut self, text: &[u8], at: usize) -> Place {
        let at = at.min(text.len());
        if at < self.counted {
            self.counted = 0;
            self.ended = 0;
            self.line_start = self.dropped;
        }
        let passed = &text[self.counted..at];
        if let Some(last) = memchr::memrchr(b'\n', passed) {
            // Most records span one line, so look for a second newline before the slower count of
            // all.
            let earlier = memchr::memchr(b'\n', &passed[..last]);
            let count = |first| memchr::memchr_iter(b'\n', &passed[first..last]).count();
            self.ended += 1 + earlier.map_or(0, count);
            self.line_start = self.dropped + self.counted + last + 1;
        }
        self.counted = at;
        Place {
            line: ordinal(self.ended),
            column: ordinal(self.dropped + at - self.line_start),
        }
    }
}

impl Starts {
    /// The bytes to look for, and how far behind their start a record starts.
    fn mark(self, first: &[u8]) -> (&[u8], usize) {
        let Starts::FirstKey = self else {
            return (b"\n", 1);
        };
        let first = &first[..first.len().min(64)];
        let key = first.iter().position(u8::is_ascii_alphabetic).unwrap_or(0);
        let letters = first[key..]
            .iter()
            .take_while(|byte| byte.is_ascii_alphabetic());
        (&first[..key + letters.count()], 0)
    }
}

fn gives_up() -> ReadError {
    ReadError::of_file(ReadProblem::Unfinished(
        "the part of the file that was read",
    ))
}
