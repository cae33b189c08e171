//! EDN forms: <https://github.com/edn-format/edn>, and what Clojure prints besides.

mod atoms;

use std::borrow::Cow;
use std::sync::Arc;

use testimony_core::json::entries::Entries;
use testimony_core::{DEPTH_MAX, ReadProblem, Value, excerpt};

/// A problem in a text, and its byte offset.
#[derive(Debug)]
pub(crate) struct SyntaxError {
    pub(crate) at: usize,
    pub(crate) problem: ReadProblem,
}

pub(crate) type Parsed<T> = Result<T, SyntaxError>;

/// A form, and where it starts.
#[derive(Debug)]
pub(crate) struct Form<'a> {
    pub(crate) at: usize,
    pub(crate) what: FormKind<'a>,
}

#[derive(Debug)]
pub(crate) enum FormKind<'a> {
    Nil,
    Bool(bool),
    Number(Value),
    Str(Arc<str>),
    /// A character, as it is written.
    Char(Arc<str>),
    /// A keyword without its colon.
    Keyword(Cow<'a, str>),
    Symbol(Arc<str>),
    /// A vector or a list.
    List(Vec<Form<'a>>),
    Set(Vec<Form<'a>>),
    Map(Vec<(Form<'a>, Form<'a>)>),
    Tagged(Arc<str>, Box<Form<'a>>),
}

impl Form<'_> {
    /// The value that JSON can hold. What JSON lacks is kept exactly, as a string: keywords with
    /// their colon, characters with their backslash, symbols, ratios. Sets become sorted lists;
    /// tags are dropped.
    pub(crate) fn value(self) -> Parsed<Value> {
        Ok(match self.what {
            FormKind::Nil => Value::Null,
            FormKind::Bool(truth) => Value::Bool(truth),
            FormKind::Number(number) => number,
            FormKind::Str(text) | FormKind::Char(text) | FormKind::Symbol(text) => Value::Str(text),
            FormKind::Keyword(name) => Value::Str(Arc::from(format!(":{name}"))),
            FormKind::List(items) => Value::List(values(items)?.into()),
            FormKind::Set(items) => {
                let mut items = values(items)?;
                items.sort();
                Value::List(items.into())
            }
            FormKind::Map(entries) => map(entries)?,
            FormKind::Tagged(_, form) => form.value()?,
        })
    }

    /// The text of a keyword, string or symbol.
    pub(crate) fn word(&self) -> Option<&str> {
        match &self.what {
            FormKind::Keyword(word) => Some(word),
            FormKind::Str(word) | FormKind::Symbol(word) => Some(word),
            _ => None,
        }
    }

    /// The form without its tags.
    pub(crate) fn untagged(self) -> Self {
        match self.what {
            FormKind::Tagged(_, form) => form.untagged(),
            _ => self,
        }
    }
}

fn values(forms: Vec<Form<'_>>) -> Parsed<Vec<Value>> {
    forms.into_iter().map(Form::value).collect()
}

/// Keys that are no strings become their text.
fn map(forms: Vec<(Form<'_>, Form<'_>)>) -> Parsed<Value> {
    let mut entries = Entries::default();
    for (key, value) in forms {
        let at = key.at;
        let key = match key.value()? {
            Value::Str(text) => text,
            other => Arc::from(other.to_string()),
        };
        if !entries.push(Arc::clone(&key), value.value()?) {
            return Err(SyntaxError {
                at,
                problem: ReadProblem::DuplicateKey(excerpt(&key)),
            });
        }
    }
    Ok(Value::Map(entries.list.into()))
}

/// A text, read up to `at`.
pub(crate) struct EdnSyntax<'a> {
    text: &'a str,
    pub(crate) at: usize,
    depth: usize,
}

impl<'a> EdnSyntax<'a> {
    pub(crate) fn new(text: &'a str) -> Self {
        EdnSyntax {
            text,
            at: 0,
            depth: 0,
        }
    }

    /// The unread text.
    pub(crate) fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    /// Passes over white space, commas, comments and discarded forms; answers the next byte.
    pub(crate) fn next(&mut self) -> Parsed<Option<u8>> {
        loop {
            match self.text.as_bytes().get(self.at) {
                Some(b' ' | b',' | b'\n') => {
                    self.at += 1;
                    continue;
                }
                Some(next @ b'!'..=b'~') if !matches!(next, b';' | b'#') => return Ok(Some(*next)),
                _ => {}
            }
            let rest = &self.text[self.at..];
            let blank = |next: char| next.is_whitespace() || next == ',';
            self.at += rest.len() - rest.trim_start_matches(blank).len();
            let rest = &self.text.as_bytes()[self.at..];
            match rest {
                [b';', ..] => {
                    self.at += memchr::memchr2(b'\n', b'\r', rest).unwrap_or(rest.len());
                }
                [b'#', b'_', ..] => {
                    let start = self.at;
                    self.nested(2, |syntax| syntax.required_form(start))?;
                }
                _ => return Ok(rest.first().copied()),
            }
        }
    }

    /// Reads a form; there must be one.
    pub(crate) fn form(&mut self) -> Parsed<Form<'a>> {
        self.next()?;
        let at = self.at;
        let what = match self.text.as_bytes()[at..] {
            [] => return Err(self.error(ReadProblem::Unfinished("a form"))),
            [b'"', ..] => FormKind::Str(self.string()?),
            [b'\\', ..] => FormKind::Char(self.character()?),
            [b'[', ..] => FormKind::List(self.forms(1, b']', "a vector")?),
            [b'(', ..] => FormKind::List(self.forms(1, b')', "a list")?),
            [b'{', ..] => self.map(1)?,
            [b'#', ..] => self.dispatch()?,
            [b')' | b']' | b'}' | b'@' | b'^' | b'`' | b'~' | b'\'', ..] => {
                return Err(self.expected("a form"));
            }
            _ => self.token()?,
        };
        Ok(Form { at, what })
    }

    /// Consumes the tag at `at`, and returns its name.
    pub(crate) fn tag(&mut self) -> Parsed<Arc<str>> {
        self.at += 1;
        let tag = self.take_token();
        if tag.is_empty() {
            return Err(self.expected("a tag"));
        }
        Ok(Arc::from(tag))
    }

    pub(crate) fn error(&self, problem: ReadProblem) -> SyntaxError {
        SyntaxError {
            at: self.at,
            problem,
        }
    }

    /// The error for an unexpected next character.
    pub(crate) fn expected(&self, expected: &'static str) -> SyntaxError {
        self.error(match self.text[self.at..].chars().next() {
            None => ReadProblem::Unfinished("a form"),
            Some(found) => ReadProblem::Expected {
                expected,
                found: format!("{found:?}").into(),
            },
        })
    }

    /// Reads the form that a tag or `#_` at `start` applies to. An early end is reported there.
    fn required_form(&mut self, start: usize) -> Parsed<Form<'a>> {
        match self.next()? {
            None => Err(SyntaxError {
                at: start,
                problem: ReadProblem::Unfinished("what starts here"),
            }),
            Some(_) => self.form(),
        }
    }

    /// Skips a delimiter of `opening` bytes, and calls `read` one nesting level deeper.
    fn nested<T>(
        &mut self,
        opening: usize,
        read: impl FnOnce(&mut Self) -> Parsed<T>,
    ) -> Parsed<T> {
        if self.depth == DEPTH_MAX {
            return Err(self.error(ReadProblem::TooDeep));
        }
        self.depth += 1;
        self.at += opening;
        let read = read(self)?;
        self.depth -= 1;
        Ok(read)
    }

    fn forms(&mut self, opening: usize, close: u8, what: &'static str) -> Parsed<Vec<Form<'a>>> {
        let start = self.at;
        self.nested(opening, |syntax| {
            let mut forms = Vec::new();
            loop {
                match syntax.next()? {
                    None => {
                        let problem = ReadProblem::Unclosed(what);
                        return Err(SyntaxError { at: start, problem });
                    }
                    Some(byte) if byte == close => {
                        syntax.at += 1;
                        return Ok(forms);
                    }
                    Some(_) => forms.push(syntax.form()?),
                }
            }
        })
    }

    fn map(&mut self, opening: usize) -> Parsed<FormKind<'a>> {
        let mut entries = Vec::new();
        self.entries(opening, |key, value| {
            entries.push((key, value));
            Ok(())
        })?;
        Ok(FormKind::Map(entries))
    }

    /// Reads a map after a delimiter of `opening` bytes, and calls `take` with each entry.
    pub(crate) fn entries(
        &mut self,
        opening: usize,
        mut take: impl FnMut(Form<'a>, Form<'a>) -> Parsed<()>,
    ) -> Parsed<()> {
        let at = self.at;
        self.nested(opening, |syntax| {
            let mut key = None;
            loop {
                let problem = match (syntax.next()?, key.take()) {
                    (None, _) => ReadProblem::Unclosed("a map"),
                    (Some(b'}'), Some(_)) => ReadProblem::OddMap,
                    (Some(b'}'), None) => {
                        syntax.at += 1;
                        return Ok(());
                    }
                    (Some(_), None) => {
                        key = Some(syntax.form()?);
                        continue;
                    }
                    (Some(_), Some(key)) => {
                        take(key, syntax.form()?)?;
                        continue;
                    }
                };
                return Err(SyntaxError { at, problem });
            }
        })
    }

    /// Parses a form that starts with `#`.
    fn dispatch(&mut self) -> Parsed<FormKind<'a>> {
        let start = self.at;
        match self.text.as_bytes().get(start + 1) {
            Some(b'{') => Ok(FormKind::Set(self.forms(2, b'}', "a set")?)),
            Some(b'"') => {
                self.at += 1;
                Ok(FormKind::Str(self.string()?))
            }
            Some(b'#') => {
                self.at += 2;
                let token = self.take_token();
                Ok(FormKind::Symbol(Arc::from(format!("##{token}"))))
            }
            _ => self.nested(0, |syntax| {
                let tag = syntax.tag()?;
                let form = syntax.required_form(start)?;
                Ok(match tag.strip_prefix(':') {
                    Some(namespace) => qualified(namespace, form),
                    None if &*tag == "inst" => {
                        FormKind::Tagged(tag, Box::new(atoms::instant(form)))
                    }
                    None => FormKind::Tagged(tag, Box::new(form)),
                })
            }),
        }
    }

    /// Parses a number, a keyword, a symbol, `nil` or a truth value.
    fn token(&mut self) -> Parsed<FormKind<'a>> {
        let start = self.at;
        let token = self.take_token();

        if let Some(integer) = parse_plain_integer(token) {
            return Ok(FormKind::Number(integer));
        }
        if starts_like_number(token) {
            return atoms::number(token).ok_or_else(|| SyntaxError {
                at: start,
                problem: ReadProblem::Expected {
                    expected: "a number",
                    found: excerpt(token),
                },
            });
        }
        if matches!(token, "" | ":") {
            // Rewind, so that the error points at the token.
            self.at = start;
            return Err(self.expected("a form"));
        }
        Ok(parse_word(token))
    }

    fn take_token(&mut self) -> &'a str {
        let rest = &self.text[self.at..];
        let ends = |next: char| {
            next.is_whitespace()
                || matches!(
                    next,
                    ',' | '"' | ';' | '(' | ')' | '[' | ']' | '{' | '}' | '\\'
                )
        };
        let is_plain = |next: &u8| next.is_ascii_alphanumeric() || matches!(next, b':' | b'-');
        let plain = rest.bytes().take_while(is_plain).count();
        let token = &rest[..rest[plain..]
            .find(ends)
            .map_or(rest.len(), |end| plain + end)];
        self.at += token.len();
        token
    }

    /// A character with its backslash: `\a`, `\newline`, `\(`, `\u0041`.
    fn character(&mut self) -> Parsed<Arc<str>> {
        let start = self.at;
        self.at += 1;
        let Some(first) = self.text[self.at..].chars().next() else {
            return Err(self.error(ReadProblem::Unfinished("a character")));
        };
        self.at += first.len_utf8();
        if first.is_alphanumeric() {
            self.take_token();
        }
        Ok(atoms::character(&self.text[start..self.at]))
    }

    fn string(&mut self) -> Parsed<Arc<str>> {
        let start = self.at;
        self.at += 1;
        let mut text = Cow::Borrowed("");
        loop {
            let rest = &self.text.as_bytes()[self.at..];
            let Some(length) = memchr::memchr2(b'"', b'\\', rest) else {
                return Err(SyntaxError {
                    at: start,
                    problem: ReadProblem::Unclosed("a string"),
                });
            };
            text += &self.text[self.at..self.at + length];
            self.at += length;
            if rest[length] == b'"' {
                self.at += 1;
                return Ok(Arc::from(text));
            }
            text.to_mut().push(self.escape()?);
        }
    }

    fn escape(&mut self) -> Parsed<char> {
        let start = self.at;
        self.at += 1;
        let rest = &self.text.as_bytes()[self.at..];
        let plain = match rest.first() {
            Some(b'n') => '\n',
            Some(b't') => '\t',
            Some(b'r') => '\r',
            Some(b'b') => '\u{8}',
            Some(b'f') => '\u{c}',
            Some(byte @ (b'"' | b'\\')) => char::from(*byte),
            Some(b'u') => return self.unicode(start),
            Some(b'0'..=b'7') => return Ok(self.octal()),
            _ => return Err(self.expected("an escape: one of \"\\bfnrtu or an octal number")),
        };
        self.at += 1;
        Ok(plain)
    }

    /// Up to three octal digits.
    fn octal(&mut self) -> char {
        let rest = &self.text.as_bytes()[self.at..];
        let digits = rest
            .iter()
            .take(3)
            .take_while(|byte| matches!(byte, b'0'..=b'7'));
        let digits: Vec<u32> = digits.map(|byte| u32::from(byte - b'0')).collect();
        self.at += digits.len();
        let code = digits.iter().fold(0, |code, digit| code * 8 + digit);
        char::from_u32(code).unwrap_or(char::REPLACEMENT_CHARACTER)
    }

    /// `\uXXXX`, or two of them that make one character.
    fn unicode(&mut self, start: usize) -> Parsed<char> {
        let rest = &self.text.as_bytes()[start..];
        let Some(first) = unit(rest) else {
            self.at = start;
            return Err(self.expected("four hexadecimal digits after \\u"));
        };
        let (code, length) = match rest.get(6..).and_then(unit) {
            Some(second) if SURROGATE_HIGH.contains(&first) && SURROGATE_LOW.contains(&second) => {
                (0x1_0000 + ((first - 0xd800) << 10) + (second - 0xdc00), 12)
            }
            _ => (first, 6),
        };
        self.at = start + length;
        char::from_u32(code).ok_or_else(|| SyntaxError {
            at: start,
            problem: ReadProblem::Expected {
                expected: "a pair of surrogates",
                found: "half of one".into(),
            },
        })
    }
}

/// Parses an integer without a sign or leading zeros, which needs none of the rules for other
/// numbers.
fn parse_plain_integer(token: &str) -> Option<Value> {
    match token.as_bytes() {
        [b'1'..=b'9', ..] | [b'0'] => token.parse().ok().map(Value::Int),
        _ => None,
    }
}

/// Whether a token begins with a digit, perhaps after a sign.
fn starts_like_number(token: &str) -> bool {
    let unsigned = token.strip_prefix(['+', '-']).unwrap_or(token);
    unsigned.starts_with(|first: char| first.is_ascii_digit())
}

/// Parses `nil`, a truth value, a keyword or a symbol.
fn parse_word(token: &str) -> FormKind<'_> {
    match token {
        "nil" => FormKind::Nil,
        "true" => FormKind::Bool(true),
        "false" => FormKind::Bool(false),
        _ => match token.strip_prefix(':') {
            Some(name) => FormKind::Keyword(Cow::Borrowed(name)),
            None => FormKind::Symbol(Arc::from(token)),
        },
    }
}

const SURROGATE_HIGH: std::ops::Range<u32> = 0xd800..0xdc00;
const SURROGATE_LOW: std::ops::Range<u32> = 0xdc00..0xe000;

/// The code unit in `\uXXXX`.
fn unit(text: &[u8]) -> Option<u32> {
    let digits = text.strip_prefix(b"\\u")?.get(..4)?;
    digits.iter().try_fold(0, |unit, byte| {
        Some(unit * 16 + char::from(*byte).to_digit(16)?)
    })
}

/// `#:ns{:a 1}` is `{:ns/a 1}`.
fn qualified<'a>(namespace: &str, form: Form<'a>) -> FormKind<'a> {
    let FormKind::Map(entries) = form.what else {
        return form.what;
    };
    let qualify = |(key, value): (Form<'a>, Form<'a>)| match &key.what {
        FormKind::Keyword(name) if !name.contains('/') => {
            let name = Cow::Owned(format!("{namespace}/{name}"));
            (
                Form {
                    at: key.at,
                    what: FormKind::Keyword(name),
                },
                value,
            )
        }
        _ => (key, value),
    };
    FormKind::Map(entries.into_iter().map(qualify).collect())
}
