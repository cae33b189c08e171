//! One line of a JSON lines history: the header, or an event. Pure: a line's meaning depends on
//! nothing but the line, and on the shift of a clock that starts below zero.

use std::sync::Arc;

use testimony_core::json::entries::Entries;
use testimony_core::json::strings::Strings;
use testimony_core::json::syntax::{JsonSyntax, LineError, Parsed, duplicate};
use testimony_core::{
    Columns, Event, Function, Header, Kind, Model, Process, ReadProblem, Value, excerpt, ordinal,
};

/// An event and where its parts stand.
pub(crate) struct EventLine {
    pub(crate) event: Event,
    pub(crate) columns: Columns,
    /// Whether the event has an index of its own.
    pub(crate) indexed: bool,
    /// The column of the event's time.
    pub(crate) time: u32,
}

/// The keys that the format knows.
#[derive(Clone, Copy)]
enum KnownKey {
    Index,
    Time,
    Process,
    Type,
    F,
    Key,
    Value,
    Swapped,
    Actual,
    Result,
    Node,
    Error,
}

/// The parts of an event as they are found.
#[derive(Default)]
struct JsonParts {
    /// A bit for each [`KnownKey`] met.
    seen: u16,
    index: Option<u64>,
    time: Option<u64>,
    process: Option<Process>,
    kind: Option<Kind>,
    f: Option<Function>,
    key: Option<Value>,
    value: Option<Value>,
    swapped: Option<bool>,
    actual: Option<Value>,
    result: Option<Value>,
    node: Option<Arc<str>>,
    error: Option<Value>,
    extra: Entries,
    columns: Columns,
    time_column: u32,
    /// The offset added to the time.
    time_offset: u64,
}

/// The text of a line.
pub(crate) fn utf8(line: &[u8]) -> Parsed<&str> {
    std::str::from_utf8(line).map_err(|error| LineError {
        at: error.valid_up_to(),
        problem: ReadProblem::InvalidText,
    })
}

/// Reads an event. O(n) in the length of the line.
pub(crate) fn event(line: &[u8], strings: &mut Strings) -> Parsed<EventLine> {
    shifted_event(line, strings, 0)
}

/// Reads the next event of a file. Times have no sign, so the first one sets `shift` to what
/// lifts it to zero.
pub(super) fn next_event(
    line: &[u8],
    strings: &mut Strings,
    shift: &mut Option<u64>,
) -> Parsed<EventLine> {
    if shift.is_none() {
        *shift = match event(line, strings) {
            Ok(read) if read.event.time.is_none() => return Ok(read),
            Ok(_) => Some(0),
            Err(error) => below_zero(&error.problem),
        };
    }
    shifted_event(line, strings, shift.unwrap_or(0))
}

/// How far a time is below zero, if that is the problem.
pub(crate) fn below_zero(problem: &ReadProblem) -> Option<u64> {
    match problem {
        ReadProblem::WrongType {
            key: "time", found, ..
        } => found.strip_prefix('-')?.parse().ok(),
        _ => None,
    }
}

fn shifted_event(line: &[u8], strings: &mut Strings, shift: u64) -> Parsed<EventLine> {
    let mut syntax = JsonSyntax::new(utf8(line)?, strings);
    let start = object_start(&mut syntax)?;
    let mut parts = JsonParts {
        time_offset: shift,
        ..JsonParts::default()
    };
    parts.columns.event = ordinal(start);
    syntax.object(|syntax, at, key| parts.field(syntax, at, key))?;
    syntax.end()?;
    parts.finish(start)
}

/// Parses the first line of a history file, such as `{"testimony":1,"model":"queue"}`, where
/// `testimony` gives the version of the format. O(n) in the length of the line.
pub(crate) fn header(line: &[u8], strings: &mut Strings) -> Parsed<Header> {
    let mut syntax = JsonSyntax::new(utf8(line)?, strings);
    let start = syntax.at_next();
    if syntax.upcoming() != Some(b'{') {
        return Err(syntax.error(ReadProblem::NoHeader));
    }

    let mut parts = JsonHeaderParts::default();
    syntax.object(|syntax, key_at, key| parts.parse_field(syntax, key_at, key))?;
    syntax.end()?;
    parts.finish(start)
}

/// The parts of a header as they are found.
#[derive(Default)]
struct JsonHeaderParts {
    header: Header,
    seen: Entries,
    version: Option<Value>,
    /// Where the version starts in the line.
    version_at: usize,
}

impl JsonHeaderParts {
    /// Parses and stores the value of `key`. Fails if the key is repeated.
    fn parse_field(
        &mut self,
        syntax: &mut JsonSyntax<'_, '_>,
        key_at: usize,
        key: &str,
    ) -> Parsed<()> {
        let value_at = syntax.at;
        let key = syntax.shared(key);
        let value = syntax.value()?;
        if !self.seen.push(Arc::clone(&key), value.clone()) {
            return Err(duplicate(key_at, &key));
        }

        if &*key == "testimony" {
            self.version = Some(value);
            self.version_at = value_at;
            return Ok(());
        }
        set_header_key(&mut self.header, key, value).map_err(|problem| LineError {
            at: value_at,
            problem,
        })
    }

    /// Returns the header if we support its version. Only a version tells it from other objects.
    fn finish(self, start: usize) -> Parsed<Header> {
        const SUPPORTED_VERSION: u64 = 1;
        match self.version {
            Some(version) if version.to_u64() == Some(SUPPORTED_VERSION) => Ok(self.header),
            Some(other) => Err(LineError {
                at: self.version_at,
                problem: ReadProblem::Version(excerpt(&other.to_string())),
            }),
            None => Err(LineError {
                at: start,
                problem: ReadProblem::NoHeader,
            }),
        }
    }
}

fn object_start(syntax: &mut JsonSyntax<'_, '_>) -> Parsed<usize> {
    match syntax.upcoming() {
        Some(b'{') => Ok(syntax.at),
        _ => {
            let found = syntax.value()?;
            let problem = ReadProblem::Expected {
                expected: "an object",
                found: excerpt(&found.to_string()),
            };
            Err(LineError { at: 0, problem })
        }
    }
}

fn set_header_key(header: &mut Header, key: Arc<str>, value: Value) -> Result<(), ReadProblem> {
    match &*key {
        "model" => {
            let name = parse_string("model", value)?;
            let known = name
                .as_deref()
                .map(|name| Model::from_name(name).ok_or(name));
            header.model = known.transpose().map_err(|name| ReadProblem::WrongType {
                key: "model",
                expected: Model::choices(),
                found: excerpt(name),
            })?;
        }
        "initial" => header.initial = Some(value),
        "started" => header.started = parse_string("started", value)?,
        "run" => header.run = parse_string("run", value)?,
        "seed" => header.seed = parse_unsigned("seed", &value)?,
        "nodes" => header.nodes = nodes(&value)?,
        _ => header.extra.push((key, value)),
    }
    Ok(())
}

fn nodes(value: &Value) -> Result<Vec<Arc<str>>, ReadProblem> {
    let wrong = || wrong_type("nodes", "a list of strings", value);
    match value {
        Value::Null => Ok(Vec::new()),
        Value::List(items) => items
            .iter()
            .map(|element| match element {
                Value::Str(name) => Ok(Arc::clone(name)),
                _ => Err(wrong()),
            })
            .collect(),
        _ => Err(wrong()),
    }
}

impl JsonParts {
    fn field(&mut self, syntax: &mut JsonSyntax<'_, '_>, at: usize, key: &str) -> Parsed<()> {
        let Some(field) = KnownKey::from_name(key) else {
            let key = syntax.shared(key);
            let value = syntax.value()?;
            return if self.extra.push(Arc::clone(&key), value) {
                Ok(())
            } else {
                Err(duplicate(at, &key))
            };
        };
        let bit = 1 << field as u16;
        if self.seen & bit != 0 {
            return Err(duplicate(at, key));
        }
        self.seen |= bit;
        self.parse_known_field(syntax, field)
    }

    /// Parses the next JSON value, and stores it in the event's field for `key`. Also records the
    /// columns of the values that a later error message may point at.
    fn parse_known_field(&mut self, parser: &mut JsonSyntax<'_, '_>, key: KnownKey) -> Parsed<()> {
        // Offsets count from 0, but columns from 1.
        let column = ordinal(parser.at);

        match key {
            // These fields accept any JSON value.
            KnownKey::Key => {
                self.key = Some(interned_value(parser)?);
                self.columns.key = column;
            }
            KnownKey::Value => {
                self.value = Some(parser.value()?);
                self.columns.value = column;
            }
            KnownKey::Result => {
                self.result = Some(parser.value()?);
                self.columns.result = column;
            }
            KnownKey::Actual => self.actual = Some(parser.value()?),
            KnownKey::Error => self.error = Some(interned_value(parser)?),

            // These fields each require one type.
            KnownKey::Type => self.kind = Some(read_event_type(parser)?),
            KnownKey::F => {
                self.f = Some(read_function(parser)?);
                self.columns.f = column;
            }
            KnownKey::Process => {
                self.process = Some(read_as(parser, parse_process)?);
                self.columns.process = column;
            }
            KnownKey::Time => {
                self.time = read_as(parser, |value| parse_time(&value, self.time_offset))?;
                self.time_column = column;
            }
            KnownKey::Index => {
                self.index = read_as(parser, |value| parse_unsigned("index", &value))?;
            }
            KnownKey::Node => self.node = read_as(parser, |value| parse_string("node", value))?,
            KnownKey::Swapped => self.swapped = read_as(parser, parse_swapped)?,
        }
        Ok(())
    }

    fn finish(self, start: usize) -> Parsed<EventLine> {
        let missing = |key| LineError {
            at: start,
            problem: ReadProblem::MissingKey(key),
        };
        let extra = self.extra.list;
        Ok(EventLine {
            indexed: self.index.is_some(),
            columns: self.columns,
            time: self.time_column,
            event: Event {
                index: self.index.unwrap_or_default(),
                time: self.time,
                process: self.process.ok_or_else(|| missing("process"))?,
                kind: self.kind.ok_or_else(|| missing("type"))?,
                f: self.f.ok_or_else(|| missing("f"))?,
                key: self.key,
                value: self.value,
                swapped: self.swapped,
                actual: self.actual,
                result: self.result,
                node: self.node,
                error: self.error,
                extra: (!extra.is_empty()).then(|| extra.into()),
            },
        })
    }
}

/// Reads the next value, and shares its string with earlier equal ones.
#[inline]
fn interned_value(parser: &mut JsonSyntax<'_, '_>) -> Parsed<Value> {
    parser.recurring()
}

/// Reads the next value and converts it. A failure to convert points at the value's start.
#[inline]
fn read_as<T>(
    parser: &mut JsonSyntax<'_, '_>,
    convert: impl FnOnce(Value) -> Result<T, ReadProblem>,
) -> Parsed<T> {
    let at = parser.at;
    convert(interned_value(parser)?).map_err(|problem| LineError { at, problem })
}

/// Reads an event's type straight from its string, to save building a JSON value.
#[inline]
fn read_event_type(parser: &mut JsonSyntax<'_, '_>) -> Parsed<Kind> {
    let at = parser.at;
    let kind = if parser.upcoming() == Some(b'"') {
        parse_kind(&parser.string("a type")?)
    } else {
        Err(wrong_type(
            "type",
            EVENT_TYPE_NAMES,
            &interned_value(parser)?,
        ))
    };
    kind.map_err(|problem| LineError { at, problem })
}

/// Reads an event's function straight from its string, to save building a JSON value.
#[inline]
fn read_function(parser: &mut JsonSyntax<'_, '_>) -> Parsed<Function> {
    let at = parser.at;
    if parser.upcoming() != Some(b'"') {
        let problem = wrong_type("f", "a string", &interned_value(parser)?);
        return Err(LineError { at, problem });
    }
    Ok(Function::from_name(&parser.string("a function")?))
}

/// Parses whether a compare-and-set has swapped; null is none.
fn parse_swapped(value: Value) -> Result<Option<bool>, ReadProblem> {
    match value {
        Value::Null => Ok(None),
        Value::Bool(swapped) => Ok(Some(swapped)),
        other => Err(wrong_type("swapped", "true or false", &other)),
    }
}

/// Parses an event's type, such as `invoke`.
#[inline]
fn parse_kind(name: &str) -> Result<Kind, ReadProblem> {
    Kind::from_name(name).ok_or_else(|| ReadProblem::WrongType {
        key: "type",
        expected: EVENT_TYPE_NAMES,
        found: excerpt(name),
    })
}

impl KnownKey {
    fn from_name(key: &str) -> Option<Self> {
        Some(match key {
            "index" => KnownKey::Index,
            "time" => KnownKey::Time,
            "process" => KnownKey::Process,
            "type" => KnownKey::Type,
            "f" => KnownKey::F,
            "key" => KnownKey::Key,
            "value" => KnownKey::Value,
            "swapped" => KnownKey::Swapped,
            "actual" => KnownKey::Actual,
            "result" => KnownKey::Result,
            "node" => KnownKey::Node,
            "error" => KnownKey::Error,
            _ => return None,
        })
    }
}

/// Whether the format knows a key of events.
pub(crate) fn is_field(key: &str) -> bool {
    KnownKey::from_name(key).is_some()
}

const EVENT_TYPE_NAMES: &str = "invoke, ok, fail or info";

fn parse_process(value: Value) -> Result<Process, ReadProblem> {
    if let Value::Str(name) = value {
        return Ok(Process::Named(name));
    }
    let wrong = || wrong_type("process", "a whole number (a client) or a string", &value);
    value.to_u64().map(Process::Client).ok_or_else(wrong)
}

/// A time after its shift; null is none.
fn parse_time(value: &Value, shift: u64) -> Result<Option<u64>, ReadProblem> {
    let time = match value {
        Value::Null => return Ok(None),
        Value::Int(time) => shift.checked_add_signed(*time),
        other => other.to_u64().and_then(|time| time.checked_add(shift)),
    };
    let expected = "a whole number of 64 bits (nanoseconds, as of `time.monotonic_ns()`) that is \
        not below the first time";
    time.map(Some)
        .ok_or_else(|| wrong_type("time", expected, value))
}

/// A number from 0 on; null is none.
fn parse_unsigned(key: &'static str, value: &Value) -> Result<Option<u64>, ReadProblem> {
    match value {
        Value::Null => Ok(None),
        other => {
            let expected = "a whole number from 0 to 2^64 - 1";
            let wrong = || wrong_type(key, expected, other);
            other.to_u64().map(Some).ok_or_else(wrong)
        }
    }
}

/// A string; null is none.
fn parse_string(key: &'static str, value: Value) -> Result<Option<Arc<str>>, ReadProblem> {
    match value {
        Value::Null => Ok(None),
        Value::Str(text) => Ok(Some(text)),
        other => Err(wrong_type(key, "a string", &other)),
    }
}

fn wrong_type(key: &'static str, expected: &'static str, found: &Value) -> ReadProblem {
    ReadProblem::WrongType {
        key,
        expected,
        found: excerpt(&found.to_string()),
    }
}
