//! The state machine. It lives in memory, and after a restart begins with the newest snapshot.

use std::io::Result;
use std::sync::{Arc, Mutex, MutexGuard};

use futures_util::{Stream, TryStreamExt};
use kv::{Answer, Change, Disk, Store, decode, encode};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::type_config::alias::{LogIdOf, SnapshotMetaOf, StoredMembershipOf};
use openraft::{EntryPayload, RaftSnapshotBuilder, StoredMembership};
use serde::{Deserialize, Serialize};

use crate::Types;

#[cfg(not(feature = "old-api"))]
pub type Snapshot = openraft::type_config::alias::SnapshotOf<Types, String>;
#[cfg(feature = "old-api")]
pub type Snapshot = openraft::type_config::alias::SnapshotOf<Types>;

/// The state of the machine. A snapshot is its JSON text.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct State {
    pub store: Store,
    pub applied: Option<LogIdOf<Types>>,
    members: StoredMembershipOf<Types>,
}

impl State {
    pub fn snapshot(&self) -> Snapshot {
        let meta = SnapshotMetaOf::<Types> {
            last_log_id: self.applied,
            last_membership: self.members.clone(),
            #[cfg(feature = "old-api")]
            snapshot_id: format!("{:?}", self.applied.map(|log_id| log_id.index)),
        };
        let snapshot = encode(self);
        Snapshot { meta, snapshot }
    }
}

/// All clones are the same machine.
#[derive(Clone)]
pub struct Machine {
    disk: Disk,
    state: Arc<Mutex<State>>,
}

impl Machine {
    pub fn new(disk: Disk) -> Machine {
        let state = Arc::new(Mutex::new(disk.get("snapshot").unwrap_or_default()));
        Machine { disk, state }
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}

impl RaftSnapshotBuilder<Types> for Machine {
    #[cfg(not(feature = "old-api"))]
    type SnapshotData = String;

    async fn build_snapshot(&mut self) -> Result<Snapshot> {
        let state = self.state().clone();
        self.disk.save(vec![Change::set("snapshot", &state)]).await;
        Ok(state.snapshot())
    }
}

impl RaftStateMachine<Types> for Machine {
    #[cfg(not(feature = "old-api"))]
    type SnapshotData = String;
    type SnapshotBuilder = Machine;

    async fn applied_state(
        &mut self,
    ) -> Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        let state = self.state();
        Ok((state.applied, state.members.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<()>
    where
        S: Stream<Item = Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let mut state = self.state();
            state.applied = Some(entry.log_id);
            let answer = match entry.payload {
                EntryPayload::Blank => Answer::Done,
                EntryPayload::Normal(command) => state.store.apply(&command),
                EntryPayload::Membership(members) => {
                    state.members = StoredMembership::new(state.applied, members);
                    Answer::Done
                }
            };
            if let Some(responder) = responder {
                responder.send(answer);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Machine {
        self.clone()
    }

    #[cfg(feature = "old-api")]
    async fn begin_receiving_snapshot(&mut self) -> Result<String> {
        Ok(String::new())
    }

    async fn install_snapshot(&mut self, _: &SnapshotMetaOf<Types>, text: String) -> Result<()> {
        // The state changes first, so that a builder cannot save an older one after this one.
        *self.state() = decode(&text);
        self.disk
            .save(vec![Change::Set("snapshot".into(), text)])
            .await;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>> {
        Ok(self.disk.get("snapshot").as_ref().map(State::snapshot))
    }
}
