//! Stores a node's durable state, whatever its protocol.
//!
//! `frame` and `content` are pure: bytes to records and back. `steps` describes changes of files as
//! data. `directory` and `durable_log` touch the disk.

use std::io;
use std::path::{Path, PathBuf};

mod content;
mod directory;
mod durable_log;
mod frame;
mod steps;

#[cfg(test)]
mod example;

pub(crate) use directory::Identity;
pub(crate) use durable_log::{DurableLog, OpenedLog};

/// Why durable state could not be read or written.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// The system refused an operation on a file.
    #[error("cannot {doing} {}", path.display())]
    Io {
        /// The action that failed.
        doing: &'static str,
        /// On which file or directory.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// Another process uses the directory.
    #[error("{} is locked: another process runs this node; stop it first", path.display())]
    Locked {
        /// The lock file that another process holds.
        path: PathBuf,
    },
    /// The directory belongs to another node, or to another protocol.
    #[error(
        "{} holds the state of {found}, not of {expected}: give each node its own directory",
        path.display()
    )]
    Foreign {
        /// The data directory that has another owner.
        path: PathBuf,
        /// The node or protocol that owns the directory.
        found: String,
        /// The owner that was expected.
        expected: String,
    },
    /// The file that says whose the directory is cannot be read.
    #[error("{} is damaged: {reason}; {ADVICE}", path.display())]
    Identity {
        /// The damaged identity file.
        path: PathBuf,
        /// A description of the problem.
        reason: String,
    },
    /// The directory has a log but no identity file.
    #[error("{} holds a log but no identity.json; {ADVICE}", path.display())]
    NoIdentity {
        /// The data directory that lacks its identity file.
        path: PathBuf,
    },
    /// There was a log, and it is gone.
    #[error("{} has lost its log; {ADVICE}", path.display())]
    NoLog {
        /// The data directory that lacks its log.
        path: PathBuf,
    },
    /// The log is damaged where no interrupted write can have damaged it.
    #[error("{} is corrupt at byte {offset}: {reason}; {ADVICE}", path.display())]
    Corrupt {
        /// The corrupt log file.
        path: PathBuf,
        /// The byte offset of the damage.
        offset: usize,
        /// A description of the damage.
        reason: String,
    },
    /// The state, or what is saved at once, is larger than what a file can hold.
    #[error("{0}; take snapshots more often, or write smaller values")]
    TooLarge(String),
}

/// The advice for a damaged log. Restoring a backup is unsafe, because it lacks later votes.
const ADVICE: &str = "acknowledged writes may be lost, so the node does not start: \
     remove the node from the cluster, empty the directory, and add the node anew";

impl StorageError {
    /// For `map_err`: an operation on a file that the system refused.
    fn io(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| StorageError::Io {
            doing,
            path,
            source,
        }
    }
}

impl From<frame::RecordTooLarge> for StorageError {
    fn from(error: frame::RecordTooLarge) -> Self {
        StorageError::TooLarge(error.to_string())
    }
}
