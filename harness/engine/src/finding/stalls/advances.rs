//! Tells a slow node from a stuck one: it notices the nodes that are working off a backlog.
//!
//! A position that rises does not show that. A follower that keeps up with its leader moves all the
//! time, and may still never serve. So a node *advances* only if it moves while it is far behind,
//! or comes nearer to its goal than it has been.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use crate::cluster::node::NodeName;
use crate::cluster::status::ClusterStatus;
use crate::finding::patience::Wait;
use crate::units::nanos::Nanos;

/// A node is far behind if it lacks what the cluster had this long ago. A node that keeps up seems
/// to lag by a heartbeat, and by the age of its status.
const LAG_MIN: Duration = Duration::from_secs(1);

/// The kinds of positions that a node can show.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Measure {
    Applied,
    Commit,
    LogEnd,
    /// The position of a digest, which need not be an index of the log.
    Replica,
}

/// The positions of all nodes since the faults last changed, and when each node last advanced.
#[derive(Clone, Debug, Default)]
pub(in crate::finding) struct Advances {
    nodes: BTreeMap<NodeName, NodeAdvances>,
    log_goals: Goals,
    replica_goals: Goals,
    /// Where the log on each node's disk ends. Only the simulator sees that.
    pub(in crate::finding) log_ends: BTreeMap<NodeName, u64>,
    /// Whether any node has shown a position above 0.
    pub(in crate::finding) has_positions: bool,
}

#[derive(Clone, Debug, Default)]
struct NodeAdvances {
    marks: BTreeMap<Measure, Mark>,
    /// The wait since the node last advanced.
    latest: Option<Wait>,
}

/// The best that a node has reached by one measure.
#[derive(Clone, Copy, Debug)]
struct Mark {
    position: u64,
    least_gap: u64,
    is_far_behind: bool,
}

/// The position that all nodes have to reach, at each look of the last [`LAG_MIN`] and one before.
#[derive(Clone, Debug, Default)]
struct Goals(VecDeque<(Nanos, u64)>);

#[derive(Clone, Copy)]
struct Goal {
    present: u64,
    /// The goal of at least [`LAG_MIN`] ago.
    earlier: u64,
}

impl Advances {
    /// Takes the positions of a status. `from_now` is a wait that begins at the time of the status.
    pub(in crate::finding) fn status(&mut self, status: &ClusterStatus, from_now: Wait) {
        // The end of another node's log may never be committed, so only the leader's is a goal.
        let committed = status
            .nodes
            .values()
            .map(|node| node.commit.max(node.applied));
        let leader_end = status.leader().and_then(|leader| self.log_ends.get(leader));
        let Some(foremost) = committed.max().flatten().max(leader_end.copied()) else {
            return;
        };
        self.has_positions |= foremost > 0;
        let goal = self.log_goals.add(from_now.since, foremost);

        for (name, node) in status.nodes.iter().filter(|(_, node)| node.alive) {
            let positions = [
                (Measure::Applied, node.applied),
                (Measure::Commit, node.commit),
                (Measure::LogEnd, self.log_ends.get(name).copied()),
            ];
            let advances = self.nodes.entry(name.clone()).or_default();
            for (measure, position) in positions {
                if let Some(position) = position {
                    advances.reach(measure, position, goal, from_now);
                }
            }
        }
    }

    /// Takes the positions of the replicas' digests.
    pub(in crate::finding) fn replicas(&mut self, positions: &[(&NodeName, u64)], from_now: Wait) {
        let Some(foremost) = positions.iter().map(|(_, position)| *position).max() else {
            return;
        };
        let goal = self.replica_goals.add(from_now.since, foremost);
        for &(name, position) in positions {
            let advances = self.nodes.entry(name.clone()).or_default();
            advances.reach(Measure::Replica, position, goal, from_now);
        }
    }

    /// Notes an advance that no position shows.
    pub(in crate::finding) fn note(&mut self, node: &NodeName, from_now: Wait) {
        self.nodes.entry(node.clone()).or_default().latest = Some(from_now);
    }

    /// Forgets the best positions. After a fault a node may have to reach them again.
    pub(in crate::finding) fn disturb(&mut self) {
        for advances in self.nodes.values_mut() {
            advances.marks.clear();
        }
    }

    /// The wait since any of these nodes last advanced.
    pub(in crate::finding) fn latest(&self, nodes: &[NodeName]) -> Option<Wait> {
        let waits = nodes.iter().filter_map(|node| self.nodes.get(node)?.latest);
        waits.max_by_key(|wait| wait.since)
    }

    /// The nodes that were far behind at the last look.
    pub(in crate::finding) fn far_behind(&self) -> Vec<NodeName> {
        self.nodes
            .iter()
            .filter(|(_, advances)| advances.marks.values().any(|mark| mark.is_far_behind))
            .map(|(name, _)| name.clone())
            .collect()
    }
}

impl NodeAdvances {
    fn reach(&mut self, measure: Measure, position: u64, goal: Goal, from_now: Wait) {
        let gap = goal.present.saturating_sub(position);
        let mark = self.marks.entry(measure).or_insert(Mark {
            position,
            least_gap: gap,
            is_far_behind: false,
        });

        if position > mark.position && (mark.is_far_behind || gap < mark.least_gap) {
            self.latest = Some(from_now);
        }
        mark.position = mark.position.max(position);
        mark.least_gap = mark.least_gap.min(gap);
        mark.is_far_behind = position < goal.earlier.min(goal.present);
    }
}

impl Goals {
    fn add(&mut self, now: Nanos, present: u64) -> Goal {
        self.0.push_back((now, present));
        let is_old = |(time, _): &(Nanos, u64)| now.since(*time) >= LAG_MIN;
        while self.0.get(1).is_some_and(is_old) {
            self.0.pop_front();
        }
        let earlier = self.0.front().filter(|oldest| is_old(oldest));
        Goal {
            present,
            earlier: earlier.map_or(0, |(_, goal)| *goal),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::status::NodeStatus;
    use crate::finding::patience::Patience;

    /// The tenth of a second in which n2 last advanced, during ten seconds in which n1 applies 50
    /// entries in each tenth, from entry 10,000 on.
    fn last_advance(position_of_n2: impl Fn(u64) -> u64) -> Option<u64> {
        let names = [1, 2].map(NodeName::numbered);
        let mut advances = Advances::default();
        for tenth in 0..=100 {
            let mut status = ClusterStatus::default();
            let positions = [10_000 + 50 * tenth, position_of_n2(tenth)];
            for (name, applied) in names.iter().zip(positions) {
                let node = NodeStatus {
                    alive: true,
                    applied: Some(applied),
                    ..NodeStatus::default()
                };
                status.nodes.insert(name.clone(), node);
            }
            let now = Nanos::from_millis(100 * tenth);
            advances.status(&status, Patience::default().begin(now));
        }

        assert!(advances.latest(&names[..1]).is_none());
        let latest = advances.latest(&names[1..])?;
        Some(latest.since.0 / Nanos::from_millis(100).0)
    }

    #[test]
    fn a_node_advances_while_it_is_far_behind_even_if_it_loses_ground() {
        assert_eq!(last_advance(|tenth| tenth), Some(100));
    }

    #[test]
    fn a_node_that_is_nearly_there_advances_while_it_gains() {
        assert_eq!(last_advance(|tenth| 9_700 + 52 * tenth), Some(100));
    }

    #[test]
    fn a_node_that_keeps_up_does_not_advance() {
        assert_eq!(last_advance(|tenth| 9_900 + 50 * tenth - tenth % 3), None);
        let caught_up = |tenth: u64| (1_050 * tenth).min(10_000 + 50 * tenth);
        assert_eq!(last_advance(caught_up), Some(10));
    }

    #[test]
    fn a_node_that_stands_still_or_goes_round_in_a_circle_does_not_advance() {
        assert_eq!(last_advance(|_| 7), None);
        assert_eq!(last_advance(|tenth| tenth % 30), Some(29));
    }
}
