//! Which format a file has, by its beginning.

use std::borrow::Cow;

use testimony_core::{Place, ReadError, ReadProblem, excerpt};

use crate::parse::{jepsen, porcupine, records, sessions};
use crate::reading::options::{Format, ReadOptions};

/// How many bytes tell the format of a file.
pub(crate) const DETECTION_BYTES: usize = 4096;

/// The format that the options name, or else the one that a decoded file has the look of, if it
/// looks like any.
pub(crate) fn format_of(bytes: &[u8], options: &ReadOptions) -> Option<Format> {
    if let Some(format) = options.format.or_else(|| sessions::detect_binary(bytes)) {
        return Some(format);
    }

    // If nothing is known behind the comments, one of them may be the heading of a table.
    if bytes.trim_ascii_start().starts_with(b"#")
        && let rest @ [_, ..] = behind_comments(bytes)
        && let Some(format) = detect_from_start(rest, options)
    {
        return Some(format);
    }
    detect_from_start(bytes, options)
}

/// Whether a line is a comment, and no tag or set of EDN.
pub(crate) fn is_comment(line: &str) -> bool {
    let text = line.trim_start_matches('#');
    line.starts_with('#') && (text.starts_with(' ') || !text.contains(['{', '[', '(']))
}

fn behind_comments(bytes: &[u8]) -> &[u8] {
    let mut rest = bytes.trim_ascii_start();
    while let Some(end) = memchr::memchr2(b'\n', b'\r', rest)
        && is_comment(&String::from_utf8_lossy(&rest[..end]))
    {
        rest = rest[end..].trim_ascii_start();
    }
    rest
}

/// Guesses the format of a file from its first bytes. `None` if it looks like no history.
fn detect_from_start(file: &[u8], options: &ReadOptions) -> Option<Format> {
    let bytes = file.trim_ascii_start();
    let start = String::from_utf8_lossy(&bytes[..bytes.len().min(DETECTION_BYTES)]);
    if let Some(format) = sessions::detect(&start) {
        return Some(format);
    }

    let first_line = start.lines().next().unwrap_or("");
    match bytes {
        [] => Some(Format::JsonLines),
        // No text format has a zero byte there. The error names the option for UTF-16.
        [_, 0, ..] => None,
        [b'{', ..] => Some(detect_after_brace(bytes, &start, first_line)),
        [b'[', ..] => Some(detect_after_square_bracket(bytes, &start)),
        // These begin a list, a comment and a tag in EDN.
        [b'(' | b';', ..] => Some(Format::Edn),
        [b'#', next, ..] if !next.is_ascii_whitespace() => Some(Format::Edn),
        _ => detect_lines(bytes, &start, first_line, options),
    }
}

/// The format of a file that begins with `{`, as an EDN map and a JSON object do.
fn detect_after_brace(bytes: &[u8], start: &str, first_line: &str) -> Format {
    if first_line.starts_with("{:process ") && is_porcupine_kv(first_line) {
        Format::PorcupineKv
    } else if skip_opening_brackets(start).starts_with([':', ';', '#']) {
        Format::Edn
    } else if is_header(bytes) {
        Format::JsonLines
    } else {
        Format::Records
    }
}

/// The format of a file that begins with `[`, as a JSON array, a log line or an EDN vector may.
fn detect_after_square_bracket(bytes: &[u8], start: &str) -> Format {
    if skip_opening_brackets(start).starts_with('"') {
        Format::Records
    } else if bytes.get(1).is_some_and(u8::is_ascii_alphanumeric) && is_log(bytes) {
        Format::JepsenLog
    } else {
        Format::Edn
    }
}

/// Skips to the first token that can tell JSON from EDN, which share their brackets.
fn skip_opening_brackets(text: &str) -> &str {
    text.trim_start_matches(|next: char| {
        next.is_whitespace() || matches!(next, '[' | '(' | '{' | ',')
    })
}

/// The format of a file that is neither JSON nor EDN. `line` is the first line of its `start`.
fn detect_lines(bytes: &[u8], start: &str, line: &str, options: &ReadOptions) -> Option<Format> {
    let begins_with_capital = bytes.first().is_some_and(u8::is_ascii_uppercase);
    if jepsen::is_event(line) {
        Some(Format::JepsenText)
    } else if jepsen::is_log(start) {
        Some(Format::JepsenLog)
    } else if begins_with_capital && line.contains("jepsen.") && is_porcupine_log(bytes) {
        Some(Format::PorcupineLog)
    } else if records::has_columns(start, options) {
        Some(Format::Table)
    } else if is_log(bytes) {
        Some(Format::JepsenLog)
    } else {
        None
    }
}

fn lines_of(bytes: &[u8]) -> impl Iterator<Item = Cow<'_, str>> {
    bytes
        .split(|byte| *byte == b'\n')
        .map(String::from_utf8_lossy)
}

fn is_log(bytes: &[u8]) -> bool {
    lines_of(bytes).any(|line| jepsen::logged(&line).is_some())
}

/// Whether every line that logs an event of Jepsen's has one that Porcupine reads.
fn is_porcupine_log(bytes: &[u8]) -> bool {
    lines_of(bytes).all(|line| porcupine::has_event(&line) || jepsen::logged(&line).is_none())
}

/// Whether the first line has the one key that every header has.
fn is_header(bytes: &[u8]) -> bool {
    const KEY: &[u8] = b"\"testimony\"";
    let end = memchr::memchr(b'\n', bytes).unwrap_or(bytes.len());
    let mut keys = memchr::memmem::find_iter(&bytes[..end], KEY);
    keys.any(|at| bytes[at + KEY.len()..].trim_ascii_start().starts_with(b":"))
}

/// Whether a line of EDN has just the keys that Porcupine's map has.
fn is_porcupine_kv(line: &str) -> bool {
    let words = [
        ":f :get, :key \"",
        ":f :put, :key \"",
        ":f :append, :key \"",
    ];
    words.iter().any(|word| line.contains(word))
        && ![":index", ":time", ":node"]
            .iter()
            .any(|key| line.contains(key))
}

/// The error about a file that is no history: what it looks like, and how one begins.
pub(crate) fn unknown_format_error(bytes: &[u8]) -> ReadError {
    let found = match bytes {
        [b'P', b'K', 3, 4, ..] => "a spreadsheet or a ZIP archive (save it as CSV, or unpack it)",
        [0xfd, b'7', b'z', b'X', b'Z', ..] => "a file packed with xz (unpack it with xz -d)",
        [b'B', b'Z', b'h', ..] => "a file packed with bzip2 (unpack it with bzip2 -d)",
        [0x04, 0x22, 0x4d, 0x18, ..] => "a file packed with lz4 (unpack it with lz4 -d)",
        [b'P', b'A', b'R', b'1', ..] => "a Parquet file (write it as CSV)",
        [b'S', b'Q', b'L', b'i', b't', b'e', ..] => "a SQLite database (write the table as CSV)",
        [b'J', b'E', b'P', b'S', b'E', b'N', ..] => {
            "Jepsen's test.jepsen (history.edn stands beside it)"
        }
        _ if bytes[..bytes.len().min(DETECTION_BYTES)].contains(&0) => {
            "binary data (UTF-16 without a byte order mark needs --encoding utf-16le or utf-16be)"
        }
        _ => "",
    };
    let start = bytes.trim_ascii_start();
    let problem = match found {
        "" if start.starts_with(b"<") => ReadProblem::ForeignText("a page of HTML or XML".into()),
        "" => {
            let text = String::from_utf8_lossy(&start[..start.len().min(DETECTION_BYTES)]);
            let line = text.lines().next().unwrap_or("").trim_end();
            ReadProblem::ForeignText(format!("text that begins with {:?}", excerpt(line)).into())
        }
        found => ReadProblem::NoHistory(found.into()),
    };
    ReadError {
        place: Place::of(bytes, bytes.len() - start.len()),
        problem,
    }
}
