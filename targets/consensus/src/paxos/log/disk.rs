//! The durable state of a node of the leaderless log.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::message::Batch;
use crate::paxos::{Kept, PaxosSnapshot, Position};
use crate::replica::Disk;

/// A record that is saved atomically.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum LogRecord<C> {
    /// The durable state of a position's acceptor and proposer.
    Open {
        /// The position in the log.
        position: Position,
        /// The newest state of the position's instance.
        kept: Kept<Batch<C>>,
    },
    /// The batch chosen for a position.
    Chosen {
        /// The position in the log.
        position: Position,
        /// The commands.
        batch: Batch<C>,
    },
    /// A snapshot in place of the positions up to it.
    Snapshot(PaxosSnapshot),
}

/// A node's disk: its snapshot, and the newest record of each later position.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct LogDisk<C> {
    pub(super) open: BTreeMap<Position, Kept<Batch<C>>>,
    pub(super) chosen: BTreeMap<Position, Batch<C>>,
    pub(super) snapshot: Option<PaxosSnapshot>,
}

impl<C> Default for LogDisk<C> {
    fn default() -> Self {
        LogDisk {
            open: BTreeMap::new(),
            chosen: BTreeMap::new(),
            snapshot: None,
        }
    }
}

impl<C: Clone> Disk for LogDisk<C> {
    type Record = LogRecord<C>;

    fn save(&mut self, record: &LogRecord<C>) {
        match record {
            LogRecord::Open { position, kept } => {
                self.open.insert(*position, kept.clone());
            }
            LogRecord::Chosen { position, batch } => {
                self.open.remove(position);
                self.chosen.insert(*position, batch.clone());
            }
            LogRecord::Snapshot(snapshot) => {
                let next = snapshot.position + 1;
                self.open = self.open.split_off(&next);
                self.chosen = self.chosen.split_off(&next);
                self.snapshot = Some(snapshot.clone());
            }
        }
    }
}
