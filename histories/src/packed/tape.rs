//! Events as bytes. The bytes never leave the process, so they are trusted when they are read.

use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::Placed;
use crate::events::event::{Event, Kind, Process};
use crate::events::recording::Columns;
use crate::models::function::Function;
use crate::value::Value;

/// Up to so many short texts are kept once and named by their number.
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

/// The bits for the parts that an event has, behind one bit for each of its five values.
const NODE: u64 = 1 << 5;
const EXTRA: u64 = 1 << 6;
const INDEX: u64 = 1 << 7;
const COMPARED: u64 = 1 << 8;
const SWAPPED: u64 = 1 << 9;

#[derive(Default)]
pub(super) struct Tape {
    bytes: Vec<u8>,
    texts: Vec<Arc<str>>,
    numbers_of_texts: FxHashMap<Arc<str>, u64>,
    functions: Vec<Function>,
    numbers_of_functions: FxHashMap<Function, u64>,
}

impl Tape {
    pub(super) fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Appends all of an event but its process, kind and time. Its pair begins on `first_line`.
    pub(super) fn write(&mut self, placed: &Placed, first_line: u32) {
        let (event, at) = (&placed.event, &placed.columns);
        let values = [
            &event.key,
            &event.value,
            &event.actual,
            &event.result,
            &event.error,
        ];
        let flags = values.iter().map(|value| value.is_some()).chain([
            event.node.is_some(),
            event.extra.is_some(),
            placed.is_indexed,
            event.swapped.is_some(),
            event.swapped == Some(true),
        ]);
        self.number(flags.rev().fold(0, |bits, is| bits << 1 | u64::from(is)));
        self.function(&event.f);
        let line = placed.line.wrapping_sub(first_line);
        for number in [
            line, at.event, at.process, at.f, at.key, at.value, at.result,
        ] {
            self.number(number.into());
        }
        for value in values.into_iter().flatten() {
            self.value(value);
        }
        if let Some(node) = &event.node {
            self.text(node);
        }
        if let Some(extra) = &event.extra {
            self.entries(extra);
        }
        if placed.is_indexed {
            self.number(event.index);
        }
    }

    fn function(&mut self, f: &Function) {
        let number = self.numbers_of_functions.get(f).copied();
        let number = number.unwrap_or_else(|| {
            let number = self.functions.len() as u64;
            self.functions.push(f.clone());
            self.numbers_of_functions.insert(f.clone(), number);
            number
        });
        self.number(number);
    }

    /// Seven bits a byte, the lowest first.
    #[inline]
    fn number(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.bytes.push(number.to_le_bytes()[0] | 0x80);
            number >>= 7;
        }
        self.bytes.push(number.to_le_bytes()[0]);
    }

    fn text(&mut self, text: &Arc<str>) {
        if text.len() <= SHORT {
            if let Some(number) = self.numbers_of_texts.get(text) {
                return self.number(number << 1);
            }
            if self.texts.len() < SHARED_MAX {
                let number = self.texts.len() as u64;
                self.texts.push(Arc::clone(text));
                self.numbers_of_texts.insert(Arc::clone(text), number);
                return self.number(number << 1);
            }
        }
        self.spell(text);
    }

    fn spell(&mut self, text: &str) {
        self.number((text.len() as u64) << 1 | 1);
        self.bytes.extend_from_slice(text.as_bytes());
    }

    fn entries(&mut self, entries: &[(Arc<str>, Value)]) {
        self.number(entries.len() as u64);
        for (name, value) in entries {
            self.text(name);
            self.value(value);
        }
    }

    fn value(&mut self, value: &Value) {
        match value {
            Value::Null => self.bytes.push(NULL),
            Value::Bool(truth) => self.bytes.push(if *truth { TRUE } else { FALSE }),
            Value::Int(integer) => {
                self.bytes.push(INT);
                self.number(integer.cast_unsigned());
            }
            Value::Number(digits) => {
                self.bytes.push(NUMBER);
                self.spell(digits);
            }
            Value::Str(text) => {
                self.bytes.push(STR);
                self.text(text);
            }
            Value::List(items) => {
                self.bytes.push(LIST);
                self.number(items.len() as u64);
                items.iter().for_each(|item| self.value(item));
            }
            Value::Map(entries) => {
                self.bytes.push(MAP);
                self.entries(entries);
            }
        }
    }

    pub(super) fn cursor(&self, at: usize) -> Cursor<'_> {
        Cursor { tape: self, at }
    }
}

/// A place on a tape.
pub(super) struct Cursor<'a> {
    tape: &'a Tape,
    at: usize,
}

impl Cursor<'_> {
    /// Reads what [`Tape::write`] wrote.
    pub(super) fn read(
        &mut self,
        process: Process,
        kind: Kind,
        time: Option<u64>,
        first_line: u32,
    ) -> Placed {
        let flags = self.number();
        let has = |bit: u64| flags & bit != 0;
        let f = self.tape.functions[self.count()].clone();
        let mut small = || u32::try_from(self.number()).unwrap_or(u32::MAX);
        let line = small().wrapping_add(first_line);
        let columns = Columns {
            event: small(),
            process: small(),
            f: small(),
            key: small(),
            value: small(),
            result: small(),
        };
        let event = Event {
            key: has(1).then(|| self.value()),
            value: has(2).then(|| self.value()),
            actual: has(4).then(|| self.value()),
            result: has(8).then(|| self.value()),
            error: has(16).then(|| self.value()),
            node: has(NODE).then(|| self.text()),
            extra: has(EXTRA).then(|| self.entries()),
            index: if has(INDEX) { self.number() } else { 0 },
            swapped: has(COMPARED).then_some(has(SWAPPED)),
            time,
            process,
            kind,
            f,
        };
        Placed {
            event,
            line,
            columns,
            is_indexed: has(INDEX),
        }
    }

    #[inline]
    fn byte(&mut self) -> u8 {
        self.at += 1;
        self.tape.bytes[self.at - 1]
    }

    #[inline]
    fn number(&mut self) -> u64 {
        let (mut number, mut shift) = (0, 0);
        loop {
            let byte = self.byte();
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return number;
            }
            shift += 7;
        }
    }

    fn count(&mut self) -> usize {
        usize::try_from(self.number()).expect("it was a length")
    }

    fn text(&mut self) -> Arc<str> {
        let number = self.count();
        if number & 1 == 0 {
            return Arc::clone(&self.tape.texts[number >> 1]);
        }
        let bytes = &self.tape.bytes[self.at..][..number >> 1];
        self.at += bytes.len();
        str::from_utf8(bytes).expect("it was a text").into()
    }

    fn entries<T: FromIterator<(Arc<str>, Value)>>(&mut self) -> T {
        let entries = 0..self.count();
        entries.map(|_| (self.text(), self.value())).collect()
    }

    fn value(&mut self) -> Value {
        match self.byte() {
            NULL => Value::Null,
            FALSE => Value::Bool(false),
            TRUE => Value::Bool(true),
            INT => Value::Int(self.number().cast_signed()),
            NUMBER => Value::Number(self.text()),
            STR => Value::Str(self.text()),
            LIST => Value::List((0..self.count()).map(|_| self.value()).collect()),
            _ => Value::Map(self.entries()),
        }
    }
}
