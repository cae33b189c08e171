//! Tells the kinds of messages of a real server apart, without knowing its protocol.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::chance::fingerprint;

/// Only this many words identify a kind of message. Later ones are mostly the clients' data.
const WORDS_MAX: usize = 12;
/// A message counts as text if at most one in this many bytes is not printable.
const UNPRINTABLE_SHARE: usize = 8;
/// Text may follow a binary header of this size, which mostly holds its length.
const HEADER_BYTES: usize = 4;

/// The feature that identifies a kind of message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Form {
    /// The fingerprint of the first words of a text. It is short, since a report shows it and a
    /// handshake may hold a secret.
    Words(u16),
    /// A size, rounded down to its three highest bits.
    Size(usize),
}

impl Form {
    /// So many bytes at the start of a message are read.
    pub const HEAD_BYTES: usize = 160;

    /// Classifies a message by a hash of its first words if it is text, and else by its rounded
    /// size.
    pub fn of(message: &[u8]) -> Form {
        let head = message.get(HEADER_BYTES..message.len().min(Form::HEAD_BYTES));
        let is_printable = |byte: &u8| byte.is_ascii_graphic() || byte.is_ascii_whitespace();
        let head = head.unwrap_or_default();
        let unprintable = head.iter().filter(|byte| !is_printable(byte)).count();
        // Use only the first run of printable bytes: the buffer may hold several messages, and the
        // next header's length may look like a word.
        let first = head
            .split(|byte| !is_printable(byte))
            .find(|text| !text.is_empty());
        let words = words(&String::from_utf8_lossy(first.unwrap_or_default()));
        if words.is_empty() || unprintable * UNPRINTABLE_SHARE > head.len() {
            Form::of_size(message.len())
        } else {
            let [.., high, low] = fingerprint(&words).to_be_bytes();
            Form::Words(u16::from_be_bytes([high, low]))
        }
    }

    pub(super) fn of_size(bytes: usize) -> Form {
        let dropped = bytes.checked_ilog2().unwrap_or(0).saturating_sub(2);
        Form::Size(bytes >> dropped << dropped)
    }
}

/// The first words of a text, without those that hold a digit.
pub(super) fn words(text: &str) -> String {
    let words = text.split(|letter: char| !letter.is_alphanumeric());
    let words = words.filter(|word| !word.is_empty() && word.chars().all(char::is_alphabetic));
    Vec::from_iter(words.take(WORDS_MAX)).join(" ")
}

impl fmt::Display for Form {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Form::Words(fingerprint) => write!(f, "text {fingerprint:04x}"),
            Form::Size(bytes) => write!(f, "about {bytes} bytes"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chance::Chance;

    #[test]
    fn texts_differ_by_their_words_and_not_by_their_numbers() {
        let form = |text: &str| Form::of(&[b"\0\0\0\x47", text.as_bytes()].concat());
        let vote = form(r#"{"term":7,"vote":true}"#);
        assert_eq!(vote, form(r#"{"term":123456,"vote":true}"#));
        assert_eq!(vote, form("{\"term\":7,\"vote\":true}\0\0\0G{\"ping\"}"));
        assert_ne!(vote, form(r#"{"term":7,"vote":false}"#));
    }

    #[test]
    fn other_bytes_differ_by_their_size_to_within_a_quarter() {
        let mut chance = Chance::new(1, "bytes");
        for length in (0..HEADER_BYTES).chain(40..2_000) {
            let bytes = Vec::from_iter((0..length).map(|_| chance.below(256).to_le_bytes()[0]));
            let Form::Size(size) = Form::of(&bytes) else {
                panic!("{bytes:?} is no text");
            };
            assert!(size <= length && length <= size + size / 4, "{length}");
        }
    }
}
