//! Errors that differ only in ids, addresses or times are one kind.

use std::collections::BTreeMap;

/// The placeholder for the parts in which errors of one kind differ.
const GAP: &str = "…";
/// A number after one of these words names a cause, and is no id.
const BEFORE_A_CODE: [&str; 9] = [
    "status", "code", "errno", "error", "err", "http", "sqlstate", "exit", "signal",
];

/// Joins the groups whose texts are alike. A joined text keeps all that its groups share.
pub(super) fn merge<T>(groups: BTreeMap<String, Vec<T>>) -> Vec<(String, Vec<T>)> {
    let (texts, members): (Vec<String>, Vec<Vec<T>>) = groups.into_iter().unzip();
    let mut kinds: BTreeMap<Vec<&str>, (Vec<&str>, Vec<T>)> = BTreeMap::new();
    for (text, members) in texts.iter().zip(members) {
        let parts = parts(text);
        let kind = kinds.entry(shape(&parts));
        let (shared, all) = kind.or_insert_with(|| (parts.clone(), Vec::new()));
        for (shared, part) in shared.iter_mut().zip(parts) {
            if *shared != part {
                *shared = GAP;
            }
        }
        all.extend(members);
    }
    let kinds = kinds.into_values();
    kinds.map(|(parts, all)| (parts.concat(), all)).collect()
}

fn is_of_word(c: char) -> bool {
    c.is_alphanumeric() || "-_.".contains(c)
}

/// The words of a text, and what stands between them.
fn parts(mut text: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    while let Some(first) = text.chars().next() {
        let end = text.find(|c| is_of_word(c) != is_of_word(first));
        let (part, rest) = text.split_at(end.unwrap_or(text.len()));
        parts.push(part);
        text = rest;
    }
    parts
}

/// The parts of an error, with `GAP` for each word that has a digit and is no error code.
fn shape<'a>(parts: &[&'a str]) -> Vec<&'a str> {
    let mut before = None;
    let masked = parts.iter().map(|&part| {
        let is_id = part.contains(|c: char| c.is_ascii_digit()) && !is_code(before, part);
        if part.starts_with(is_of_word) {
            before = Some(part);
        }
        if is_id { GAP } else { part }
    });
    masked.collect()
}

/// Whether `word` is an error code, as in `code 11`, `status-503` and `E11000`, or a short number
/// that starts the text.
fn is_code(before: Option<&str>, word: &str) -> bool {
    let is_cue = |word: &str| {
        BEFORE_A_CODE
            .iter()
            .any(|cue| cue.eq_ignore_ascii_case(word))
    };
    let prefix = word.trim_end_matches(|c: char| c.is_ascii_digit());
    let digits = word.len() - prefix.len();
    let prefix = prefix.trim_end_matches(['-', '_']);
    match prefix {
        _ if word.len() <= 6 && before.is_some_and(is_cue) => true,
        "" => before.is_none() && digits <= 5,
        _ => is_cue(prefix) || (digits >= 4 && prefix.chars().all(|c| c.is_ascii_uppercase())),
    }
}
