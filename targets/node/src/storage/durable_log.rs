//! The node's durable state in files: what is committed here survives the process and the machine.
//!
//! One log file holds everything: first a checkpoint of what was saved before it, then a frame for
//! each commit. When it has outgrown that checkpoint, and at each start, a new *generation* begins:
//! a file with the new checkpoint is written under another name, forced to the disk, and renamed.
//! The newest log counts, so a crash between any two steps leaves either the old generation or the
//! new one, whole.
//!
//! At most one frame is not yet on the disk at any time, so only the last one can be torn.

use std::fs::{self, File, OpenOptions};
use std::io::Write;
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;
use testimony_consensus::NodeId;
use testimony_consensus::replica::Disk;

use super::StorageError;
use super::content::{self, Base, Recovered, recover};
use super::directory::{DataDirectory, Identity, log_name, publish_identity};
use super::steps::{Step, publish};

/// The log of one node. Dropping it unlocks the directory.
#[derive(Debug)]
pub(crate) struct DurableLog<D: Disk> {
    directory: DataDirectory,
    id: NodeId,
    /// The number (generation) of the current log file.
    file_number: u64,
    /// The number of the log file that was created at this start of the node. It identifies the
    /// start.
    boot_id: u64,
    file: File,
    /// How many bytes the file began with, and how many it has got since.
    checkpoint_bytes: usize,
    appended_bytes: usize,
    /// The file may grow by this many bytes before a rewrite, however small its checkpoint is.
    rewrite_threshold: usize,
    /// The state that results from the file and the staged records.
    state: D,
    /// The records that wait for the next commit.
    staged: Vec<D::Record>,
    /// Whether a commit syncs the file. False only with the planted bug `write-without-sync`.
    pub(crate) fsync_on_commit: bool,
}

/// An open log, with the identity that its directory stores.
pub(crate) struct OpenedLog<D: Disk> {
    pub(crate) log: DurableLog<D>,
    pub(crate) identity: Identity,
}

impl<D> DurableLog<D>
where
    D: Disk<Record: Serialize + DeserializeOwned> + Serialize + DeserializeOwned,
{
    /// Opens a node's write-ahead log in the directory `path`, and recovers the saved state. The
    /// directory is created if needed. The log is later compacted whenever it has doubled in size
    /// and grown by `rewrite_threshold` bytes.
    ///
    /// # Errors
    /// If the directory is in use or belongs to another node, or if the log is corrupt. A partly
    /// written last record is only dropped, with a warning.
    pub(crate) fn open(
        path: &Path,
        given_identity: Identity,
        rewrite_threshold: usize,
    ) -> Result<OpenedLog<D>, StorageError> {
        let directory = DataDirectory::lock(path)?;
        let node_id = given_identity.id;

        // A directory that was used before names its owner. Load it only if that is this node.
        let owner = directory.identity()?;
        let (last_file_number, state) = match &owner {
            Some(owner) => {
                given_identity.check(owner, path)?;
                read_newest(&directory, node_id)?
            }
            None => initial_state(&directory, node_id)?,
        };

        // Continue in a new file, because the old one may end in a partly written record.
        let file_number = last_file_number + 1;
        let (file, checkpoint_bytes) =
            create_file_with_checkpoint(&directory, node_id, file_number, &state)?;

        let identity = match owner {
            // The given identity may list other initial members, but the log builds on the owner's.
            Some(owner) => owner,
            // Write the owner last, so that a crash cannot leave an owner without a log.
            None => finish_creation(&directory, given_identity)?,
        };

        let log = DurableLog {
            directory,
            id: node_id,
            file_number,
            // Each start creates a file, so its number also identifies this start.
            boot_id: file_number,
            file,
            checkpoint_bytes,
            appended_bytes: 0,
            rewrite_threshold,
            state,
            staged: Vec::new(),
            fsync_on_commit: true,
        };
        Ok(OpenedLog { log, identity })
    }

    /// The state that results from all saved and staged records.
    pub(crate) fn disk(&self) -> &D {
        &self.state
    }

    /// Identifies this start of the node. Each start from this directory has a higher number.
    pub(crate) fn boot_id(&self) -> u64 {
        self.boot_id
    }

    /// Takes a record to be written with the next commit.
    pub(crate) fn stage(&mut self, record: D::Record) {
        self.state.save(&record);
        self.staged.push(record);
    }

    /// Whether something waits for the next commit.
    pub(crate) fn has_staged(&self) -> bool {
        !self.staged.is_empty()
    }

    /// Writes everything that is staged as one frame and waits until it is on the disk.
    ///
    /// # Errors
    /// After an error the content of the disk is unknown: stop, and recover at the next start.
    pub(crate) fn commit(&mut self) -> Result<(), StorageError> {
        if self.staged.is_empty() {
            return Ok(());
        }
        let bytes = content::encode_records(&self.staged)?;
        self.staged.clear();
        let written = self.file.write_all(&bytes).and_then(|()| {
            if self.fsync_on_commit {
                self.file.sync_data()
            } else {
                Ok(())
            }
        });
        written.map_err(|source| {
            let path = self.directory.path().join(log_name(self.file_number));
            StorageError::io("append to", &path)(source)
        })?;
        self.appended_bytes += bytes.len();
        if self.appended_bytes > self.rewrite_threshold.max(self.checkpoint_bytes) {
            self.compact()?;
        }
        Ok(())
    }

    /// Replaces the log with a checkpoint, in time linear in its size. The log has doubled before
    /// each rewrite, so all rewrites together cost at most twice what was written.
    fn compact(&mut self) -> Result<(), StorageError> {
        let next = self.file_number + 1;
        (self.file, self.checkpoint_bytes) =
            create_file_with_checkpoint(&self.directory, self.id, next, &self.state)?;
        self.file_number = next;
        self.appended_bytes = 0;
        Ok(())
    }
}

#[cfg(test)]
impl<D: Disk> DurableLog<D> {
    /// Makes every later write fail, by a file that is open only for reading.
    pub(crate) fn break_disk(&mut self) {
        self.file = File::open("/dev/null").expect("a device of the system");
    }
}

/// Writes a new log file with `disk` as its checkpoint, and removes the older ones. Returns the
/// open file and its length.
fn create_file_with_checkpoint<D: Serialize>(
    directory: &DataDirectory,
    id: NodeId,
    generation: u64,
    disk: &D,
) -> Result<(File, usize), StorageError> {
    let bytes = Base::new(id, generation, disk).encode()?;
    let name = log_name(generation);
    let length = bytes.len();
    directory.execute(&publish(&name, bytes))?;
    directory.execute(&directory.leftovers(generation)?)?;
    Ok((open_for_append(&directory.path().join(name))?, length))
}

/// Replays the newest log file, and ignores a last write that a crash has cut short. Returns the
/// file's generation number and the recovered state.
fn read_newest<D>(directory: &DataDirectory, id: NodeId) -> Result<(u64, D), StorageError>
where
    D: Disk<Record: DeserializeOwned> + DeserializeOwned,
{
    let Some(generation) = directory.newest_log()? else {
        return Err(StorageError::NoLog {
            path: directory.path().to_owned(),
        });
    };
    let path = directory.path().join(log_name(generation));
    let bytes = fs::read(&path).map_err(StorageError::io("read", &path))?;

    let recovered = recover::<D>(&bytes).map_err(|damage| StorageError::Corrupt {
        path: path.clone(),
        offset: damage.offset,
        reason: damage.reason.to_string(),
    })?;
    check_header(&recovered.base, id, generation, &path)?;
    warn_of_interrupted_write(&recovered, bytes.len(), &path);
    Ok((generation, recovered.base.disk))
}

/// Rejects a log file whose header names another node or another generation.
fn check_header<D>(
    header: &Base<D>,
    id: NodeId,
    generation: u64,
    path: &Path,
) -> Result<(), StorageError> {
    if header.id == id && header.generation == generation {
        return Ok(());
    }
    Err(StorageError::Corrupt {
        path: path.to_owned(),
        offset: 0,
        reason: format!(
            "its header names generation {} of {}",
            header.generation, header.id
        ),
    })
}

/// Warns if the log ends in a partly written frame. That is no error, because a crash can tear the
/// last frame before its commit returns.
fn warn_of_interrupted_write<D>(recovered: &Recovered<D>, file_length: usize, path: &Path) {
    if let Some(damage) = &recovered.torn {
        let cut = file_length - recovered.valid;
        tracing::warn!(
            path = %path.display(), offset = recovered.valid, cut, %damage,
            "the last write to the log was interrupted; its bytes are cut off"
        );
    }
}

/// The generation and the empty state of a directory without an identity. It is new or its creation
/// was interrupted, so anything but an empty first log in it is an error.
fn initial_state<D>(directory: &DataDirectory, id: NodeId) -> Result<(u64, D), StorageError>
where
    D: Default + Serialize,
{
    let is_empty = |generation| -> Result<bool, StorageError> {
        let path = directory.path().join(log_name(generation));
        let bytes = fs::read(&path).map_err(StorageError::io("read", &path))?;
        Ok(bytes == Base::new(id, FIRST_GENERATION, D::default()).encode()?)
    };
    match directory.newest_log()? {
        Some(generation) if !is_empty(generation)? => Err(StorageError::NoIdentity {
            path: directory.path().to_owned(),
        }),
        _ => Ok((FIRST_GENERATION - 1, D::default())),
    }
}

const FIRST_GENERATION: u64 = 1;

/// The last step of making a directory: it gets its identity.
fn finish_creation(
    directory: &DataDirectory,
    identity: Identity,
) -> Result<Identity, StorageError> {
    directory.execute(&publish_identity(&identity))?;
    let parent = directory.path().parent();
    if let Some(parent) = parent.filter(|parent| !parent.as_os_str().is_empty()) {
        let synced = Step::SyncDirectory.execute(parent);
        synced.map_err(StorageError::io("sync", parent))?;
    }
    Ok(identity)
}

fn open_for_append(path: &Path) -> Result<File, StorageError> {
    OpenOptions::new()
        .append(true)
        .open(path)
        .map_err(StorageError::io("open", path))
}

#[cfg(test)]
mod tests;
