//! The messages between primaries and backups.

use serde::{Deserialize, Serialize};

use crate::parts::ledger::Update;
use crate::replica::Description;

/// A message between a primary and a backup.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum BackupMessage<C> {
    /// An update that the primary has executed.
    Copy {
        /// The primary's epoch.
        epoch: u64,
        /// The update's sequence number, counted over all epochs.
        number: u64,
        /// The update that the primary executed.
        update: Update<C>,
    },
    /// The primary's heartbeat.
    Beat {
        /// The primary's epoch.
        epoch: u64,
        /// The sequence number of the primary's last update.
        last: u64,
    },
    /// A backup misses updates.
    Missing {
        /// The backup's epoch.
        epoch: u64,
        /// The number of the first missing update; `None` if the backup needs the whole state.
        first: Option<u64>,
    },
    /// The primary's whole state.
    State {
        /// The primary's epoch.
        epoch: u64,
        /// The primary's encoded state machine and sessions.
        #[serde(with = "crate::parts::hex")]
        bytes: Vec<u8>,
    },
    /// Tells a stale primary that a later epoch has begun.
    Passed {
        /// The sender's epoch.
        epoch: u64,
    },
}

/// The approximate size of a message's header, and of one update.
const HEADER_BYTES: usize = 16;
const UPDATE_BYTES: usize = 80;

impl<C> BackupMessage<C> {
    /// The epoch of its sender.
    pub(super) fn epoch(&self) -> u64 {
        match self {
            BackupMessage::Copy { epoch, .. }
            | BackupMessage::Beat { epoch, .. }
            | BackupMessage::Missing { epoch, .. }
            | BackupMessage::State { epoch, .. }
            | BackupMessage::Passed { epoch } => *epoch,
        }
    }

    pub(super) fn description(&self) -> Description {
        let (kind, payload) = match self {
            BackupMessage::Copy { .. } => ("copy", UPDATE_BYTES),
            BackupMessage::Beat { .. } => ("heartbeat", 0),
            BackupMessage::Missing { .. } => ("missing", 0),
            BackupMessage::State { bytes, .. } => ("state", bytes.len()),
            BackupMessage::Passed { .. } => ("passed", 0),
        };
        let bytes = HEADER_BYTES + payload;
        Description { kind, bytes }
    }
}
