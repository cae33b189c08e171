//! Tells how far a cluster has recovered since the last strike.
//!
//! The next change of leader cures most stalls. If an episode opens only once the cluster has
//! recovered, a stall lasts until the end of the run, where it is judged.

use serde::{Deserialize, Serialize};

use crate::cluster::status::ClusterStatus;

/// What a trigger on `calm` waits for besides its time. Each includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Awaited {
    /// An update has completed.
    Update,
    /// Every node that tells its position has applied that update.
    CatchUp,
}

/// The recovery since the last strike.
#[derive(Clone, Debug, Default)]
pub(crate) struct Calm {
    reached: Option<Awaited>,
    /// The highest position in the first status after the update.
    goal: Option<u64>,
}

impl Calm {
    pub(crate) fn note_update(&mut self) {
        self.reached.get_or_insert(Awaited::Update);
    }

    pub(super) fn note_status(&mut self, status: &ClusterStatus) {
        if self.reached == Some(Awaited::Update) {
            // A node that keeps no replica stays at 0 for ever.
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
