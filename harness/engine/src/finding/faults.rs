//! The faults that are in effect or have just ended, and what they explain.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use crate::cluster::node::{Link, NodeName};
use crate::fault::DeclaredFaults;
use crate::fault::action::{Action, Targets};
use crate::units::nanos::Nanos;

/// How many healed faults are remembered.
const RECENT_MAX: usize = 64;

/// The faults that the lab was asked to inject.
#[derive(Clone, Debug, Default)]
pub(super) struct Faults {
    /// The faults that were asked for and not seen healed, by their injection.
    open: BTreeMap<u64, Open>,
    /// The latest healed faults, with their ends.
    recent: VecDeque<(Nanos, Action)>,
    /// The nodes that lost synced data. Such a node may refuse to work at any later time.
    pub(super) damaged: BTreeSet<NodeName>,
    /// The injections that take their nodes for good.
    pub(super) lasting: BTreeSet<u64>,
    /// When a fault last began or ended.
    pub(super) last_change: Option<Nanos>,
    pub(super) declared: DeclaredFaults,
    /// The latest declared fault that may end each node, and the cause of the exit once it has.
    exiting: BTreeMap<NodeName, (Action, Option<String>)>,
}

#[derive(Clone, Debug)]
struct Open {
    action: Action,
    asked_at: Nanos,
    is_verified: bool,
    healing_since: Option<Nanos>,
}

impl Faults {
    pub(super) fn asked(&mut self, now: Nanos, injection: u64, action: &Action) {
        self.damaged.extend(action.damaged().into_iter().cloned());
        if let Some((.., node)) = self.declared.of(action).filter(|it| it.1.exits) {
            self.exiting.insert(node.clone(), (action.clone(), None));
        }
        if action.is_instant() {
            return self.remember(now, action.clone());
        }
        let open = Open {
            action: action.clone(),
            asked_at: now,
            is_verified: false,
            healing_since: None,
        };
        self.open.insert(injection, open);
    }

    pub(super) fn verified(&mut self, injection: u64) {
        if let Some(open) = self.open.get_mut(&injection) {
            open.is_verified = true;
        }
    }

    /// The heal begins. Returns the fault, unless an earlier attempt has failed.
    pub(super) fn healing(&mut self, now: Nanos, injection: u64) -> Option<&Action> {
        let open = self.open.get_mut(&injection)?;
        let is_first = open.healing_since.is_none();
        open.healing_since.get_or_insert(now);
        is_first.then_some(&open.action)
    }

    /// The heal was seen. Returns how long it took, and how long the fault has held the nodes up.
    pub(super) fn healed(&mut self, now: Nanos, injection: u64) -> Option<[Duration; 2]> {
        let open = self.open.remove(&injection)?;
        // A node may wait until its clock is past the time that it has seen.
        let jump = match open.action {
            Action::Skew { jump_ms, .. } => Duration::from_millis(jump_ms.unsigned_abs()),
            _ => Duration::ZERO,
        };
        let lasted = now.since(open.asked_at).max(jump);
        self.remember(now, open.action);
        Some([now.since(open.healing_since?), lasted])
    }

    /// Whether a fault is in effect that should have been healed.
    pub(super) fn has_unhealed(&self) -> bool {
        let is_lasting = |injection| self.lasting.contains(injection);
        !self.open.keys().all(is_lasting)
    }

    /// Whether a fault has damaged the node's data, or has taken the node for good.
    pub(super) fn has_spoilt(&self, node: &NodeName) -> bool {
        let mut lasting = self.lasting.iter().filter_map(|id| self.open.get(id));
        self.damaged.contains(node) || lasting.any(|open| open.action.lives().contains(node))
    }

    /// The nodes that an injection has paused, and since when.
    pub(super) fn paused_by(&self, injection: u64) -> Option<(&BTreeSet<NodeName>, Nanos)> {
        let open = self.open.get(&injection)?;
        match &open.action {
            Action::Pause { nodes } => Some((nodes, open.asked_at)),
            _ => None,
        }
    }

    fn remember(&mut self, now: Nanos, action: Action) {
        self.recent.push_back((now, action));
        if self.recent.len() > RECENT_MAX {
            self.recent.pop_front();
        }
    }

    pub(super) fn in_effect(&self) -> impl Iterator<Item = &Action> + Clone {
        self.open.values().map(|open| &open.action)
    }

    /// The faults that were in effect at some time from `since` on.
    pub(super) fn since(&self, since: Nanos) -> impl Iterator<Item = &Action> + Clone {
        let recent = self.recent.iter().filter(move |(end, _)| *end >= since);
        self.in_effect().chain(recent.map(|(_, action)| action))
    }

    /// Whether a declared fault explains an exit. It explains a further one only if that has the
    /// same cause: a node that cannot start after the fault has crashed.
    pub(super) fn explains_exit(
        &mut self,
        node: &NodeName,
        cause: &str,
        said: &[String],
        since: Nanos,
    ) -> bool {
        let is_armed = self.is_armed(node, since);
        let is_logged = self.has_exit_log(node, said).unwrap_or(true);
        let first = self.exiting.get_mut(node).filter(|_| is_armed && is_logged);
        first.is_some_and(|(_, first)| first.get_or_insert_with(|| cause.to_owned()) == cause)
    }

    /// Whether the lines have the `exit_log` of a declared fault that may still end the node.
    /// Another fault, or the end of the run, can come between such a panic and its exit.
    pub(super) fn explains_panic(&self, node: &NodeName, lines: &[String], since: Nanos) -> bool {
        self.is_armed(node, since) && self.has_exit_log(node, lines) == Some(true)
    }

    /// Whether a declared fault could end the node at some time from `since` on. A fault without a
    /// heal stays armed until it has ended its node.
    fn is_armed(&self, node: &NodeName, since: Nanos) -> bool {
        self.exiting.get(node).is_some_and(|(action, first)| {
            (action.is_instant() && first.is_none()) || self.since(since).any(|it| it == action)
        })
    }

    /// `None` if the node has had no such fault, or the fault names no text.
    fn has_exit_log(&self, node: &NodeName, lines: &[String]) -> Option<bool> {
        let (action, _) = self.exiting.get(node)?;
        let text = self.declared.of(action)?.1.exit_log.as_ref()?;
        Some(lines.iter().any(|line| line.contains(text)))
    }

    /// Whether the node's disk has refused to save at some time from `since` on.
    pub(super) fn has_failed_disk(&self, node: &NodeName, since: Nanos) -> bool {
        self.since(since).any(|action| {
            matches!(
                action,
                Action::FailDisk { .. }
                    | Action::FailCall { .. }
                    | Action::FillDisk { .. }
                    | Action::LockDisk { .. }
            ) && action.lives().contains(node)
        })
    }

    /// Whether the lab has failed to end the node, so that its old processes may still be there.
    pub(super) fn has_survived_a_kill(&self, node: &NodeName) -> bool {
        self.open.values().any(|open| {
            let has_failed = open.healing_since.is_some() && !open.is_verified;
            has_failed && open.action.restarts() && open.action.lives().contains(node)
        })
    }

    /// More than half of the nodes, which run and all reach each other. `None` also while a fault
    /// begins or ends, and under a fault whose effect on the nodes is not known exactly.
    pub(super) fn connected_majority(&self, nodes: &[NodeName]) -> Option<Vec<NodeName>> {
        let is_exact = |open: &Open| {
            let is_known = links(&open.action).is_some() || !open.action.lives().is_empty();
            is_known && open.is_verified && open.healing_since.is_none()
        };
        if !self.open.values().all(is_exact) || !self.damaged.is_empty() {
            return None;
        }
        // A greedy search may miss a majority, and then accuses nothing.
        let around = |first: &NodeName| {
            let mut group: Vec<NodeName> = Vec::new();
            for node in std::iter::once(first).chain(nodes.iter().filter(|it| *it != first)) {
                let is_reached = |other| reaches(self.in_effect(), node, other);
                if is_reached(node) && group.iter().all(is_reached) {
                    group.push(node.clone());
                }
            }
            group.sort();
            group
        };
        nodes
            .iter()
            .map(around)
            .find(|it| it.len() * 2 > nodes.len())
    }
}

/// Whether both nodes run, and nothing disturbs the links between them.
pub(super) fn reaches<'a>(
    mut actions: impl Iterator<Item = &'a Action>,
    one: &NodeName,
    other: &NodeName,
) -> bool {
    let between = [Link::new(one, other), Link::new(other, one)];
    !actions.any(|action| {
        let (lives, links) = (action.lives(), links(action));
        let is_disturbed = links.is_some_and(|it| between.iter().any(|link| it.contains(link)));
        is_disturbed || lives.contains(one) || lives.contains(other)
    })
}

/// Whether the fault takes this node out of the members.
pub(super) fn removes(action: &Action, node: &NodeName) -> bool {
    matches!(action, Action::Remove { node: removed } if removed == node)
}

/// The nodes that the heal of this fault starts again, if they do not run.
pub(super) fn restarted(action: &Action) -> BTreeSet<&NodeName> {
    match action {
        Action::Pause { .. } | Action::Starve { .. } => BTreeSet::new(),
        action => action.lives(),
    }
}

fn links(action: &Action) -> Option<&BTreeSet<Link>> {
    match action.targets() {
        Targets::Links(links) => Some(links),
        Targets::Nodes(_) => None,
    }
}
