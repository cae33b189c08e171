//! The vote and the log.

use std::fmt::Debug;
use std::io::Result;
use std::ops::RangeBounds;

use kv::{Change, Disk};
use openraft::RaftLogReader;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::type_config::alias::{EntryOf, LogIdOf, VoteOf};

use crate::Types;

#[derive(Clone)]
pub struct Log(pub Disk);

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R>(&mut self, range: R) -> Result<Vec<EntryOf<Types>>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        Ok(self.0.entries(range))
    }

    async fn read_vote(&mut self) -> Result<Option<VoteOf<Types>>> {
        Ok(self.0.get("vote"))
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Log;

    async fn get_log_state(&mut self) -> Result<LogState<Types>> {
        let last_purged_log_id = self.0.get("purged");
        let last = self.0.last_entry::<EntryOf<Types>>();
        Ok(LogState {
            last_purged_log_id,
            last_log_id: last.map(|entry| entry.log_id).or(last_purged_log_id),
        })
    }

    async fn get_log_reader(&mut self) -> Log {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> Result<()> {
        self.0.save(vec![Change::set("vote", vote)]).await;
        Ok(())
    }

    /// The state machine is in memory, and openraft then needs this for linearizable reads.
    async fn save_committed(&mut self, committed: Option<LogIdOf<Types>>) -> Result<()> {
        let change = Change::set("committed", &committed);
        self.0.save(vec![change]).await;
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogIdOf<Types>>> {
        Ok(self.0.get("committed").flatten())
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> Result<()>
    where
        I: IntoIterator<Item = EntryOf<Types>> + Send,
    {
        let put = |entry: EntryOf<Types>| Change::put(entry.log_id.index, &entry);
        self.0.write(entries.into_iter().map(put).collect());
        self.0.when_durable(|| flushed.io_completed(Ok(())));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<Types>>) -> Result<()> {
        let from = last.map_or(0, |log_id| log_id.index + 1);
        self.0.save(vec![Change::Remove(from, u64::MAX)]).await;
        Ok(())
    }

    async fn purge(&mut self, last: LogIdOf<Types>) -> Result<()> {
        let removal = Change::Remove(0, last.index + 1);
        let changes = vec![Change::set("purged", &last), removal];
        self.0.save(changes).await;
        Ok(())
    }
}
