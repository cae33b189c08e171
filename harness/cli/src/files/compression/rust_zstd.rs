//! Reads zstd without its C library, so that a user's test compiles no C.
//!
//! `ruzstd` decodes one frame. This adds what the C library does around that: it reads frame after
//! frame, skips those without data, and verifies sizes and checksums.

use std::error::Error;
use std::io::{self, BufRead, BufReader, ErrorKind, Read};
use std::iter::successors;

use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

/// Takes the place of `zstd::Decoder`.
pub(super) struct RustDecoder<R> {
    source: BufReader<R>,
    frame: Box<FrameDecoder>,
    /// How many bytes have come out of this frame.
    bytes: u64,
}

impl<R: Read> RustDecoder<R> {
    pub(super) fn new(source: R) -> io::Result<Self> {
        Ok(RustDecoder {
            source: BufReader::new(source),
            frame: Box::default(),
            bytes: 0,
        })
    }

    pub(super) fn get_ref(&self) -> &BufReader<R> {
        &self.source
    }

    fn begin_frame(&mut self) -> io::Result<()> {
        match self.frame.reset(&mut self.source) {
            Ok(()) => self.bytes = 0,
            Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                length,
                ..
            })) => {
                let mut skipped = self.source.by_ref().take(length.into());
                if io::copy(&mut skipped, &mut io::sink())? < u64::from(length) {
                    return Err(ErrorKind::UnexpectedEof.into());
                }
            }
            Err(error) => return Err(to_io_error(error)),
        }
        Ok(())
    }

    fn verify_frame(&self) -> io::Result<()> {
        // The size is 0 if the frame does not state it.
        let size = self.frame.content_size();
        if size != 0 && size != self.bytes {
            return Err(io::Error::other("a frame does not have its stated size"));
        }
        let checksum = self.frame.get_checksum_from_data();
        if checksum.is_some() && checksum != self.frame.get_calculated_checksum() {
            return Err(io::Error::other("a frame does not match its checksum"));
        }
        Ok(())
    }
}

impl<R: Read> Read for RustDecoder<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.frame.can_collect() == 0 {
            if self.frame.is_finished() {
                self.verify_frame()?;
                if self.source.fill_buf()?.is_empty() {
                    return Ok(0);
                }
                self.begin_frame()?;
            } else {
                self.frame
                    .decode_blocks(&mut self.source, BlockDecodingStrategy::UptoBlocks(1))
                    .map_err(to_io_error)?;
            }
        }
        let read = self.frame.read(buffer)?;
        self.bytes += read as u64;
        Ok(read)
    }
}

/// Keeps the kind of a failed read, which tells a file that breaks off from a damaged one.
fn to_io_error(error: FrameDecoderError) -> io::Error {
    let kind = successors(error.source(), |&cause| cause.source())
        .find_map(|cause| cause.downcast_ref::<io::Error>())
        .map_or(ErrorKind::InvalidData, io::Error::kind);
    io::Error::new(kind, error)
}

// The C library writes the files of these tests.
#[cfg(test)]
#[cfg(feature = "cli")]
mod tests {
    use std::io::Write;

    use super::*;

    const SKIPPABLE: &[u8] = b"\x50\x2a\x4d\x18\x02\0\0\0ab";

    fn squares(count: u64) -> Vec<u8> {
        let lines = (0..count).map(|number| format!("{{\"value\":{}}}\n", number * number));
        lines.flat_map(String::into_bytes).collect()
    }

    fn with_checksum(text: &[u8]) -> Vec<u8> {
        let mut packed = zstd::Encoder::new(Vec::new(), 1).unwrap();
        packed.include_checksum(true).unwrap();
        packed.write_all(text).unwrap();
        packed.finish().unwrap()
    }

    fn read(packed: &[u8]) -> io::Result<Vec<u8>> {
        let mut decoder = RustDecoder::new(packed)?;
        let mut text = Vec::new();
        decoder.read_to_end(&mut text)?;
        assert!(decoder.get_ref().get_ref().is_empty());
        Ok(text)
    }

    #[test]
    fn reads_every_frame_that_the_c_library_wrote() {
        // The last text is longer than its frame's window.
        for text in [0, 1, 40_000].map(squares) {
            let with_size = zstd::bulk::compress(&text, 3).unwrap();
            let frames = [SKIPPABLE, &with_size, SKIPPABLE, &with_checksum(&text)];
            assert_eq!(read(&frames.concat()).unwrap(), text.repeat(2));
        }
    }

    #[test]
    fn a_frame_that_is_cut_anywhere_breaks_off() {
        for frame in [
            SKIPPABLE,
            &with_checksum(b"a"),
            &with_checksum(&squares(50)),
        ] {
            for end in 1..frame.len() {
                let error = read(&frame[..end]).unwrap_err();
                assert_eq!(error.kind(), ErrorKind::UnexpectedEof, "{end}: {error}");
            }
        }
    }

    #[test]
    fn a_flipped_bit_never_gives_another_text() {
        let text = squares(50);
        let packed = with_checksum(&text);
        for bit in 0..packed.len() * 8 {
            let mut damaged = packed.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(!read(&damaged).is_ok_and(|other| other != text), "{bit}");
        }
    }

    #[test]
    fn a_wrong_size_is_an_error() {
        let mut packed = zstd::bulk::compress(b"text", 3).unwrap();
        // The size follows the magic number and one byte of flags.
        packed[5] += 1;
        let error = read(&packed).unwrap_err();
        assert!(error.to_string().contains("stated size"), "{error}");
    }
}
