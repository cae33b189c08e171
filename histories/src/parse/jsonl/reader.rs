//! A whole JSON lines history: the header, the events, and a last line that may be torn.

use testimony_core::json::strings::Strings;
use testimony_core::json::syntax::{LineError, Parsed};
use testimony_core::{Header, Order, Place, ReadError, ReadProblem, Recording, Warning, ordinal};

use super::line::{self, EventLine};
use crate::reading::options::ReadOptions;
use crate::reading::recording_builder::RecordingBuilder;

/// Parses a history in JSON lines: a header, and then one event on each line. O(n) in its length.
pub(crate) fn read(bytes: &[u8], options: &ReadOptions) -> Result<Recording, ReadError> {
    let mut lines = Lines::new(bytes);
    let mut interner = Strings::default();
    let header = header(&mut lines, &mut interner)?;

    let mut builder = RecordingBuilder::new(header, Order::Time, options.sort_by_time);
    let line_count = memchr::memchr_iter(b'\n', bytes).count();
    builder.reserve(line_count);

    // Times are stored unsigned, so a clock that starts below zero needs an offset. An unsorted
    // file must be scanned for it. In a sorted file, `next_event` sets it from the first time.
    let mut time_offset = None;
    let may_be_unsorted = options.sort_by_time;
    if may_be_unsorted {
        time_offset = Some(find_time_offset(bytes, &mut interner));
    }

    for (line_number, text) in lines.by_ref() {
        match line::next_event(text, &mut interner, &mut time_offset) {
            Ok(event) => add_event(&mut builder, event, line_number)?,
            // A crash may leave the last line half written, so keep the events before it.
            Err(error) if is_last(bytes, text) && is_torn(text, &error) => {
                builder.warn(Warning::TornLastLine { line: line_number });
                return builder.finish();
            }
            Err(error) => return Err(error_on_line(line_number, error)),
        }
    }

    if let Some(line) = lines.line_without_newline {
        builder.warn(Warning::NoFinalNewline { line });
    }
    builder.finish()
}

/// Adds the event that was parsed from `line` to the recording.
#[inline]
fn add_event(
    builder: &mut RecordingBuilder,
    parsed: EventLine,
    line: u32,
) -> Result<(), ReadError> {
    let time_place = Place {
        line,
        column: parsed.time,
    };
    builder.push(
        parsed.event,
        parsed.indexed,
        line,
        parsed.columns,
        time_place,
    )
}

/// How far the earliest time of an unsorted file is below zero; 0 if no time is negative.
fn find_time_offset(bytes: &[u8], strings: &mut Strings) -> u64 {
    let signed = Lines::new(bytes)
        .skip(1)
        .filter(|(_, text)| text.contains(&b'-'));
    let depths =
        signed.filter_map(|(_, text)| line::below_zero(&line::event(text, strings).err()?.problem));
    depths.max().unwrap_or(0)
}

fn header(lines: &mut Lines<'_>, strings: &mut Strings) -> Result<Header, ReadError> {
    let place = Place { line: 1, column: 1 };
    let (number, line) = lines.next().ok_or(ReadError {
        place,
        problem: ReadProblem::Empty,
    })?;
    let header: Parsed<Header> = line::header(line, strings);
    header.map_err(|error| error_on_line(number, error))
}

pub(crate) fn error_on_line(line: u32, error: LineError) -> ReadError {
    ReadError {
        place: Place {
            line,
            column: ordinal(error.at),
        },
        problem: error.problem,
    }
}

/// Whether a line has no newline behind it.
fn is_last(bytes: &[u8], line: &[u8]) -> bool {
    bytes.as_ptr_range().end == line.as_ptr_range().end
}

/// Whether a line without a final newline is the beginning of an event that was never written to
/// its end: the text runs out in the middle of something, or (after a loss of power) turns to
/// zeros.
pub(crate) fn is_torn(line: &[u8], error: &LineError) -> bool {
    match error.problem {
        ReadProblem::Unfinished(_) => true,
        ReadProblem::InvalidText => {
            std::str::from_utf8(line).is_err_and(|error| error.error_len().is_none())
        }
        _ => line
            .get(error.at..)
            .is_some_and(|rest| !rest.is_empty() && rest.iter().all(|byte| *byte == 0)),
    }
}

/// Whether a line holds nothing but white space.
pub(crate) fn is_blank(line: &[u8]) -> bool {
    line.iter().all(|byte| matches!(byte, b' ' | b'\t' | b'\r'))
}

/// The lines that are not blank, with their numbers from 1.
struct Lines<'a> {
    rest: &'a [u8],
    number: u32,
    /// The number of the last line, if it has no newline and is not blank.
    line_without_newline: Option<u32>,
}

impl<'a> Lines<'a> {
    fn new(bytes: &'a [u8]) -> Self {
        Lines {
            rest: bytes,
            number: 0,
            line_without_newline: None,
        }
    }
}

impl<'a> Iterator for Lines<'a> {
    type Item = (u32, &'a [u8]);

    fn next(&mut self) -> Option<Self::Item> {
        while !self.rest.is_empty() {
            self.number = self.number.saturating_add(1);
            let end = memchr::memchr(b'\n', self.rest);
            let (line, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
            self.rest = rest.get(1..).unwrap_or_default();
            if !is_blank(line) {
                self.line_without_newline = end.is_none().then_some(self.number);
                return Some((self.number, line));
            }
        }
        None
    }
}
