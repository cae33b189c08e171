//! The log of an openraft node, on its disk.

use std::fmt::Debug;
use std::ops::RangeBounds;

use openraft::storage::{LogFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};

use super::saved::Record;
use super::storage::Storage;
use super::types::{Entry, LogId, StorageError, Types, Vote};

/// Vote and log. Cheap to clone: openraft reads it in several places.
#[derive(Clone, Debug)]
pub(crate) struct LogStore {
    pub(crate) storage: Storage,
    /// Whether the id of the last committed entry is saved.
    pub(crate) saves_commits: bool,
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> Result<Vec<Entry>, StorageError> {
        Ok(self.storage.saved().entries(&range))
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, StorageError> {
        Ok(self.storage.saved().log_state())
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), StorageError> {
        self.storage.save(Record::Vote(*vote)).await
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, StorageError> {
        Ok(self.storage.saved().vote)
    }

    /// openraft calls this optional. It is not: a leader that restarts before the others notice
    /// goes on leading, and without this it answers reads from an outdated state.
    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), StorageError> {
        if self.saves_commits {
            self.storage.save(Record::Committed(committed)).await?;
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, StorageError> {
        Ok(self.storage.saved().committed)
    }

    async fn append<I>(
        &mut self,
        entries: I,
        flushed: LogFlushed<Types>,
    ) -> Result<(), StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries = entries.into_iter().collect();
        self.storage.save(Record::Append(entries)).await?;
        flushed.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, from: LogId) -> Result<(), StorageError> {
        self.storage.save(Record::Truncate(from.index)).await
    }

    async fn purge(&mut self, last: LogId) -> Result<(), StorageError> {
        self.storage.save(Record::Purge(last)).await
    }
}
