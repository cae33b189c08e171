//! Follows the records that a node has asked to save, and that are not durable yet. While there are
//! any, its disk says less than the node knows.

use std::collections::BTreeMap;

use crate::replica::{Output, Replica, Reply};

/// The saves of one node since its start.
#[derive(Clone, Debug, Default)]
pub(super) struct Saves {
    requested: u64,
    durable: u64,
    /// For each unanswered update, how many records the node had asked to save before it.
    updates: BTreeMap<u64, u64>,
    has_answered_unsaved_update: bool,
}

impl Saves {
    /// Whether the disk has all that the node has asked to save.
    pub(super) fn is_disk_current(&self) -> bool {
        self.durable == self.requested
    }

    pub(super) fn note_update(&mut self, ticket: u64) {
        self.updates.insert(ticket, self.requested);
    }

    pub(super) fn stepped<R: Replica>(&mut self, outputs: &[Output<R>]) {
        for output in outputs {
            match output {
                Output::Save(_) => self.requested += 1,
                Output::Reply { ticket, reply } => {
                    let records_before = self.updates.remove(ticket);
                    self.has_answered_unsaved_update |= matches!(reply, Reply::Applied(_))
                        && records_before.is_some_and(|before| self.durable <= before);
                }
                Output::Send { .. } | Output::Note(_) => {}
            }
        }
    }

    pub(super) fn saved(&mut self) {
        self.durable = self.requested.min(self.durable + 1);
    }

    /// The outputs of the last steps leave. Returns whether they answer an update that is certainly
    /// not on the node's own disk.
    pub(super) fn release(&mut self) -> bool {
        std::mem::take(&mut self.has_answered_unsaved_update)
    }
}
