//! A block of JSON lines, scanned into rows of equal size.

use testimony_core::json::syntax::LineError;
use testimony_core::{Event, Kind, Value, Word, Words};

/// The lines of a block, scanned.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    /// The block's text, kept so that a row can be parsed again as a whole event.
    pub(crate) text: Vec<u8>,
    /// The block's events in order, up to the first line that cannot be read.
    pub(crate) rows: Vec<EventRow>,
    /// Values that rows refer to.
    pub(crate) held: Vec<Value>,
    /// Lists of two that rows refer to.
    pub(crate) pairs: Vec<[Datum; 2]>,
    /// The events of processes with names, in order.
    pub(crate) named: Vec<Event>,
    /// How many lines the block has, blank ones included.
    pub(crate) lines: u32,
    pub(crate) end: BatchEnd,
}

/// How a block ends.
#[derive(Debug, Default)]
pub(crate) enum BatchEnd {
    /// The block ends with a newline, perhaps followed by white space.
    #[default]
    Whole,
    /// The block ends with a complete line that has no newline.
    NoNewline {
        /// The line, counted from 0 within the block.
        line: u32,
    },
    /// The block ends with a line that breaks off.
    Torn {
        /// The torn line, counted from 0 within the block.
        line: u32,
    },
    /// Scanning stopped at a line that cannot be read.
    Bad {
        /// The unreadable line, counted from 0 within the block.
        line: u32,
        error: LineError,
    },
}

/// One event. Keys that are not judged are left out.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EventRow {
    /// The line, counted from 0 within the block.
    pub(crate) line: u32,
    /// Where the line starts in the block's text; in a foreign file, the position of the event.
    pub(crate) start: usize,
    pub(crate) process: RowProcess,
    pub(crate) kind: Kind,
    pub(crate) word: Word,
    pub(crate) swapped: Option<bool>,
    pub(crate) index: Option<u64>,
    pub(crate) time: Option<u64>,
    pub(crate) key: Datum,
    pub(crate) value: Datum,
    pub(crate) result: Datum,
    pub(crate) actual: Datum,
}

/// The process that a row belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RowProcess {
    /// The client with this number.
    Client(u64),
    /// A named process, whose event is the next in [`Batch::named`].
    Named,
}

/// A value that a row tells, in canonical form.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Datum {
    /// The field is missing.
    #[default]
    Absent,
    /// `null`.
    Null,
    /// A truth value.
    Truth(bool),
    /// An integer.
    Int(i64),
    /// The value at this index in [`Batch::held`].
    Held(u32),
    /// The value at this index in [`Batch::pairs`].
    Pair(u32),
}

impl Datum {
    /// The datum, unless it is absent or null.
    pub(crate) fn non_null(self) -> Option<Datum> {
        (!matches!(self, Datum::Absent | Datum::Null)).then_some(self)
    }

    /// The datum, unless it is absent.
    pub(crate) fn present(self) -> Option<Datum> {
        (self != Datum::Absent).then_some(self)
    }
}

impl Batch {
    /// The set of functions that clients call in this batch.
    pub(crate) fn words(&self) -> Words {
        let mut words = Words::default();
        for row in self
            .rows
            .iter()
            .filter(|row| row.process != RowProcess::Named)
        {
            words.insert(row.word);
        }
        words
    }

    /// The line of a row, without its newline.
    pub(crate) fn line(&self, row: &EventRow) -> &[u8] {
        let rest = &self.text[row.start..];
        let end = memchr::memchr(b'\n', rest);
        &rest[..end.unwrap_or(rest.len())]
    }

    /// The value that a datum is.
    pub(crate) fn value(&self, datum: Datum) -> Value {
        match datum {
            Datum::Absent | Datum::Null => Value::Null,
            Datum::Truth(truth) => Value::Bool(truth),
            Datum::Int(integer) => Value::Int(integer),
            Datum::Held(place) => self.held[place as usize].clone(),
            Datum::Pair(place) => {
                let pair = self.pairs[place as usize];
                Value::list(pair.map(|part| self.value(part)))
            }
        }
    }

    /// The parts of a list of two.
    pub(crate) fn pair(&self, datum: Datum) -> Option<[Value; 2]> {
        match self.value(datum) {
            Value::List(items) => <[Value; 2]>::try_from(items.to_vec()).ok(),
            _ => None,
        }
    }
}
