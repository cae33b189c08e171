//! The durable state of a Multi-Paxos node.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Action, Ballot, PaxosSnapshot, Position};
use crate::replica::Disk;

/// The proposal accepted at a position.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Slot<C> {
    /// The ballot of the accepted proposal.
    pub(crate) ballot: Ballot,
    /// The accepted action.
    pub(crate) action: Action<C>,
}

/// A record that is saved atomically.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum MultiRecord<C> {
    /// This node has begun a round with this number.
    Round(u64),
    /// Nothing of lower ballots is accepted from now on.
    Promise(Ballot),
    /// This node has accepted actions, which also promises their ballot.
    Accepted {
        /// The ballot of the accepted proposal.
        ballot: Ballot,
        /// The actions, with their positions.
        actions: Vec<(Position, Action<C>)>,
    },
    /// A snapshot in place of the positions up to it.
    Snapshot(PaxosSnapshot),
}

/// The durable state that results from all saved records.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct MultiDisk<C> {
    pub(super) round: u64,
    pub(super) promised: Ballot,
    pub(super) slots: BTreeMap<Position, Slot<C>>,
    pub(super) snapshot: Option<PaxosSnapshot>,
}

impl<C> Default for MultiDisk<C> {
    fn default() -> Self {
        MultiDisk {
            round: 0,
            promised: Ballot::default(),
            slots: BTreeMap::new(),
            snapshot: None,
        }
    }
}

impl<C: Clone> Disk for MultiDisk<C> {
    type Record = MultiRecord<C>;

    fn save(&mut self, record: &MultiRecord<C>) {
        match record {
            MultiRecord::Round(round) => self.round = *round,
            MultiRecord::Promise(ballot) => self.promised = *ballot,
            MultiRecord::Accepted { ballot, actions } => {
                self.promised = self.promised.max(*ballot);
                for (position, action) in actions.iter().cloned() {
                    let ballot = *ballot;
                    self.slots.insert(position, Slot { ballot, action });
                }
            }
            MultiRecord::Snapshot(snapshot) => {
                self.slots = self.slots.split_off(&(snapshot.position + 1));
                self.snapshot = Some(snapshot.clone());
            }
        }
    }
}
