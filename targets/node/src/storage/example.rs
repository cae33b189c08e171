//! Logs for tests: random ones, and what reading them must give.

use proptest::prelude::*;
use serde::{Deserialize, Serialize};
use testimony_consensus::NodeId;
use testimony_consensus::replica::Disk;

use super::content::{Base, encode_records};

/// A disk that keeps what it was given, in order: nothing may be missing, doubled or moved.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct RecordList {
    pub(super) records: Vec<String>,
}

impl Disk for RecordList {
    type Record = String;

    fn save(&mut self, record: &String) {
        self.records.push(record.clone());
    }
}

/// Commits, each of some records.
pub(super) fn batches() -> impl Strategy<Value = Vec<Vec<String>>> {
    prop::collection::vec(prop::collection::vec("[a-z\"é\u{1}]{0,12}", 1..4), 0..6)
}

/// The frames of a file, and the state after each of them.
pub(super) fn written(batches: &[Vec<String>]) -> (Vec<Vec<u8>>, Vec<RecordList>) {
    let mut state = RecordList::default();
    let base = Base::new(NodeId(1), 1, state.clone());
    let mut frames = vec![base.encode().unwrap()];
    let mut states = vec![state.clone()];
    for batch in batches {
        batch.iter().for_each(|record| state.save(record));
        frames.push(encode_records(batch).unwrap());
        states.push(state.clone());
    }
    (frames, states)
}

/// Records with these numbers.
pub(super) fn records(range: std::ops::Range<u64>) -> Vec<String> {
    range.map(|number| format!("{number}é\"\u{1}")).collect()
}
