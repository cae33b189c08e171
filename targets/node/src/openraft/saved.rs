//! The durable state of an openraft node: its vote, its log, and the newest snapshot. Pure.

use std::collections::VecDeque;
use std::ops::{Bound, RangeBounds};

use openraft::storage::LogState;
use serde::{Deserialize, Serialize};
use testimony_consensus::replica::Disk;

use super::types::{Entry, LogId, Snapshot, SnapshotMeta, Types, Vote};

/// The durable state that results from all saved records.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Saved {
    pub(crate) vote: Option<Vote>,
    /// The last entry that was known to be committed.
    pub(crate) committed: Option<LogId>,
    pub(crate) snapshot: Option<SavedSnapshot>,
    /// The last entry that was removed because a snapshot contains it.
    purged: Option<LogId>,
    /// The entries after `purged`, without gaps.
    entries: VecDeque<Entry>,
}

/// A snapshot, as text.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct SavedSnapshot {
    pub(crate) meta: SnapshotMeta,
    pub(crate) data: String,
}

/// One change of the durable state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Record {
    Vote(Vote),
    Committed(Option<LogId>),
    Snapshot(SavedSnapshot),
    /// These entries follow the last one.
    Append(Vec<Entry>),
    /// The entries from this index on are gone: another leader has others.
    Truncate(u64),
    /// The entries up to this one are gone: a snapshot contains them.
    Purge(LogId),
}

impl Disk for Saved {
    type Record = Record;

    fn save(&mut self, record: &Record) {
        match record {
            Record::Vote(vote) => self.vote = Some(*vote),
            Record::Committed(committed) => self.committed = *committed,
            Record::Snapshot(snapshot) => self.replace_snapshot(snapshot),
            Record::Append(entries) => self.entries.extend(entries.iter().cloned()),
            Record::Truncate(from) => self.entries.truncate(self.position(*from)),
            Record::Purge(last) => {
                drop(self.entries.drain(..self.position(last.index + 1)));
                self.purged = Some(*last);
            }
        }
    }
}

impl Saved {
    /// Where the log begins and ends.
    pub(crate) fn log_state(&self) -> LogState<Types> {
        let last = self.entries.back().map(|entry| entry.log_id);
        LogState {
            last_purged_log_id: self.purged,
            last_log_id: last.or(self.purged),
        }
    }

    /// The entries of `range` that are there. Linear in their number.
    pub(crate) fn entries(&self, range: &impl RangeBounds<u64>) -> Vec<Entry> {
        let start = match range.start_bound() {
            Bound::Included(first) => *first,
            Bound::Excluded(before) => before.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(last) => last.saturating_add(1),
            Bound::Excluded(behind) => *behind,
            Bound::Unbounded => u64::MAX,
        };
        let start = self.position(start);
        let end = self.position(end);
        self.entries.range(start..end.max(start)).cloned().collect()
    }

    /// Saves a snapshot unless a newer one is saved. A slowly built local snapshot may finish after
    /// the leader has installed a newer one, whose entries are gone from the log.
    fn replace_snapshot(&mut self, snapshot: &SavedSnapshot) {
        let last = |snapshot: &SavedSnapshot| snapshot.meta.last_log_id;
        if self.snapshot.as_ref().map(last) <= Some(last(snapshot)) {
            self.snapshot = Some(snapshot.clone());
        }
    }

    /// Where in `entries` the one with this index is, or would be.
    fn position(&self, index: u64) -> usize {
        let first = self.entries.front().map_or(0, |entry| entry.log_id.index);
        let position = usize::try_from(index.saturating_sub(first)).unwrap_or(usize::MAX);
        position.min(self.entries.len())
    }
}

impl SavedSnapshot {
    pub(crate) fn into_openraft(self) -> Snapshot {
        Snapshot {
            meta: self.meta,
            snapshot: Box::new(self.data),
        }
    }
}

impl From<Snapshot> for SavedSnapshot {
    fn from(snapshot: Snapshot) -> Self {
        SavedSnapshot {
            meta: snapshot.meta,
            data: *snapshot.snapshot,
        }
    }
}
