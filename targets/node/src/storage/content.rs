//! Encodes the records of a log file, and recovers them from its bytes. Pure.
//!
//! The first frame is a checkpoint of everything that was saved before. Each further frame holds
//! the records of one commit.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use testimony_consensus::NodeId;
use testimony_consensus::replica::Disk;

use super::frame::{self, Damage, RecordTooLarge};

/// The version of the layout of log files.
const FORMAT: u32 = 2;

/// The first record of a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Base<D> {
    format: u32,
    /// The node that owns the log.
    pub(crate) id: NodeId,
    /// The number of this log file among those of the node.
    pub(crate) generation: u64,
    /// The checkpoint: the state that the earlier files led to.
    pub(crate) disk: D,
}

/// A log that was read back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Recovered<D> {
    /// The file's first record, with all later records applied to its state.
    pub(crate) base: Base<D>,
    /// The length of the file's prefix that consists of whole frames.
    pub(crate) valid: usize,
    /// The damage in the bytes after the last whole frame, if an interrupted write has left any.
    pub(crate) torn: Option<Damage>,
}

/// Where and why a log cannot be trusted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Corruption {
    pub(crate) offset: usize,
    pub(crate) reason: Reason,
}

/// Why a log cannot be trusted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Reason {
    #[error(
        "{damage}, but whole records follow at byte {next}, so this is not an interrupted write"
    )]
    Damaged { damage: Damage, next: usize },
    #[error("{0}, but the first record was whole before the file got its name")]
    First(Damage),
    #[error("written in format {0}, which this version does not read")]
    Format(u32),
    #[error("the checksum matches, but the content is malformed: {0}")]
    Content(String),
}

impl<D: Serialize> Base<D> {
    pub(crate) fn new(id: NodeId, generation: u64, disk: D) -> Self {
        Base {
            format: FORMAT,
            id,
            generation,
            disk,
        }
    }

    /// The bytes that a file begins with.
    pub(crate) fn encode(&self) -> Result<Vec<u8>, RecordTooLarge> {
        encode(self)
    }
}

/// One frame with all of these records: they survive together or not at all.
pub(crate) fn encode_records<R: Serialize>(records: &[R]) -> Result<Vec<u8>, RecordTooLarge> {
    encode(&records)
}

fn encode<T: Serialize>(content: &T) -> Result<Vec<u8>, RecordTooLarge> {
    let payload = serde_json::to_vec(content).expect("what is saved has only plain keys");
    let mut bytes = Vec::new();
    frame::encode(&payload, &mut bytes)?;
    Ok(bytes)
}

/// Reads a log back. The last frame may be torn. If no whole frame follows a damaged one, its write
/// was interrupted before it was acknowledged. Anything else is corruption.
///
/// Linear in the length of the file.
pub(crate) fn recover<D>(bytes: &[u8]) -> Result<Recovered<D>, Corruption>
where
    D: Disk<Record: DeserializeOwned> + DeserializeOwned,
{
    let at_start = |reason| Corruption { offset: 0, reason };
    let (payload, mut valid) =
        frame::decode(bytes, 0).map_err(|damage| at_start(Reason::First(damage)))?;
    let mut base: Base<D> = parse_base(payload).map_err(at_start)?;
    let mut torn = None;
    while valid < bytes.len() && torn.is_none() {
        let offset = valid;
        let corrupt = |reason| Corruption { offset, reason };
        match frame::decode(bytes, offset) {
            Ok((payload, next)) => {
                let records: Vec<D::Record> = parse(payload).map_err(corrupt)?;
                records.iter().for_each(|record| base.disk.save(record));
                valid = next;
            }
            Err(damage) => match frame::find(bytes, offset + 1) {
                Some(next) => return Err(corrupt(Reason::Damaged { damage, next })),
                None => torn = Some(damage),
            },
        }
    }
    Ok(Recovered { base, valid, torn })
}

fn parse_base<D: DeserializeOwned>(payload: &[u8]) -> Result<Base<D>, Reason> {
    /// The prefix that every version of the format shares.
    #[derive(Deserialize)]
    struct Version {
        format: u32,
    }
    let version = |reason| match serde_json::from_slice(payload) {
        Ok(Version { format }) if format != FORMAT => Reason::Format(format),
        _ => reason,
    };
    parse(payload).map_err(version)
}

fn parse<T: DeserializeOwned>(payload: &[u8]) -> Result<T, Reason> {
    serde_json::from_slice(payload).map_err(|error| Reason::Content(error.to_string()))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::storage::example::{RecordList, batches, written};

    fn boundaries(frames: &[Vec<u8>]) -> Vec<usize> {
        let mut ends = vec![0];
        for frame in frames {
            ends.push(ends.last().unwrap() + frame.len());
        }
        ends
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 48, ..ProptestConfig::default() })]

        #[test]
        fn every_cut_gives_what_was_committed_before_it(batches in batches()) {
            let (frames, states) = written(&batches);
            let bytes = frames.concat();
            let ends = boundaries(&frames);
            for cut in ends[1]..=bytes.len() {
                let whole = ends.iter().rposition(|end| *end <= cut).unwrap();
                let recovered = recover::<RecordList>(&bytes[..cut]).unwrap();
                prop_assert_eq!(&recovered.base.disk, &states[whole - 1], "cut at {}", cut);
                prop_assert_eq!(recovered.valid, ends[whole]);
                prop_assert_eq!(recovered.torn.is_some(), ends[whole] != cut);
            }
        }

        #[test]
        fn a_cut_within_the_first_frame_is_refused(batches in batches()) {
            let (frames, _) = written(&batches);
            for cut in 0..frames[0].len() {
                prop_assert_eq!(recover::<RecordList>(&frames[0][..cut]).unwrap_err().offset, 0);
            }
        }

        #[test]
        fn a_flipped_bit_is_refused_unless_it_is_in_the_last_frame(
            batches in batches(), place in any::<prop::sample::Index>(), bit in 0..8_u32,
        ) {
            let (frames, states) = written(&batches);
            let mut bytes = frames.concat();
            let ends = boundaries(&frames);
            let place = place.index(bytes.len());
            bytes[place] ^= 1 << bit;
            let frame = ends.iter().rposition(|end| *end <= place).unwrap();
            match recover::<RecordList>(&bytes) {
                Err(found) => prop_assert_eq!(found.offset, ends[frame]),
                Ok(recovered) => {
                    prop_assert_eq!(frame, frames.len() - 1);
                    prop_assert!(frame > 0 && recovered.torn.is_some());
                    prop_assert_eq!(&recovered.base.disk, &states[frame - 1]);
                }
            }
        }

        #[test]
        fn a_torn_tail_may_be_anything(
            batches in batches(), tail in prop::collection::vec(any::<u8>(), 1..200),
        ) {
            let (frames, states) = written(&batches);
            let bytes = [frames.concat(), tail].concat();
            let recovered = recover::<RecordList>(&bytes).unwrap();
            prop_assert_eq!(&recovered.base.disk, states.last().unwrap());
            prop_assert!(recovered.torn.is_some());
        }

        #[test]
        fn a_file_that_begins_with_the_sum_amounts_to_it(batches in batches()) {
            let (_, states) = written(&batches);
            let base = Base::new(NodeId(1), 2, states.last().unwrap().clone());
            prop_assert_eq!(recover::<RecordList>(&base.encode().unwrap()).unwrap().base, base);
        }
    }

    #[test]
    fn a_frame_of_a_later_version_is_refused_with_its_place() {
        let (frames, _) = written(&[]);
        let mut bytes = frames.concat();
        let offset = bytes.len();
        frame::encode(br#"[{"unheard-of":1}]"#, &mut bytes).unwrap();
        let found = recover::<RecordList>(&bytes).unwrap_err();
        assert_eq!(found.offset, offset);
        assert!(matches!(found.reason, Reason::Content(_)), "{found:?}");
    }

    #[test]
    fn a_file_of_a_later_version_says_so() {
        let mut bytes = Vec::new();
        frame::encode(br#"{"format":9,"news":[]}"#, &mut bytes).unwrap();
        let found = recover::<RecordList>(&bytes).unwrap_err();
        assert_eq!(found.reason, Reason::Format(9));
    }
}
