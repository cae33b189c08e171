//! The part of a text that a reader has in memory, so that a long file is never held whole.

use std::borrow::Cow;
use std::io::Read;

use testimony_core::{Place, ReadError, ReadProblem, ordinal};

use crate::decode::relay;

/// How many bytes the window holds at least beyond the start of a record, unless the text ends.
pub(crate) const AHEAD: usize = 1 << 20;

/// How many bytes a thread scans at a time. Their records still fit a processor's own cache.
pub(crate) const PART: usize = 1 << 17;

/// A sliding window over a text.
///
/// A window over a source gives up with an error on whatever is unusual: a record longer than
/// [`AHEAD`], invalid text, a source that fails. The caller then reads the file whole,
/// which also finds the right words for an error.
pub(crate) struct Window<'a> {
    text: Cow<'a, str>,
    /// The rest of the text, unless it has ended.
    source: Option<&'a mut dyn Read>,
    /// The bytes of a last, possibly incomplete UTF-8 character, kept for the next refill.
    incomplete_char: Vec<u8>,
    line_counter: LineCounter,
    /// Up to which byte of the whole text [`Window::read_in_parallel`] reads nothing.
    sequential_until: usize,
}

/// Counts the lines of a window.
#[derive(Clone, Copy)]
struct LineCounter {
    /// The byte that ends a line.
    ending: u8,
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
pub(crate) enum RecordStart {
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
            incomplete_char: Vec::new(),
            line_counter: LineCounter::new(b'\n'),
            sequential_until: 0,
        }
    }

    /// A window over a text that begins with `start` and goes on in `source`.
    pub(crate) fn over(start: &[u8], source: &'a mut dyn Read) -> Result<Self, ReadError> {
        let mut window = Window {
            source: Some(source),
            incomplete_char: start.to_vec(),
            ..Window::whole("")
        };
        window.advance(0)?;
        Ok(window)
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    /// Sets the byte that ends a line, before any line is counted.
    pub(crate) fn end_lines_with(&mut self, ending: u8) {
        self.line_counter.ending = ending;
    }

    /// Goes back to the beginning of the text, and gives up if that has been dropped.
    pub(crate) fn rewind(&mut self) -> Result<(), ReadError> {
        if self.line_counter.dropped > 0 || self.source.is_some() {
            return Err(fall_back_error());
        }
        self.line_counter = LineCounter::new(self.line_counter.ending);
        self.sequential_until = 0;
        Ok(())
    }

    /// Slides this read buffer forward to the offset `at` and refills it, if it is running low.
    /// Returns the new offset of the byte that was at `at`.
    ///
    /// On unusual input, the error tells the caller to fall back to reading the whole file at once.
    pub(crate) fn advance(&mut self, at: usize) -> Result<usize, ReadError> {
        if self.source.is_none() || self.text.len() - at >= AHEAD {
            return Ok(at);
        }
        if at > 0 {
            self.check_not_cut_off(at)?;
        }

        let mut bytes = self.take_bytes_from(at);
        self.read_next_chunk(&mut bytes)?;
        self.hold_back_incomplete_char(&mut bytes);
        let text = String::from_utf8(bytes).map_err(|_| fall_back_error())?;
        self.text = Cow::Owned(text);

        // A power loss can leave zeros at the end of a file. Leave such a file to the fallback.
        let is_end_of_file = self.source.is_none();
        if is_end_of_file && self.text.ends_with('\0') {
            return Err(fall_back_error());
        }
        Ok(0)
    }

    /// Empties the window, and returns its bytes from `at` on, including any that were held back.
    fn take_bytes_from(&mut self, at: usize) -> Vec<u8> {
        // Count the lines up to `at` before their bytes are dropped.
        self.place(at);
        self.line_counter.dropped += at;
        self.line_counter.counted = 0;

        // Reuse the text's own buffer, since no other thread works meanwhile.
        let mut bytes = std::mem::take(&mut self.text).into_owned().into_bytes();
        bytes.drain(..at);
        bytes.append(&mut self.incomplete_char);
        bytes
    }

    /// Appends the next chunk of the source to `bytes`, and forgets the source if it has ended.
    fn read_next_chunk(&mut self, bytes: &mut Vec<u8>) -> Result<(), ReadError> {
        const CHUNK_BYTES: usize = 4 * AHEAD;

        if let Some(source) = &mut self.source {
            bytes.reserve(CHUNK_BYTES + 1);
            let read = source.take(CHUNK_BYTES as u64).read_to_end(bytes);
            if read.map_err(|_| fall_back_error())? < CHUNK_BYTES {
                self.source = None;
            }
        }
        Ok(())
    }

    /// Saves a final multi-byte character for the next refill, since it may lack some of its bytes.
    fn hold_back_incomplete_char(&mut self, bytes: &mut Vec<u8>) {
        let starts_utf8_char = |byte: &u8| byte & 0xc0 != 0x80;
        if self.source.is_some()
            && let Some(last_char_start) = bytes.iter().rposition(starts_utf8_char)
            && !bytes[last_char_start].is_ascii()
        {
            self.incomplete_char = bytes.split_off(last_char_start);
        }
    }

    /// Fails if `at` is at the end of the window while the source has more, since the parser may
    /// have taken that for the end of the text.
    pub(crate) fn check_not_cut_off(&self, at: usize) -> Result<(), ReadError> {
        if self.source.is_some() && at >= self.text.len() {
            Err(fall_back_error())
        } else {
            Ok(())
        }
    }

    /// The place of a byte. O(1), amortised, if the bytes asked for rise.
    pub(crate) fn place(&mut self, at: usize) -> Place {
        self.line_counter.place(self.text.as_bytes(), at)
    }

    /// Whether [`Window::read_in_parallel`] may read anything from `at` on.
    pub(crate) fn has_parts(&self, at: usize, size: usize) -> bool {
        self.line_counter.dropped + at >= self.sequential_until && self.text.len() - at > 2 * size
    }

    /// Parses the records from the offset `start` on in parallel, and calls `consume` on each
    /// part's results in file order. Returns the offset at which the caller must go on parsing.
    ///
    /// Each thread uses one of the `scanners`, which holds its results until they are consumed.
    pub(crate) fn read_in_parallel<S: PartScanner>(
        &mut self,
        start: usize,
        part_size: usize,
        record_starts: RecordStart,
        scanners: &mut [S],
        mut consume: impl FnMut(&mut S) -> Result<(), ReadError> + Send,
    ) -> Result<usize, ReadError> {
        // Split the text where records seem to start. A guess can be wrong, as inside a string.
        let text = &*self.text;
        let parts = split_into_parts(text, start, part_size, record_starts, self.line_counter);

        let mut consumed_until = start;
        let mut end_of_last_part = start + part_size;
        let outcome = relay::run(
            scanners,
            parts,
            |scanner, part| scan_part(scanner, text, &part),
            // This runs for one part at a time, in file order. An error discards all later parts.
            |scanner, unparsed: PartRange| {
                consume(scanner).map_err(PartStop::Failed)?;
                consumed_until = unparsed.at;
                end_of_last_part = unparsed.end;

                // A scanner that gave up on a record may have counted lines beyond its start.
                if unparsed.lines.counted <= unparsed.at {
                    self.line_counter = unparsed.lines;
                }

                // The next part is valid only if it starts exactly where this scanner stopped.
                if unparsed.at != unparsed.end {
                    return Err(PartStop::Misaligned);
                }
                Ok(())
            },
        );

        // Leave the rest of the last part to the caller. Starting the threads again after each
        // unusual record would scan the following parts many times.
        self.sequential_until = self.line_counter.dropped + end_of_last_part;

        match outcome {
            Err(PartStop::Failed(error)) => Err(error),
            Ok(()) | Err(PartStop::Misaligned) => Ok(consumed_until),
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
        let newline = memchr::memchr(self.line_counter.ending, &self.text.as_bytes()[start..end]);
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
        line_counter: lines,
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
        lines: window.line_counter,
    }
}

impl LineCounter {
    fn new(ending: u8) -> Self {
        LineCounter {
            ending,
            dropped: 0,
            counted: 0,
            ended: 0,
            line_start: 0,
        }
    }

    fn place(&mut self, text: &[u8], at: usize) -> Place {
        let at = at.min(text.len());
        if at < self.counted {
            self.counted = 0;
            self.ended = 0;
            self.line_start = self.dropped;
        }
        let passed = &text[self.counted..at];
        if let Some(last) = memchr::memrchr(self.ending, passed) {
            // Most records span one line, so look for a second newline before the slower count of
            // all.
            let earlier = memchr::memchr(self.ending, &passed[..last]);
            let count = |first| memchr::memchr_iter(self.ending, &passed[first..last]).count();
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

impl RecordStart {
    /// The bytes to look for, and how far behind their start a record starts.
    fn mark(self, first: &[u8], line_ending: u8) -> (&[u8], usize) {
        let RecordStart::FirstKey = self else {
            return (if line_ending == b'\r' { b"\r" } else { b"\n" }, 1);
        };
        let first = &first[..first.len().min(64)];
        let key = first.iter().position(u8::is_ascii_alphabetic).unwrap_or(0);
        let letters = first[key..]
            .iter()
            .take_while(|byte| byte.is_ascii_alphabetic());
        (&first[..key + letters.count()], 0)
    }
}

fn fall_back_error() -> ReadError {
    ReadError::of_file(ReadProblem::Unfinished(
        "the part of the file that was read",
    ))
}

/// Why parallel reading stopped before the last part.
enum PartStop {
    Failed(ReadError),
    /// A scanner left a record to the sequential reader, or ran past the guessed end of its part.
    Misaligned,
}

/// Splits a text from `at` on. Each part ends where the first record after `size` bytes seems to
/// start.
fn split_into_parts(
    text: &str,
    at: usize,
    size: usize,
    starts: RecordStart,
    mut lines: LineCounter,
) -> impl Iterator<Item = PartRange> + Send {
    let mut start = at;
    let (mark, record_offset) = starts.mark(&text.as_bytes()[at..], lines.ending);
    let finder = memchr::memmem::Finder::new(mark);
    std::iter::from_fn(move || {
        let rest = text.as_bytes().get(start + size..)?;
        let mark_offset = finder.find(&rest[..rest.len().min(PART)])?;
        let end = start + size + mark_offset + record_offset;
        lines.place(text.as_bytes(), start);
        let part = PartRange {
            at: start,
            end,
            lines,
        };
        start = end;
        Some(part)
    })
}
