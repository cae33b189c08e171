//! The durable state of the coordinator and the participants.

use serde::{Deserialize, Serialize};

use crate::parts::journal::Journal;
use crate::parts::ledger::Update;
use crate::replica::Disk;

/// Updates that are executed together, or not at all.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct TwoPhaseTransaction<C> {
    /// The transaction's number. Numbers increase and are never reused, even after an abort.
    pub(crate) number: u64,
    /// The transaction's updates.
    pub(crate) updates: Vec<Update<C>>,
}

/// A record that is saved atomically.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum TwoPhaseRecord<C> {
    /// A transaction is voted on, and if this is a participant it has voted for it.
    Prepared(TwoPhaseTransaction<C>),
    /// The transaction that was prepared has ended.
    Ended {
        /// Whether the transaction was committed; otherwise it was aborted.
        commits: bool,
    },
    /// The state in place of all updates that were committed so far.
    State(#[serde(with = "crate::parts::hex")] Vec<u8>),
}

/// A node's disk.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Logs<C> {
    /// The number of the latest transaction that was prepared.
    begun: u64,
    /// The number of the latest transaction that was committed.
    committed: u64,
    prepared: Option<TwoPhaseTransaction<C>>,
    journal: Journal<C>,
}

impl<C> Default for Logs<C> {
    fn default() -> Self {
        Logs {
            begun: 0,
            committed: 0,
            prepared: None,
            journal: Journal::default(),
        }
    }
}

impl<C> Logs<C> {
    pub(super) fn begun(&self) -> u64 {
        self.begun
    }

    pub(super) fn committed(&self) -> u64 {
        self.committed
    }

    pub(super) fn prepared(&self) -> Option<&TwoPhaseTransaction<C>> {
        self.prepared.as_ref()
    }

    pub(super) fn journal(&self) -> &Journal<C> {
        &self.journal
    }
}

impl<C: Clone> Disk for Logs<C> {
    type Record = TwoPhaseRecord<C>;

    fn save(&mut self, record: &TwoPhaseRecord<C>) {
        match record {
            TwoPhaseRecord::Prepared(transaction) => {
                self.begun = transaction.number;
                self.prepared = Some(transaction.clone());
            }
            TwoPhaseRecord::Ended { commits } => {
                let Some(transaction) = self.prepared.take() else {
                    return;
                };
                if !*commits {
                    return;
                }
                self.committed = transaction.number;
                for update in transaction.updates {
                    self.journal.push(update);
                }
            }
            TwoPhaseRecord::State(bytes) => self.journal.replace(bytes.clone()),
        }
    }
}
