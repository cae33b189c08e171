//! dbcop's three forms: the `history.bincode` of 2019, JSON, and text such as `[x:=1 y==2]`.

use testimony_core::json::strings::Strings;
use testimony_core::json::syntax::JsonSyntax;
use testimony_core::{Micro, Place, ReadError, ReadProblem, Value, Verb};

use super::collector::{Binary, SessionCollector, expected, lines, token};

/// Whether a file starts as dbcop's bincode does: with five small numbers and the length of a name.
pub(super) fn is_bincode(bytes: &[u8]) -> bool {
    let is_small = |number: &[u8]| number[4..] == [0; 4];
    bytes
        .get(..48)
        .is_some_and(|head| head.chunks(8).all(is_small) && head != [0; 48])
}

/// Parses a history in dbcop's binary format into sessions of transactions.
pub(super) fn read_bincode(bytes: &[u8]) -> Result<SessionCollector, ReadError> {
    let file = &mut Binary { bytes, at: 0 };
    skip_header(file)?;

    let mut collector = SessionCollector::default();
    let session_count = number(file)?;
    for session in 0..session_count {
        let transaction_count = number(file)?;
        for _ in 0..transaction_count {
            let transaction = collector.begin(session, None);
            transaction.micros = read_successful_steps(file)?;
            transaction.is_committed = truth(file)?;
        }
    }

    if file.at != bytes.len() {
        return Err(file.error(ReadProblem::Trailing));
    }
    Ok(collector.starting_at_zero())
}

/// Skips the numbers and texts at the start of a binary file, none of which is needed.
fn skip_header(file: &mut Binary<'_>) -> Result<(), ReadError> {
    const NUMBERS: usize = 5;
    /// The run's name, start and end.
    const TEXTS: usize = 3;

    file.at += NUMBERS * size_of::<u64>();
    for _ in 0..TEXTS {
        let length = number(file)?;
        for _ in 0..length {
            file.take::<1>()?;
        }
    }
    Ok(())
}

/// Parses the reads and writes of one transaction, and leaves out those that failed.
fn read_successful_steps(file: &mut Binary<'_>) -> Result<Vec<Micro>, ReadError> {
    let mut steps = Vec::new();
    let step_count = number(file)?;
    for _ in 0..step_count {
        let is_write = truth(file)?;
        let key = number(file)?;
        let value = number(file)?;
        let has_succeeded = truth(file)?;
        if has_succeeded {
            let verb = if is_write { Verb::Write } else { Verb::Read };
            steps.push(Micro::new(verb, key.into(), value.into()));
        }
    }
    Ok(steps)
}

fn number(file: &mut Binary<'_>) -> Result<u64, ReadError> {
    file.take().map(u64::from_le_bytes)
}

fn truth(file: &mut Binary<'_>) -> Result<bool, ReadError> {
    file.take().map(|[byte]| byte != 0)
}

pub(super) fn is_text(line: &str) -> bool {
    let first = line
        .strip_prefix('[')
        .and_then(|inside| inside.trim().split([' ', '\t', ']']).next());
    first.and_then(event_of_text).is_some()
}

/// Whether a text starts as dbcop's JSON does: with a list of sessions, bare or under `data`.
pub(super) fn is_json(start: &str) -> bool {
    let dense: String = start
        .chars()
        .filter(|letter| !letter.is_whitespace())
        .take(1 << 10)
        .collect();
    let sessions = dense
        .split_once("\"data\":")
        .map_or(&*dense, |(_, data)| data);
    let first = sessions.trim_start_matches(['[', ']', ',']);
    let is_transaction = first.starts_with("{\"events\":") || first.starts_with("{\"committed\":");
    sessions.starts_with("[[") && is_transaction && !dense.contains("\"testimony\":")
}

pub(super) fn read(text: &str) -> Result<SessionCollector, ReadError> {
    let is_json = is_json(text) || text.trim_start().starts_with('{');
    let collector = if is_json {
        read_json(text)
    } else {
        read_text(text)
    };
    collector.map(SessionCollector::starting_at_zero)
}

fn event_of_text(word: &str) -> Option<Micro> {
    if let Some((key, value)) = word.split_once(":=") {
        return Some(Micro::new(Verb::Write, token(key)?, token(value)?));
    }
    let (key, value) = word.split_once("==")?;
    let value = if value == "?" {
        Value::Null
    } else {
        token(value)?
    };
    Some(Micro::new(Verb::Read, token(key)?, value))
}

fn read_text(text: &str) -> Result<SessionCollector, ReadError> {
    let mut collector = SessionCollector::default();
    let mut session = 0;
    for (number, mut rest) in lines(text) {
        if rest.trim_matches('-').is_empty() {
            session += 1;
            continue;
        }
        while !rest.is_empty() && !rest.starts_with("//") {
            let wrong = || expected("a transaction such as [x:=1 y==2]", number, rest);
            let parts = rest
                .strip_prefix('[')
                .and_then(|inside| inside.split_once(']'));
            let (events, behind) = parts.ok_or_else(wrong)?;
            let micros: Option<_> = events.split_whitespace().map(event_of_text).collect();
            let listed = collector.begin(session, Some(number));
            listed.micros = micros.ok_or_else(wrong)?;
            listed.is_committed = !behind.starts_with('!');
            rest = behind.trim_start_matches('!').trim_start();
        }
    }
    Ok(collector)
}

fn field<'a>(object: &'a Value, name: &str) -> Option<&'a Value> {
    let Value::Map(entries) = object else {
        return None;
    };
    entries
        .iter()
        .find(|(key, _)| **key == *name)
        .map(|(_, value)| value)
}

fn event_of_json(event: &Value) -> Option<Micro> {
    let read = field(event, "Read").map(|access| (Verb::Read, access));
    let (verb, access) = read.or_else(|| Some((Verb::Write, field(event, "Write")?)))?;
    let part = |name| field(access, name).cloned();
    Some(Micro::new(verb, part("variable")?, part("version")?))
}

/// Parses a history in dbcop's JSON format into sessions of transactions.
fn read_json(text: &str) -> Result<SessionCollector, ReadError> {
    let document = parse_json_document(text)?;

    // The list of sessions stands bare, or under `data`.
    let sessions = items(field(&document, "data").unwrap_or(&document))?;
    let mut collector = SessionCollector::default();
    for (session, transactions) in (0..).zip(sessions) {
        for transaction in items(transactions)? {
            add_json_transaction(transaction, session, &mut collector)?;
        }
    }
    Ok(collector)
}

/// Parses a text that holds exactly one JSON value.
fn parse_json_document(text: &str) -> Result<Value, ReadError> {
    let mut strings = Strings::default();
    let mut syntax = JsonSyntax::new(text, &mut strings);
    syntax
        .value()
        .and_then(|document| syntax.end().map(|()| document))
        .map_err(|error| ReadError {
            place: Place::of(text.as_bytes(), error.at),
            problem: error.problem,
        })
}

/// Adds a transaction such as `{"events":[...],"committed":true}` to a session.
fn add_json_transaction(
    json: &Value,
    session: u64,
    collector: &mut SessionCollector,
) -> Result<(), ReadError> {
    let events = field(json, "events");
    let committed = field(json, "committed");
    let (Some(events), Some(Value::Bool(is_committed))) = (events, committed) else {
        return Err(wrong_shape("\"events\" and \"committed\"", json));
    };

    let transaction = collector.begin(session, None);
    transaction.is_committed = *is_committed;
    for event in items(events)? {
        let step = event_of_json(event)
            .ok_or_else(|| wrong_shape("a Read or Write with variable and version", event))?;
        transaction.micros.push(step);
    }
    Ok(())
}

fn items(list: &Value) -> Result<&[Value], ReadError> {
    match list {
        Value::List(items) => Ok(items),
        other => Err(wrong_shape(
            "a list of sessions, transactions or events",
            other,
        )),
    }
}

fn wrong_shape(what: &'static str, found: &Value) -> ReadError {
    expected(what, 1, &found.to_string())
}
