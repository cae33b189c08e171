//! Events as bytes. The bytes never leave the process, so they are trusted when they are read.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use testimony_core::{Columns, Event, Function, Kind, Process, Value};

use super::LocatedEvent;

/// The limit on short strings that are interned and written as their number.
const SHARED_MAX: usize = 1 << 16;
const SHORT: usize = 64;

const NULL: u8 = 0;
const FALSE: u8 = 1;
const TRUE: u8 = 2;
const INT: u8 = 3;
const NUMBER: u8 = 4;
const STR: u8 = 5;
const LIST: u8 = 6;
const MAP: u8 = 7;

/// The bits for the parts that an event has.
const KEY: u64 = 1 << 0;
const VALUE: u64 = 1 << 1;
const ACTUAL: u64 = 1 << 2;
const RESULT: u64 = 1 << 3;
const ERROR: u64 = 1 << 4;
const NODE: u64 = 1 << 5;
const EXTRA: u64 = 1 << 6;
const INDEX: u64 = 1 << 7;
const HAS_SWAPPED: u64 = 1 << 8;
const SWAPPED: u64 = 1 << 9;
/// The flag for a completion that shares its call's line, function, key and columns. Only the
/// column of its value is its own. It is set only together with [`SAME_KEY`].
const SAME_HEADER: u64 = 1 << 10;
/// The flag for a completion that has the key of its call.
const SAME_KEY: u64 = 1 << 11;

#[derive(Default)]
pub(super) struct Tape {
    bytes: Vec<u8>,
    names: Names,
    numbers_of_texts: FxHashMap<Arc<str>, u64>,
    numbers_of_functions: FxHashMap<Function, u64>,
}

/// The texts, functions and processes that a tape refers to by number.
#[derive(Default)]
pub(crate) struct Names {
    texts: Vec<Arc<str>>,
    functions: Vec<Function>,
    /// A thread's copies of the first [`SHARED_MAX`] processes; empty in the tape's own names.
    pub(super) processes: Vec<Process>,
}

impl Names {
    /// Copies that share no memory. Threads that count references to the same text take its cache
    /// line from each other at every event.
    pub(super) fn copy(&self, processes: &[Process]) -> Self {
        let function = |f: &Function| match f {
            Function::Other(word) => Function::Other(Arc::from(&**word)),
            known => known.clone(),
        };
        let process = |process: &Process| match process {
            Process::Named(name) => Process::Named(Arc::from(&**name)),
            client => client.clone(),
        };
        Names {
            texts: self.texts.iter().map(|text| Arc::from(&**text)).collect(),
            functions: self.functions.iter().map(function).collect(),
            processes: processes.iter().take(SHARED_MAX).map(process).collect(),
        }
    }
}

impl Tape {
    pub(super) fn len(&self) -> usize {
        self.bytes.len()
    }

    pub(super) fn names(&self) -> &Names {
        &self.names
    }

    /// Serializes an event, except for its process, kind and time.
    ///
    /// To save space, a completion omits what it shares with its `call`, and the line is stored
    /// relative to `base_line`.
    pub(super) fn write(
        &mut self,
        placed: &LocatedEvent,
        call: Option<&LocatedEvent>,
        base_line: u32,
    ) {
        let event = &placed.event;

        // Start with flags, so that the reader knows which fields follow.
        let flags = flags_of(placed, call);
        self.write_number(flags);

        self.write_number(placed.columns.value.into());
        if flags & SAME_HEADER == 0 {
            self.write_function(&event.f);
            self.write_position(placed, base_line);
        }
        if flags & SAME_KEY == 0
            && let Some(key) = &event.key
        {
            self.write_value(key);
        }
        self.write_payload(event);
        if placed.is_indexed {
            self.write_number(event.index);
        }
    }

    /// Appends an event's line, relative to `base_line`, and all columns but that of its value.
    #[inline]
    fn write_position(&mut self, placed: &LocatedEvent, base_line: u32) {
        let columns = &placed.columns;
        let line = placed.line.wrapping_sub(base_line);
        self.write_numbers([
            line,
            columns.event,
            columns.process,
            columns.f,
            columns.key,
            columns.result,
        ]);
    }

    /// Appends an event's values, node and extra fields, as far as it has them.
    #[inline]
    fn write_payload(&mut self, event: &Event) {
        let values = [&event.value, &event.actual, &event.result, &event.error];
        for value in values.into_iter().flatten() {
            self.write_value(value);
        }
        if let Some(node) = &event.node {
            self.write_text(node);
        }
        if let Some(extra) = &event.extra {
            self.write_entries(extra);
        }
    }

    /// Appends six varints, in one step if each fits a single byte.
    #[inline]
    fn write_numbers(&mut self, numbers: [u32; 6]) {
        match numbers.iter().fold(0, |bits, number| bits | number) {
            ..0x80 => self
                .bytes
                .extend(numbers.map(|number| number.to_le_bytes()[0])),
            _ => numbers
                .iter()
                .for_each(|number| self.write_number((*number).into())),
        }
    }

    fn write_function(&mut self, f: &Function) {
        // A model has few functions, and comparing with those is faster than hashing.
        let mut first = (0..8).zip(&self.names.functions);
        let number = first
            .find(|(_, known)| *known == f)
            .map(|(number, _)| number);
        let number = number.or_else(|| self.numbers_of_functions.get(f).copied());
        let number = number.unwrap_or_else(|| {
            let number = self.names.functions.len() as u64;
            self.names.functions.push(f.clone());
            self.numbers_of_functions.insert(f.clone(), number);
            number
        });
        self.write_number(number);
    }

    /// Appends a varint: seven bits in each byte, the lowest first.
    #[inline]
    fn write_number(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.bytes.push(number.to_le_bytes()[0] | 0x80);
            number >>= 7;
        }
        self.bytes.push(number.to_le_bytes()[0]);
    }

    /// Appends a string: as its interned number if it is short and the table has room, or else in
    /// full. The lowest bit says which.
    fn write_text(&mut self, text: &Arc<str>) {
        if text.len() <= SHORT {
            if let Some(number) = self.numbers_of_texts.get(text) {
                return self.write_number(number << 1);
            }
            if self.names.texts.len() < SHARED_MAX {
                let number = self.names.texts.len() as u64;
                self.names.texts.push(Arc::clone(text));
                self.numbers_of_texts.insert(Arc::clone(text), number);
                return self.write_number(number << 1);
            }
        }
        self.spell(text);
    }

    /// Appends a string in full, after its length. The length's tag bit marks it as not interned.
    fn spell(&mut self, text: &str) {
        self.write_number((text.len() as u64) << 1 | 1);
        self.bytes.extend_from_slice(text.as_bytes());
    }

    fn write_entries(&mut self, entries: &[(Arc<str>, Value)]) {
        self.write_number(entries.len() as u64);
        for (name, value) in entries {
            self.write_text(name);
            self.write_value(value);
        }
    }

    fn write_value(&mut self, value: &Value) {
        match value {
            Value::Null => self.bytes.push(NULL),
            Value::Bool(truth) => self.bytes.push(if *truth { TRUE } else { FALSE }),
            Value::Int(integer) => {
                self.bytes.push(INT);
                self.write_number(integer.cast_unsigned());
            }
            Value::Number(digits) => {
                self.bytes.push(NUMBER);
                self.spell(digits);
            }
            Value::Str(text) => {
                self.bytes.push(STR);
                self.write_text(text);
            }
            Value::List(items) => {
                self.bytes.push(LIST);
                self.write_number(items.len() as u64);
                items.iter().for_each(|element| self.write_value(element));
            }
            Value::Map(entries) => {
                self.bytes.push(MAP);
                self.write_entries(entries);
            }
        }
    }

    pub(super) fn cursor<'a>(&'a self, at: usize, names: &'a Names) -> TapeCursor<'a> {
        let bytes = &self.bytes;
        TapeCursor { bytes, names, at }
    }
}

/// The flags that say which fields an event has, and which it shares with its `call`.
#[inline(always)]
fn flags_of(placed: &LocatedEvent, call: Option<&LocatedEvent>) -> u64 {
    let event = &placed.event;
    let shares_key = call.is_some_and(|call| is_same_key(&call.event, event));
    let shares_header = shares_key && call.is_some_and(|call| is_same_header(call, placed));

    bit(event.key.is_some() && !shares_key, KEY)
        | bit(event.value.is_some(), VALUE)
        | bit(event.actual.is_some(), ACTUAL)
        | bit(event.result.is_some(), RESULT)
        | bit(event.error.is_some(), ERROR)
        | bit(event.node.is_some(), NODE)
        | bit(event.extra.is_some(), EXTRA)
        | bit(placed.is_indexed, INDEX)
        | bit(event.swapped.is_some(), HAS_SWAPPED)
        | bit(event.swapped == Some(true), SWAPPED)
        | bit(shares_key, SAME_KEY)
        | bit(shares_header, SAME_HEADER)
}

/// Whether a compare-and-set has swapped, or `None` if its event does not say.
#[inline(always)]
fn swapped_from_flags(flags: u64) -> Option<bool> {
    (flags & HAS_SWAPPED != 0).then_some(flags & SWAPPED != 0)
}

/// The function of an event, and its position in the file.
struct EventHeader {
    function: Function,
    line: u32,
    columns: Columns,
}

/// The flag if it is set, or else no bits.
#[inline(always)]
fn bit(is_set: bool, flag: u64) -> u64 {
    if is_set { flag } else { 0 }
}

/// Whether two events have the same key. Comparing pointers first mostly saves comparing strings.
#[inline(always)]
fn is_same_key(call: &Event, end: &Event) -> bool {
    match (&call.key, &end.key) {
        (Some(Value::Str(one)), Some(Value::Str(other))) if Arc::ptr_eq(one, other) => true,
        (one, other) => one == other,
    }
}

/// A place on a tape.
pub(super) struct TapeCursor<'a> {
    bytes: &'a [u8],
    names: &'a Names,
    at: usize,
}

impl TapeCursor<'_> {
    /// Deserializes an event and its position in the source file. The inverse of [`Tape::write`].
    ///
    /// To save space, a completion omits what it shares with its `call`, so that is copied over.
    /// The line number is stored as a difference from `base_line`.
    #[inline(always)]
    pub(super) fn read(
        &mut self,
        process: Process,
        kind: Kind,
        time: Option<u64>,
        call: Option<&LocatedEvent>,
        base_line: u32,
    ) -> LocatedEvent {
        // The leading bit flags say which fields were stored.
        let flags = self.read_number();
        let has = |flag: u64| flags & flag != 0;

        // The header is the event's function, line and columns.
        let header = match call {
            Some(call) if has(SAME_HEADER) => self.read_header_shared_with(call),
            _ => self.read_header(base_line),
        };
        let key = match call {
            Some(call) if has(SAME_KEY) => call.event.key.clone(),
            _ => has(KEY).then(|| self.read_value()),
        };

        // Keep these fields in the order in which they were written, since each read moves on.
        let event = Event {
            key,
            value: has(VALUE).then(|| self.read_value()),
            actual: has(ACTUAL).then(|| self.read_value()),
            result: has(RESULT).then(|| self.read_value()),
            error: has(ERROR).then(|| self.read_value()),
            node: has(NODE).then(|| self.read_text()),
            extra: has(EXTRA).then(|| self.read_entries()),
            index: if has(INDEX) { self.read_number() } else { 0 },
            swapped: swapped_from_flags(flags),
            time,
            process,
            kind,
            f: header.function,
        };
        LocatedEvent {
            event,
            line: header.line,
            columns: header.columns,
            is_indexed: has(INDEX),
        }
    }

    /// Reads an event's function and position. Its line is stored relative to `base_line`.
    #[inline(always)]
    fn read_header(&mut self, base_line: u32) -> EventHeader {
        let value_column = self.read_u32();
        EventHeader {
            function: self.names.functions[self.read_usize()].clone(),
            line: self.read_u32().wrapping_add(base_line),
            columns: Columns {
                event: self.read_u32(),
                process: self.read_u32(),
                f: self.read_u32(),
                key: self.read_u32(),
                value: value_column,
                result: self.read_u32(),
            },
        }
    }

    /// Reads the column of a completion's value, and copies the rest of the header from its call.
    #[inline(always)]
    fn read_header_shared_with(&mut self, call: &LocatedEvent) -> EventHeader {
        EventHeader {
            function: call.event.f.clone(),
            line: call.line,
            columns: Columns {
                value: self.read_u32(),
                ..call.columns
            },
        }
    }

    #[inline]
    fn byte(&mut self) -> u8 {
        self.at += 1;
        self.bytes[self.at - 1]
    }

    #[inline]
    fn read_number(&mut self) -> u64 {
        let mut number = 0;
        let mut shift = 0;
        loop {
            let byte = self.byte();
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return number;
            }
            shift += 7;
        }
    }

    #[inline]
    fn read_u32(&mut self) -> u32 {
        u32::try_from(self.read_number()).unwrap_or(u32::MAX)
    }

    fn read_usize(&mut self) -> usize {
        usize::try_from(self.read_number()).expect("it was a length")
    }

    fn read_text(&mut self) -> Arc<str> {
        let number = self.read_usize();
        if number & 1 == 0 {
            return Arc::clone(&self.names.texts[number >> 1]);
        }
        let bytes = &self.bytes[self.at..][..number >> 1];
        self.at += bytes.len();
        str::from_utf8(bytes).expect("it was a text").into()
    }

    fn read_entries<T: FromIterator<(Arc<str>, Value)>>(&mut self) -> T {
        let entries = 0..self.read_usize();
        entries
            .map(|_| (self.read_text(), self.read_value()))
            .collect()
    }

    /// Reads a value. The common types are decoded inline.
    #[inline(always)]
    fn read_value(&mut self) -> Value {
        match self.byte() {
            INT => Value::Int(self.read_number().cast_signed()),
            NULL => Value::Null,
            STR => Value::Str(self.read_text()),
            tag => self.rarer_value(tag),
        }
    }

    fn rarer_value(&mut self, tag: u8) -> Value {
        match tag {
            FALSE => Value::Bool(false),
            TRUE => Value::Bool(true),
            NUMBER => Value::Number(self.read_text()),
            LIST => Value::List(match self.read_usize() {
                2 => Arc::new([self.read_value(), self.read_value()]),
                count => (0..count)
                    .map(|_| self.read_value())
                    .collect::<Arc<[Value]>>(),
            }),
            _ => Value::Map(self.read_entries()),
        }
    }
}

/// Whether a call and its completion have the same function and position, apart from the column of
/// the value.
#[inline(always)]
fn is_same_header(call: &LocatedEvent, end: &LocatedEvent) -> bool {
    let columns = Columns {
        value: end.columns.value,
        ..call.columns
    };
    call.line == end.line && columns == end.columns && call.event.f == end.event.f
}
