//! JSON, read from one line in a single pass and without looking back.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;

use crate::events::place::excerpt;
use crate::json::entries::Entries;
use crate::json::strings::Strings;
use crate::read_error::{ReadError, ReadProblem};
use crate::value::{DEPTH_MAX, Value};

const HIGH_SURROGATES: Range<u32> = 0xd800..0xdc00;
const LOW_SURROGATES: Range<u32> = 0xdc00..0xe000;

/// A problem in a line, and its byte offset.
#[derive(Debug)]
pub struct LineError {
    /// The offset of the offending byte in the line.
    pub at: usize,
    /// What is wrong there.
    pub problem: ReadProblem,
}

/// The result of parsing a part of a line.
pub type Parsed<T> = Result<T, LineError>;

/// The text of one line, read up to `at`.
pub struct JsonSyntax<'a, 's> {
    text: &'a str,
    /// The offset of the next byte.
    pub at: usize,
    depth: usize,
    strings: &'s mut Strings,
}

impl<'a, 's> JsonSyntax<'a, 's> {
    /// Starts at the beginning of `text`.
    pub fn new(text: &'a str, strings: &'s mut Strings) -> Self {
        JsonSyntax {
            text,
            at: 0,
            depth: 0,
            strings,
        }
    }

    /// Reads an object: calls `field` with each key, just before its value.
    pub fn object(
        &mut self,
        mut field: impl FnMut(&mut Self, usize, &str) -> Parsed<()>,
    ) -> Parsed<()> {
        self.members(|syntax| {
            let at = syntax.at;
            let key = syntax.key()?;
            field(syntax, at, &key)
        })
    }

    /// Reads a key, and stops just before its value.
    pub fn key(&mut self) -> Parsed<Cow<'a, str>> {
        let key = self.string("a key")?;
        self.expect(b':', "a colon")?;
        self.at_next();
        Ok(key)
    }

    /// Skips the next key and its colon if it is `key`, which must need no escape. Returns whether
    /// it was.
    #[inline]
    pub fn has_key(&mut self, key: &str) -> bool {
        let rest = self.text.as_bytes()[self.at..].strip_prefix(b"\"");
        let rest = rest.and_then(|rest| rest.strip_prefix(key.as_bytes()));
        let has_key = rest.is_some_and(|rest| rest.starts_with(b"\":"));
        if has_key {
            self.at += key.len() + 3;
            self.at_next();
        }
        has_key
    }

    /// Reads an object: calls `member` at the start of each key.
    #[inline]
    pub fn members(&mut self, mut member: impl FnMut(&mut Self) -> Parsed<()>) -> Parsed<()> {
        self.enter()?;
        if self.upcoming() == Some(b'}') {
            return self.leave();
        }
        loop {
            self.at_next();
            member(self)?;
            match self.upcoming() {
                Some(b',') => self.at += 1,
                Some(b'}') => return self.leave(),
                _ => return Err(self.unexpected("an object", "a comma or }")),
            }
        }
    }

    /// Reads any value.
    pub fn value(&mut self) -> Parsed<Value> {
        match self.upcoming() {
            Some(b'"') => Ok(Value::Str(Arc::from(self.string("a value")?))),
            Some(b'1'..=b'9') if let Some(number) = self.short_number() => Ok(number),
            Some(b'-' | b'0'..=b'9') => self.number(),
            Some(b'[') => self.list(),
            Some(b'{') => self.map(),
            Some(b't') => self.word("true", Value::Bool(true)),
            Some(b'f') => self.word("false", Value::Bool(false)),
            Some(b'n') => self.word("null", Value::Null),
            _ => Err(self.unexpected("a value", "a value")),
        }
    }

    /// Reads a value of which the same text is likely to recur.
    #[inline]
    pub fn recurring(&mut self) -> Parsed<Value> {
        match self.upcoming() {
            Some(b'"') => {}
            Some(b'1'..=b'9') if let Some(number) = self.short_number() => return Ok(number),
            _ => return self.value(),
        }
        let text = self.string("a value")?;
        Ok(Value::Str(self.strings.shared(&text)))
    }

    /// The shared copy of a text.
    pub fn shared(&mut self, text: &str) -> Arc<str> {
        self.strings.shared(text)
    }

    /// Nothing but white space may follow.
    pub fn end(&mut self) -> Parsed<()> {
        match self.upcoming() {
            None => Ok(()),
            Some(_) => Err(self.error(ReadProblem::Trailing)),
        }
    }

    /// An error at the next byte.
    pub fn error(&self, problem: ReadProblem) -> LineError {
        LineError {
            at: self.at,
            problem,
        }
    }

    /// Reads a string of an object; `what` names it where it is missing.
    #[inline(always)]
    pub fn string(&mut self, what: &'static str) -> Parsed<Cow<'a, str>> {
        self.expect(b'"', what)?;
        let start = self.at;
        let length = self.plain_length();
        self.at += length;
        let plain = &self.text[start..self.at];
        match self.peek() {
            Some(b'"') => {
                self.at += 1;
                Ok(Cow::Borrowed(plain))
            }
            _ => self.escaped(plain.to_owned()).map(Cow::Owned),
        }
    }

    /// The number of bytes up to a quote, a backslash or a control character.
    fn plain_length(&self) -> usize {
        let rest = &self.text.as_bytes()[self.at..];
        let special = rest
            .iter()
            .position(|byte| matches!(byte, b'"' | b'\\' | ..0x20));
        special.unwrap_or(rest.len())
    }

    /// The rest of a string, from its first escape on.
    #[inline(never)]
    fn escaped(&mut self, mut text: String) -> Parsed<String> {
        loop {
            match self.peek() {
                Some(b'"') => {
                    self.at += 1;
                    return Ok(text);
                }
                Some(b'\\') => text.push(self.escape()?),
                _ => return Err(self.unexpected("a string", "no control character in a string")),
            }
            let length = self.plain_length();
            text.push_str(&self.text[self.at..self.at + length]);
            self.at += length;
        }
    }

    fn escape(&mut self) -> Parsed<char> {
        let start = self.at;
        self.at += 1;
        let plain = match self.peek() {
            Some(b'n') => '\n',
            Some(b't') => '\t',
            Some(b'r') => '\r',
            Some(b'b') => '\u{8}',
            Some(b'f') => '\u{c}',
            Some(byte @ (b'"' | b'\\' | b'/')) => char::from(byte),
            Some(b'u') => return self.unicode_escape(start),
            _ => return Err(self.unexpected("an escape", "an escape: one of \"\\/bfnrtu")),
        };
        self.at += 1;
        Ok(plain)
    }

    /// Parses the escape `\uXXXX` that begins at `start`, or two of them that form a UTF-16
    /// surrogate pair.
    fn unicode_escape(&mut self, start: usize) -> Parsed<char> {
        let first = self.code_unit()?;
        if let Some(character) = char::from_u32(first) {
            return Ok(character);
        }

        // Only a surrogate is no character. It must be a high one, and a low one must follow.
        if !HIGH_SURROGATES.contains(&first) {
            return Err(lone_surrogate_error(start));
        }
        let second = self.second_code_unit(start)?;
        if !LOW_SURROGATES.contains(&second) {
            return Err(lone_surrogate_error(start));
        }
        combine_surrogates(first, second).ok_or_else(|| lone_surrogate_error(start))
    }

    /// Parses the second `\uXXXX` of the surrogate pair that begins at `start`.
    fn second_code_unit(&mut self, start: usize) -> Parsed<u32> {
        for expected in *br"\u" {
            match self.peek() {
                None => return Err(self.unexpected("an escape", "an escape")),
                Some(byte) if byte == expected => self.at += 1,
                Some(_) => return Err(lone_surrogate_error(start)),
            }
        }

        // Step back, because `code_unit` starts at the `u`.
        self.at -= 1;
        self.code_unit()
    }

    /// The four hexadecimal digits after a `u`.
    fn code_unit(&mut self) -> Parsed<u32> {
        self.at += 1;
        let mut unit = 0;
        for _ in 0..4 {
            let digit = self.peek().and_then(|byte| char::from(byte).to_digit(16));
            let Some(digit) = digit else {
                return Err(self.unexpected("an escape", "a hexadecimal digit"));
            };
            unit = unit * 16 + digit;
            self.at += 1;
        }
        Ok(unit)
    }

    /// A whole number from 1 on with at most 18 digits, as nearly all are.
    #[inline]
    fn short_number(&mut self) -> Option<Value> {
        let rest = &self.text.as_bytes()[self.at..];
        let mut number = 0_i64;
        let mut digits = 0;
        while let Some(digit @ b'0'..=b'9') = rest.get(digits) {
            number = number
                .wrapping_mul(10)
                .wrapping_add(i64::from(digit - b'0'));
            digits += 1;
        }
        let is_whole = !matches!(rest.get(digits), Some(b'.' | b'e' | b'E'));
        if !is_whole || digits > 18 {
            return None;
        }
        self.at += digits;
        Some(Value::Int(number))
    }

    fn number(&mut self) -> Parsed<Value> {
        let start = self.at;
        let negative = self.peek() == Some(b'-');
        self.at += usize::from(negative);
        let digits = self.at;
        self.digits()?;
        if self.text.as_bytes()[digits] == b'0' && self.at > digits + 1 {
            self.at = digits + 1;
            return Err(self.unexpected("a number", "no digit after a leading 0"));
        }
        if !matches!(self.peek(), Some(b'.' | b'e' | b'E')) {
            return Ok(whole(&self.text[start..self.at]));
        }
        if self.peek() == Some(b'.') {
            self.at += 1;
            self.digits()?;
        }
        if matches!(self.peek(), Some(b'e' | b'E')) {
            self.at += 1;
            self.at += usize::from(matches!(self.peek(), Some(b'+' | b'-')));
            self.digits()?;
        }
        Ok(Value::Number(Arc::from(&self.text[start..self.at])))
    }

    fn digits(&mut self) -> Parsed<()> {
        let rest = &self.text.as_bytes()[self.at..];
        let length = rest
            .iter()
            .position(|byte| !byte.is_ascii_digit())
            .unwrap_or(rest.len());
        self.at += length;
        if length == 0 {
            return Err(self.unexpected("a number", "a digit"));
        }
        Ok(())
    }

    fn list(&mut self) -> Parsed<Value> {
        let mut items = Vec::new();
        self.items(|syntax| {
            items.push(syntax.value()?);
            Ok(())
        })?;
        Ok(Value::List(items.into()))
    }

    /// Reads a list: calls `item` at the start of each.
    pub(crate) fn items(&mut self, mut item: impl FnMut(&mut Self) -> Parsed<()>) -> Parsed<()> {
        self.enter()?;
        if self.upcoming() == Some(b']') {
            return self.leave();
        }
        loop {
            item(self)?;
            match self.upcoming() {
                Some(b',') => self.at += 1,
                Some(b']') => return self.leave(),
                _ => return Err(self.unexpected("a list", "a comma or ]")),
            }
        }
    }

    fn map(&mut self) -> Parsed<Value> {
        let mut entries = Entries::default();
        self.object(|syntax, at, key| {
            let key = syntax.shared(key);
            let value = syntax.value()?;
            if entries.push(Arc::clone(&key), value) {
                Ok(())
            } else {
                Err(duplicate(at, &key))
            }
        })?;
        Ok(Value::Map(entries.list.into()))
    }

    fn word(&mut self, word: &'static str, value: Value) -> Parsed<Value> {
        let rest = &self.text.as_bytes()[self.at..];
        let same = rest
            .iter()
            .zip(word.as_bytes())
            .take_while(|(a, b)| a == b)
            .count();
        if same == word.len() {
            self.at += same;
            return Ok(value);
        }
        if same == rest.len() {
            self.at += same;
        }
        Err(self.unexpected("a value", "a value"))
    }

    /// Enters the list or object whose bracket is next.
    fn enter(&mut self) -> Parsed<()> {
        if self.depth == DEPTH_MAX {
            return Err(self.error(ReadProblem::TooDeep));
        }
        self.depth += 1;
        self.at += 1;
        Ok(())
    }

    fn leave(&mut self) -> Parsed<()> {
        self.depth -= 1;
        self.at += 1;
        Ok(())
    }

    /// Passes over `byte`, or fails and says that `what` was expected.
    #[inline]
    pub fn expect(&mut self, byte: u8, what: &'static str) -> Parsed<()> {
        if self.upcoming() != Some(byte) {
            return Err(self.unexpected("an object", what));
        }
        self.at += 1;
        Ok(())
    }

    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    /// The next byte that is no white space.
    pub fn upcoming(&mut self) -> Option<u8> {
        while let Some(byte) = self.peek() {
            if !matches!(byte, b' ' | b'\t' | b'\r' | b'\n') {
                return Some(byte);
            }
            self.at += 1;
        }
        None
    }

    /// Skips white space, and returns the offset of the next byte.
    pub fn at_next(&mut self) -> usize {
        self.upcoming();
        self.at
    }

    /// The error for an unexpected character, or for a text that ends in the middle of `what`.
    #[cold]
    pub fn unexpected(&self, what: &'static str, expected: &'static str) -> LineError {
        let problem = match self.text[self.at..].chars().next() {
            None => ReadProblem::Unfinished(what),
            Some(found) => ReadProblem::Expected {
                expected,
                found: format!("{found:?}").into(),
            },
        };
        self.error(problem)
    }
}

/// Decodes a UTF-16 surrogate pair. Each half holds ten bits of the distance from U+10000.
fn combine_surrogates(high: u32, low: u32) -> Option<char> {
    let high_bits = high - HIGH_SURROGATES.start;
    let low_bits = low - LOW_SURROGATES.start;
    char::from_u32(0x1_0000 + (high_bits << 10) + low_bits)
}

/// The error for a surrogate that lacks its other half.
fn lone_surrogate_error(at: usize) -> LineError {
    LineError {
        at,
        problem: ReadProblem::Expected {
            expected: "a pair of surrogates",
            found: "half of one".into(),
        },
    }
}

/// The error for a key that stands twice in one map.
pub fn duplicate(at: usize, key: &str) -> LineError {
    LineError {
        at,
        problem: ReadProblem::DuplicateKey(excerpt(key)),
    }
}

/// A whole number, as an integer if it fits.
fn whole(digits: &str) -> Value {
    digits
        .parse()
        .map_or_else(|_| Value::Number(Arc::from(digits)), Value::Int)
}

impl Value {
    /// The value that a JSON text says.
    ///
    /// # Errors
    /// Names the place of the first byte that is no JSON.
    pub fn parse(text: &str) -> Result<Self, ReadError> {
        let mut strings = Strings::default();
        let mut syntax = JsonSyntax::new(text, &mut strings);
        let value = syntax
            .value()
            .and_then(|value| syntax.end().map(|()| value));
        value.map_err(|error| ReadError {
            place: crate::events::place::Place::of(text.as_bytes(), error.at),
            problem: error.problem,
        })
    }
}
