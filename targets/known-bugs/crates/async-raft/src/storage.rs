//! The log and the state machine. After a restart the state begins with the newest snapshot.

use std::io::Cursor;
use std::sync::{Mutex, MutexGuard};

use anyhow::{Context, Result};
use async_raft::RaftStorage;
use async_raft::async_trait::async_trait;
use async_raft::raft::{EntryPayload, MembershipConfig};
use async_raft::storage::{CurrentSnapshotData, HardState, InitialState};
use kv::{Change, Disk, Store, decode, encode, info};
use serde::{Deserialize, Serialize};

use crate::{Reply, Update};

type Entry = async_raft::raft::Entry<Update>;
type Bytes = Cursor<Vec<u8>>;

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Machine {
    pub store: Store,
    pub applied: u64,
}

#[derive(Serialize, Deserialize)]
struct Snapshot {
    machine: Machine,
    term: u64,
    membership: MembershipConfig,
}

pub struct Storage {
    id: u64,
    disk: Disk,
    machine: Mutex<Machine>,
}

impl Storage {
    pub fn new(id: u64, disk: Disk) -> Storage {
        let snapshot = disk.get::<Snapshot>("snapshot");
        let machine = Mutex::new(
            snapshot
                .map(|snapshot| snapshot.machine)
                .unwrap_or_default(),
        );
        Storage { id, disk, machine }
    }

    pub fn machine(&self) -> MutexGuard<'_, Machine> {
        self.machine.lock().unwrap()
    }

    /// The term and the index of the last entry.
    pub fn last_log_id(&self) -> (u64, u64) {
        let last = self.disk.last_entry::<Entry>();
        last.map_or((0, 0), |entry| (entry.term, entry.index))
    }

    /// Applies the entries up to `index` that are not applied yet. async-raft skips entries, above
    /// all those before a new leader's first. Nearly every run would end at that one bug.
    pub fn catch_up(&self, index: u64) {
        let mut machine = self.machine();
        for entry in self.disk.entries::<Entry>(machine.applied + 1..=index) {
            if let EntryPayload::Normal(normal) = entry.payload {
                machine.store.apply(&normal.data.0);
            }
            machine.applied = entry.index;
        }
    }

    /// Whether the state has all that earlier leaders committed.
    pub fn has_applied_in(&self, term: u64) -> bool {
        let applied = self.machine().applied;
        let last = self.disk.entries::<Entry>(applied..=applied).pop();
        last.is_some_and(|entry| entry.term == term)
    }

    fn membership_at(&self, index: u64) -> MembershipConfig {
        let mut entries = self.disk.entries::<Entry>(..=index).into_iter().rev();
        let found = entries.find_map(|entry| match entry.payload {
            EntryPayload::ConfigChange(change) => Some(change.membership),
            EntryPayload::SnapshotPointer(pointer) => Some(pointer.membership),
            _ => None,
        });
        found.unwrap_or_else(|| MembershipConfig::new_initial(self.id))
    }

    /// Saves the snapshot, and puts a pointer to it in the place of the entries below `end`.
    async fn compact(&self, snapshot: &Snapshot, end: u64) {
        let index = snapshot.machine.applied;
        let membership = snapshot.membership.clone();
        let pointer = Entry::new_snapshot_pointer(index, snapshot.term, String::new(), membership);
        let changes = vec![
            Change::set("snapshot", snapshot),
            Change::Remove(0, end),
            Change::put(index, &pointer),
        ];
        self.disk.save(changes).await;
    }
}

impl Snapshot {
    fn into_data(self) -> CurrentSnapshotData<Bytes> {
        CurrentSnapshotData {
            snapshot: Box::new(Cursor::new(encode(&self).into_bytes())),
            term: self.term,
            index: self.machine.applied,
            membership: self.membership,
        }
    }
}

#[async_trait]
impl RaftStorage<Update, Reply> for Storage {
    type Snapshot = Bytes;
    type ShutdownError = std::io::Error;

    async fn get_membership_config(&self) -> Result<MembershipConfig> {
        Ok(self.membership_at(u64::MAX))
    }

    async fn get_initial_state(&self) -> Result<InitialState> {
        let Some(hard_state) = self.disk.get("vote") else {
            return Ok(InitialState::new_initial(self.id));
        };
        let (last_log_term, last_log_index) = self.last_log_id();
        Ok(InitialState {
            last_log_index,
            last_log_term,
            last_applied_log: self.machine().applied,
            hard_state,
            membership: self.membership_at(u64::MAX),
        })
    }

    async fn save_hard_state(&self, state: &HardState) -> Result<()> {
        self.disk.save(vec![Change::set("vote", state)]).await;
        Ok(())
    }

    async fn get_log_entries(&self, start: u64, stop: u64) -> Result<Vec<Entry>> {
        Ok(self.disk.entries(start..stop))
    }

    async fn delete_logs_from(&self, start: u64, stop: Option<u64>) -> Result<()> {
        info!(
            "deleting the entries from {start} to {:?}",
            self.last_log_id()
        );
        let removal = Change::Remove(start, stop.unwrap_or(u64::MAX));
        self.disk.save(vec![removal]).await;
        Ok(())
    }

    async fn append_entry_to_log(&self, entry: &Entry) -> Result<()> {
        self.replicate_to_log(std::slice::from_ref(entry)).await
    }

    async fn replicate_to_log(&self, entries: &[Entry]) -> Result<()> {
        let changes = entries.iter().map(|entry| Change::put(entry.index, entry));
        self.disk.save(changes.collect()).await;
        Ok(())
    }

    async fn apply_entry_to_state_machine(&self, index: &u64, update: &Update) -> Result<Reply> {
        self.catch_up(index - 1);
        let mut machine = self.machine();
        if *index <= machine.applied {
            anyhow::bail!("entry {index} is applied already");
        }
        machine.applied = *index;
        Ok(Reply(machine.store.apply(&update.0)))
    }

    async fn replicate_to_state_machine(&self, entries: &[(&u64, &Update)]) -> Result<()> {
        if let Some((index, _)) = entries.last() {
            self.catch_up(**index);
        }
        Ok(())
    }

    async fn do_log_compaction(&self) -> Result<CurrentSnapshotData<Bytes>> {
        let machine = self.machine().clone();
        let index = machine.applied;
        let last = self.disk.entries::<Entry>(index..=index).pop();
        let snapshot = Snapshot {
            machine,
            term: last.context("the log lacks the last applied entry")?.term,
            membership: self.membership_at(index),
        };
        self.compact(&snapshot, index).await;
        Ok(snapshot.into_data())
    }

    async fn create_snapshot(&self) -> Result<(String, Box<Bytes>)> {
        Ok(Default::default())
    }

    async fn finalize_snapshot_installation(
        &self,
        index: u64,
        _term: u64,
        delete_through: Option<u64>,
        _id: String,
        bytes: Box<Bytes>,
    ) -> Result<()> {
        info!("installing the snapshot at {index}");
        let snapshot: Snapshot = decode(std::str::from_utf8(bytes.get_ref())?);
        *self.machine() = snapshot.machine.clone();
        let end = delete_through.map_or(u64::MAX, |last| last + 1);
        self.compact(&snapshot, end).await;
        Ok(())
    }

    async fn get_current_snapshot(&self) -> Result<Option<CurrentSnapshotData<Bytes>>> {
        Ok(self.disk.get("snapshot").map(Snapshot::into_data))
    }
}
