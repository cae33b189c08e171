//! The disk of an openraft node, as its log and its state machine share it.
//!
//! Saved data is also kept in memory, so a read never waits for the disk.

use std::error::Error;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use openraft::StorageIOError;
use openraft::anyerror::AnyError;
use testimony_consensus::replica::Disk;

use super::saved::{Record, Saved};
use super::types::StorageError;
use crate::storage::DurableLog;

/// The disk of one node. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Storage {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    saved: Mutex<Saved>,
    /// Held while something is written, so that memory and disk change in the same order.
    log: Mutex<DurableLog<Saved>>,
}

impl Storage {
    pub(crate) fn new(log: DurableLog<Saved>) -> Self {
        let shared = Shared {
            saved: Mutex::new(log.disk().clone()),
            log: Mutex::new(log),
        };
        Storage {
            shared: Arc::new(shared),
        }
    }

    pub(crate) fn saved(&self) -> MutexGuard<'_, Saved> {
        lock(&self.shared.saved)
    }

    /// Saves a record, and returns when it is durable.
    ///
    /// # Errors
    /// If the disk fails. Its content is then unknown, and openraft stops the node.
    pub(crate) async fn save(&self, record: Record) -> Result<(), StorageError> {
        let shared = Arc::clone(&self.shared);
        let saving = tokio::task::spawn_blocking(move || shared.save(&record));
        match saving.await {
            Ok(saved) => saved.map_err(|error| failed(&error)),
            Err(lost) => Err(failed(&lost)),
        }
    }
}

impl Shared {
    fn save(&self, record: &Record) -> Result<(), crate::storage::StorageError> {
        let mut log = lock(&self.log);
        log.stage(record.clone());
        log.commit()?;
        lock(&self.saved).save(record);
        Ok(())
    }
}

fn failed(error: &(impl Error + 'static)) -> StorageError {
    StorageIOError::write(AnyError::new(error)).into()
}

/// Takes the lock even if it is poisoned, because no panic leaves the data half changed.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use openraft::testing::{StoreBuilder, Suite};
    use tempfile::TempDir;
    use testimony_consensus::NodeId;

    use super::*;
    use crate::openraft::log_store::LogStore;
    use crate::openraft::machine::Machine;
    use crate::openraft::types::Types;
    use crate::storage::Identity;

    fn open(folder: &TempDir) -> Storage {
        let identity = Identity {
            id: NodeId(0),
            protocol: "openraft".to_owned(),
            nodes: [NodeId(0)].into(),
        };
        Storage::new(DurableLog::open(folder.path(), identity, 1024).unwrap().log)
    }

    /// Makes a node's disk in a folder of its own.
    struct Fresh;

    impl StoreBuilder<Types, LogStore, Machine, TempDir> for Fresh {
        async fn build(&self) -> Result<(TempDir, LogStore, Machine), StorageError> {
            let folder = TempDir::new().unwrap();
            let storage = open(&folder);
            let machine = Machine::new(storage.clone()).unwrap();
            let log = LogStore {
                storage,
                saves_commits: true,
            };
            Ok((folder, log, machine))
        }
    }

    #[test]
    fn passes_what_openraft_asks_of_a_storage() {
        Suite::test_all(Fresh).unwrap();
    }
}
