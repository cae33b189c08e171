//! A hash that stands for a node's state.

use std::hash::{DefaultHasher, Hash, Hasher};

use crate::machine::StateMachine;

/// Nodes that have applied equally many entries must have equal digests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Digest {
    applied: u64,
    hash: u64,
}

impl Digest {
    /// The digest of a state after `applied` entries.
    pub fn new(applied: u64, state: &impl Hash) -> Self {
        let mut hasher = DefaultHasher::new();
        state.hash(&mut hasher);
        Digest {
            applied,
            hash: hasher.finish(),
        }
    }

    /// The digest of a machine's snapshot. Equal states must write equal snapshots.
    pub fn of(applied: u64, machine: &impl StateMachine) -> Self {
        Digest::new(applied, &machine.snapshot())
    }

    /// How many entries have led to the state.
    pub fn applied(self) -> u64 {
        self.applied
    }
}
