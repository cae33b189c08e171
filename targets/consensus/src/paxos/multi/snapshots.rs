//! Takes snapshots, and drops the positions that they cover.

use super::{MultiPaxos, MultiRecord, PaxosSnapshot};
use crate::machine::StateMachine;
use crate::replica::Note;

impl<M: StateMachine> MultiPaxos<M> {
    pub(super) fn snapshot_if_due(&mut self) {
        if self.snapshots.is_due(self.commit) {
            self.take_snapshot();
        }
    }

    /// Takes a snapshot, unless the newest one is current.
    pub(super) fn take_snapshot(&mut self) {
        if let Some(snapshot) = self.snapshots.take(self.commit, &self.state) {
            self.save_snapshot("takes", snapshot);
        }
    }

    /// Takes over the state of another node, if that is ahead.
    pub(super) fn install(&mut self, snapshot: PaxosSnapshot) {
        if let Some(state) = self.snapshots.take_over(&snapshot, self.commit) {
            self.state = state;
            self.commit = snapshot.position;
            self.save_snapshot("takes over", snapshot);
        }
    }

    fn save_snapshot(&mut self, how: &str, snapshot: PaxosSnapshot) {
        self.snapshots.cut(&mut self.slots);
        let says = format!("{how} a snapshot up to position {}", snapshot.position);
        self.save(MultiRecord::Snapshot(snapshot));
        self.emit_note(Note::Says(says));
    }
}
