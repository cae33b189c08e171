//! The durable state of a node, and the storage through which the crate reads it.

use raft::prelude::{ConfState, Entry, HardState, Snapshot};
use raft::util::limit_size;
use raft::{Error, GetEntriesContext, RaftState, Storage, StorageError};
use serde::{Deserialize, Serialize};

use super::wire;
use crate::raft::{Index, Term};
use crate::replica::Disk;

/// The durable state that results from all saved records.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct TikvDisk {
    #[serde(with = "wire")]
    hard_state: HardState,
    /// The newest snapshot; of index 0 if there is none.
    #[serde(with = "wire")]
    snapshot: Snapshot,
    /// The index and term of the last entry that was compacted away.
    base: TikvPosition,
    #[serde(with = "wire::each")]
    entries: Vec<Entry>,
}

/// A record that is saved atomically.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum TikvRecord {
    /// The state that the crate needs persisted together. Were it saved in parts, a node could come
    /// back with entries that it does not know to be committed any more, and use an outdated set of
    /// members.
    Ready {
        /// The term, the vote, and how far entries are committed.
        #[serde(with = "wire")]
        hard_state: HardState,
        /// A leader's snapshot, in place of everything; of index 0 if there is none.
        #[serde(with = "wire")]
        snapshot: Snapshot,
        /// New entries, which replace the log from the first one's index on.
        #[serde(with = "wire::each")]
        entries: Vec<Entry>,
    },
    /// The node's own snapshot.
    Snapshot {
        /// The snapshot, which covers only committed entries.
        #[serde(with = "wire")]
        snapshot: Snapshot,
        /// Entries up to here are not kept any more.
        base: Index,
    },
}

/// The place of an entry and its term.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct TikvPosition {
    index: Index,
    term: Term,
}

impl Disk for TikvDisk {
    type Record = TikvRecord;

    fn save(&mut self, record: &TikvRecord) {
        match record {
            TikvRecord::Ready {
                hard_state,
                snapshot,
                entries,
            } => {
                if !snapshot.is_empty() {
                    self.start_from(snapshot);
                }
                self.append(entries);
                self.hard_state = hard_state.clone();
            }
            TikvRecord::Snapshot { snapshot, base } => self.compact(snapshot, *base),
        }
    }
}

impl TikvDisk {
    /// The newest snapshot; of index 0 if there is none.
    pub(super) fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    pub(super) fn hard_state(&self) -> &HardState {
        &self.hard_state
    }

    pub(super) fn entry(&self, index: Index) -> Option<&Entry> {
        self.entries.get(self.place(index)?)
    }

    /// The last entry that is not kept any more.
    pub(super) fn base(&self) -> Index {
        self.base.index
    }

    /// The last entry.
    pub(super) fn last(&self) -> Index {
        self.base.index + self.entries.len() as Index
    }

    /// The term of an entry, or of the one before those that are kept.
    pub(super) fn term_at(&self, index: Index) -> Option<Term> {
        if index == self.base.index {
            return Some(self.base.term);
        }
        self.entry(index).map(|entry| entry.term)
    }

    fn start_from(&mut self, snapshot: &Snapshot) {
        let metadata = snapshot.get_metadata();
        self.base = TikvPosition {
            index: metadata.index,
            term: metadata.term,
        };
        self.entries.clear();
        self.snapshot = snapshot.clone();
    }

    fn append(&mut self, entries: &[Entry]) {
        let Some(first) = entries.first() else { return };
        if let Some(place) = self.place(first.index) {
            self.entries.truncate(place);
        }
        self.entries.extend_from_slice(entries);
    }

    /// Saves the node's own snapshot and drops the entries up to `base`. It also raises the commit
    /// index, whose saved value may lag behind the snapshot.
    fn compact(&mut self, snapshot: &Snapshot, base: Index) {
        let metadata = snapshot.get_metadata();
        if let Some(term) = self.term_at(base) {
            self.entries
                .drain(..self.place(base + 1).unwrap_or_default());
            self.base = TikvPosition { index: base, term };
        }
        self.hard_state.commit = self.hard_state.commit.max(metadata.index);
        self.snapshot = snapshot.clone();
    }

    /// Where an entry is, or would be.
    fn place(&self, index: Index) -> Option<usize> {
        usize::try_from(index.checked_sub(self.base.index + 1)?).ok()
    }
}

/// The disk as the crate's `Storage`.
pub(super) struct TikvLog {
    pub(super) disk: TikvDisk,
    /// The members that the system begins with.
    pub(super) initial_members: ConfState,
}

impl TikvLog {
    /// The members as of the newest snapshot.
    pub(super) fn members(&self) -> &ConfState {
        if self.disk.snapshot.is_empty() {
            &self.initial_members
        } else {
            self.disk.snapshot.get_metadata().get_conf_state()
        }
    }
}

impl Storage for TikvLog {
    fn initial_state(&self) -> raft::Result<RaftState> {
        let hard_state = self.disk.hard_state.clone();
        Ok(RaftState::new(hard_state, self.members().clone()))
    }

    fn entries(
        &self,
        low: Index,
        high: Index,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        let (Some(from), Some(to)) = (self.disk.place(low), self.disk.place(high)) else {
            return Err(Error::Store(StorageError::Compacted));
        };
        let entries = self.disk.entries.get(from..to);
        let mut entries = entries
            .ok_or(Error::Store(StorageError::Unavailable))?
            .to_vec();
        limit_size(&mut entries, max_size.into());
        Ok(entries)
    }

    fn term(&self, index: Index) -> raft::Result<Term> {
        let absent = if index < self.disk.base.index {
            StorageError::Compacted
        } else {
            StorageError::Unavailable
        };
        self.disk.term_at(index).ok_or(Error::Store(absent))
    }

    fn first_index(&self) -> raft::Result<Index> {
        Ok(self.disk.base.index + 1)
    }

    fn last_index(&self) -> raft::Result<Index> {
        Ok(self.disk.last())
    }

    fn snapshot(&self, request_index: Index, _: u64) -> raft::Result<Snapshot> {
        let index = self.disk.snapshot.get_metadata().index;
        if index == 0 || index < request_index {
            return Err(Error::Store(StorageError::SnapshotTemporarilyUnavailable));
        }
        Ok(self.disk.snapshot.clone())
    }
}
