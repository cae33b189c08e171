//! Decides when a wait for the nodes is over. Slow is not stuck: no limit of ours makes a finding
//! while the awaited nodes advance.

use std::time::Duration;

use super::Monitor;
use crate::cluster::node::NodeName;
use crate::finding::patience::{Wait, Waiting};
use crate::units::nanos::Nanos;

/// After so many prompt refusals, a node is not just waiting for a processor.
const REFUSALS_MIN: u64 = 20;

/// The updates that a node has refused at once, each after another node had served.
#[derive(Clone, Copy, Debug)]
pub(super) struct Refusals {
    count: u64,
    last: Nanos,
}

/// What only the simulator sees.
impl Monitor {
    /// Notes where the log on a node's disk ends. A follower may have to fetch a long log before
    /// any of it can be committed.
    pub fn log_ends_at(&mut self, node: &NodeName, index: u64) {
        self.advances.log_ends.insert(node.clone(), index);
    }

    /// Notes that the cluster has completed a call whose client had stopped waiting. That is an
    /// advance of all nodes, since their calls may wait in the queue of one.
    pub fn answered_late(&mut self, now: Nanos) {
        for node in &self.nodes {
            self.advances.note(node, self.patience.begin(now));
        }
    }
}

impl Monitor {
    /// Decides a wait for `nodes` in which all time counts.
    pub(crate) fn judge_wait_since(
        &self,
        since: Nanos,
        nodes: &[NodeName],
        limit: Duration,
        now: Nanos,
    ) -> Waiting {
        self.judge_wait(Wait::by_the_clock(since), nodes, limit, now)
    }

    /// Begins a wait that does not count the time in which the machine is starved.
    pub(crate) fn begin_wait(&self, now: Nanos) -> Wait {
        self.patience.begin(now)
    }

    /// A node that answers its status has refused an update, and not let it time out.
    pub(crate) fn refused_promptly(&mut self, now: Nanos, node: &NodeName) {
        let refusals = self.refusals.entry(node.clone()).or_insert(Refusals {
            count: 0,
            last: now,
        });
        if self.served_at > refusals.last {
            refusals.count += 1;
            refusals.last = now;
        }
    }

    pub(crate) fn judge_wait(
        &self,
        mut wait: Wait,
        nodes: &[NodeName],
        limit: Duration,
        now: Nanos,
    ) -> Waiting {
        // A busy machine explains silence, but no prompt refusals beside nodes that serve.
        let refuses = |node| {
            let refusals = self.refusals.get(node);
            refusals.is_some_and(|refusals| refusals.count >= REFUSALS_MIN)
        };
        if !nodes.is_empty() && nodes.iter().all(refuses) {
            wait = Wait::by_the_clock(wait.since);
        }

        self.patience
            .judge(wait, self.advances.latest(nodes), limit, now)
    }

    /// Decides a wait for `nodes` that began with the last heal. `require_recovery` is the system's
    /// own promise, so no advance prolongs it.
    pub(super) fn judge_recovery(
        &self,
        wait: Wait,
        nodes: &[NodeName],
        limit: Duration,
        now: Nanos,
    ) -> Waiting {
        match self.required.recovery {
            Some(_) => self.patience.judge(wait, None, limit, now),
            None => self.judge_wait(wait, nodes, limit, now),
        }
    }

    /// Whether one of `nodes` has advanced lately, as a wait for `limit` counts that.
    pub(crate) fn is_advancing(&self, nodes: &[NodeName], limit: Duration, now: Nanos) -> bool {
        let advance = self.advances.latest(nodes);
        advance.is_some_and(|advance| self.patience.left_to_advance(advance, limit, now).is_some())
    }

    /// The nodes that lack what the cluster had a second ago.
    pub(crate) fn far_behind(&self) -> Vec<NodeName> {
        self.advances.far_behind()
    }

    /// Whether the nodes show positions, by which a backlog can be seen.
    pub(crate) fn sees_positions(&self) -> bool {
        self.advances.has_positions
    }
}
