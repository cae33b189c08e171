//! The hard state, the newest snapshot, and the entries after it.

use kv::{Change, Disk};
use protobuf::Message;
use raft::prelude::{ConfState, Entry, HardState, Snapshot};
use raft::{Error, GetEntriesContext, RaftState, Result, Storage, StorageError};

pub struct Log {
    disk: Disk,
    /// The newest snapshot. Until one is taken, it has index 0 and names the initial members.
    pub snapshot: Snapshot,
}

impl Log {
    pub fn new(disk: Disk, voters: Vec<u64>) -> Log {
        let mut first = Snapshot::default();
        first
            .mut_metadata()
            .set_conf_state(ConfState::from((voters, [])));
        let saved = disk.get::<Vec<u8>>("snapshot");
        let snapshot = saved.map_or(first, |bytes| unpack(&bytes));
        Log { disk, snapshot }
    }

    /// The index of the last entry that the snapshot covers.
    pub fn base(&self) -> u64 {
        self.snapshot.get_metadata().index
    }

    /// Saves at once what a `Ready` has. A snapshot that is not empty replaces the whole log.
    pub fn save(&mut self, state: &HardState, snapshot: &Snapshot, entries: &[Entry]) {
        let mut changes = vec![Change::set("state", &pack(state))];
        if !snapshot.is_empty() {
            self.snapshot = snapshot.clone();
            changes.push(Change::set("snapshot", &pack(snapshot)));
            changes.push(Change::Remove(0, u64::MAX));
        }
        changes.extend(
            entries
                .first()
                .map(|entry| Change::Remove(entry.index, u64::MAX)),
        );
        changes.extend(
            entries
                .iter()
                .map(|entry| Change::put(entry.index, &pack(entry))),
        );
        self.disk.write(changes);
        self.disk.sync();
    }

    /// Puts the node's own snapshot in the place of the entries that it covers. The saved hard
    /// state may not say yet that those are committed.
    pub fn compact(&mut self, state: &HardState, snapshot: Snapshot) {
        self.snapshot = snapshot;
        self.disk.write(vec![
            Change::set("state", &pack(state)),
            Change::set("snapshot", &pack(&self.snapshot)),
            Change::Remove(0, self.base() + 1),
        ]);
    }
}

impl Storage for Log {
    fn initial_state(&self) -> Result<RaftState> {
        let state = self.disk.get::<Vec<u8>>("state").unwrap_or_default();
        let members = self.snapshot.get_metadata().get_conf_state();
        Ok(RaftState::new(unpack(&state), members.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> Result<Vec<Entry>> {
        if low <= self.base() {
            return Err(Error::Store(StorageError::Compacted));
        }
        let packed = self.disk.entries::<Vec<u8>>(low..high);
        let mut entries = Vec::from_iter(packed.iter().map(|bytes| unpack(bytes)));
        raft::util::limit_size(&mut entries, max_size.into());
        Ok(entries)
    }

    fn term(&self, index: u64) -> Result<u64> {
        if index == self.base() {
            return Ok(self.snapshot.get_metadata().term);
        }
        let entries = self.entries(index, index + 1, None, GetEntriesContext::empty(false))?;
        let term = entries.first().map(|entry| entry.term);
        term.ok_or(Error::Store(StorageError::Unavailable))
    }

    fn first_index(&self) -> Result<u64> {
        Ok(self.base() + 1)
    }

    fn last_index(&self) -> Result<u64> {
        let last = self.disk.last_entry::<Vec<u8>>();
        Ok(last.map_or(self.base(), |bytes| unpack::<Entry>(&bytes).index))
    }

    fn snapshot(&self, least: u64, _: u64) -> Result<Snapshot> {
        if self.base() >= least.max(1) {
            Ok(self.snapshot.clone())
        } else {
            Err(Error::Store(StorageError::SnapshotTemporarilyUnavailable))
        }
    }
}

pub fn pack(value: &impl Message) -> Vec<u8> {
    value.write_to_bytes().expect("no field is required")
}

pub fn unpack<T: Message>(bytes: &[u8]) -> T {
    T::parse_from_bytes(bytes).expect("the same program wrote these bytes")
}
