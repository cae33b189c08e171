//! Handles the messages that a primary or a backup receives.

use super::{BackupMessage, BackupRecord, Output, PrimaryBackup};
use crate::machine::StateMachine;
use crate::parts::ledger::{Ledger, Update};
use crate::replica::node_id::NodeId;

/// The maximum number of updates that are resent for one request.
const RESENT_MAX: usize = 256;

impl<M: StateMachine> PrimaryBackup<M> {
    /// Handles a message from another node in primary-backup replication.
    pub(super) fn receive(
        &mut self,
        from: NodeId,
        message: BackupMessage<M::Command>,
        outputs: &mut Vec<Output<Self>>,
    ) {
        // Each new primary starts a higher epoch, so the node with the lower epoch is out of date.
        let sender_epoch = message.epoch();
        if sender_epoch < self.epoch {
            return self.reject_stale_primary(from, &message, outputs);
        }
        if sender_epoch > self.epoch {
            self.enter_epoch(sender_epoch, outputs);
        }

        match message {
            // The primary replicates one update, with its sequence number.
            BackupMessage::Copy { number, update, .. } => {
                self.on_copy(from, number, update, outputs);
            }
            // The primary's heartbeat carries the sequence number of its last update.
            BackupMessage::Beat { last, .. } => self.on_heartbeat(from, last, outputs),
            // The primary sends a snapshot of its whole state.
            BackupMessage::State { bytes, .. } => self.install_state(&bytes, outputs),
            BackupMessage::Missing { first, .. } => {
                // A backup has missed updates, which only the primary may send again.
                if self.leads() {
                    self.resend(from, first, outputs);
                }
            }
            // "Your epoch has passed" tells an old primary to step down, which was done above.
            BackupMessage::Passed { .. } => {}
        }
    }

    /// Handles the primary's heartbeat. It names the last update, which reveals lost copies.
    fn on_heartbeat(&mut self, primary: NodeId, last_update: u64, outputs: &mut Vec<Output<Self>>) {
        self.silent_ticks = 0;

        let needs_state_of_epoch = !self.current;
        let has_missed_updates = last_update > self.ledger.applied();
        if needs_state_of_epoch || has_missed_updates {
            self.request_missing(primary, outputs);
        }
    }

    /// Rejects a stale primary. Messages of stale backups get no answer.
    fn reject_stale_primary(
        &self,
        to: NodeId,
        message: &BackupMessage<M::Command>,
        outputs: &mut Vec<Output<Self>>,
    ) {
        if let BackupMessage::Copy { .. } | BackupMessage::Beat { .. } = message {
            let epoch = self.epoch;
            let message = BackupMessage::Passed { epoch };
            outputs.push(Output::Send { to, message });
        }
    }

    fn on_copy(
        &mut self,
        primary: NodeId,
        number: u64,
        update: Update<M::Command>,
        outputs: &mut Vec<Output<Self>>,
    ) {
        self.silent_ticks = 0;
        if self.current && number <= self.ledger.applied() {
            return;
        }
        let gap_is_new = self.early.is_empty();
        self.early.insert(number, update);
        self.execute_early(outputs);
        if gap_is_new && !self.early.is_empty() {
            self.request_missing(primary, outputs);
        }
    }

    /// Executes the buffered updates whose predecessors have now arrived.
    fn execute_early(&mut self, outputs: &mut Vec<Output<Self>>) {
        while self.current {
            let Some(update) = self.early.remove(&(self.ledger.applied() + 1)) else {
                return;
            };
            self.execute(update, outputs);
        }
    }

    fn request_missing(&self, primary: NodeId, outputs: &mut Vec<Output<Self>>) {
        let message = BackupMessage::Missing {
            epoch: self.epoch,
            first: self.current.then_some(self.ledger.applied() + 1),
        };
        outputs.push(Output::Send {
            to: primary,
            message,
        });
    }

    /// Sends updates again, or the state if they are not kept.
    fn resend(&self, to: NodeId, first: Option<u64>, outputs: &mut Vec<Output<Self>>) {
        let base = self.ledger.applied() - self.recent.len() as u64;
        let skipped = first.and_then(|first| first.checked_sub(base + 1));
        let Some(skipped) = skipped.and_then(|count| usize::try_from(count).ok()) else {
            let message = BackupMessage::State {
                epoch: self.epoch,
                bytes: self.ledger.encode(),
            };
            outputs.push(Output::Send { to, message });
            return;
        };
        let numbered = (base + 1..).zip(&self.recent);
        for (number, update) in numbered.skip(skipped).take(RESENT_MAX) {
            let message = BackupMessage::Copy {
                epoch: self.epoch,
                number,
                update: update.clone(),
            };
            outputs.push(Output::Send { to, message });
        }
    }

    /// Installs the primary's state, unless this node's state is of this epoch and at least as new.
    fn install_state(&mut self, bytes: &[u8], outputs: &mut Vec<Output<Self>>) {
        let Ok(ledger) = Ledger::decode(bytes) else {
            return;
        };
        if self.leads() || self.current && ledger.applied() <= self.ledger.applied() {
            return;
        }
        self.ledger = ledger;
        self.current = true;
        self.recent.clear();
        let applied = self.ledger.applied();
        self.early.retain(|number, _| *number > applied);
        outputs.push(Output::Save(BackupRecord::State(bytes.to_vec())));
        self.execute_early(outputs);
    }
}
