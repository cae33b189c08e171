//! Fetches missed positions from another node at intervals.

use rand::RngExt;

use super::Paxos;
use super::message::{Batch, LogBody};
use crate::machine::StateMachine;
use crate::paxos::Position;
use crate::replica::node_id::NodeId;

/// The ticks between two requests for missed positions.
const CATCH_UP_TICKS: u64 = 20;
/// The maximum number of chosen positions in one message.
const BATCHES_MAX: usize = 64;

impl<M: StateMachine> Paxos<M> {
    /// Asks another node for what is missing here. Usually nothing is missing, and no answer comes.
    pub(super) fn tick_catch_up(&mut self) {
        if !(self.now + self.id.0).is_multiple_of(CATCH_UP_TICKS) {
            return;
        }
        let own = self.id;
        let others = self.acceptors.iter().copied().filter(|id| *id != own);
        let others: Vec<NodeId> = others.collect();
        if others.is_empty() {
            return;
        }
        let asked = others[self.rng.random_range(0..others.len())];
        self.send(asked, LogBody::Missing(self.applied + 1));
    }

    pub(super) fn on_missing(&mut self, from: NodeId, first: Position) {
        if self.is_chosen(first) {
            self.send_log(from, first);
        }
    }

    /// Sends the chosen batches from position `first` up to the next gap, or the snapshot if
    /// `first` was compacted.
    pub(super) fn send_log(&mut self, to: NodeId, first: Position) {
        if let Some(snapshot) = self.snapshots.snapshot_if_compacted(first).cloned() {
            return self.send(to, LogBody::Snapshot(snapshot));
        }
        let known = (first..).map_while(|position| self.chosen.get(&position));
        let batches = known.take(BATCHES_MAX).cloned().collect();
        self.send(to, LogBody::Log { first, batches });
    }

    pub(super) fn on_log(
        &mut self,
        from: NodeId,
        first: Position,
        batches: Vec<Batch<M::Command>>,
    ) {
        let is_cut = batches.len() == BATCHES_MAX;
        for (position, batch) in (first..).zip(batches) {
            self.learn(position, batch);
        }
        if is_cut {
            self.send(from, LogBody::Missing(self.applied + 1));
        }
    }
}
