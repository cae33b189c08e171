//! The snapshots with which both logs replace chosen positions.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Position;
use super::state::PaxosState;
use crate::machine::StateMachine;
use crate::replica::{Setup, StartError};

/// The state after a position.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PaxosSnapshot {
    /// The last position that the snapshot covers.
    pub(crate) position: Position,
    /// Machine, sessions and members.
    #[serde(with = "crate::parts::hex")]
    pub(crate) data: Vec<u8>,
}

/// The newest snapshot of a node, and which positions it keeps besides.
#[derive(Clone, Debug)]
pub(super) struct Snapshots {
    /// A snapshot is due when this many positions were applied since the last; 0: on request only.
    every: u64,
    newest: Option<PaxosSnapshot>,
    base: Position,
}

impl Snapshots {
    /// The snapshots of a node that starts with `newest` on its disk.
    pub(super) fn new(every: u64, newest: Option<PaxosSnapshot>) -> Self {
        let base = newest.as_ref().map_or(0, |snapshot| snapshot.position);
        Snapshots {
            every,
            newest,
            base,
        }
    }

    /// The last position that the newest snapshot covers; 0 without a snapshot.
    pub(super) fn position(&self) -> Position {
        self.newest.as_ref().map_or(0, |snapshot| snapshot.position)
    }

    /// Positions up to this one are kept in the snapshot only.
    pub(super) fn base(&self) -> Position {
        self.base
    }

    /// The state that a node starts with.
    pub(super) fn state<M: StateMachine>(
        &self,
        setup: &Setup,
    ) -> Result<PaxosState<M>, StartError> {
        match &self.newest {
            Some(snapshot) => {
                PaxosState::decode(&snapshot.data).map_err(|error| setup.refuse(error.to_string()))
            }
            None => Ok(PaxosState::new(setup.nodes.clone())),
        }
    }

    pub(super) fn is_due(&self, applied: Position) -> bool {
        self.every > 0 && applied >= self.position() + self.every
    }

    /// The snapshot to send to a node that lacks this position, if the position is no longer kept.
    pub(super) fn snapshot_if_compacted(&self, position: Position) -> Option<&PaxosSnapshot> {
        if position > self.base {
            return None;
        }
        self.newest.as_ref()
    }

    /// Takes and returns a snapshot of the state after `position`, unless there already is one. The
    /// last `every / 2` positions stay in memory for nodes that are a little behind.
    pub(super) fn take<M: StateMachine>(
        &mut self,
        position: Position,
        state: &PaxosState<M>,
    ) -> Option<PaxosSnapshot> {
        if position <= self.position() {
            return None;
        }
        let data = state.encode();
        self.base = self.base.max(position.saturating_sub(self.every / 2));
        self.newest = Some(PaxosSnapshot { position, data });
        self.newest.clone()
    }

    /// Adopts another node's snapshot if it is ahead of `applied`, and returns the state in it.
    pub(super) fn take_over<M: StateMachine>(
        &mut self,
        snapshot: &PaxosSnapshot,
        applied: Position,
    ) -> Option<PaxosState<M>> {
        if snapshot.position <= applied {
            return None;
        }
        let state = PaxosState::decode(&snapshot.data).ok()?;
        self.base = snapshot.position;
        self.newest = Some(snapshot.clone());
        Some(state)
    }

    /// Forgets the positions that are kept in the snapshot only.
    pub(super) fn cut<T>(&self, log: &mut BTreeMap<Position, T>) {
        *log = log.split_off(&(self.base + 1));
    }
}
