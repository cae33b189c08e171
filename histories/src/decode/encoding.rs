//! Text as other programs save it, made UTF-8 whose lines end with `\n`.
//!
//! PowerShell writes UTF-16 with `>`, editors on Windows save in its code pages, and old ones end a
//! line with `\r` alone. What a big clean file costs is a look at its first and its last bytes.

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_16BE, UTF_16LE, WINDOWS_1252};
use testimony_core::place::ordinal;
use testimony_core::{Place, ReadError, ReadProblem};

/// How many bytes tell the encoding and the format of a file.
pub(crate) const DETECTION_BYTES: usize = 4096;

/// The prefix that some editors add to UTF-8 files.
pub(crate) const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// The encoding and the line endings of a file, as its first bytes show them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TextEncoding {
    /// The file is not UTF-16, and its lines end with `\n`.
    PlainText,
    /// UTF-16, in either byte order.
    Wide(&'static Encoding),
    /// Lines end with `\r` alone.
    WithReturns,
}

impl TextEncoding {
    /// Detects the encoding from the beginning of a file.
    pub(crate) fn of(start: &[u8]) -> Self {
        match start {
            [0xff, 0xfe, ..] => TextEncoding::Wide(UTF_16LE),
            [0xfe, 0xff, ..] => TextEncoding::Wide(UTF_16BE),
            // Without a mark: every history begins with two characters of ASCII.
            [1..=255, 0, 1..=255, 0, ..] => TextEncoding::Wide(UTF_16LE),
            [0, 1..=255, 0, 1..=255, ..] => TextEncoding::Wide(UTF_16BE),
            _ if !start.contains(&b'\n') && start.contains(&b'\r') => TextEncoding::WithReturns,
            _ => TextEncoding::PlainText,
        }
    }
}

/// Whether a file that begins so can be read line by line: it is not in UTF-16, and its lines do
/// not end with `\r` alone.
pub fn is_plain(start: &[u8]) -> bool {
    TextEncoding::of(&start[..start.len().min(DETECTION_BYTES)]) == TextEncoding::PlainText
}

/// Converts UTF-16 to UTF-8, and lone `\r` line endings to `\n`. Other files are returned as they
/// are, in O(1).
pub fn plain(bytes: &[u8]) -> Cow<'_, [u8]> {
    let start = &bytes[..bytes.len().min(DETECTION_BYTES)];
    match TextEncoding::of(start) {
        TextEncoding::PlainText => Cow::Borrowed(bytes),
        TextEncoding::Wide(encoding) => {
            let (text, _) = encoding.decode_with_bom_removal(bytes);
            let text = text.into_owned().into_bytes();
            match TextEncoding::of(&text[..text.len().min(DETECTION_BYTES)]) {
                TextEncoding::WithReturns => Cow::Owned(with_newlines(text)),
                _ => Cow::Owned(text),
            }
        }
        TextEncoding::WithReturns => Cow::Owned(with_newlines(bytes.to_vec())),
    }
}

fn with_newlines(mut text: Vec<u8>) -> Vec<u8> {
    for byte in text.iter_mut().filter(|byte| **byte == b'\r') {
        *byte = b'\n';
    }
    text
}

/// Bytes that are no UTF-8, as the code page of western Windows. Each byte is a character of its
/// own, so whatever the code page was, equal texts stay equal and others differ.
pub(crate) fn decode_code_page(bytes: &[u8]) -> Vec<u8> {
    let (text, _) = WINDOWS_1252.decode_without_bom_handling(bytes);
    text.into_owned().into_bytes()
}

/// Validates bytes as UTF-8, and removes a byte order mark.
pub(crate) fn utf8(bytes: &[u8]) -> Result<&str, ReadError> {
    let bytes = bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(bytes);
    std::str::from_utf8(bytes).map_err(|error| ReadError {
        place: Place::of(bytes, error.valid_up_to()),
        problem: ReadProblem::NotUtf8,
    })
}

/// The zeros that a power loss leaves after the last saved bytes.
pub(crate) struct Zeros<'a> {
    /// The bytes before the zeros, up to the end of a line.
    pub(crate) before: &'a [u8],
    /// The line on which the trailing zero bytes begin.
    pub(crate) line: u32,
}

impl<'a> Zeros<'a> {
    /// The zeros at the end, if there are any. O(1) if not.
    pub(crate) fn at_the_end(bytes: &'a [u8]) -> Option<Self> {
        (bytes.last() == Some(&0)).then(|| {
            let saved = bytes.iter().rposition(|byte| *byte != 0);
            let saved = saved.map_or(0, |last| last + 1);
            let line = Place::of(bytes, saved).line;
            let end = memchr::memrchr(b'\n', &bytes[..saved]);
            Zeros {
                before: &bytes[..end.map_or(0, |newline| newline + 1)],
                line,
            }
        })
    }
}

/// A line of a text, without its line ending.
pub(crate) struct TextLine<'a> {
    /// The line's number, from 1.
    pub(crate) number: u32,
    pub(crate) line: &'a str,
    pub(crate) has_newline: bool,
}

/// The lines of a text that are not blank.
pub(crate) fn lines(text: &str) -> impl Iterator<Item = TextLine<'_>> {
    let lines = text.split_inclusive('\n').enumerate();
    lines
        .map(|(index, line)| TextLine {
            number: ordinal(index),
            line: line.trim_end_matches(['\n', '\r']),
            has_newline: line.ends_with('\n'),
        })
        .filter(|TextLine { line, .. }| !line.trim().is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_every_program_become_the_same_text() {
        let text = "{\"a\":\"é\"}\n2\n";
        let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
        let returns = text.replace('\n', "\r").into_bytes();
        let wide_returns: Vec<u8> = text
            .replace('\n', "\r")
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        for bytes in [
            text.as_bytes().to_vec(),
            little.clone(),
            big.clone(),
            [&b"\xff\xfe"[..], &little].concat(),
            [&b"\xfe\xff"[..], &big].concat(),
            returns,
            wide_returns,
        ] {
            assert_eq!(plain(&bytes), text.as_bytes(), "{bytes:?}");
        }
        assert_eq!(decode_code_page(b"\xe9\x80"), "é€".as_bytes());
    }

    #[test]
    fn what_a_loss_of_power_leaves_is_cut_off_behind_the_last_whole_line() {
        let zeros = Zeros::at_the_end(b"1\n2\n{\"a\0\0\0").unwrap();
        assert_eq!((zeros.before, zeros.line), (&b"1\n2\n"[..], 3));
        assert_eq!(Zeros::at_the_end(b"\0\0").unwrap().before, b"");
        assert!(Zeros::at_the_end(b"1\n").is_none());
        assert!(Zeros::at_the_end(b"").is_none());
    }
}
