//! Snapshots of the own state, and compaction of the log (Raft paper section 7).

use super::{Event, Index, Raft, RaftOutput, RaftState, Snapshot};
use crate::bug::Bug;
use crate::machine::StateMachine;

/// How many entries the planted bug `SnapshotMissesLast` leaves out of a snapshot.
const MISSED: Index = 3;

impl<M: StateMachine> Raft<M> {
    /// The last entry of the newest snapshot.
    pub(super) fn snapshot_index(&self) -> Index {
        self.snapshot.as_ref().map_or(0, |snapshot| snapshot.index)
    }

    pub(super) fn snapshot_if_due(&mut self) {
        let since = self.state.applied - self.snapshot_index();
        if self.config.snapshot_every > 0 && since >= self.config.snapshot_every {
            self.take_snapshot();
        }
    }

    /// Takes a snapshot, unless the newest one is current. Half an interval of entries stays in
    /// memory for followers that are a little behind.
    pub(super) fn take_snapshot(&mut self) {
        let index = self.state.applied;
        if index <= self.snapshot_index() {
            return;
        }
        let Some(term) = self.log.term_at(index) else {
            return;
        };
        let voters = self.members.at(index);
        let data = if self.bug(Bug::SnapshotMissesLast) {
            self.state_at(index - MISSED.min(index)).encode(voters)
        } else {
            self.state.encode(voters)
        };
        let snapshot = Snapshot { index, term, data };
        self.snapshot = Some(snapshot.clone());
        self.members.compact(index);
        let kept = self.config.snapshot_every / 2;
        self.log
            .compact((index - kept.min(index)).max(self.log.base().index));
        self.outputs.push(RaftOutput::SaveSnapshot(snapshot));
        self.tell(Event::SnapshotTaken { index });
    }

    /// The state as of an entry, made anew from the snapshot and the log.
    pub(super) fn state_at(&self, index: Index) -> RaftState<M> {
        let decoded = self
            .snapshot
            .as_ref()
            .and_then(|snapshot| RaftState::decode(&snapshot.data, snapshot.index).ok());
        let mut state = decoded.map(|(state, _)| state).unwrap_or_default();
        while let Some(entry) = self.log.get(state.applied + 1) {
            if entry.index > index {
                break;
            }
            state.apply(entry, self.rules());
        }
        state
    }
}
