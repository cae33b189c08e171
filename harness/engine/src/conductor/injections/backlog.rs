//! Triggered faults that last until their node has missed a number of updates; see [`Backlog`].

use super::{Injection, Injections, State};
use crate::cluster::node::NodeName;
use crate::trigger::Backlog;
use crate::units::nanos::Nanos;

/// Counts the updates that a node misses while a triggered fault keeps it away.
#[derive(Clone, Copy, Debug)]
pub(super) struct Growing {
    goal: Backlog,
    /// The index of the node that the fault keeps away.
    node: usize,
    updates: u64,
}

impl Growing {
    pub(super) fn new(goal: Backlog, node: usize) -> Self {
        Growing {
            goal,
            node,
            updates: 0,
        }
    }
}

impl Injections {
    /// The goal and the node of the current fault that lasts until its node has missed a number of
    /// updates, if there is one.
    pub(in crate::conductor) fn backlog(&self) -> Option<(Backlog, &NodeName)> {
        let growing = self.list.iter().find_map(Injection::growing_backlog)?;
        Some((growing.goal, &self.nodes[growing.node]))
    }

    /// Counts a completed update, and ends each triggered fault whose node has now missed enough
    /// updates.
    pub(in crate::conductor) fn note_update(&mut self, now: Nanos) {
        self.strikes.triggers.calm.note_update();
        for injection in &mut self.list {
            if let (State::Active(_), Some(growing)) = (&injection.state, &mut injection.backlog) {
                growing.updates += 1;
                self.strikes.backlog = self.strikes.backlog.max(Some(growing.updates));
                if growing.updates >= growing.goal.updates {
                    injection.end_early(now);
                }
            }
        }
    }
}

impl Injection {
    fn growing_backlog(&self) -> Option<Growing> {
        match self.state {
            State::Requested(_) | State::Active(_) => self.backlog,
            _ => None,
        }
    }
}
