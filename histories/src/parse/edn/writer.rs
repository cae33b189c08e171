//! Events to EDN, one map a line, as Jepsen prints them.
//!
//! The header stands in a comment, which other readers pass over. A comparison that did not match
//! is written as Jepsen's clients would: a `:fail`, with `:error :no-match`.

use std::io;

use testimony_core::json::{self, lines};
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

/// Appends an event as one line of EDN, for example
/// `{:index 0, :process 1, :type :invoke, :f :write, :value 7}`. Absent fields are left out.
fn write_event(out: &mut Vec<u8>, event: &Event) {
    // Write a compare-and-set that did not match as Jepsen's clients would: as a `:fail` with the
    // error `:no-match`, instead of an `:ok` with `:swapped false`.
    let is_mismatch = is_cas_mismatch(event);
    let kind = if is_mismatch { Kind::Fail } else { event.kind };

    out.push(b'{');
    write_leading_fields(out, event, kind);
    write_field(out, "key", event.key.as_ref());
    write_value_field(out, event);
    if !is_mismatch {
        write_swapped_field(out, event);
    }
    write_field(out, "actual", event.actual.as_ref());
    write_field(out, "result", event.result.as_ref());
    if let Some(node) = &event.node {
        write_field(out, "node", Some(&Value::Str(node.clone())));
    }
    if is_mismatch {
        write_no_match_error(out, event.error.as_ref());
    } else {
        write_field(out, "error", event.error.as_ref());
    }

    for (key, value) in event.extra.as_deref().unwrap_or_default() {
        write_field(out, key, Some(value));
    }
    out.extend_from_slice(b"}\n");
}

/// Whether an event completes a client's compare-and-set that found another value.
fn is_cas_mismatch(event: &Event) -> bool {
    event.f == Function::Cas
        && event.kind == Kind::Ok
        && event.swapped == Some(false)
        && event.is_of_client()
}

/// Writes `:index`, `:time`, `:process`, `:type` and `:f`, with `kind` as the type.
fn write_leading_fields(out: &mut Vec<u8>, event: &Event, kind: Kind) {
    out.extend_from_slice(b":index ");
    write_number(out, event.index);
    if let Some(time) = event.time {
        out.extend_from_slice(b", :time ");
        write_number(out, time);
    }
    out.extend_from_slice(b", :process ");
    match &event.process {
        Process::Client(client) => write_number(out, *client),
        Process::Named(name) => write_word(out, name),
    }
    out.extend_from_slice(b", :type ");
    write_word(out, kind.name());
    out.extend_from_slice(b", :f ");
    write_word(out, event.f.name());
}

/// Writes an event's `:value`, if it has one.
fn write_value_field(out: &mut Vec<u8>, event: &Event) {
    if event.f == Function::Txn
        && let Some(micros) = event.value.as_ref().and_then(Micro::decode)
    {
        write_transaction_field(out, &micros);
    } else {
        write_field(out, "value", event.value.as_ref());
    }
}

/// Writes a transaction's `:value`, with keywords as verbs because Elle requires them.
fn write_transaction_field(out: &mut Vec<u8>, micros: &[Micro]) {
    out.extend_from_slice(b", :value [");
    for (at, micro) in micros.iter().enumerate() {
        out.extend_from_slice(if at == 0 { b"[:" } else { b" [:" });
        out.extend_from_slice(micro.verb.name().as_bytes());
        for part in [&micro.key, &micro.value] {
            out.push(b' ');
            write_value(out, part);
        }
        out.push(b']');
    }
    out.push(b']');
}

/// Writes `:swapped` unless the reader would assume it: an `:ok` cas counts as swapped by default.
fn write_swapped_field(out: &mut Vec<u8>, event: &Event) {
    let completed = event.f == Function::Cas && event.kind == Kind::Ok && event.is_of_client();
    match event.swapped {
        Some(true) if completed => {}
        None if !completed => {}
        None => write_field(out, "swapped", Some(&Value::Null)),
        Some(swapped) => write_field(out, "swapped", Some(&Value::Bool(swapped))),
    }
}

fn write_no_match_error(out: &mut Vec<u8>, error: Option<&Value>) {
    out.extend_from_slice(b", :error ");
    match error {
        None => write_word(out, NO_MATCH),
        Some(error) => {
            out.push(b'[');
            write_word(out, NO_MATCH);
            out.push(b' ');
            write_value(out, error);
            out.push(b']');
        }
    }
}

fn write_field(out: &mut Vec<u8>, key: &str, given: Option<&Value>) {
    if let Some(given) = given {
        out.extend_from_slice(b", ");
        write_word(out, key);
        out.push(b' ');
        write_value(out, given);
    }
}

/// A keyword if it can be one, else a string.
fn write_word(out: &mut Vec<u8>, text: &str) {
    if is_keyword(text) {
        out.push(b':');
        out.extend_from_slice(text.as_bytes());
    } else {
        write_string(out, text);
    }
}

fn is_keyword(text: &str) -> bool {
    let starts = text.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_');
    let plain = |next: char| next.is_ascii_alphanumeric() || "*!_?$%&=<>.+-/".contains(next);
    starts && text.chars().all(plain) && !text.ends_with('/')
}

/// Appends a value to `out` in EDN, Clojure's data notation, such as `{"x" [1 2], "y" nil}`.
fn write_value(out: &mut Vec<u8>, value: &Value) {
    match value {
        Value::Null => out.extend_from_slice(b"nil"),
        Value::Bool(truth) => out.extend_from_slice(if *truth { b"true" } else { b"false" }),
        Value::Int(int) => write_number(out, int),
        Value::Number(digits) => {
            out.extend_from_slice(digits.as_bytes());
            // An integer here is too large for `Int`, and EDN marks big integers with `N`.
            if !digits.contains(['.', 'e', 'E']) {
                out.push(b'N');
            }
        }
        Value::Str(text) => write_string(out, text),

        Value::List(items) => {
            out.push(b'[');
            for (i, element) in items.iter().enumerate() {
                if i > 0 {
                    out.push(b' ');
                }
                write_value(out, element);
            }
            out.push(b']');
        }
        Value::Map(entries) => {
            out.push(b'{');
            for (i, (key, element)) in entries.iter().enumerate() {
                if i > 0 {
                    out.extend_from_slice(b", ");
                }
                write_string(out, key);
                out.push(b' ');
                write_value(out, element);
            }
            out.push(b'}');
        }
    }
}

/// EDN's strings have the escapes of JSON's.
fn write_string(out: &mut Vec<u8>, text: &str) {
    json::string(out, text);
}

fn write_number(out: &mut Vec<u8>, given: impl std::fmt::Display) {
    json::number(out, given);
}
