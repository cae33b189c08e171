//! Decides whether nodes have stalled: after the last heal, or as a majority during a fault.

pub(super) mod advances;
pub(super) mod functions;
pub(super) mod lapses;
pub(super) mod outages;
mod owed;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::faults::Faults;
use super::output::shortened;
use super::patience::{Patience, Wait};
use super::record::{Finding, FindingKind, Symptom, listed};
use crate::cluster::node::NodeName;
use crate::cluster::status::ClusterStatus;
use crate::fault::action::Action;
use crate::proof::Excuse;
use crate::units::nanos::Nanos;
use crate::units::number::counted;
use crate::units::span;

/// How many letters of an error are shown.
const ERROR_MAX: usize = 200;

/// The nodes that have not served since the last heal.
#[derive(Clone, Debug)]
pub(crate) struct Silence {
    pub(crate) nodes: Vec<NodeName>,
    /// The silent nodes that have not even answered a status request.
    pub(crate) unanswering: Vec<NodeName>,
    /// The time that the plan gives nodes to serve again after the last heal.
    pub(crate) recovery: Duration,
    pub(crate) is_interrupted: bool,
    /// Whether the clients have lowered their rate, since their calls may keep the nodes busy.
    pub(crate) may_be_overload: bool,
}

/// The service that the nodes have demonstrated in this run. Only the loss of that is a stall: a
/// replica that never takes updates, or a scenario that cannot read the answers, is no bug of the
/// system.
#[derive(Clone, Debug, Default)]
pub(super) struct Service {
    /// The nodes that have served since the latest fault or change of leader.
    serving: BTreeSet<NodeName>,
    has_any_served: bool,
    /// Whether all nodes have served under one leader, so that followers are known to serve.
    have_all_served: bool,
    /// The latest error of an update through each node since the last heal.
    errors: BTreeMap<NodeName, String>,
    /// How the latest status request failed, for each node that gave a reason.
    troubles: BTreeMap<NodeName, String>,
    /// The awaited nodes without a process. `None` in a lab that does not start the nodes.
    pub(super) absent: Option<BTreeSet<NodeName>>,
}

impl Service {
    pub(super) fn served(&mut self, node: &NodeName, nodes: usize) {
        self.has_any_served = true;
        if !self.have_all_served {
            self.serving.insert(node.clone());
            self.have_all_served = self.serving.len() == nodes;
        }
    }

    pub(super) fn refused(&mut self, node: &NodeName, error: &str) {
        self.errors
            .insert(node.clone(), shortened(error, ERROR_MAX));
    }

    pub(super) fn status(&mut self, status: &ClusterStatus) {
        let nodes = status.nodes.iter();
        self.troubles = nodes
            .filter_map(|(node, answer)| Some((node.clone(), answer.trouble.clone()?)))
            .collect();
    }

    /// Forgets which nodes have served under the present leader, because it may change now.
    pub(super) fn disturb(&mut self) {
        self.serving.clear();
    }

    /// Looks for a reason other than a bug why a real node has not served since the last heal.
    /// Returns `None` if the system is to blame.
    pub(super) fn excuse_of(
        &self,
        node: &NodeName,
        silence: &Silence,
        faults: &Faults,
        node_count: usize,
    ) -> Option<Excuse> {
        let is_no_node_answering = silence.unanswering.len() == node_count;
        let is_answering = !silence.unanswering.contains(node);

        if let Some(excuse) = self.lab_excuse(is_no_node_answering) {
            Some(excuse)
        } else if !faults.damaged.is_empty() {
            Some(Excuse::AfterDamage)
        } else if unhealed_fault_explains(silence, faults) {
            Some(Excuse::Unhealed)
        } else if is_answering && !self.has_served_before(silence, node_count) {
            // A node that answers but takes no update may be a replica that never does.
            Some(Excuse::NeverServed)
        } else {
            None
        }
    }

    /// Whether the run has seen the service that is missing now: that of any node if all are
    /// silent, and otherwise that of every node.
    fn has_served_before(&self, silence: &Silence, node_count: usize) -> bool {
        if silence.nodes.len() == node_count {
            self.has_any_served
        } else {
            self.have_all_served
        }
    }

    /// The reason why the lab may have caused a silence: a node has no process, or no node of an
    /// external cluster answers.
    pub(super) fn lab_excuse(&self, are_all_mute: bool) -> Option<Excuse> {
        match &self.absent {
            Some(absent) => (!absent.is_empty()).then_some(Excuse::NoProcess),
            None => are_all_mute.then_some(Excuse::OutOfReach),
        }
    }

    pub(super) fn has_any_served(&self) -> bool {
        self.has_any_served
    }

    pub(super) fn have_all_served(&self) -> bool {
        self.have_all_served
    }

    /// Describes how a silent node failed to serve.
    pub(super) fn symptom(&self, node: &NodeName, silence: &Silence) -> String {
        if silence.unanswering.contains(node) {
            return match self.troubles.get(node) {
                Some(trouble) => format!("{node} {}", shortened(trouble, ERROR_MAX)),
                None => format!("{node} answered no status request"),
            };
        }
        match self.errors.get(node) {
            Some(error) => format!("the last update through {node} ended with: {error}"),
            None => format!("no update through {node} ended"),
        }
    }
}

/// Whether a fault that is still in effect may cause the silence. A kill or pause of a silent node
/// does not count: its heal fails because the node does not come back, which is the stall.
fn unhealed_fault_explains(silence: &Silence, faults: &Faults) -> bool {
    faults
        .in_effect()
        .any(|action| !kills_or_pauses_any(action, &silence.nodes))
}

/// Whether the action stops one of `nodes`. A restart on an unwritable disk does not count.
fn kills_or_pauses_any(action: &Action, nodes: &[NodeName]) -> bool {
    let is_stop = match action {
        Action::LockDisk { .. } => false,
        Action::Pause { .. } => true,
        _ => action.restarts(),
    };
    is_stop && action.lives().iter().any(|node| nodes.contains(node))
}

/// A stall needs at least this many failed updates. A single one may have gone to a leader that was
/// just lost.
pub(crate) const ATTEMPTS_MIN: u64 = 3;

/// A majority that has been connected, and has completed no update, since some time.
#[derive(Clone, Debug)]
pub(super) struct Progress {
    pub(super) majority: Vec<NodeName>,
    wait: Wait,
    /// When the last message that a healed fault has delayed can arrive, or else when the wait
    /// began. Such a message may renew the lease of a deposed leader, so the limit counts from
    /// here.
    undisturbed_from: Nanos,
    attempts: u64,
    /// When the latest failed update was invoked.
    tried_at: Nanos,
}

impl Progress {
    pub(super) fn new(majority: Vec<NodeName>, wait: Wait, undisturbed_from: Nanos) -> Self {
        Progress {
            majority,
            wait,
            undisturbed_from,
            attempts: 0,
            tried_at: Nanos::ZERO,
        }
    }

    /// When the wait began, unless it has lasted too long to be judged by `limit`.
    pub(super) fn since(&self, now: Nanos, limit: Duration) -> Option<Nanos> {
        let end = self.wait.end(limit) + self.disturbed_for();
        (now < end).then_some(self.wait.since)
    }

    fn disturbed_for(&self) -> Duration {
        self.undisturbed_from.since(self.wait.since)
    }

    /// Notes an update that did not complete. It counts only if both its client's `home` and the
    /// node that it `asked` are in the majority, since a lab may put a client on its home node.
    pub(super) fn failed(&mut self, called: Nanos, home: &NodeName, asked: &NodeName) {
        let is_within = self.majority.contains(home) && self.majority.contains(asked);
        if is_within && called >= self.undisturbed_from {
            self.attempts += 1;
            self.tried_at = self.tried_at.max(called);
        }
    }

    /// The finding, once an update that was called after the limit has failed too.
    pub(super) fn judge(
        &self,
        now: Nanos,
        limit: Duration,
        patience: &Patience,
    ) -> Option<Finding> {
        if self.attempts < ATTEMPTS_MIN || self.tried_at < self.undisturbed_from + limit {
            return None;
        }
        let text = format!(
            "{} from {} on, but completed no update within {} (`require_progress`), in {}.",
            ran_together(&self.majority),
            self.undisturbed_from,
            span::format(limit),
            counted(self.attempts, "attempt")
        );
        let finding = Finding::new(FindingKind::Stall, now, self.majority.clone(), text);
        let finding = finding.showing(Symptom::NoProgress);
        if patience.waited(self.wait, self.tried_at) >= limit + self.disturbed_for() {
            Some(finding)
        } else {
            Some(finding.with_excuse(Excuse::Starved))
        }
    }
}

fn ran_together(majority: &[NodeName]) -> String {
    match majority {
        [node] => format!("{node} ran"),
        _ => format!("{} ran and reached each other", listed(majority)),
    }
}
