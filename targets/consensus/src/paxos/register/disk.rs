//! The durable state of a node of the Paxos register.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Proposal;
use crate::paxos::Kept;
use crate::replica::Disk;

/// A key's newest state.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct RegisterRecord {
    pub(super) key: String,
    pub(super) kept: Kept<Proposal>,
}

/// The newest state of every key. The disk does not record that a value is chosen, since another
/// round finds that out.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct RegisterDisk {
    pub(super) keys: BTreeMap<String, Kept<Proposal>>,
}

impl Disk for RegisterDisk {
    type Record = RegisterRecord;

    fn save(&mut self, record: &RegisterRecord) {
        self.keys.insert(record.key.clone(), record.kept.clone());
    }
}
