//! Positions in a file, as lines and columns.

use std::fmt;

use crate::words::shortened;

/// A line and a column, both counted from 1; a column counts bytes. Zeros mean that there was no
/// file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Place {
    /// The line, from 1.
    pub line: u32,
    /// The byte within the line, from 1.
    pub column: u32,
}

impl Place {
    /// The place of the byte at `offset` in `text`. O(offset).
    pub fn of(text: &[u8], offset: usize) -> Self {
        let before = &text[..offset.min(text.len())];
        let lines = memchr::memchr_iter(b'\n', before).count();
        let start = memchr::memrchr(b'\n', before).map_or(0, |newline| newline + 1);
        Place {
            line: ordinal(lines),
            column: ordinal(before.len() - start),
        }
    }
}

/// How often something occurs in a file, and where first.
#[derive(Clone, Copy, Debug, Default)]
pub struct Occurrences {
    /// The line of the first occurrence; 0 if there is none.
    pub line: u32,
    /// How many occurrences there are.
    pub times: u64,
}

impl Occurrences {
    /// Counts one more occurrence.
    pub fn note(&mut self, line: u32) {
        if self.times == 0 {
            self.line = line;
        }
        self.times += 1;
    }

    /// Makes a warning from the first line and the count, unless there is no occurrence.
    pub fn warning<W>(self, make: impl FnOnce(u32, u64) -> W) -> Option<W> {
        (self.times > 0).then(|| make(self.line, self.times))
    }
}

/// Converts an index from 0 to a line or column number from 1, saturating at `u32::MAX`.
pub fn ordinal(index: usize) -> u32 {
    u32::try_from(index).unwrap_or(u32::MAX).saturating_add(1)
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}, column {}", self.line, self.column)
    }
}

/// An index as 32 bits.
///
/// # Panics
/// If the index does not fit. A history that long would not fit in memory.
pub fn index32(index: usize) -> u32 {
    u32::try_from(index).expect("a history holds at most 2^32 events")
}

/// The beginning of a text, for a message.
pub fn excerpt(text: &str) -> Box<str> {
    shortened(text, 40, "...").into()
}
