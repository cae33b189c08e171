//! The state machine of an openraft node: a map with the sessions of its clients.
//!
//! It lives in memory. After a restart it begins with the newest snapshot, and openraft applies the
//! entries up to the last that was known to be committed.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use openraft::anyerror::AnyError;
use openraft::storage::RaftStateMachine;
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder, StorageIOError};
use testimony_consensus::machine::MalformedSnapshot;
use testimony_consensus::machine::store::{Command, Query, Store};
use testimony_consensus::replica::Reply;
use testimony_consensus::{Ledger, Update};

use super::saved::{Record, SavedSnapshot};
use super::storage::Storage;
use super::types::{Entry, LogId, Members, Snapshot, SnapshotMeta, StorageError, Types};

/// The state of one node. Cheap to clone; all clones are the same.
#[derive(Clone, Debug)]
pub(crate) struct Machine {
    storage: Storage,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    ledger: Ledger<Store>,
    applied: Option<LogId>,
    members: Members,
}

impl Machine {
    /// The state of the newest snapshot; without one, that in which every node begins.
    ///
    /// # Errors
    /// If the snapshot cannot be decoded.
    pub(crate) fn new(storage: Storage) -> Result<Self, MalformedSnapshot> {
        let snapshot = storage.saved().snapshot.clone();
        let state = match snapshot {
            Some(snapshot) => State::restore(&snapshot.meta, &snapshot.data)?,
            None => State::default(),
        };
        Ok(Machine {
            storage,
            state: Arc::new(Mutex::new(state)),
        })
    }

    /// Answers from the state as it is.
    pub(crate) fn query(&self, query: &Query) -> Reply<Store> {
        self.state().ledger.query(query)
    }

    /// The index of the last entry that led to the state; 0 if there was none.
    pub(crate) fn applied(&self) -> u64 {
        self.state().applied.map_or(0, |entry| entry.index)
    }

    /// The index of the last applied entry, and the encoded state after it.
    pub(crate) fn encoded(&self) -> (u64, Vec<u8>) {
        let state = self.state();
        (
            state.applied.map_or(0, |entry| entry.index),
            state.ledger.encode(),
        )
    }

    /// Takes the lock even if it is poisoned, because no panic leaves the data half changed.
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn apply(&mut self, entry: Entry) -> Reply<Store> {
        self.applied = Some(entry.log_id);
        match entry.payload {
            EntryPayload::Blank => Reply::Done,
            EntryPayload::Normal(update) => {
                self.ledger.execute(&numbered(update, entry.log_id.index))
            }
            EntryPayload::Membership(members) => {
                self.members = Members::new(Some(entry.log_id), members);
                Reply::Done
            }
        }
    }

    fn snapshot(&self) -> SavedSnapshot {
        let data = String::from_utf8(self.ledger.encode()).expect("a ledger is written as JSON");
        let id = self
            .applied
            .map_or_else(String::new, |applied| applied.to_string());
        let meta = SnapshotMeta {
            last_log_id: self.applied,
            last_membership: self.members.clone(),
            snapshot_id: id,
        };
        SavedSnapshot { meta, data }
    }

    fn restore(meta: &SnapshotMeta, data: &str) -> Result<Self, MalformedSnapshot> {
        Ok(State {
            ledger: Ledger::decode(data.as_bytes())?,
            applied: meta.last_log_id,
            members: meta.last_membership.clone(),
        })
    }
}

/// Gives a new session the index of the entry that opens it as its unique id.
fn numbered(update: Update<Command>, index: u64) -> Update<Command> {
    match update {
        Update::Open { .. } => Update::Open { session: index },
        update => update,
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, Members), StorageError> {
        let state = self.state();
        Ok((state.applied, state.members.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Reply<Store>>, StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut state = self.state();
        Ok(entries
            .into_iter()
            .map(|entry| state.apply(entry))
            .collect())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<String>, StorageError> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        data: Box<String>,
    ) -> Result<(), StorageError> {
        let state = State::restore(meta, &data).map_err(|error| {
            StorageIOError::read_snapshot(Some(meta.signature()), AnyError::new(&error))
        })?;
        let meta = meta.clone();
        let data = *data;
        self.storage
            .save(Record::Snapshot(SavedSnapshot { meta, data }))
            .await?;
        *self.state() = state;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, StorageError> {
        let saved = self.storage.saved().snapshot.clone();
        Ok(saved.map(SavedSnapshot::into_openraft))
    }
}

impl RaftSnapshotBuilder<Types> for Machine {
    async fn build_snapshot(&mut self) -> Result<Snapshot, StorageError> {
        let snapshot = self.state().snapshot();
        self.storage
            .save(Record::Snapshot(snapshot.clone()))
            .await?;
        Ok(snapshot.into_openraft())
    }
}
