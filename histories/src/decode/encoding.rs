//! The one place where the bytes of a file become UTF-8.
//!
//! A byte order mark decides the encoding. Without one, it is the encoding that the user names, or
//! else UTF-8. UTF-8 is passed on untouched, and the parsers validate it as they read it.
//!
//! The usual adapter, `encoding_rs_io`, does not serve here. It turns every invalid sequence into
//! U+FFFD, which would make different values equal, and it cannot go on when a file grows.

use std::borrow::Cow;
use std::io::{self, Cursor, Read};

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8};

/// The length of the longest byte order mark.
const MARK_MAX: usize = 3;

/// Stands for an invalid sequence. UTF-8 never has this byte, so a parser refuses it at its place.
const INVALID: u8 = 0xff;

/// Stands for a character in which the file ends. It begins a character of UTF-8, so a parser sees
/// a torn line.
const UNFINISHED: u8 = 0xc2;

/// How many bytes are converted at a time.
const PIECE: usize = 1 << 16;

/// Converts a whole file to UTF-8 without a byte order mark. O(1) for UTF-8.
///
/// The result is valid UTF-8 only if the file is valid in its encoding.
pub fn decode<'a>(bytes: &'a [u8], named: Option<&'static Encoding>) -> Cow<'a, [u8]> {
    let (mut decoder, rest) = TextDecoder::behind_mark(bytes, named);
    if let TextDecoder::Utf8 = decoder {
        return Cow::Borrowed(rest);
    }
    let mut text = Vec::new();
    decoder.push(rest, &mut text);
    decoder.finish(&mut text);
    Cow::Owned(text)
}

/// Does what [`decode`] does, for a file that comes in pieces.
#[derive(Debug)]
pub(crate) enum TextDecoder {
    /// The bytes so far are too few to hold a byte order mark.
    Starting {
        start: Vec<u8>,
        named: Option<&'static Encoding>,
    },
    Utf8,
    Other(Decoder),
}

impl TextDecoder {
    pub(crate) fn new(named: Option<&'static Encoding>) -> Self {
        let start = Vec::new();
        TextDecoder::Starting { start, named }
    }

    /// The decoder for a file that begins with `start`, and the bytes that follow its mark.
    fn behind_mark<'a>(start: &'a [u8], named: Option<&'static Encoding>) -> (Self, &'a [u8]) {
        let (encoding, mark) = Encoding::for_bom(start).unwrap_or((named.unwrap_or(UTF_8), 0));
        let decoder = if encoding == UTF_8 {
            TextDecoder::Utf8
        } else {
            TextDecoder::Other(encoding.new_decoder_without_bom_handling())
        };
        (decoder, &start[mark..])
    }

    /// Appends the text of the next `bytes`, which may end anywhere.
    pub(crate) fn push(&mut self, bytes: &[u8], text: &mut Vec<u8>) {
        match self {
            TextDecoder::Starting { start, .. } => {
                start.extend_from_slice(bytes);
                if start.len() >= MARK_MAX {
                    self.leave_start(text);
                }
            }
            TextDecoder::Utf8 => text.extend_from_slice(bytes),
            TextDecoder::Other(decoder) => convert(decoder, bytes, false, text),
        }
    }

    /// Appends what is left when the file has ended.
    pub(crate) fn finish(&mut self, text: &mut Vec<u8>) {
        self.leave_start(text);
        // A `Decoder` must not be used after its last input.
        if let TextDecoder::Other(mut decoder) = std::mem::replace(self, TextDecoder::Utf8) {
            convert(&mut decoder, &[], true, text);
        }
    }

    fn leave_start(&mut self, text: &mut Vec<u8>) {
        if let TextDecoder::Starting { start, named } = self {
            let start = std::mem::take(start);
            let (decoder, rest) = TextDecoder::behind_mark(&start, *named);
            *self = decoder;
            self.push(rest, text);
        }
    }
}

fn convert(decoder: &mut Decoder, mut bytes: &[u8], is_end: bool, text: &mut Vec<u8>) {
    let mut buffer = [0; 1 << 12];
    loop {
        let (result, read, written) =
            decoder.decode_to_utf8_without_replacement(bytes, &mut buffer, is_end);
        text.extend_from_slice(&buffer[..written]);
        bytes = &bytes[read..];
        match result {
            DecoderResult::InputEmpty => return,
            DecoderResult::OutputFull => {}
            DecoderResult::Malformed(..) => text.push(if is_end { UNFINISHED } else { INVALID }),
        }
    }
}

/// Does what [`decode`] does, for a source that is read. UTF-8 goes straight to the caller.
pub(crate) struct TextReader<R> {
    source: R,
    decoder: TextDecoder,
    /// The text that is decoded and waits to be read.
    waiting: Cursor<Vec<u8>>,
}

impl<R> TextReader<R> {
    pub(crate) fn new(source: R, named: Option<&'static Encoding>) -> Self {
        TextReader {
            source,
            decoder: TextDecoder::new(named),
            waiting: Cursor::default(),
        }
    }
}

impl<R: Read> Read for TextReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = self.waiting.read(buffer)?;
            if read > 0 || buffer.is_empty() {
                return Ok(read);
            }
            let wanted = match self.decoder {
                TextDecoder::Utf8 => return self.source.read(buffer),
                TextDecoder::Starting { .. } => MARK_MAX,
                TextDecoder::Other(_) => PIECE,
            };

            let mut bytes = vec![0; wanted];
            let mut text = Vec::new();
            match self.source.read(&mut bytes)? {
                0 => self.decoder.finish(&mut text),
                read => self.decoder.push(&bytes[..read], &mut text),
            }
            self.waiting = Cursor::new(text);
        }
    }
}

#[cfg(test)]
mod tests {
    use encoding_rs::{SHIFT_JIS, UTF_16BE, UTF_16LE, WINDOWS_1252};

    use super::*;

    /// The text of a file, which is the same if it comes whole, byte by byte, or from a reader.
    fn text_of(bytes: &[u8], named: Option<&'static Encoding>) -> Vec<u8> {
        let whole = decode(bytes, named).into_owned();

        let mut decoder = TextDecoder::new(named);
        let mut pushed = Vec::new();
        for byte in bytes.chunks(1) {
            decoder.push(byte, &mut pushed);
        }
        decoder.finish(&mut pushed);
        assert_eq!(pushed, whole);

        let mut read = Vec::new();
        let mut reader = TextReader::new(bytes, named);
        reader.read_to_end(&mut read).unwrap();
        assert_eq!(read, whole);
        whole
    }

    #[test]
    fn a_mark_decides_and_else_the_named_encoding_or_utf_8() {
        for (bytes, named) in [
            (&b"\xc3\xa9"[..], None),
            (b"\xef\xbb\xbf\xc3\xa9", None),
            (b"\xef\xbb\xbf\xc3\xa9", Some(WINDOWS_1252)),
            (b"\xff\xfe\xe9\0", None),
            (b"\xfe\xff\0\xe9", Some(UTF_16LE)),
            (b"\0\xe9", Some(UTF_16BE)),
            (b"\xe9", Some(WINDOWS_1252)),
        ] {
            assert_eq!(text_of(bytes, named), "é".as_bytes(), "{bytes:?}");
        }
        assert_eq!(text_of(b"", None), b"");
        assert_eq!(text_of(b"\xff\xfe", None), b"");
    }

    #[test]
    fn a_long_file_is_converted_whole() {
        let text = text_of(&vec![0x80; PIECE + 7], Some(WINDOWS_1252));
        assert!(text == "€".repeat(PIECE + 7).as_bytes());
    }

    #[test]
    fn invalid_bytes_stay_invalid_and_a_real_replacement_character_stays_valid() {
        assert_eq!(text_of(b"a\xe9b", None), b"a\xe9b");
        assert_eq!(text_of(b"a\0\0\xd8b\0", Some(UTF_16LE)), b"a\xffb");
        assert_eq!(text_of(b"a\x81 b", Some(SHIFT_JIS)), b"a\xff b");
        assert_eq!(text_of(b"\xfd\xff", Some(UTF_16LE)), "\u{fffd}".as_bytes());
    }

    #[test]
    fn a_file_that_ends_within_a_character_still_does() {
        for bytes in [&b"a\0b"[..], b"a\0\x3d\xd8", b"a\0\x3d\xd8\0"] {
            assert_eq!(text_of(bytes, Some(UTF_16LE)), [b'a', UNFINISHED]);
        }
    }

    #[test]
    fn utf_8_is_not_copied() {
        assert!(matches!(
            decode(b"\xef\xbb\xbfa", None),
            Cow::Borrowed(b"a")
        ));
    }
}
