//! The fast path for common EDN events, in one pass over their bytes: the usual keys, with whole
//! numbers, keywords, plain strings and pairs of those. Other maps go to the general parser.

use testimony_core::json::strings::Strings;
use testimony_core::{Function, Kind, Process, Value, index32};

use crate::decode::tokens;
use crate::interpret::packed::LocatedEvent;

/// A longer map is no plain event. This also keeps its columns within 32 bits.
const LENGTH_MAX: usize = 1 << 16;

/// Parses a simple EDN map at the start of `text` into `placed`, and returns its length in bytes.
/// `placed` must already have the map's line and first column.
///
/// This is the fast path. It returns `None`, with the event half filled, for any key or value that
/// needs the general parser.
pub(super) fn event(text: &str, strings: &mut Strings, placed: &mut LocatedEvent) -> Option<usize> {
    const REQUIRED_KEYS: u8 = PROCESS | TYPE | F;

    let text = &text[..text.floor_char_boundary(LENGTH_MAX)];
    let mut cursor = EdnCursor(text.as_bytes());
    let mut seen_keys = 0_u8;

    cursor.take(b'{')?;
    while cursor.take(b'}').is_none() {
        let key_bit = parse_entry(&mut cursor, text, strings, placed)?;
        // Give up on a repeated key, so that the general parser reports the error.
        if seen_keys & key_bit != 0 {
            return None;
        }
        seen_keys |= key_bit;
    }

    placed.is_indexed = seen_keys & INDEX != 0;
    if seen_keys & REQUIRED_KEYS != REQUIRED_KEYS {
        return None;
    }
    Some(text.len() - cursor.0.len())
}

/// Parses one map entry, such as `:process 3`, into the matching field of `output`. Also records
/// the columns of the values that a later error message may point at.
///
/// Returns the bit flag for the key, or `None` if the entry is too unusual for this fast parser.
#[inline(always)]
fn parse_entry<'a>(
    cursor: &mut EdnCursor<'a>,
    text: &'a str,
    strings: &mut Strings,
    output: &mut LocatedEvent,
) -> Option<u8> {
    let LocatedEvent { event, columns, .. } = output;
    let first_column = columns.event;

    if cursor.skip_key(b":type ") {
        event.kind = cursor.kind()?;
        Some(TYPE)
    } else if cursor.skip_key(b":f ") {
        columns.f = cursor.column(text, first_column);
        let name_without_colon = &cursor.keyword(text)?[1..];
        event.f = Function::from_name(name_without_colon);
        Some(F)
    } else if cursor.skip_key(b":value ") {
        columns.value = cursor.column(text, first_column);
        event.value = Some(cursor.value(text, strings)?);
        Some(VALUE)
    } else if cursor.skip_key(b":process ") {
        columns.process = cursor.column(text, first_column);
        event.process = Process::Client(cursor.natural()?);
        Some(PROCESS)
    } else if cursor.skip_key(b":time ") {
        event.time = Some(cursor.natural()?);
        Some(TIME)
    } else if cursor.skip_key(b":index ") {
        event.index = cursor.natural()?;
        Some(INDEX)
    } else if cursor.skip_key(b":key ") {
        columns.key = cursor.column(text, first_column);
        event.key = Some(cursor.atom(text, strings)?);
        Some(KEY)
    } else if cursor.skip_key(b":node ") {
        event.node = Some(strings.shared(cursor.string(text)?));
        Some(NODE)
    } else {
        None
    }
}

// One bit for each key of an event, to find repeated and missing keys.
const PROCESS: u8 = 1;
const TYPE: u8 = 2;
const F: u8 = 4;
const INDEX: u8 = 8;
const VALUE: u8 = 16;
const TIME: u8 = 32;
const KEY: u8 = 64;
const NODE: u8 = 128;

/// The rest of a text. Methods that return a part of the text are given all of it, which saves
/// checking their bytes for UTF-8.
///
/// [`tokens`] says why each fast path has a cursor of its own.
struct EdnCursor<'a>(&'a [u8]);

impl<'a> EdnCursor<'a> {
    /// The column of the cursor in a text that begins in the column `first`.
    #[inline(always)]
    fn column(&self, text: &str, first: u32) -> u32 {
        first.saturating_add(index32(text.len() - self.0.len()))
    }

    /// The next byte that is no space or comma.
    #[inline(always)]
    fn peek(&mut self) -> Option<u8> {
        while let [b' ' | b',', rest @ ..] = self.0 {
            self.0 = rest;
        }
        self.0.first().copied()
    }

    #[inline(always)]
    fn take(&mut self, byte: u8) -> Option<()> {
        (self.peek()? == byte).then(|| self.0 = &self.0[1..])
    }

    /// Skips `key` if it comes next. A second space after it makes the parsing of the value fail.
    #[inline(always)]
    fn skip_key(&mut self, key: &[u8]) -> bool {
        self.0.strip_prefix(key).map(|rest| self.0 = rest).is_some()
    }

    #[inline(always)]
    fn word(&mut self, word: &[u8]) -> Option<()> {
        if !self.0.starts_with(word) {
            return None;
        }
        tokens::take(&mut self.0, word.len())?;
        Some(())
    }

    #[inline(always)]
    fn kind(&mut self) -> Option<Kind> {
        match self.0.get(1..4)? {
            b"inv" => self.word(b":invoke").map(|()| Kind::Invoke),
            b"inf" => self.word(b":info").map(|()| Kind::Info),
            b"fai" => self.word(b":fail").map(|()| Kind::Fail),
            _ => self.word(b":ok").map(|()| Kind::Ok),
        }
    }

    /// A keyword of small letters, digits and hyphens, with its colon.
    #[inline(always)]
    fn keyword(&mut self, text: &'a str) -> Option<&'a str> {
        let start = text.len() - self.0.len();
        let length = tokens::keyword(&mut self.0)?.len();
        text.get(start..start + length)
    }

    /// A string on one line and without escapes.
    fn string(&mut self, text: &'a str) -> Option<&'a str> {
        let rest = self.0.strip_prefix(b"\"")?;
        let length = memchr::memchr3(b'"', b'\\', b'\n', rest)?;
        self.0 = rest[length..].strip_prefix(b"\"")?;
        text.get(text.len() - rest.len()..)?.get(..length)
    }

    #[inline(always)]
    fn natural(&mut self) -> Option<u64> {
        tokens::natural(&mut self.0)
    }

    #[inline(always)]
    fn atom(&mut self, text: &'a str, strings: &mut Strings) -> Option<Value> {
        match self.0.first()? {
            b'0'..=b'9' => i64::try_from(self.natural()?).ok().map(Value::Int),
            b'"' => Some(Value::Str(strings.shared(self.string(text)?))),
            b':' => Some(Value::Str(strings.shared(self.keyword(text)?))),
            _ => self.word(b"nil").map(|()| Value::Null),
        }
    }

    /// An atom, or a pair of an atom and a further value, such as `[k [old new]]`.
    #[inline(always)]
    fn value(&mut self, text: &'a str, strings: &mut Strings) -> Option<Value> {
        self.pair_or_atom(text, strings, |cursor, strings| {
            cursor.pair_or_atom(text, strings, |cursor, strings| cursor.atom(text, strings))
        })
    }

    #[inline(always)]
    fn pair_or_atom(
        &mut self,
        text: &'a str,
        strings: &mut Strings,
        second: impl FnOnce(&mut Self, &mut Strings) -> Option<Value>,
    ) -> Option<Value> {
        if !self.skip_key(b"[") {
            return self.atom(text, strings);
        }
        let first = self.atom(text, strings)?;
        self.peek()?;
        let pair = [first, second(self, strings)?];
        self.take(b']').map(|()| Value::List(pair.into()))
    }
}
