//! Adds what to write to the parser's error about a key.
//!
//! Serde reports its own errors only as text, so they are told apart by their first words.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;

use serde::Deserializer;
use serde::de::{self, Visitor};
use toml::Spanned;
use toml::de::{DeTable, DeValue, Error, ValueDeserializer};

use super::rows;

/// Serde's words for what it expected, and those of a scenario.
const TYPES: [(&str, &str); 8] = [
    ("u8", "a whole number"),
    ("u16", "a whole number"),
    ("u32", "a whole number"),
    ("u64", "a whole number"),
    ("f64", "a number"),
    ("a boolean", "true or false"),
    ("a sequence", "a list"),
    ("a map", "a table"),
];

/// The error about `text`, with an example of the key or the place where it belongs.
pub(in crate::plan) fn advised(error: Error, text: &str) -> Error {
    let (Some(span), Ok(file)) = (error.span(), DeTable::parse(text)) else {
        return error;
    };
    let Some(path) = path_to(file.get_ref(), &span) else {
        return error;
    };
    match advice(error.message(), &row_path(&path)) {
        Some(message) => error_at(span, &message),
        None => error,
    }
}

fn advice(message: &str, path: &[&str]) -> Option<String> {
    if message.starts_with("unknown field `") {
        return about_unknown(message, path);
    }
    if let Some(quoted) = message.strip_prefix("missing field `") {
        let missing = [path, &[quoted.trim_end_matches('`')]].concat();
        let row = rows().find(|row| row.is_at(&missing))?;
        return Some(format!("{message}: add one like `{}`", row.line()));
    }
    let is_of_type = |start: &&str| message.starts_with(start);
    ["invalid ", "wanted "].into_iter().find(is_of_type)?;
    let example = example_at(path)?;
    Some(format!(
        "{}: write it like `{example}`",
        in_plain_words(message)
    ))
}

/// A line that sets the key at `path`, or else the innermost key that holds it and has a row.
fn example_at(path: &[&str]) -> Option<String> {
    if let Some(row) = rows().find(|row| row.is_at(path)) {
        return Some(row.line());
    }
    let (_, tables) = path.split_last()?;
    example_at(tables)
}

/// Says where an unknown key belongs, if another table has it. The parser's list of the top-level
/// keys lacks the shared ones, so it is replaced.
fn about_unknown(message: &str, path: &[&str]) -> Option<String> {
    let (key, tables) = path.split_last()?;
    if !tables.is_empty() {
        let is_top_level = rows().any(|row| row.is_top_level() && row.key() == *key);
        return is_top_level.then(|| {
            format!("{message}. If you mean the scenario's `{key}`, write it above the first table")
        });
    }
    let mut homes = BTreeSet::new();
    for row in rows() {
        let mut parts = row.name.split('.');
        if let (Some(table), Some(inner)) = (parts.next(), parts.next())
            && inner == *key
        {
            homes.insert(format!("`{table}.{key}`"));
        }
    }
    if !homes.is_empty() {
        let homes = Vec::from_iter(homes).join(" or ");
        return Some(format!("unknown field `{key}`: write {homes}"));
    }
    let known = rows().filter(|row| row.is_top_level());
    let known = Vec::from_iter(known.map(|row| format!("`{}`", row.name))).join(", ");
    Some(format!("unknown field `{key}`, expected one of {known}"))
}

fn in_plain_words(message: &str) -> String {
    let Some((found, expected)) = message.rsplit_once(", expected ") else {
        return message.to_owned();
    };
    let plain = match TYPES.iter().find(|(words, _)| *words == expected) {
        Some((_, plain)) => plain,
        None if expected.starts_with("struct ") => "a table",
        None => expected,
    };
    format!("{found}, expected {plain}")
}

/// The keys that lead to the innermost key or value at this place of the file.
fn path_to<'a>(table: &'a DeTable<'_>, place: &Range<usize>) -> Option<Vec<&'a str>> {
    table.iter().find_map(|(key, value)| {
        let is_here = key.span() == *place || value.span() == *place;
        let mut path = inner_path(value.get_ref(), place).or(is_here.then(Vec::new))?;
        path.insert(0, key.get_ref().as_ref());
        Some(path)
    })
}

fn inner_path<'a>(value: &'a DeValue<'_>, place: &Range<usize>) -> Option<Vec<&'a str>> {
    match value {
        DeValue::Table(table) => path_to(table, place),
        DeValue::Array(items) => items.iter().find_map(|item| {
            inner_path(item.get_ref(), place).or((item.span() == *place).then(Vec::new))
        }),
        _ => None,
    }
}

/// The path without the names that the user has chosen.
fn row_path<'a>(path: &[&'a str]) -> Vec<&'a str> {
    let mut path = path.to_vec();
    if path.len() > 2 && rows().any(|row| row.has_named_tables() && row.is_at(&path[..2])) {
        path.remove(2);
    }
    path
}

/// The parser's errors have no constructor with a place. It gives one to the refusal of a value.
fn error_at(place: Range<usize>, message: &str) -> Error {
    let value = ValueDeserializer::from(Spanned::new(place, DeValue::Boolean(true)));
    let Err(error) = value.deserialize_any(Refusal(message));
    error
}

struct Refusal<'a>(&'a str);

impl Visitor<'_> for Refusal<'_> {
    type Value = std::convert::Infallible;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("nothing")
    }

    fn visit_bool<E: de::Error>(self, _: bool) -> Result<Self::Value, E> {
        Err(E::custom(self.0))
    }
}
