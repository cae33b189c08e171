//! Snapshots: of the own state, from a leader, and on their way to others.

use raft::SnapshotStatus;
use raft::prelude::{Snapshot, SnapshotMetadata};

use super::{TikvRaft, TikvRecord};
use crate::machine::StateMachine;
use crate::parts::ledger::Ledger;
use crate::replica::Note;
use crate::replica::node_id::NodeId;

/// After this many ticks a snapshot that was sent is taken for lost. The crate sends nothing else
/// to its receiver until it is told what became of it.
const SNAPSHOT_TIMEOUT_TICKS: u64 = 50;

impl<M: StateMachine> TikvRaft<M> {
    /// Takes a snapshot after enough entries, or after a change of the members. A node that was
    /// added later than the newest snapshot would refuse it, since it is no member there.
    pub(super) fn snapshot_if_due(&mut self) {
        let newest = self.node.store().disk.snapshot().get_metadata();
        let since = self.applied - newest.index;
        let is_long_ago = self.snapshot_every > 0 && since >= self.snapshot_every;
        let members_changed = newest.index > 0 && *newest.get_conf_state() != self.members;
        if is_long_ago || members_changed {
            self.take_snapshot();
        }
    }

    /// Saves the state, unless it is saved already. The newer half of the entries in it stays, for
    /// followers that are a little behind.
    pub(super) fn take_snapshot(&mut self) {
        let disk = &self.node.store().disk;
        let index = self.applied;
        if index <= disk.snapshot().get_metadata().index {
            return;
        }
        let Some(term) = disk.term_at(index) else {
            return;
        };
        let base = index.saturating_sub(self.snapshot_every / 2);
        let base = base.max(disk.base());
        let mut metadata = SnapshotMetadata {
            index,
            term,
            ..SnapshotMetadata::default()
        };
        metadata.set_conf_state(self.members.clone());
        let mut snapshot = Snapshot::default();
        snapshot.set_metadata(metadata);
        snapshot.data = self.state_machine.encode().into();
        self.save(TikvRecord::Snapshot { snapshot, base });
        self.tell(Note::Says(format!("takes a snapshot up to entry {index}")));
    }

    /// Installs a leader's snapshot.
    pub(super) fn install(&mut self, snapshot: &Snapshot) {
        let metadata = snapshot.get_metadata();
        self.state_machine = Ledger::decode(&snapshot.data).expect("it was read when it came");
        self.members = metadata.get_conf_state().clone();
        self.applied = metadata.index;
        let says = format!("takes over a snapshot up to entry {}", metadata.index);
        self.tell(Note::Says(says));
    }

    pub(super) fn snapshot_is_sent(&mut self, to: NodeId) {
        self.sent_snapshots
            .insert(to, self.elapsed_ticks + SNAPSHOT_TIMEOUT_TICKS);
    }

    /// Reports overdue snapshots to the crate as lost. The report has no effect if the receiver has
    /// acknowledged the snapshot.
    pub(super) fn tick_snapshots(&mut self) {
        let now = self.elapsed_ticks;
        let late = |_: &NodeId, deadline: &mut u64| *deadline <= now;
        for (to, _) in self.sent_snapshots.extract_if(.., late) {
            self.node.report_snapshot(to.0, SnapshotStatus::Failure);
        }
    }
}
