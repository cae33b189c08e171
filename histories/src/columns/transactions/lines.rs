//! Scans the usual lines of a history of transactions, in JSON or EDN, without allocating.
//!
//! The scanner accepts a part of each syntax only. Any other line goes to the format's own parser.

use std::ops::Range;

use testimony_core::json::strings::Strings;
use testimony_core::pairing::answers::{is_error_text, looks_like_failure};
use testimony_core::{Event, Function, Kind, Micro, Process, Value, Verb};

use crate::decode::tokens;
use crate::interpret::Unpacker;
use crate::parse::{edn, jsonl};

/// The events of a block of lines.
#[derive(Default)]
pub(super) struct Scanned {
    pub(super) lines: Vec<Line>,
    /// The line number of each unpacked event. It is empty for scanned text, whose lines are
    /// counted.
    pub(super) line_numbers: Vec<u32>,
    pub(super) micro_operations: Vec<MicroOperation>,
    pub(super) values: Vec<Value>,
    strings: Strings,
}

pub(super) enum Line {
    Blank,
    Client(ClientLine),
    Named(Box<Event>, Option<u64>),
}

pub(super) struct ClientLine {
    pub(super) kind: Kind,
    pub(super) process: u64,
    pub(super) index: Option<u64>,
    pub(super) time: Option<u64>,
    pub(super) micro_operations: Range<usize>,
}

/// A micro-operation.
pub(super) struct MicroOperation {
    pub(super) verb: Verb,
    /// Whether the key is followed by the elements of a list that was read, and not by a single
    /// value.
    pub(super) is_list: bool,
    /// The range in [`Scanned::values`] that holds the key, followed by the values.
    pub(super) values: Range<usize>,
}

impl Scanned {
    fn clear(&mut self) {
        self.lines.clear();
        self.line_numbers.clear();
        self.micro_operations.clear();
        self.values.clear();
    }

    /// Takes the events of a foreign file at these positions. Returns `None` if one belongs to
    /// neither a transaction nor a nemesis.
    pub(super) fn unpack(&mut self, events: &Unpacker<'_>, positions: Range<usize>) -> Option<()> {
        self.clear();
        let count = positions.len();
        let unpacked = events.each(positions, |_, placed| {
            let line = self.store_event(&placed.event, Some(placed.event.index));
            self.lines.extend(line);
            self.line_numbers.push(placed.line);
        });
        (unpacked.is_ok() && self.lines.len() == count).then_some(())
    }

    /// Scans the next block; `None` if a line is neither a transaction's nor a nemesis's.
    pub(super) fn scan(&mut self, block: &[u8], is_edn: bool) -> Option<()> {
        self.clear();
        let mut rest = block;
        while !rest.is_empty() {
            let end = memchr::memchr(b'\n', rest).unwrap_or(rest.len());
            let text = &rest[..end];
            rest = rest.get(end + 1..).unwrap_or_default();
            let usual = if is_edn {
                TransactionCursor::<true>(text).event(self)
            } else {
                TransactionCursor::<false>(text).event(self)
            };
            let line = usual
                .map(Line::Client)
                .or_else(|| self.parsed(text, is_edn))?;
            self.lines.push(line);
        }
        Some(())
    }

    fn parsed(&mut self, text: &[u8], is_edn: bool) -> Option<Line> {
        if jsonl::is_blank(text) || is_edn && is_comment(text) {
            return Some(Line::Blank);
        }
        let (event, is_indexed) = if is_edn {
            edn::event_of_line(text)?
        } else {
            jsonl::event(text, &mut self.strings)
                .ok()
                .map(|parsed| (parsed.event, parsed.indexed))?
        };
        // Leave a success with a field such as `:timeout true` to the general reader, which reports
        // the ambiguity.
        let is_mark = |(_, value): &(_, Value)| match value {
            Value::Str(word) => looks_like_failure(word) || is_error_text(word),
            other => matches!(other, Value::Bool(_)),
        };
        if is_edn && event.kind == Kind::Ok && event.extra.iter().flatten().any(is_mark) {
            return None;
        }
        // The general reader refuses a success whose answer denies it.
        if event.result == Some(Value::Bool(false)) {
            return None;
        }
        self.store_event(&event, is_indexed.then_some(event.index))
    }

    /// Stores a parsed event as a scanned line. Returns `None` if it needs the general reader.
    fn store_event(&mut self, event: &Event, index: Option<u64>) -> Option<Line> {
        let Process::Client(process) = event.process else {
            if event.kind != Kind::Info || event.f == Function::Txn {
                return None;
            }
            return Some(Line::Named(Box::new(event.clone()), index));
        };
        if event.f != Function::Txn || event.key.is_some() {
            return None;
        }

        // A transaction that did not complete takes its micro-operations from its call.
        let first = self.micro_operations.len();
        if matches!(event.kind, Kind::Invoke | Kind::Ok) {
            for micro in Micro::decode(&event.value.as_ref()?.canonical())? {
                if micro.verb == Verb::Select {
                    return None;
                }
                self.push_micro_operation(micro);
            }
        }

        Some(Line::Client(ClientLine {
            kind: event.kind,
            process,
            index,
            time: event.time,
            micro_operations: first..self.micro_operations.len(),
        }))
    }

    /// Appends a micro-operation. A list that was read is stored element by element.
    #[inline]
    fn push_micro_operation(&mut self, micro: Micro) {
        let Micro { verb, key, value } = micro;
        let start = self.values.len();
        self.values.push(key);
        let is_list = verb == Verb::Read && matches!(value, Value::List(_));
        match value {
            Value::List(elements) if is_list => self.values.extend_from_slice(&elements),
            value => self.values.push(value),
        }
        let values = start..self.values.len();
        self.micro_operations.push(MicroOperation {
            verb,
            is_list,
            values,
        });
    }
}

/// Whether a line of EDN is a comment and nothing else.
fn is_comment(text: &[u8]) -> bool {
    let text = text.trim_ascii();
    text.starts_with(b";") && !text.contains(&b'\r') && str::from_utf8(text).is_ok()
}

/// The rest of a line.
///
/// [`tokens`] says why each fast path has a cursor of its own.
struct TransactionCursor<'a, const EDN: bool>(&'a [u8]);

impl<'a, const EDN: bool> TransactionCursor<'a, EDN> {
    /// Scans a line such as `{"type":"ok","f":"txn","process":1,"value":[...]}` on the fast path,
    /// and appends its micro-operations to `into`. Returns `None` if the line needs the general
    /// parser, as it does if a key is unknown, repeated or missing.
    fn event(&mut self, into: &mut Scanned) -> Option<ClientLine> {
        let first = into.micro_operations.len();
        let mut kind = None;
        let mut process = None;
        let mut index = None;
        let mut time = None;
        let mut node = None;
        let mut error = None;
        let mut is_txn = false;
        let mut has_value = false;

        self.expect(b'{')?;
        loop {
            let name = self.word()?;
            if !EDN {
                self.expect(b':')?;
            }

            match name {
                b"f" if !is_txn => {
                    is_txn = self.word()? == b"txn";
                    if !is_txn {
                        return None;
                    }
                }
                b"value" if !has_value => {
                    self.micros(into)?;
                    has_value = true;
                }
                b"type" if kind.is_none() => kind = Some(tokens::kind(self.word()?)?),
                b"process" if process.is_none() => process = Some(self.natural()?),
                b"index" if index.is_none() => index = Some(self.natural()?),
                b"time" if time.is_none() => time = Some(self.natural()?),
                b"node" if node.is_none() => node = Some(self.string()?),
                b"error" if error.is_none() => error = Some(self.string().or_else(|| self.word())?),
                _ => return None,
            }

            if self.closes(b'}')? {
                break;
            }
        }

        let rest_of_line = self.0;
        if !is_txn || !has_value || !jsonl::is_blank(rest_of_line) {
            return None;
        }
        Some(ClientLine {
            kind: kind?,
            process: process?,
            index,
            time,
            micro_operations: first..into.micro_operations.len(),
        })
    }

    /// Scans the micro-operations of a transaction, such as `[["append", 1, 5], ["r", 1, [5]]]`.
    /// `None` if they need the general parser.
    #[inline(always)]
    fn micros(&mut self, into: &mut Scanned) -> Option<()> {
        self.expect(b'[')?;
        loop {
            self.expect(b'[')?;
            let verb = match self.word()? {
                b"r" => Verb::Read,
                b"append" => Verb::Append,
                b"w" => Verb::Write,
                b"delete" => Verb::Delete,
                _ => return None,
            };

            // The key comes first. A delete has nothing after it.
            let start = into.values.len();
            self.separator()?;
            self.atom(into)?;
            if verb != Verb::Delete {
                self.separator()?;
            }

            // Only a read may have a list as its value.
            let is_list = verb == Verb::Read && self.expect(b'[').is_some();
            if verb == Verb::Delete {
                into.values.push(Value::Null);
            } else if is_list {
                self.list_elements(into)?;
            } else {
                self.atom(into)?;
            }
            self.expect(b']')?;

            let values = start..into.values.len();
            into.micro_operations.push(MicroOperation {
                verb,
                is_list,
                values,
            });
            if self.closes(b']')? {
                return Some(());
            }
        }
    }

    /// Scans the rest of a list after its opening bracket. The list may be empty.
    #[inline(always)]
    fn list_elements(&mut self, into: &mut Scanned) -> Option<()> {
        if self.expect(b']').is_some() {
            return Some(());
        }
        loop {
            self.atom(into)?;
            if self.closes(b']')? {
                return Some(());
            }
        }
    }

    #[inline(always)]
    fn peek(&mut self) -> Option<u8> {
        loop {
            let (&next, rest) = self.0.split_first()?;
            if next != b' ' && !(EDN && next == b',') {
                return Some(next);
            }
            self.0 = rest;
        }
    }

    #[inline(always)]
    fn expect(&mut self, byte: u8) -> Option<()> {
        (self.peek()? == byte).then(|| self.0 = &self.0[1..])
    }

    #[inline(always)]
    fn separator(&mut self) -> Option<()> {
        if EDN { Some(()) } else { self.expect(b',') }
    }

    /// Whether a list or map ends here; otherwise its next item follows.
    #[inline(always)]
    fn closes(&mut self, close: u8) -> Option<bool> {
        match self.expect(close) {
            Some(()) => Some(true),
            None => self.separator().map(|()| false),
        }
    }

    /// A string of printable ASCII without escapes.
    #[inline(always)]
    fn string(&mut self) -> Option<&'a [u8]> {
        self.peek().filter(|next| *next == b'"')?;
        let rest = &self.0[1..];
        let ends = |byte: &u8| matches!(byte, b'"' | b'\\' | ..b' ' | 127..);
        let (text, rest) = rest.split_at(rest.iter().position(ends)?);
        self.0 = rest.strip_prefix(b"\"")?;
        Some(text)
    }

    /// A keyword with its colon.
    #[inline(always)]
    fn keyword(&mut self) -> Option<&'a [u8]> {
        self.peek()?;
        tokens::keyword(&mut self.0)
    }

    #[inline(always)]
    fn word(&mut self) -> Option<&'a [u8]> {
        if EDN {
            self.keyword()?.get(1..)
        } else {
            self.string()
        }
    }

    #[inline(always)]
    fn natural(&mut self) -> Option<u64> {
        self.peek()?;
        tokens::natural(&mut self.0)
    }

    #[inline(always)]
    fn atom(&mut self, into: &mut Scanned) -> Option<()> {
        let null: &[u8] = if EDN { b"nil" } else { b"null" };
        let mut text = |text| Some(Value::Str(into.strings.shared(str::from_utf8(text).ok()?)));
        let value = match self.peek()? {
            b'0'..=b'9' => Value::Int(i64::try_from(self.natural()?).ok()?),
            b'-' if matches!(self.0.get(1), Some(b'1'..=b'9')) => {
                self.0 = &self.0[1..];
                Value::Int(-i64::try_from(self.natural()?).ok()?)
            }
            b'"' => text(self.string()?)?,
            b':' if EDN => text(self.keyword()?)?,
            _ => (tokens::take(&mut self.0, null.len())? == null).then_some(Value::Null)?,
        };
        into.values.push(value);
        Some(())
    }
}
