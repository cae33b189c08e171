//! Takes, sends and installs snapshots, and drops the positions that they cover.

use super::message::LogBody;
use super::{LogRecord, Paxos, PaxosSnapshot};
use crate::machine::StateMachine;
use crate::replica::node_id::NodeId;
use crate::replica::{Note, Output};

impl<M: StateMachine> Paxos<M> {
    pub(super) fn snapshot_if_due(&mut self) {
        if self.snapshots.is_due(self.applied) {
            self.take_snapshot();
        }
    }

    /// Takes a snapshot, unless the newest one is current.
    pub(super) fn take_snapshot(&mut self) {
        if let Some(snapshot) = self.snapshots.take(self.applied, &self.state) {
            self.save_snapshot("takes", snapshot);
        }
    }

    /// Takes over the state of another node, if that is ahead, and asks it for what follows. A
    /// client that waits here for a command in the snapshot is answered when the command is chosen
    /// again.
    pub(super) fn on_snapshot(&mut self, from: NodeId, snapshot: PaxosSnapshot) {
        let Some(state) = self.snapshots.take_over(&snapshot, self.applied) else {
            return;
        };
        self.state = state;
        self.applied = snapshot.position;
        self.save_snapshot("takes over", snapshot);
        self.apply_chosen();
        self.send(from, LogBody::Missing(self.applied + 1));
    }

    fn save_snapshot(&mut self, how: &str, snapshot: PaxosSnapshot) {
        self.snapshots.cut(&mut self.chosen);
        self.undecided_instances = self.undecided_instances.split_off(&(self.applied + 1));
        let says = format!("{how} a snapshot up to position {}", snapshot.position);
        self.save(LogRecord::Snapshot(snapshot));
        self.outputs.push(Output::Note(Note::Says(says)));
    }
}
