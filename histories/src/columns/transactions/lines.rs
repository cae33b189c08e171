//! Scans the usual lines of a history of transactions, in JSON or EDN, without allocating.
//!
//! The scanner accepts a part of each syntax only. Any other line goes to the format's own parser.

use std::ops::Range;

use testimony_core::answers::{is_error_text, looks_like_failure};
use testimony_core::json::strings::Strings;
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
        let unpacked = events.for_each_event(positions, |_, placed| {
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
        let is_transaction = event.f == Function::Txn;
        match event.process {
            Process::Client(process) if is_transaction && event.key.is_none() => {
                Some(Line::Client(ClientLine {
                    kind: event.kind,
                    process,
                    index,
                    time: event.time,
                    micro_operations: self.store_micro_operations(event)?,
                }))
            }
            Process::Named(_) if event.kind == Kind::Info && !is_transaction => {
                Some(Line::Named(Box::new(event.clone()), index))
            }
            _ => None,
        }
    }

    /// Appends the micro-operations of an event, and returns their range. `None` if they are
    /// malformed or include a query.
    #[inline]
    fn store_micro_operations(&mut self, event: &Event) -> Option<Range<usize>> {
        let first = self.micro_operations.len();
        // A transaction that did not complete takes its micro-operations from its call.
        if matches!(event.kind, Kind::Invoke | Kind::Ok) {
            for micro in Micro::decode(&event.value.as_ref()?.canonical())? {
                if micro.verb == Verb::Select {
                    return None;
                }
                self.push_micro_operation(micro);
            }
        }
        Some(first..self.micro_operations.len())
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
        let mut seen = ScannedFields::default();
        self.expect(b'{')?;
        loop {
            self.field(&mut seen, into)?;
            if self.closes(b'}')? {
                break;
            }
        }

        let rest_of_line = self.0;
        if !seen.is_txn || !jsonl::is_blank(rest_of_line) {
            return None;
        }
        Some(ClientLine {
            kind: seen.kind?,
            process: seen.process?,
            index: seen.index,
            time: seen.time,
            micro_operations: seen.value?,
        })
    }

    /// Scans one field, such as `"process":1`, into `seen`. `None` if it is unknown or repeated, or
    /// its value needs the general parser.
    #[inline(always)]
    fn field(&mut self, seen: &mut ScannedFields<'a>, into: &mut Scanned) -> Option<()> {
        let name = self.word()?;
        if !EDN {
            self.expect(b':')?;
        }

        match name {
            b"f" if !seen.is_txn => match self.word()? {
                b"txn" => seen.is_txn = true,
                _ => return None,
            },
            b"value" if seen.value.is_none() => seen.value = Some(self.micros(into)?),
            b"type" if seen.kind.is_none() => seen.kind = Some(tokens::kind(self.word()?)?),
            b"process" if seen.process.is_none() => seen.process = Some(self.natural()?),
            b"index" if seen.index.is_none() => seen.index = Some(self.natural()?),
            b"time" if seen.time.is_none() => seen.time = Some(self.natural()?),
            b"node" if seen.node.is_none() => seen.node = Some(self.string()?),
            b"error" if seen.error.is_none() => {
                seen.error = Some(self.string().or_else(|| self.word())?);
            }
            _ => return None,
        }
        Some(())
    }

    /// Scans the micro-operations of a transaction, such as `[["append", 1, 5], ["r", 1, [5]]]`,
    /// and returns their range in `into`. `None` if they need the general parser.
    #[inline(always)]
    fn micros(&mut self, into: &mut Scanned) -> Option<Range<usize>> {
        let first = into.micro_operations.len();
        self.expect(b'[')?;
        loop {
            let micro = self.micro(into)?;
            into.micro_operations.push(micro);
            if self.closes(b']')? {
                return Some(first..into.micro_operations.len());
            }
        }
    }

    /// Scans one `[verb, key, value]`, and appends its key and values to `into`. A delete has no
    /// value, and only a read may have a list.
    #[inline(always)]
    fn micro(&mut self, into: &mut Scanned) -> Option<MicroOperation> {
        let key_index = into.values.len();
        self.expect(b'[')?;
        let verb = self.verb()?;
        self.separator()?;
        self.atom(into)?;

        let mut is_list = false;
        if verb == Verb::Delete {
            into.values.push(Value::Null);
        } else {
            self.separator()?;
            is_list = verb == Verb::Read && self.expect(b'[').is_some();
            if is_list {
                self.list_elements(into)?;
            } else {
                self.atom(into)?;
            }
        }
        self.expect(b']')?;

        Some(MicroOperation {
            verb,
            is_list,
            values: key_index..into.values.len(),
        })
    }

    /// Scans one of the usual verbs of a micro-operation.
    #[inline(always)]
    fn verb(&mut self) -> Option<Verb> {
        match self.word()? {
            b"r" => Some(Verb::Read),
            b"append" => Some(Verb::Append),
            b"w" => Some(Verb::Write),
            b"delete" => Some(Verb::Delete),
            _ => None,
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

/// The fields of a line that have been scanned so far.
#[derive(Default)]
struct ScannedFields<'a> {
    is_txn: bool,
    /// The range in [`Scanned::micro_operations`] that holds the transaction.
    value: Option<Range<usize>>,
    kind: Option<Kind>,
    process: Option<u64>,
    index: Option<u64>,
    time: Option<u64>,
    node: Option<&'a [u8]>,
    error: Option<&'a [u8]>,
}
