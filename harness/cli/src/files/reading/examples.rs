//! Quotes sample records of another tool's file, each beside its interpretation.

use std::io::{BufRead, BufReader, Read};

use testimony_history::account::Account;
use testimony_history::words::shortened;
use testimony_history::{Place, ReadOptions, Warning, line_ending};

use crate::files::source::Source;

/// The most bytes of a record that are read, and the most characters that are shown.
const READ_BYTES: u64 = 4096;
const SHOWN_CHARACTERS: usize = 200;

/// One [`Warning::Example`] for each kind of operation: a record as written, and as interpreted.
pub(crate) fn examples(source: &Source, options: &ReadOptions, account: &Account) -> Vec<Warning> {
    let examples = account.examples.iter().map(|example| {
        let written = example
            .places
            .iter()
            .filter_map(|place| Some((place.line, written(source, options, *place)?.into())));
        Warning::Example {
            written: written.collect(),
            understood: example.understood.as_str().into(),
        }
    });
    examples.collect()
}

/// The record that begins at a place, on one line. `None` in a binary format.
pub(crate) fn written(source: &Source, options: &ReadOptions, place: Place) -> Option<String> {
    let mut start = Vec::new();
    let mut text = source.text(options).ok()?;
    text.by_ref()
        .take(READ_BYTES)
        .read_to_end(&mut start)
        .ok()?;
    let ending = line_ending(&start);

    let mut file = BufReader::new(start.as_slice().chain(text));
    for _ in 1..place.line {
        file.skip_until(ending).ok()?;
    }
    let before = u64::from(place.column.saturating_sub(1));
    std::io::copy(&mut file.by_ref().take(before), &mut std::io::sink()).ok()?;
    let mut bytes = Vec::new();
    file.take(READ_BYTES).read_to_end(&mut bytes).ok()?;
    let text = String::from_utf8_lossy(&bytes);
    if text.contains('\0') {
        return None;
    }
    let words: Vec<&str> = text[..end_of_record(&text)].split_whitespace().collect();
    Some(shortened(&words.join(" "), SHOWN_CHARACTERS, "..."))
}

/// The length of the first record in `text`. A map ends at its closing brace, and any other record
/// at the end of its line.
fn end_of_record(text: &str) -> usize {
    let mut depth = 0;
    let mut is_quoted = false;
    let mut is_escaped = false;
    let is_map = text.starts_with(['{', '#']);
    for (at, next) in text.char_indices() {
        match next {
            '\n' | '\r' if !is_map => return at,
            _ if std::mem::take(&mut is_escaped) => {}
            '\\' => is_escaped = is_quoted,
            '"' => is_quoted = !is_quoted,
            '{' if !is_quoted => depth += 1,
            '}' if !is_quoted && is_map && depth == 1 => return at + 1,
            '}' if !is_quoted => depth -= 1,
            _ => {}
        }
    }
    text.len()
}
