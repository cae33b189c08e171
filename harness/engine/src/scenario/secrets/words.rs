//! Tells which values of the environment may be ordinary words, and where a word begins and ends.
//!
//! The environment holds settings such as `btree` beside passwords. Such a word also occurs in
//! `subtree`, in source code and in answers, where it reveals nothing.

/// Any shorter value counts as a word.
const SHORT: usize = 8;
/// The length of the longest word, such as `serializable`.
const LENGTH_MAX: usize = 12;
/// A number with fewer digits, such as a port or a timeout, occurs by chance in any log.
const DIGITS_MIN: usize = 6;
/// How many bytes before a place [`may_begin_after`] looks at.
pub(super) const CONTEXT: usize = 6;

/// Whether a value is short, or looks like a word or a number of ordinary length.
pub(super) fn is_word(value: &str) -> bool {
    let is_letter = |letter: char| letter.is_alphabetic() || "-_".contains(letter);
    let is_plain = value.chars().all(is_letter) || is_number(value);
    let length = value.chars().count();
    length < SHORT || (length <= LENGTH_MAX && is_plain)
}

/// Whether a value is a literal of JSON or a small number. A placeholder in its every place would
/// make a log unreadable, and would show the value by where it stands.
pub(super) fn is_everywhere(value: &str) -> bool {
    ["true", "false", "null"].contains(&value) || (is_number(value) && value.len() < DIGITS_MIN)
}

fn is_number(value: &str) -> bool {
    value
        .bytes()
        .all(|byte| byte.is_ascii_digit() || byte == b'.')
}

/// Whether a byte continues a word.
pub(super) fn is_in_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || !byte.is_ascii()
}

/// Whether a word may begin after these bytes. An escape or a colour code ends with a letter or a
/// digit, but is no part of the next word.
pub(super) fn may_begin_after(before: &[u8]) -> bool {
    match before {
        []
        | [.., b'\\', b'n' | b'r' | b't']
        | [.., b'[', b'm']
        | [.., b'[' | b';', b'0'..=b'9', b'm']
        | [.., b'[' | b';', b'0'..=b'9', b'0'..=b'9', b'm'] => true,
        [.., b'%', high, low] if high.is_ascii_hexdigit() && low.is_ascii_hexdigit() => true,
        [.., b'\\', b'u', _, _, _, last] if last.is_ascii_hexdigit() => true,
        [.., last] => !is_in_word(*last),
    }
}

/// Whether `text` has `value`, other than as a part of a longer word.
pub(crate) fn spells_out(text: &str, value: &str) -> bool {
    text.match_indices(value).any(|(at, _)| {
        let (before, rest) = text.as_bytes().split_at(at);
        may_begin_after(before) && !rest.get(value.len()).copied().is_some_and(is_in_word)
    })
}
