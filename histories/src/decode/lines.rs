//! The lines of a decoded text: whether they are valid, how they end, and whether the last is torn.

use testimony_core::{Place, ReadError, ReadProblem, ordinal};

/// The byte that ends the lines of a text. It is `\r` if the first line ends with that alone, as
/// in the tables that spreadsheets write for old Macs, and else `\n`.
pub fn line_ending(text: &[u8]) -> u8 {
    let Some(end) = memchr::memchr2(b'\n', b'\r', text) else {
        return b'\n';
    };
    match text[end..].iter().find(|byte| **byte != b'\r') {
        Some(b'\n') | None => b'\n',
        Some(_) => b'\r',
    }
}

/// The place of the byte at `offset`. O(offset).
pub(crate) fn place_of(text: &[u8], offset: usize) -> Place {
    let ending = line_ending(text);
    let before = &text[..offset];
    let start = memchr::memrchr(ending, before).map_or(0, |end| end + 1);
    Place {
        line: ordinal(memchr::memchr_iter(ending, before).count()),
        column: ordinal(offset - start),
    }
}

/// Validates a decoded text.
///
/// # Errors
/// Names the place of the first sequence that was invalid in the file's encoding.
pub fn validated(text: &[u8]) -> Result<&str, ReadError> {
    str::from_utf8(text).map_err(|error| ReadError {
        place: place_of(text, error.valid_up_to()),
        problem: ReadProblem::InvalidText,
    })
}

/// A last line that is torn whatever its format. It ends within a character, or in the zeros that
/// a power loss leaves after the last saved bytes.
pub(crate) struct TornEnd<'a> {
    /// The whole lines before it.
    pub(crate) before: &'a [u8],
    pub(crate) line: u32,
}

impl<'a> TornEnd<'a> {
    /// The torn last line of a text, if it has one. O(1) if not.
    pub(crate) fn find(text: &'a [u8]) -> Option<Self> {
        let has_zeros = text.last() == Some(&0);
        if !has_zeros && !ends_within_character(text) {
            return None;
        }
        let start = memchr::memrchr(line_ending(text), text).map_or(0, |end| end + 1);

        // Nothing would be left of a file of one line, so its invalid end is the better error.
        (has_zeros || start > 0).then(|| TornEnd {
            before: &text[..start],
            line: place_of(text, start).line,
        })
    }
}

fn ends_within_character(text: &[u8]) -> bool {
    let end = &text[text.len().saturating_sub(3)..];
    let Some(start) = end.iter().rposition(|byte| byte & 0xc0 != 0x80) else {
        return false;
    };
    str::from_utf8(&end[start..]).is_err_and(|error| error.error_len().is_none())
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
    fn the_first_line_shows_how_lines_end() {
        for text in ["", "a", "a\r", "a\nb\rc", "a\r\nb", "a\r\r\nb"] {
            assert_eq!(line_ending(text.as_bytes()), b'\n', "{text:?}");
        }
        assert_eq!(line_ending(b"a\r\"b\nc\"\r"), b'\r');
    }

    #[test]
    fn a_torn_end_is_cut_off_behind_the_last_whole_line() {
        for text in [&b"1\n2\n{\"a\0\0\0"[..], b"1\n2\na\xe2\x82", b"1\r2\r\xc3"] {
            let torn = TornEnd::find(text).unwrap();
            assert_eq!((torn.before, torn.line), (&text[..4], 3));
        }
        assert_eq!(TornEnd::find(b"\0\0").unwrap().before, b"");
        for text in [&b""[..], b"1\n", b"1\n\xc3\xa9", b"1\n\xff", b"\xc3"] {
            assert!(TornEnd::find(text).is_none(), "{text:?}");
        }
    }
}
