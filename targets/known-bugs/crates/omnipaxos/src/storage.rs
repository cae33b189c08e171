//! The storage of OmniPaxos. Its writes become durable at the next [`Journal::sync`].

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use kv::{Change, Disk, info};
use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::storage::{StopSign, Storage, StorageOp, StorageResult};

use crate::entry::{Effect, Proposal};

#[derive(Clone)]
pub struct Journal {
    disk: Disk,
    is_dirty: Arc<AtomicBool>,
}

impl Journal {
    pub fn new(disk: Disk) -> Journal {
        let is_dirty = Arc::default();
        Journal { disk, is_dirty }
    }

    pub fn sync(&self) {
        if self.is_dirty.swap(false, Ordering::Relaxed) {
            self.disk.sync();
        }
    }

    /// The index of the first entry that is kept, and the index after the last.
    fn bounds(&self) -> (usize, usize) {
        self.disk.get("bounds").unwrap_or_default()
    }

    fn write(&mut self, operation: StorageOp<Proposal>) -> StorageResult<()> {
        self.write_atomically(vec![operation])
    }
}

impl Storage<Proposal> for Journal {
    fn write_atomically(&mut self, operations: Vec<StorageOp<Proposal>>) -> StorageResult<()> {
        let (mut start, mut end) = self.bounds();
        let mut changes = Vec::new();

        for operation in operations {
            let mut appended = Vec::new();
            match operation {
                StorageOp::AppendEntry(entry) => appended.push(entry),
                StorageOp::AppendEntries(entries) => appended = entries,
                StorageOp::AppendOnPrefix(from, entries) => {
                    info!("replacing the entries from {from} by {}", entries.len());
                    changes.push(Change::Remove(from as u64, u64::MAX));
                    end = from.clamp(start, end);
                    appended = entries;
                }
                StorageOp::Trim(index) => {
                    changes.push(Change::Remove(0, index as u64));
                    start = index;
                    end = end.max(index);
                }
                StorageOp::SetPromise(ballot) => {
                    info!("promising {ballot:?}");
                    changes.push(Change::set("promise", &ballot));
                }
                StorageOp::SetDecidedIndex(index) => changes.push(Change::set("decided", &index)),
                StorageOp::SetAcceptedRound(ballot) => {
                    changes.push(Change::set("accepted", &ballot))
                }
                StorageOp::SetCompactedIdx(index) => changes.push(Change::set("compacted", &index)),
                StorageOp::SetStopsign(sign) => changes.push(Change::set("stop", &sign)),
                StorageOp::SetSnapshot(snapshot) => {
                    changes.push(Change::set("snapshot", &snapshot))
                }
            }

            for entry in appended {
                changes.push(Change::put(end as u64, &entry));
                end += 1;
            }
        }

        // All changes go into one write, which becomes durable at the next `sync`.
        changes.push(Change::set("bounds", &(start, end)));
        self.disk.write(changes);
        self.is_dirty.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// The trait demands an empty list if the log lacks any of the entries.
    fn get_entries(&self, from: usize, to: usize) -> StorageResult<Vec<Proposal>> {
        let (start, end) = self.bounds();
        if from < start || to > end {
            info!("asked for the entries {from}..{to} of a log that holds {start}..{end}");
            return Ok(Vec::new());
        }
        Ok(self.disk.entries(from as u64..to as u64))
    }

    fn get_suffix(&self, from: usize) -> StorageResult<Vec<Proposal>> {
        let (_, end) = self.bounds();
        self.get_entries(from, end)
    }

    fn get_log_len(&self) -> StorageResult<usize> {
        let (start, end) = self.bounds();
        Ok(end - start)
    }

    fn get_decided_idx(&self) -> StorageResult<usize> {
        Ok(self.disk.get("decided").unwrap_or(0))
    }

    fn get_accepted_round(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.disk.get("accepted"))
    }

    fn get_promise(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.disk.get("promise"))
    }

    fn get_stopsign(&self) -> StorageResult<Option<StopSign>> {
        Ok(self.disk.get("stop").flatten())
    }

    fn get_compacted_idx(&self) -> StorageResult<usize> {
        Ok(self.disk.get("compacted").unwrap_or(0))
    }

    fn get_snapshot(&self) -> StorageResult<Option<Effect>> {
        Ok(self.disk.get("snapshot").flatten())
    }

    fn append_entry(&mut self, entry: Proposal) -> StorageResult<()> {
        self.write(StorageOp::AppendEntry(entry))
    }

    fn append_entries(&mut self, entries: Vec<Proposal>) -> StorageResult<()> {
        self.write(StorageOp::AppendEntries(entries))
    }

    fn append_on_prefix(&mut self, from: usize, entries: Vec<Proposal>) -> StorageResult<()> {
        self.write(StorageOp::AppendOnPrefix(from, entries))
    }

    fn set_promise(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.write(StorageOp::SetPromise(ballot))
    }

    fn set_decided_idx(&mut self, index: usize) -> StorageResult<()> {
        self.write(StorageOp::SetDecidedIndex(index))
    }

    fn set_accepted_round(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.write(StorageOp::SetAcceptedRound(ballot))
    }

    fn set_stopsign(&mut self, sign: Option<StopSign>) -> StorageResult<()> {
        self.write(StorageOp::SetStopsign(sign))
    }

    fn trim(&mut self, index: usize) -> StorageResult<()> {
        self.write(StorageOp::Trim(index))
    }

    fn set_compacted_idx(&mut self, index: usize) -> StorageResult<()> {
        self.write(StorageOp::SetCompactedIdx(index))
    }

    fn set_snapshot(&mut self, snapshot: Option<Effect>) -> StorageResult<()> {
        self.write(StorageOp::SetSnapshot(snapshot))
    }
}
