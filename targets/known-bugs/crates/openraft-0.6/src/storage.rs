//! The log and the state machine. openraft 0.6 deletes applied entries whether or not a snapshot
//! has them, so the state is saved before each deletion.

use std::fmt::Debug;
use std::io::Cursor;
use std::ops::RangeBounds;
use std::sync::{Mutex, MutexGuard};

use kv::{Answer, Change, Disk, Store, decode, encode, info};
#[cfg(not(feature = "api-07"))]
use openraft::InitialState;
use openraft::async_trait::async_trait;
use openraft::{
    EffectiveMembership, EntryPayload, HardState, LogId, RaftStorage, Snapshot, SnapshotMeta,
    StateMachineChanges,
};
use serde::{Deserialize, Serialize};

use crate::{Reply, Update, position};

type Entry = openraft::Entry<Update>;
#[cfg(not(feature = "api-07"))]
type Applied = LogId;
#[cfg(feature = "api-07")]
type Applied = Option<LogId>;
type Bytes = Cursor<Vec<u8>>;
type Result<T> = std::result::Result<T, openraft::StorageError>;

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Machine {
    pub store: Store,
    pub applied: LogId,
    members: Option<EffectiveMembership>,
}

impl Machine {
    fn applied(&self) -> Applied {
        #[cfg(not(feature = "api-07"))]
        return self.applied;
        #[cfg(feature = "api-07")]
        return (self.applied != LogId::default()).then_some(self.applied);
    }

    fn snapshot(&self) -> Snapshot<Bytes> {
        let meta = SnapshotMeta {
            last_log_id: self.applied(),
            snapshot_id: self.applied.to_string(),
        };
        let snapshot = Box::new(Cursor::new(encode(self).into_bytes()));
        Snapshot { meta, snapshot }
    }
}

pub struct Storage {
    #[cfg_attr(feature = "api-07", expect(dead_code))]
    id: u64,
    disk: Disk,
    machine: Mutex<Machine>,
}

impl Storage {
    pub fn new(id: u64, disk: Disk) -> Storage {
        let machine: Machine = disk.get("machine").unwrap_or_default();
        if cfg!(not(feature = "api-07")) && machine.applied.index == 0 {
            // 0.6 expects every log to begin with this entry.
            let log_id = LogId::default();
            let payload = EntryPayload::Blank;
            disk.write(vec![Change::put(0, &Entry { log_id, payload })]);
        }
        let machine = Mutex::new(machine);
        Storage { id, disk, machine }
    }

    pub fn machine(&self) -> MutexGuard<'_, Machine> {
        self.machine.lock().unwrap()
    }

    pub fn last_log_id(&self) -> LogId {
        self.last_in_log().max(self.machine().applied)
    }

    fn last_in_log(&self) -> LogId {
        let last = self.disk.last_entry::<Entry>();
        last.map(|entry| entry.log_id).unwrap_or_default()
    }

    async fn delete(&self, range: impl RangeBounds<u64>) -> Result<()> {
        let doomed = self.disk.entries::<Entry>(range);
        let (Some(first), Some(last)) = (doomed.first(), doomed.last()) else {
            return Ok(());
        };
        let first = first.log_id.index;
        let last = last.log_id;
        if last.index > self.machine().applied.index {
            let last = (last.term, last.index);
            info!("deleting the entries from {first} to {last:?}");
        }
        let state = Change::set("machine", &*self.machine());
        let removal = Change::Remove(first, last.index + 1);
        self.disk.save(vec![state, removal]).await;
        Ok(())
    }

    async fn install(&self, meta: &SnapshotMeta, bytes: &Bytes) -> Result<StateMachineChanges> {
        let at = position(meta.last_log_id);
        let last = position(self.last_in_log());
        info!("installing the snapshot at {at:?} over the log up to {last:?}");
        *self.machine() = decode(&String::from_utf8_lossy(bytes.get_ref()));
        Ok(StateMachineChanges {
            last_applied: Some(self.save_snapshot().await.applied),
            is_snapshot: true,
        })
    }

    async fn save_snapshot(&self) -> Machine {
        let machine = self.machine().clone();
        let changes = ["machine", "snapshot"].map(|name| Change::set(name, &machine));
        self.disk.save(changes.into()).await;
        machine
    }
}

fn members_in(entry: &Entry) -> Option<EffectiveMembership> {
    let EntryPayload::Membership(membership) = &entry.payload else {
        return None;
    };
    let log_id = entry.log_id;
    let membership = membership.clone();
    Some(EffectiveMembership { log_id, membership })
}

#[async_trait]
impl RaftStorage<Update, Reply> for Storage {
    type SnapshotData = Bytes;

    #[cfg(not(feature = "api-07"))]
    async fn get_membership_config(&self) -> Result<EffectiveMembership> {
        let machine = self.machine();
        let entries = self.disk.entries::<Entry>(machine.applied.index + 1..);
        let found = entries.iter().rev().find_map(members_in);
        let initial = InitialState::new_initial(self.id).last_membership;
        Ok(found.or(machine.members.clone()).unwrap_or(initial))
    }

    #[cfg(not(feature = "api-07"))]
    async fn get_initial_state(&self) -> Result<InitialState> {
        let last_membership = self.get_membership_config().await?;
        let last_log_id = self.last_log_id();
        Ok(InitialState {
            last_log_id,
            last_applied: self.machine().applied,
            hard_state: self.disk.get("vote").unwrap_or_default(),
            last_membership,
        })
    }

    async fn save_hard_state(&self, state: &HardState) -> Result<()> {
        self.disk.save(vec![Change::set("vote", state)]).await;
        Ok(())
    }

    async fn read_hard_state(&self) -> Result<Option<HardState>> {
        Ok(self.disk.get("vote"))
    }

    #[cfg(not(feature = "api-07"))]
    async fn get_log_entries<R>(&self, range: R) -> Result<Vec<Entry>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send + Sync,
    {
        Ok(self.disk.entries(range))
    }

    async fn try_get_log_entries<R>(&self, range: R) -> Result<Vec<Entry>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send + Sync,
    {
        Ok(self.disk.entries(range))
    }

    #[cfg(not(feature = "api-07"))]
    async fn try_get_log_entry(&self, index: u64) -> Result<Option<Entry>> {
        Ok(self.disk.entries(index..=index).pop())
    }

    #[cfg(not(feature = "api-07"))]
    async fn first_id_in_log(&self) -> Result<Option<LogId>> {
        Ok(self.disk.first_entry::<Entry>().map(|entry| entry.log_id))
    }

    #[cfg(not(feature = "api-07"))]
    async fn first_known_log_id(&self) -> Result<LogId> {
        let first = self.first_id_in_log().await?;
        let applied = self.machine().applied;
        Ok(first.unwrap_or(applied).min(applied))
    }

    #[cfg(not(feature = "api-07"))]
    async fn last_id_in_log(&self) -> Result<LogId> {
        Ok(self.last_in_log())
    }

    async fn last_applied_state(&self) -> Result<(Applied, Option<EffectiveMembership>)> {
        let machine = self.machine();
        // 0.7 puts the first members at index 0, but searches the log from index 1 at a restart.
        // Without them, each node would lead a cluster of its own.
        let first = self.disk.entries(0..1).first().and_then(members_in);
        Ok((machine.applied(), machine.members.clone().or(first)))
    }

    #[cfg(not(feature = "api-07"))]
    async fn delete_logs_from<R>(&self, range: R) -> Result<()>
    where
        R: RangeBounds<u64> + Clone + Debug + Send + Sync,
    {
        self.delete(range).await
    }

    async fn append_to_log(&self, entries: &[&Entry]) -> Result<()> {
        let changes = entries
            .iter()
            .map(|entry| Change::put(entry.log_id.index, entry));
        self.disk.save(changes.collect()).await;
        Ok(())
    }

    async fn apply_to_state_machine(&self, entries: &[&Entry]) -> Result<Vec<Reply>> {
        let mut machine = self.machine();
        let apply = |entry: &&Entry| {
            machine.applied = entry.log_id;
            machine.members = members_in(entry).or(machine.members.take());
            match &entry.payload {
                EntryPayload::Normal(update) => Reply(machine.store.apply(&update.0)),
                _ => Reply(Answer::Done),
            }
        };
        for of_one_term in entries.chunk_by(|a, b| a.log_id.term == b.log_id.term) {
            let last = position(of_one_term.last().map(|entry| entry.log_id));
            info!("applied the entries up to {last:?}");
        }
        Ok(entries.iter().map(apply).collect())
    }

    #[cfg(not(feature = "api-07"))]
    async fn do_log_compaction(&self) -> Result<Snapshot<Bytes>> {
        Ok(self.save_snapshot().await.snapshot())
    }

    async fn begin_receiving_snapshot(&self) -> Result<Box<Bytes>> {
        Ok(Box::default())
    }

    #[cfg(not(feature = "api-07"))]
    async fn finalize_snapshot_installation(
        &self,
        meta: &SnapshotMeta,
        bytes: Box<Bytes>,
    ) -> Result<StateMachineChanges> {
        self.install(meta, &bytes).await
    }

    async fn get_current_snapshot(&self) -> Result<Option<Snapshot<Bytes>>> {
        Ok(self.disk.get("snapshot").as_ref().map(Machine::snapshot))
    }

    #[cfg(feature = "api-07")]
    async fn get_log_state(&self) -> Result<openraft::LogState> {
        let last_purged_log_id = self.disk.get("purged");
        let last = self.disk.last_entry::<Entry>();
        Ok(openraft::LogState {
            last_purged_log_id,
            last_log_id: last.map(|entry| entry.log_id).or(last_purged_log_id),
        })
    }

    #[cfg(feature = "api-07")]
    async fn delete_conflict_logs_since(&self, first: LogId) -> Result<()> {
        self.delete(first.index..).await
    }

    #[cfg(feature = "api-07")]
    async fn purge_logs_upto(&self, last: LogId) -> Result<()> {
        let state = Change::set("machine", &*self.machine());
        let removal = Change::Remove(0, last.index + 1);
        let changes = vec![state, Change::set("purged", &last), removal];
        self.disk.save(changes).await;
        Ok(())
    }

    #[cfg(feature = "api-07")]
    async fn build_snapshot(&self) -> Result<Snapshot<Bytes>> {
        Ok(self.save_snapshot().await.snapshot())
    }

    #[cfg(feature = "api-07")]
    async fn install_snapshot(
        &self,
        meta: &SnapshotMeta,
        bytes: Box<Bytes>,
    ) -> Result<StateMachineChanges> {
        let changes = self.install(meta, &bytes).await?;
        // Before 0.7.6 a shorter log may stay, with a hole after it at which a leader spins.
        let applied = self.machine().applied;
        if self.last_in_log().index < applied.index {
            self.purge_logs_upto(applied).await?;
        }
        Ok(changes)
    }
}
