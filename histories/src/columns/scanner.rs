//! Scans JSON lines into rows of a fixed size.
//!
//! Nearly all lines of a recording have the same few keys, plain strings and integers. These are
//! read here in one pass over their bytes. Whatever is not certain to be such a line goes to the
//! reader of single lines, which knows the whole format and every error; so nothing is said twice
//! about what a line means.

use std::hash::BuildHasher;
use std::ops::Range;
use std::sync::Arc;

use hashbrown::HashTable;
use rustc_hash::FxBuildHasher;
use testimony_core::json::strings::Strings;
use testimony_core::{Event, Kind, Process, ReadError, Value, Word, index32};

use crate::columns::row::{Batch, BatchEnd, Datum, EventRow, RowProcess};
use crate::decode::tokens;
use crate::interpret::{UnclearFailures, Unpacker};
use crate::parse::jsonl::{event, is_blank, is_torn};

/// Reads blocks of lines.
#[derive(Default)]
pub(crate) struct Scanner {
    strings: Strings,
    /// Places of strings among the values of the present batch.
    places: HashTable<u32>,
    /// The index of the latest string. A completion mostly has the key of the call before it.
    latest: u32,
    /// The items so far of the lists that are being read.
    items: Vec<Value>,
    batch: Batch,
}

impl Scanner {
    /// Reads a block of whole lines; only the last of a file may lack its newline. O(n).
    pub(crate) fn scan(&mut self, text: Vec<u8>) -> Batch {
        self.places.clear();
        self.batch = Batch::default();
        self.batch.rows.reserve(text.len() / LIKELY_LENGTH);
        let mut start = 0;
        while start < text.len() && matches!(self.batch.end, BatchEnd::Whole) {
            let rest = &text[start..];
            let newline = memchr::memchr(b'\n', rest);
            let line = &rest[..newline.unwrap_or(rest.len())];
            self.line(line, start, newline.is_none());
            start += line.len() + 1;
            self.batch.lines += 1;
        }
        self.batch.text = text;
        std::mem::take(&mut self.batch)
    }

    fn line(&mut self, line: &[u8], start: usize, is_last: bool) {
        let row = EventRow {
            line: self.batch.lines,
            start,
            ..EMPTY
        };
        let number = row.line;
        if let Some(row) = self.plain(line, row) {
            self.batch.rows.push(row);
        } else if is_blank(line) {
            return;
        } else {
            match event(line, &mut self.strings) {
                Ok(known) => self.push_event(&known.event, known.indexed, row),
                Err(error) if is_last && is_torn(line, &error) => {
                    self.batch.end = BatchEnd::Torn { line: number };
                    return;
                }
                Err(error) => {
                    let line = number;
                    self.batch.end = BatchEnd::Bad { line, error };
                    return;
                }
            }
        }
        if is_last {
            self.batch.end = BatchEnd::NoNewline { line: number };
        }
    }

    /// Makes rows of the events of a foreign file, whose lines count from the file's first.
    pub(crate) fn unpack(
        &mut self,
        events: &Unpacker<'_>,
        positions: Range<usize>,
    ) -> (Batch, Result<UnclearFailures, ReadError>) {
        self.places.clear();
        self.batch.rows.reserve(positions.len());
        let silent = events.for_each_event(positions, |start, placed| {
            let line = placed.line.saturating_sub(1);
            self.push_event(
                &placed.event,
                true,
                EventRow {
                    line,
                    start,
                    ..EMPTY
                },
            );
        });
        (std::mem::take(&mut self.batch), silent)
    }

    /// Adds a row for an event that a general parser has read.
    fn push_event(&mut self, event: &Event, is_indexed: bool, row: EventRow) {
        let process = match event.process {
            Process::Client(process) => RowProcess::Client(process),
            Process::Named(_) => RowProcess::Named,
        };
        let row = EventRow {
            process,
            kind: event.kind,
            word: Word::from_text(event.f.name().as_bytes()),
            swapped: event.swapped,
            index: is_indexed.then_some(event.index),
            time: event.time,
            key: self.datum(event.key.as_ref()),
            value: self.datum(event.value.as_ref()),
            result: self.datum(event.result.as_ref()),
            actual: self.datum(event.actual.as_ref()),
            ..row
        };
        self.batch.rows.push(row);
        if process == RowProcess::Named {
            self.batch.named.push(event.clone());
        }
    }

    #[inline(always)]
    fn datum(&mut self, value: Option<&Value>) -> Datum {
        match value {
            None => Datum::Absent,
            Some(Value::Null) => Datum::Null,
            Some(Value::Bool(truth)) => Datum::Truth(*truth),
            Some(Value::Int(integer)) => Datum::Int(*integer),
            Some(other) => self.larger_datum(other),
        }
    }

    fn larger_datum(&mut self, value: &Value) -> Datum {
        match value {
            Value::Str(text) => match self.batch.held.get(self.latest as usize) {
                Some(Value::Str(latest)) if Arc::ptr_eq(latest, text) => Datum::Held(self.latest),
                _ => {
                    let datum = self.text(text.as_bytes(), || Arc::clone(text));
                    if let Datum::Held(place) = datum {
                        self.latest = place;
                    }
                    datum
                }
            },
            Value::List(parts) if let [first, second] = &parts[..] => {
                let pair = [self.datum(Some(first)), self.datum(Some(second))];
                self.batch.pairs.push(pair);
                Datum::Pair(index32(self.batch.pairs.len() - 1))
            }
            other => match other.canonical() {
                Value::Int(integer) => Datum::Int(integer),
                other => self.hold(other),
            },
        }
    }

    fn hold(&mut self, value: Value) -> Datum {
        let place = index32(self.batch.held.len());
        self.batch.held.push(value);
        Datum::Held(place)
    }

    /// Interns a string in the batch. `make` allocates it if it is new.
    fn text(&mut self, bytes: &[u8], make: impl FnOnce() -> Arc<str>) -> Datum {
        let Scanner { places, batch, .. } = self;
        let bytes_at = |place: &u32| match &batch.held[*place as usize] {
            Value::Str(text) => text.as_bytes(),
            _ => &[],
        };
        let hash = FxBuildHasher.hash_one(bytes);
        if let Some(&place) = places.find(hash, |place| bytes_at(place) == bytes) {
            return Datum::Held(place);
        }
        let place = index32(batch.held.len());
        let rehash = |place: &u32| FxBuildHasher.hash_one(bytes_at(place));
        places.insert_unique(hash, place, rehash);
        self.batch.held.push(Value::Str(make()));
        Datum::Held(place)
    }

    /// A client's event in the ordinary shape, or nothing if it is not certain to be one.
    fn plain(&mut self, line: &[u8], mut row: EventRow) -> Option<EventRow> {
        let mut cursor = LineCursor { line, at: 0 };
        let mut seen = 0_u16;
        cursor.eat(b'{')?;
        loop {
            let key = cursor.string()?;
            cursor.eat(b':')?;
            cursor.skip_spaces();
            let field = self.field(key, &mut cursor, &mut row)?;
            if seen & field != 0 {
                return None;
            }
            seen |= field;
            cursor.skip_spaces();
            match cursor.next()? {
                b',' => cursor.skip_spaces(),
                b'}' => break,
                _ => return None,
            }
        }
        let whole = seen & MANDATORY == MANDATORY && is_blank(&line[cursor.at..]);
        whole.then_some(row)
    }

    /// Parses the value of one JSON field of an event, such as `"process": 3`, into `row`.
    ///
    /// Returns the key's bit flag, with which the caller detects repeated and missing keys, or
    /// `None` if the key or its value needs the general parser.
    fn field(
        &mut self,
        key: &[u8],
        cursor: &mut LineCursor<'_>,
        row: &mut EventRow,
    ) -> Option<u16> {
        Some(match key {
            b"process" => {
                row.process = RowProcess::Client(cursor.parse_u64()?);
                PROCESS
            }
            b"type" => {
                row.kind = tokens::kind(cursor.string()?)?;
                TYPE
            }
            b"f" => {
                let function_name = cursor.string()?;
                row.word = Word::from_text(function_name);
                F
            }
            b"index" => {
                row.index = Some(cursor.parse_u64()?);
                INDEX
            }
            b"time" => {
                row.time = Some(cursor.parse_u64()?);
                TIME
            }
            b"key" => {
                row.key = self.value(cursor)?;
                KEY
            }
            b"value" => {
                row.value = self.value_or_pair(cursor)?;
                VALUE
            }
            b"result" => {
                row.result = self.value_or_list(cursor)?;
                RESULT
            }
            // A compare-and-set may report the value that it found, and whether it matched.
            b"actual" => {
                row.actual = self.value(cursor)?;
                ACTUAL
            }
            b"swapped" => {
                row.swapped = Some(cursor.parse_bool()?);
                SWAPPED
            }
            // The verdict depends on neither the node nor the error text, so skip both.
            b"node" => {
                cursor.string()?;
                NODE
            }
            b"error" => {
                cursor.string()?;
                ERROR
            }
            _ => return None,
        })
    }

    fn value_or_pair(&mut self, cursor: &mut LineCursor<'_>) -> Option<Datum> {
        if cursor.peek()? != b'[' {
            return self.value(cursor);
        }
        cursor.at += 1;
        let first = self.value(cursor)?;
        cursor.eat(b',')?;
        cursor.skip_spaces();
        let second = self.value(cursor)?;
        cursor.eat(b']')?;
        let place = index32(self.batch.pairs.len());
        self.batch.pairs.push([first, second]);
        Some(Datum::Pair(place))
    }

    fn value_or_list(&mut self, cursor: &mut LineCursor<'_>) -> Option<Datum> {
        if cursor.peek()? != b'[' {
            return self.value(cursor);
        }
        self.items.clear();
        let list = self.list(cursor, true)?;
        Some(self.hold(list))
    }

    /// A list of plain values or, if it `nests`, of such lists too, as polls and watches return.
    fn list(&mut self, cursor: &mut LineCursor<'_>, nests: bool) -> Option<Value> {
        let first = self.items.len();
        cursor.at += 1;
        while cursor.peek()? != b']' {
            if self.items.len() > first {
                cursor.eat(b',')?;
                cursor.skip_spaces();
            }
            let item = match cursor.peek()? {
                b'[' if nests => self.list(cursor, false)?,
                _ => self.value(cursor).map(|datum| self.batch.value(datum))?,
            };
            self.items.push(item);
        }
        cursor.at += 1;
        Some(Value::list(self.items.drain(first..)))
    }

    fn value(&mut self, cursor: &mut LineCursor<'_>) -> Option<Datum> {
        match cursor.peek()? {
            b'"' => {
                let bytes = cursor.string()?;
                let text = std::str::from_utf8(bytes).ok()?;
                Some(self.text(bytes, || Arc::from(text)))
            }
            b'-' => {
                cursor.at += 1;
                let natural = i64::try_from(cursor.parse_u64()?).ok()?;
                Some(Datum::Int(-natural))
            }
            b'0'..=b'9' => Some(Datum::Int(i64::try_from(cursor.parse_u64()?).ok()?)),
            b'n' => cursor.word(b"null").map(|()| Datum::Null),
            _ => cursor.parse_bool().map(Datum::Truth),
        }
    }
}

/// How many bytes a line has at least in most files.
const LIKELY_LENGTH: usize = 64;

const PROCESS: u16 = 1 << 0;
const TYPE: u16 = 1 << 1;
const F: u16 = 1 << 2;
const INDEX: u16 = 1 << 3;
const TIME: u16 = 1 << 4;
const KEY: u16 = 1 << 5;
const VALUE: u16 = 1 << 6;
const RESULT: u16 = 1 << 7;
const ACTUAL: u16 = 1 << 8;
const SWAPPED: u16 = 1 << 9;
const NODE: u16 = 1 << 10;
const ERROR: u16 = 1 << 11;
const MANDATORY: u16 = PROCESS | TYPE | F;

const EMPTY: EventRow = EventRow {
    line: 0,
    start: 0,
    process: RowProcess::Named,
    kind: Kind::Invoke,
    word: Word::Other,
    swapped: None,
    index: None,
    time: None,
    key: Datum::Absent,
    value: Datum::Absent,
    result: Datum::Absent,
    actual: Datum::Absent,
};

/// A place in a line. Every method gives up on what is not plain.
///
/// [`tokens`] says why each fast path has a cursor of its own.
struct LineCursor<'a> {
    line: &'a [u8],
    at: usize,
}

impl<'a> LineCursor<'a> {
    fn peek(&self) -> Option<u8> {
        self.line.get(self.at).copied()
    }

    fn next(&mut self) -> Option<u8> {
        let byte = self.peek()?;
        self.at += 1;
        Some(byte)
    }

    fn eat(&mut self, byte: u8) -> Option<()> {
        (self.next()? == byte).then_some(())
    }

    fn skip_spaces(&mut self) {
        while self.peek() == Some(b' ') {
            self.at += 1;
        }
    }

    fn word(&mut self, word: &[u8]) -> Option<()> {
        let found = self.line[self.at..].starts_with(word);
        self.at += word.len();
        found.then_some(())
    }

    fn parse_bool(&mut self) -> Option<bool> {
        let truth = self.peek()? == b't';
        self.word(if truth { b"true" } else { b"false" })?;
        Some(truth)
    }

    /// A string of ASCII without escapes.
    fn string(&mut self) -> Option<&'a [u8]> {
        self.eat(b'"')?;
        let rest = &self.line[self.at..];
        let length = rest.iter().position(|&byte| !IS_PLAIN[byte as usize])?;
        self.at += length + 1;
        (rest[length] == b'"').then_some(&rest[..length])
    }

    /// A number of at most 18 digits, without a leading zero.
    fn parse_u64(&mut self) -> Option<u64> {
        let start = self.at;
        let mut number = 0;
        while let Some(byte @ b'0'..=b'9') = self.peek() {
            number = 10 * number + u64::from(byte - b'0');
            self.at += 1;
            if self.at - start > 18 {
                return None;
            }
        }
        let length = self.at - start;
        let canonical = length == 1 || (length > 1 && self.line[start] != b'0');
        canonical.then_some(number)
    }
}

/// Bytes that stand for themselves in a string.
const IS_PLAIN: [bool; 256] = {
    let mut plain = [false; 256];
    let mut byte = 0x20;
    while byte < 0x80 {
        plain[byte] = byte != b'"' as usize && byte != b'\\' as usize;
        byte += 1;
    }
    plain
};
