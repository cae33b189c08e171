//! Writes values as compact JSON.

use std::io::Write as _;

use crate::value::Value;

/// Appends a value as compact JSON.
pub(crate) fn value(out: &mut Vec<u8>, given: &Value) {
    match given {
        Value::Null => out.extend_from_slice(b"null"),
        Value::Bool(true) => out.extend_from_slice(b"true"),
        Value::Bool(false) => out.extend_from_slice(b"false"),
        Value::Int(int) => number(out, int),
        Value::Number(digits) => out.extend_from_slice(digits.as_bytes()),
        Value::Str(text) => string(out, text),
        Value::List(items) => list(out, items, value),
        Value::Map(entries) => {
            out.push(b'{');
            for (i, (key, element)) in entries.iter().enumerate() {
                if i > 0 {
                    out.push(b',');
                }
                string(out, key);
                out.push(b':');
                value(out, element);
            }
            out.push(b'}');
        }
    }
}

/// Appends a quoted string.
pub fn string(out: &mut Vec<u8>, text: &str) {
    out.push(b'"');
    let mut rest = text.as_bytes();
    while let Some(at) = rest
        .iter()
        .position(|byte| matches!(byte, b'"' | b'\\' | ..0x20))
    {
        out.extend_from_slice(&rest[..at]);
        escape(out, rest[at]);
        rest = &rest[at + 1..];
    }
    out.extend_from_slice(rest);
    out.push(b'"');
}

fn escape(out: &mut Vec<u8>, byte: u8) {
    let short = match byte {
        b'"' => b'"',
        b'\\' => b'\\',
        b'\n' => b'n',
        b'\r' => b'r',
        b'\t' => b't',
        0x08 => b'b',
        0x0c => b'f',
        other => {
            append(out, format_args!("\\u{other:04x}"));
            return;
        }
    };
    out.extend_from_slice(&[b'\\', short]);
}

pub(crate) fn list<T>(out: &mut Vec<u8>, items: &[T], mut write: impl FnMut(&mut Vec<u8>, &T)) {
    out.push(b'[');
    for (i, element) in items.iter().enumerate() {
        if i > 0 {
            out.push(b',');
        }
        write(out, element);
    }
    out.push(b']');
}

/// Appends a number.
pub fn number(out: &mut Vec<u8>, given: impl std::fmt::Display) {
    append(out, format_args!("{given}"));
}

fn append(out: &mut Vec<u8>, text: std::fmt::Arguments<'_>) {
    out.write_fmt(text).expect("a vector takes every byte");
}
