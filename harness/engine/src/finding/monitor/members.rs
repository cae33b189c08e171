//! The nodes that a fault has removed from the members, and whether they are back at the end.
//!
//! A heal does not show that. A deposed leader that has missed the removal says that the node is a
//! member already, and a removal that was not confirmed may take effect after its heal. So while
//! the end of a run waits, the lab asks the cluster again and again to add each such node.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::cluster::node::NodeName;
use crate::units::nanos::Nanos;

/// The pause between the answer to a request to add a node again and the next such request.
const PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Default)]
pub(super) struct RemovedNodes {
    removed: BTreeMap<NodeName, Readmission>,
    is_asking: bool,
}

#[derive(Clone, Debug)]
struct Readmission {
    /// When to ask the cluster again to add the node; `None` while a request is under way.
    next_request: Option<Nanos>,
    /// Whether the latest answer said that the node is a member.
    is_confirmed: bool,
}

impl RemovedNodes {
    pub(super) fn note_removal(&mut self, node: &NodeName) {
        let unconfirmed = Readmission {
            next_request: Some(Nanos::ZERO),
            is_confirmed: false,
        };
        self.removed.insert(node.clone(), unconfirmed);
    }

    /// Enables the requests to add removed nodes. Returns whether they were off until now, and
    /// there is such a node.
    pub(super) fn begin_to_ask(&mut self) -> bool {
        let begins_now = !self.is_asking && !self.removed.is_empty();
        self.is_asking = true;
        begins_now
    }

    pub(super) fn take_requests(&mut self, now: Nanos) -> Vec<NodeName> {
        let mut due = Vec::new();
        if self.is_asking {
            for (node, state) in &mut self.removed {
                if state.next_request.take_if(|time| *time <= now).is_some() {
                    due.push(node.clone());
                }
            }
        }
        due
    }

    pub(super) fn answered(&mut self, now: Nanos, node: &NodeName, is_member: bool) {
        if let Some(state) = self.removed.get_mut(node) {
            state.next_request = Some(now + PAUSE);
            state.is_confirmed = is_member;
        }
    }

    pub(super) fn may_be_outside(&self, node: &NodeName) -> bool {
        let state = self.removed.get(node);
        state.is_some_and(|state| !state.is_confirmed)
    }
}
