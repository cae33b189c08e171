//! Finds unknown keys in a history's header that look like misspellings of known ones.

use std::sync::Arc;
use std::time::Duration;

use testimony_history::{Header, Value};

use crate::files::reading::options::Reading;

const KNOWN: [&str; 13] = [
    "model",
    "initial",
    "initial-by-key",
    "excerpt",
    "promise",
    "level",
    "total",
    "negative-balances",
    "real-time",
    "clock-error",
    "started",
    "seed",
    "nodes",
];

/// Pairs each misspelt key of a header with the known key that it resembles.
pub(crate) fn keys(header: &Header) -> impl Iterator<Item = (Arc<str>, &'static str)> {
    let names = header.extra.iter().map(|(name, _)| name);
    let unknown = names.filter(|name| name.len() < 64 && !KNOWN.contains(&&***name));
    unknown.filter_map(|name| {
        let known = KNOWN.into_iter().find(|known| is_close(name, known))?;
        Some((Arc::clone(name), known))
    })
}

/// Changes `reading` as if the header's key `found` were spelt as `known`. Returns false if that
/// would add nothing.
pub(crate) fn correct(
    header: &Header,
    found: &str,
    known: &'static str,
    reading: &mut Reading,
) -> bool {
    let (Some(value), None) = (header.get(found), header.get(known)) else {
        return false;
    };
    match (known, value) {
        ("initial", _) if header.initial.is_none() && reading.initial.is_none() => {
            reading.initial = Some(value.to_string());
        }
        ("model", Value::Str(name)) if header.model.is_none() && reading.model.is_none() => {
            reading.model = Some(name.to_string());
            // A `mode` that names no model is the user's own key.
            return reading.model().is_ok();
        }
        ("clock-error", _) => reading.given.clock_error = value.to_u64().map(Duration::from_nanos),
        ("initial" | "model" | "started" | "seed" | "nodes", _) => return false,
        _ => reading.header_key = Some((known, value.clone())),
    }
    true
}

/// Whether a key is a known one with a slip of the keyboard, or with a word more, as in
/// `total-amount` and `initialValue`.
fn is_close(name: &str, known: &str) -> bool {
    let letters = |text: &str| -> String {
        let letters = text.chars().filter(char::is_ascii_alphanumeric);
        letters.map(|letter| letter.to_ascii_lowercase()).collect()
    };
    let name = letters(name);
    let known = letters(known);
    let affixes = [
        "",
        "amount",
        "value",
        "state",
        "name",
        "balance",
        "allow",
        "isolation",
        "ns",
        "s",
    ];
    let rest = name
        .strip_prefix(&known)
        .or_else(|| name.strip_suffix(&known));
    let has_a_word_more = rest.is_some_and(|rest| affixes.contains(&rest));
    let is_cut_short = name.len() >= 4 && known.starts_with(&name);
    has_a_word_more
        || is_cut_short
        || strsim::osa_distance(&name, &known) <= 1 + usize::from(known.len() > 6)
}
