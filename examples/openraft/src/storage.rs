//! The log on the simulated disk, and the state machine, which restarts from its last snapshot.

use std::sync::{Arc, Mutex, MutexGuard};
use std::{collections::BTreeMap, io::Result, ops::RangeBounds};

use futures_util::{FutureExt, Stream, TryStreamExt};
use openraft::{EntryPayload, StoredMembership, storage::*, type_config::alias::*};
use testimony::protocol::{Disk, Host, StateMachine, Store, store::Response};

use crate::{C, Node};

#[derive(Clone, Debug)]
pub enum Record {
    Vote(VoteOf<C>),
    Committed(Option<LogIdOf<C>>),
    Append(BTreeMap<u64, EntryOf<C>>),
    Truncate(u64),
    Purge(LogIdOf<C>),
    Snapshot(SnapshotOf<C>),
}

#[derive(Clone, Default)]
pub struct Saved {
    pub vote: Option<VoteOf<C>>,
    committed: Option<LogIdOf<C>>,
    pub log: BTreeMap<u64, EntryOf<C>>,
    pub purged: Option<LogIdOf<C>>,
    pub snapshot: Option<SnapshotOf<C>>,
}

impl Disk for Saved {
    type Record = Record;

    fn save(&mut self, record: &Record) {
        match record.clone() {
            Record::Vote(vote) => self.vote = Some(vote),
            Record::Committed(last) => self.committed = last,
            Record::Append(entries) => self.log.extend(entries),
            Record::Truncate(from) => drop(self.log.split_off(&from)),
            Record::Purge(last) => {
                self.log = self.log.split_off(&(last.index + 1));
                self.purged = Some(last);
            }
            Record::Snapshot(snapshot) => self.snapshot = Some(snapshot),
        }
    }
}

#[derive(Clone)]
pub struct Storage {
    pub host: Host<Node>,
    state: Arc<Mutex<SnapshotOf<C>>>,
}

impl Storage {
    pub fn new(host: Host<Node>) -> Self {
        let empty = Snapshot { meta: Default::default(), snapshot: Store::default() };
        let state = host.read(|disk| disk.snapshot.clone()).unwrap_or(empty);
        Storage { host, state: Arc::new(Mutex::new(state)) }
    }

    /// Has a restarted leader stand for election, as later releases do with
    /// `enable_leader_restore = false`.
    pub async fn resign(&self, id: u64) {
        let vote = self.host.read(|disk| disk.vote);
        if let Some(vote) = vote.filter(|vote| vote.leader_id.node_id == id) {
            self.host.save(Record::Vote(openraft::Vote { committed: false, ..vote })).await;
        }
    }

    pub fn state(&self) -> MutexGuard<'_, SnapshotOf<C>> {
        self.state.lock().unwrap()
    }
}

impl RaftLogReader<C> for Storage {
    async fn try_get_log_entries<R: RangeBounds<u64>>(&mut self, at: R) -> Result<Vec<EntryOf<C>>> {
        Ok(self.host.read(|disk| disk.log.range(at).map(|(_, entry)| entry.clone()).collect()))
    }
    async fn read_vote(&mut self) -> Result<Option<VoteOf<C>>> {
        Ok(self.host.read(|disk| disk.vote))
    }
}

impl RaftLogStorage<C> for Storage {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<C>> {
        let purged = self.host.read(|disk| disk.purged);
        let last = self.host.read(|disk| disk.log.values().last().map(|entry| entry.log_id));
        Ok(LogState { last_purged_log_id: purged, last_log_id: last.or(purged) })
    }
    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }
    async fn save_vote(&mut self, vote: &VoteOf<C>) -> Result<()> {
        self.host.save(Record::Vote(*vote)).map(Ok).await
    }
    async fn save_committed(&mut self, last: Option<LogIdOf<C>>) -> Result<()> {
        self.host.save(Record::Committed(last)).map(Ok).await
    }
    async fn read_committed(&mut self) -> Result<Option<LogIdOf<C>>> {
        Ok(self.host.read(|disk| disk.committed))
    }
    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<C>) -> Result<()>
    where
        I: IntoIterator<Item = EntryOf<C>> + Send,
    {
        let entries = entries.into_iter().map(|entry| (entry.log_id.index, entry)).collect();
        let durable = self.host.save(Record::Append(entries));
        tokio::spawn(durable.map(|()| flushed.io_completed(Ok(()))));
        Ok(())
    }
    async fn truncate_after(&mut self, last: Option<LogIdOf<C>>) -> Result<()> {
        self.host.save(Record::Truncate(last.map_or(0, |last| last.index + 1))).map(Ok).await
    }
    async fn purge(&mut self, last: LogIdOf<C>) -> Result<()> {
        self.host.save(Record::Purge(last)).map(Ok).await
    }
}

impl RaftSnapshotBuilder<C> for Storage {
    async fn build_snapshot(&mut self) -> Result<SnapshotOf<C>> {
        let snapshot = self.state().clone();
        self.host.save(Record::Snapshot(snapshot.clone())).await;
        Ok(snapshot)
    }
}

impl RaftStateMachine<C> for Storage {
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Result<(Option<LogIdOf<C>>, StoredMembershipOf<C>)> {
        let meta = self.state().meta.clone();
        Ok((meta.last_log_id, meta.last_membership))
    }
    async fn apply<S>(&mut self, mut entries: S) -> Result<()>
    where
        S: Stream<Item = Result<EntryResponder<C>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let mut state = self.state();
            state.meta.last_log_id = Some(entry.log_id);
            let mut response = Response::Done;
            if let EntryPayload::Normal(command) = entry.payload {
                response = state.snapshot.apply(&serde_json::from_str(&command)?);
            } else if let EntryPayload::Membership(members) = entry.payload {
                state.meta.last_membership = StoredMembership::new(Some(entry.log_id), members);
            }
            if let Some(responder) = responder {
                responder.send(response);
            }
        }
        Ok(())
    }
    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }
    async fn begin_receiving_snapshot(&mut self) -> Result<Store> {
        Ok(Store::default())
    }
    async fn install_snapshot(&mut self, meta: &SnapshotMetaOf<C>, store: Store) -> Result<()> {
        *self.state() = Snapshot { meta: meta.clone(), snapshot: store };
        self.build_snapshot().await.map(drop)
    }
    async fn get_current_snapshot(&mut self) -> Result<Option<SnapshotOf<C>>> {
        Ok(self.host.read(|disk| disk.snapshot.clone()))
    }
}
