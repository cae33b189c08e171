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
        if self.spec.lab_kind().is_simulated() && self.is_led() {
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

/// Merges the story into the samples, as one extra sample at the exact time of each change of role.
fn with_role_changes(samples: &[StatusSample], story: &[Moment]) -> Vec<StatusSample> {
    let mut samples = samples.iter().peekable();
    let mut merged: Vec<StatusSample> = Vec::new();
    // How many samples there were after the last change of each node.
    let mut after_last_change: BTreeMap<NodeName, usize> = BTreeMap::new();

    for change in story.iter().filter_map(RoleChange::of) {
        while let Some(sample) = samples.next_if(|sample| sample.time <= change.time) {
            merged.push(sample.clone());
        }

        // A node leads only when its disk has the new term, but a sample since its previous change
        // may already say so.
        let since = after_last_change.insert(change.node.clone(), merged.len() + 1);
        if change.role == Some(Role::Leader) {
            postpone_lead(&mut merged[since.unwrap_or(0)..], &change);
        }

        // In the extra sample, the other nodes are as they were.
        let mut nodes = merged
            .last()
            .map(|last| last.nodes.clone())
            .unwrap_or_default();
        let status = nodes.entry(change.node).or_default();
        *status = NodeStatus {
            alive: change.role.is_some(),
            role: change.role,
            term: change.term.or(status.term),
            ..NodeStatus::default()
        };
        merged.push(StatusSample {
            time: change.time,
            nodes,
        });
    }

    merged.extend(samples.cloned());
    merged
}

/// Shows the node as a candidate in the samples that already call it the leader of this term. It
/// leads only when its disk has the new term, and a sample may come before that.
fn postpone_lead(earlier: &mut [StatusSample], change: &RoleChange) {
    for sample in earlier {
        if let Some(status) = sample.nodes.get_mut(&change.node)
            && status.role == Some(Role::Leader)
            && status.term == change.term
        {
            status.role = Some(Role::Candidate);
        }
    }
}
