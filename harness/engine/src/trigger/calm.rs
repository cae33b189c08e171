//! Tracks how far a cluster has recovered since the last triggered fault.
//!
//! The next change of leader cures most stalls. If an episode opens only once the cluster has
//! recovered, a stall lasts until the end of the run, where it is judged.

use serde::{Deserialize, Serialize};

use crate::cluster::status::ClusterStatus;

/// The recovery that a trigger on `calm` awaits besides its time without faults. Each variant
/// includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Awaited {
    /// An update has completed since the last triggered fault.
    Update,
    /// An update has completed, and every node that reports its applied position has caught up with
    /// it.
    CatchUp,
}

/// How far the cluster has recovered since the last triggered fault.
#[derive(Clone, Debug, Default)]
pub(crate) struct Calm {
    reached: Option<Awaited>,
    /// The log position that all nodes must reach: the highest applied one in the first status
    /// after an update completed.
    goal: Option<u64>,
}

impl Calm {
    pub(crate) fn note_update(&mut self) {
        self.reached.get_or_insert(Awaited::Update);
    }

    pub(super) fn note_status(&mut self, status: &ClusterStatus) {
        if self.reached == Some(Awaited::Update) {
            // Ignore the applied position 0: a node that keeps no replica stays there for ever.
            let positions = || {
                status
                    .nodes
                    .values()
                    .filter_map(|node| node.applied.filter(|applied| *applied > 0))
            };
            let goal = *self.goal.get_or_insert(positions().max().unwrap_or(0));
            if positions().all(|position| position >= goal) {
                self.reached = Some(Awaited::CatchUp);
            }
        }
    }

    pub(super) fn has(&self, awaited: Option<Awaited>) -> bool {
        self.reached >= awaited
    }
}
