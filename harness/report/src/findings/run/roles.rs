//! The roles of the nodes over time, from which every part of a report takes its leaders.
//!
//! A lab samples the roles ten times a second, but the story of a simulation has the very moment of
//! each change. A report that used both would give one election two times.

use std::borrow::Cow;
use std::collections::BTreeMap;

use testimony_engine::{Happening, Moment, Nanos, NodeName, NodeStatus, Role, StatusSample};

use super::RunFacts;

impl<'a> RunFacts<'a> {
    /// The samples of the nodes' status. A simulation gets an extra sample at the exact time of
    /// each change of role.
    pub(crate) fn roles(&self) -> Cow<'a, [StatusSample]> {
        // Only a simulation knows the exact times of role changes. For real servers they come from
        // the samples.
        if self.plan.lab_kind().is_simulated() && self.is_led() {
            Cow::Owned(with_role_changes(self.status, self.story))
        } else {
            Cow::Borrowed(self.status)
        }
    }
}

/// A node takes a role.
struct RoleChange {
    time: Nanos,
    node: NodeName,
    /// The node's new role; `None` if it crashes or is paused.
    role: Option<Role>,
    term: Option<u64>,
}

impl RoleChange {
    fn of(moment: &Moment) -> Option<Self> {
        let change = |node: &str, role, term| RoleChange {
            time: moment.time,
            node: node.into(),
            role,
            term,
        };
        Some(match &moment.what {
            Happening::Leads { node, term } => change(node, Some(Role::Leader), Some(*term)),
            Happening::Campaigns { node, term } => change(node, Some(Role::Candidate), Some(*term)),
            Happening::StepsDown { node } | Happening::Started { node } => {
                change(node, Some(Role::Follower), None)
            }
            Happening::Crashed { node, .. } | Happening::Paused { node } => {
                change(node, None, None)
            }
            _ => return None,
        })
    }
}

/// Adds to the periodic `samples` of the nodes' status one extra sample at the exact time of each
/// change of role among the events of `story`.
fn with_role_changes(samples: &[StatusSample], story: &[Moment]) -> Vec<StatusSample> {
    let mut samples = samples.iter().peekable();
    let mut merged: Vec<StatusSample> = Vec::new();
    // For each node, the index in `merged` of the first sample after its last change.
    let mut after_last_change: BTreeMap<NodeName, usize> = BTreeMap::new();

    for change in story.iter().filter_map(RoleChange::of) {
        while let Some(sample) = samples.next_if(|sample| sample.time <= change.time) {
            merged.push(sample.clone());
        }

        // A node leads only when its disk has the new term, but a sample since its previous change
        // may already say so.
        if change.role == Some(Role::Leader) {
            let since = after_last_change.get(&change.node).copied().unwrap_or(0);
            show_as_candidate(&mut merged[since..], &change);
        }

        merged.push(sample_after_change(merged.last(), &change));
        after_last_change.insert(change.node, merged.len());
    }

    merged.extend(samples.cloned());
    merged
}

/// Builds the sample at the time of `change`. The other nodes are as in the `previous` sample.
fn sample_after_change(previous: Option<&StatusSample>, change: &RoleChange) -> StatusSample {
    let mut nodes = previous.map(|last| last.nodes.clone()).unwrap_or_default();
    let status = nodes.entry(change.node.clone()).or_default();
    *status = NodeStatus {
        alive: change.role.is_some(),
        role: change.role,
        term: change.term.or(status.term),
        ..NodeStatus::default()
    };
    StatusSample {
        time: change.time,
        nodes,
    }
}

/// Shows the node as a candidate in the samples that already call it the leader of this term. It
/// leads only when its disk has the new term, and a sample may come before that.
fn show_as_candidate(earlier: &mut [StatusSample], change: &RoleChange) {
    for sample in earlier {
        if let Some(status) = sample.nodes.get_mut(&change.node)
            && status.role == Some(Role::Leader)
            && status.term == change.term
        {
            status.role = Some(Role::Candidate);
        }
    }
}
