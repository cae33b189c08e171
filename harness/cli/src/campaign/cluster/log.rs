//! The lines of a shard's log that carry data. Each is compressed and has a checksum, so a line
//! that a kill has torn is seen to be torn.

use std::io::Read;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh64::xxh64;

const MARK: &str = "testimony-data";
/// The prefix of every line of plain text, so that no output of a node can pass for data.
pub(crate) const TEXT: &str = "| ";
/// The most bytes to which one line of data is decompressed.
pub(crate) const BYTES_MAX: u64 = 200_000_000;

/// The data in one line of a shard's log.
#[derive(Debug, PartialEq)]
pub(crate) enum Frame {
    /// The shard's results so far, as JSON.
    Results(Vec<u8>),
    /// A run's folder, packed as a [bundle](super::bundle).
    Run(Vec<u8>),
    End(ShardEnd),
}

/// The last frame of a shard's log, unless the shard is killed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ShardEnd {
    pub(crate) code: u8,
    /// Why the shard did not finish.
    pub(crate) error: Option<String>,
}

impl Frame {
    pub(crate) fn to_line(&self) -> String {
        let end;
        let (kind, bytes) = match self {
            Frame::Results(bytes) => ("results", bytes),
            Frame::Run(bytes) => ("run", bytes),
            Frame::End(shard_end) => {
                end = serde_json::to_vec(shard_end).expect("it is words and numbers");
                ("end", &end)
            }
        };
        let packed = zstd::bulk::compress(bytes, 6).expect("memory can be written");
        let sum = xxh64(&packed, 0);
        let data = STANDARD.encode(&packed);
        format!("{MARK} {kind} {sum:016x} {data}\n")
    }

    /// Decodes a line of the log. `None` if it is plain text or is damaged.
    pub(crate) fn parse(line: &str) -> Option<Frame> {
        let mut words = line.strip_prefix(MARK)?.trim().splitn(3, ' ');
        let kind = words.next()?;
        let sum = words.next()?;
        let data = words.next()?;
        let packed = STANDARD.decode(data).ok()?;
        if u64::from_str_radix(sum, 16) != Ok(xxh64(&packed, 0)) {
            return None;
        }
        let decoder = zstd::Decoder::new(&packed[..]).ok()?;
        let mut bytes = Vec::new();
        decoder.take(BYTES_MAX).read_to_end(&mut bytes).ok()?;
        match kind {
            "results" => Some(Frame::Results(bytes)),
            "run" => Some(Frame::Run(bytes)),
            "end" => serde_json::from_slice(&bytes).ok().map(Frame::End),
            _ => None,
        }
    }
}

/// The plain text of a log line, without its prefix. `None` if the line is empty or carries data.
pub(crate) fn text_of(line: &str) -> Option<&str> {
    let text = line.strip_prefix(TEXT).unwrap_or(line).trim();
    (!line.starts_with(MARK) && !text.is_empty()).then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_gives_its_frame_back_and_no_part_of_it_gives_any() {
        let error = Some("it\nbroke".to_owned());
        for frame in [
            Frame::Results(b"{}".to_vec()),
            Frame::Run(Vec::from_iter(0..=255)),
            Frame::End(ShardEnd { code: 4, error }),
        ] {
            let line = frame.to_line();
            for torn in 0..line.trim_end().len() {
                assert_eq!(Frame::parse(&line[..torn]), None);
            }
            assert_eq!(Frame::parse(&format!("{TEXT}{line}")), None);
            assert_eq!(Frame::parse(&line), Some(frame));
        }
    }
}
