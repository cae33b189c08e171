//! Snapshots: of the own state, from a leader, and on their way to others.

use raft::SnapshotStatus;
use raft::prelude::{Snapshot, SnapshotMetadata};

use super::{TikvRaft, TikvRecord};
use crate::machine::StateMachine;
use crate::parts::ledger::Ledger;
use crate::replica::Note;
use crate::replica::node_id::NodeId;

/// After so many ticks a snapshot that was sent is taken for lost. The crate sends nothing else to
/// its receiver until it is told what became of it.
const PATIENCE: u64 = 50;

impl<M: StateMachine> TikvRaft<M> {
    /// A change of the members makes one due as well: a node that was added later than a snapshot
    /// was taken would refuse to take it over, since it is no member there, and get no other.
    pub(super) fn snapshot_if_due(&mut self) {
        let newest = self.node.store().disk.snapshot().get_metadata();
        let since = self.applied - newest.index;
        let is_long_ago = self.snapshot_every > 0 && since >= self.snapshot_every;
        let is_of_others = newest.index > 0 && *newest.get_conf_state() != self.members;
        if is_long_ago || is_of_others {
            self.take_snapshot();
        }
    }

    /// Saves the state, unless it is saved already. The newer half of the entries in it stays, for
    /// followers that are a little behind.
    pub(super) fn take_snapshot(&mut self) {
        let disk = &self.node.store().disk;
        let index = self.applied;
        let Some(term) = disk
            .term_at(index)
            .filter(|_| index > disk.snapshot().get_metadata().index)
        else {
            return;
        };
        let base = index.saturating_sub(self.snapshot_every / 2);
        let base = base.max(disk.base());
        let mut metadata = SnapshotMetadata::default();
        (metadata.index, metadata.term) = (index, term);
        metadata.set_conf_state(self.members.clone());
        let mut snapshot = Snapshot::default();
        snapshot.set_metadata(metadata);
        snapshot.data = self.ledger.encode().into();
        self.save(TikvRecord::Snapshot { snapshot, base });
        self.tell(Note::Says(format!("takes a snapshot up to entry {index}")));
    }

    /// Takes over a leader's.
    pub(super) fn install(&mut self, snapshot: &Snapshot) {
        let metadata = snapshot.get_metadata();
        self.ledger = Ledger::decode(&snapshot.data).expect("it was read when it came");
        self.members = metadata.get_conf_state().clone();
        self.applied = metadata.index;
        let says = format!("takes over a snapshot up to entry {}", metadata.index);
        self.tell(Note::Says(says));
    }

    pub(super) fn snapshot_is_sent(&mut self, to: NodeId) {
        self.sent_snapshots.insert(to, self.now + PATIENCE);
    }

    /// If it has arrived after all, the crate knows that from its receiver, and this says nothing.
    pub(super) fn tick_snapshots(&mut self) {
        let now = self.now;
        let late = |_: &NodeId, deadline: &mut u64| *deadline <= now;
        for (to, _) in self.sent_snapshots.extract_if(.., late) {
            self.node.report_snapshot(to.0, SnapshotStatus::Failure);
        }
    }
}
