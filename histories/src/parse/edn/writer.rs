//! Events to EDN, one map a line, as Jepsen prints them.
//!
//! The header stands in a comment, which other readers pass over. A comparison that did not match
//! is written as Jepsen's clients would: a `:fail`, with `:error :no-match`.

use std::io;

use testimony_core::json::lines;
use testimony_core::value::json;
use testimony_core::{Event, Function, Kind, Micro, Order, Process, Recording, Value};

use super::{EQUAL_TIMES, HEADER};
use crate::reading::outcomes::NO_MATCH;

/// Writes a recording.
pub(crate) fn write(recording: &Recording, out: &mut impl io::Write) -> io::Result<()> {
    let mut text = Vec::from(HEADER);
    lines::write_header(&mut text, &recording.header);
    if recording.order == Order::Time {
        text.extend_from_slice(EQUAL_TIMES.as_bytes());
        text.push(b'\n');
    }
    for event in &recording.events {
        write_event(&mut text, event);
        if text.len() > CHUNK {
            out.write_all(&text)?;
            text.clear();
        }
    }
    out.write_all(&text)
}

/// How many bytes are written at a time.
const CHUNK: usize = 1 << 16;

/// Appends an event as one line of EDN.
fn write_event(out: &mut Vec<u8>, event: &Event) {
    // A comparison that did not match is written as Jepsen's clients would: as a `:fail`.
    let refused = event.f == Function::Cas
        && event.kind == Kind::Ok
        && event.swapped == Some(false)
        && event.is_of_client();
    let kind = if refused { Kind::Fail } else { event.kind };

    out.extend_from_slice(b"{:index ");
    number(out, event.index);
    if let Some(time) = event.time {
        out.extend_from_slice(b", :time ");
        number(out, time);
    }
    out.extend_from_slice(b", :process ");
    match &event.process {
        Process::Client(client) => number(out, *client),
        Process::Named(name) => word(out, name),
    }
    out.extend_from_slice(b", :type ");
    word(out, kind.name());
    out.extend_from_slice(b", :f ");
    word(out, event.f.name());

    field(out, "key", event.key.as_ref());
    let micros = if event.f == Function::Txn {
        event.value.as_ref().and_then(Micro::decode)
    } else {
        None
    };
    match micros {
        Some(micros) => transaction_field(out, &micros),
        None => field(out, "value", event.value.as_ref()),
    }

    if !refused {
        swapped(out, event);
    }
    field(out, "actual", event.actual.as_ref());
    field(out, "result", event.result.as_ref());
    if let Some(node) = &event.node {
        field(out, "node", Some(&Value::Str(node.clone())));
    }
    if refused {
        write_no_match_error(out, event.error.as_ref());
    } else {
        field(out, "error", event.error.as_ref());
    }

    for (key, value) in event.extra.as_deref().unwrap_or_default() {
        field(out, key, Some(value));
    }
    out.extend_from_slice(b"}\n");
}

/// Writes a transaction's `:value`, with keywords as verbs because Elle requires them.
fn transaction_field(out: &mut Vec<u8>, micros: &[Micro]) {
    out.extend_from_slice(b", :value [");
    for (at, micro) in micros.iter().enumerate() {
        out.extend_from_slice(if at == 0 { b"[:" } else { b" [:" });
        out.extend_from_slice(micro.verb.name().as_bytes());
        for part in [&micro.key, &micro.value] {
            out.push(b' ');
            value(out, part);
        }
        out.push(b']');
    }
    out.push(b']');
}

/// Writes `:swapped` unless the reader would assume it: an `:ok` cas counts as swapped by default.
fn swapped(out: &mut Vec<u8>, event: &Event) {
    let completed = event.f == Function::Cas && event.kind == Kind::Ok && event.is_of_client();
    match event.swapped {
        Some(true) if completed => {}
        None if !completed => {}
        None => field(out, "swapped", Some(&Value::Null)),
        Some(swapped) => field(out, "swapped", Some(&Value::Bool(swapped))),
    }
}

fn write_no_match_error(out: &mut Vec<u8>, error: Option<&Value>) {
    out.extend_from_slice(b", :error ");
    match error {
        None => word(out, NO_MATCH),
        Some(error) => {
            out.push(b'[');
            word(out, NO_MATCH);
            out.push(b' ');
            value(out, error);
            out.push(b']');
        }
    }
}

fn field(out: &mut Vec<u8>, key: &str, given: Option<&Value>) {
    if let Some(given) = given {
        out.extend_from_slice(b", ");
        word(out, key);
        out.push(b' ');
        value(out, given);
    }
}

/// A keyword if it can be one, else a string.
fn word(out: &mut Vec<u8>, text: &str) {
    if is_keyword(text) {
        out.push(b':');
        out.extend_from_slice(text.as_bytes());
    } else {
        string(out, text);
    }
}

fn is_keyword(text: &str) -> bool {
    let starts = text.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_');
    let plain = |next: char| next.is_ascii_alphanumeric() || "*!_?$%&=<>.+-/".contains(next);
    starts && text.chars().all(plain) && !text.ends_with('/')
}

/// Appends a value in EDN.
fn value(out: &mut Vec<u8>, given: &Value) {
    match given {
        Value::Null => out.extend_from_slice(b"nil"),
        Value::Bool(truth) => out.extend_from_slice(if *truth { b"true" } else { b"false" }),
        Value::Int(int) => number(out, int),
        Value::Number(digits) => {
            out.extend_from_slice(digits.as_bytes());
            // The suffix marks an integer of any size.
            if !digits.contains(['.', 'e', 'E']) {
                out.push(b'N');
            }
        }
        Value::Str(text) => string(out, text),

        Value::List(items) => {
            out.push(b'[');
            for (i, element) in items.iter().enumerate() {
                if i > 0 {
                    out.push(b' ');
                }
                value(out, element);
            }
            out.push(b']');
        }
        Value::Map(entries) => {
            out.push(b'{');
            for (i, (key, element)) in entries.iter().enumerate() {
                if i > 0 {
                    out.extend_from_slice(b", ");
                }
                string(out, key);
                out.push(b' ');
                value(out, element);
            }
            out.push(b'}');
        }
    }
}

/// EDN's strings have the escapes of JSON's.
fn string(out: &mut Vec<u8>, text: &str) {
    json::string(out, text);
}

fn number(out: &mut Vec<u8>, given: impl std::fmt::Display) {
    json::number(out, given);
}
