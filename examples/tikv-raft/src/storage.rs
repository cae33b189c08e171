//! One type is both the simulated disk and the crate's storage. The crate's `MemStorage` would not
//! do: its snapshots have no data, and its clones share their state, which would outlive a crash.

use std::cell::Cell;

use raft::{GetEntriesContext, Result, StorageError, prelude::*};
use testimony::consensus::replica::Disk;

#[derive(Clone, Debug)]
pub enum Record {
    /// One atomic write, so that no crash leaves a commit index without its entries.
    Ready(HardState, Option<Snapshot>, Vec<Entry>),
    /// A new commit index, which the crate allows to be written without a sync.
    Commit(u64),
    /// The node's own snapshot. Unlike the leader's, it keeps the entries after it.
    Compact(Snapshot),
}

#[derive(Clone, Default)]
pub struct Saved {
    pub hard: HardState,
    pub snapshot: Snapshot,
    log: Vec<Entry>,
    /// Whether the crate has asked for a snapshot for a node that joined after the present one.
    pub is_outdated: Cell<bool>,
}

impl Saved {
    pub fn compacted(&self) -> u64 {
        self.snapshot.get_metadata().index
    }

    pub fn last(&self) -> u64 {
        self.compacted() + self.log.len() as u64
    }

    pub fn entry(&self, index: u64) -> Option<&Entry> {
        self.log.get(self.position(index).ok()?)
    }

    fn position(&self, index: u64) -> Result<usize> {
        Ok(index.checked_sub(self.compacted() + 1).ok_or(StorageError::Compacted)? as usize)
    }
}

impl Disk for Saved {
    type Record = Record;

    fn save(&mut self, record: &Record) {
        match record.clone() {
            Record::Ready(hard, Some(snapshot), log) => {
                *self = Saved { hard, snapshot, log, is_outdated: Cell::new(false) };
            }
            Record::Ready(hard, None, entries) => {
                if let Some(first) = entries.first() {
                    self.log.truncate(self.position(first.index).expect("it is not committed"));
                }
                self.log.extend(entries);
                self.hard = hard;
            }
            Record::Commit(index) => self.hard.commit = index,
            Record::Compact(snapshot) => {
                self.log.retain(|entry| entry.index > snapshot.get_metadata().index);
                self.snapshot = snapshot;
                self.is_outdated.set(false);
            }
        }
    }
}

#[rustfmt::skip]
impl Storage for Saved {
    fn initial_state(&self) -> Result<RaftState> {
        Ok(RaftState::new(self.hard.clone(), self.snapshot.get_metadata().get_conf_state().clone()))
    }
    fn entries(
        &self, low: u64, high: u64, bytes: impl Into<Option<u64>>, _: GetEntriesContext,
    ) -> Result<Vec<Entry>> {
        let mut entries = self.log[self.position(low)?..self.position(high)?].to_vec();
        raft::util::limit_size(&mut entries, bytes.into());
        Ok(entries)
    }
    fn term(&self, index: u64) -> Result<u64> {
        if index == self.compacted() { return Ok(self.snapshot.get_metadata().term); }
        Ok(self.log.get(self.position(index)?).ok_or(StorageError::Unavailable)?.term)
    }
    fn first_index(&self) -> Result<u64> { Ok(self.compacted() + 1) }
    fn last_index(&self) -> Result<u64> { Ok(self.last()) }
    /// A node ignores a snapshot in which it is no member.
    fn snapshot(&self, _: u64, to: u64) -> Result<Snapshot> {
        let members = self.snapshot.get_metadata().get_conf_state();
        let lists = [&members.voters, &members.voters_outgoing, &members.learners];
        if lists.iter().any(|list| list.contains(&to)) {
            return Ok(self.snapshot.clone());
        }
        self.is_outdated.set(true);
        Err(StorageError::SnapshotTemporarilyUnavailable.into())
    }
}
