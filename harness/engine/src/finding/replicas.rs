//! Compares the replicas' states: at equal positions during a run, and outright after it.

use std::collections::BTreeMap;
use std::time::Duration;

use super::output::shortened;
use super::patience::{Patience, Wait};
use super::record::{Finding, FindingKind, Symptom, listed};
use crate::cluster::node::NodeName;
use crate::proof::Excuse;
use crate::units::nanos::Nanos;
use crate::units::span;

/// Two replicas have diverged if so many comparisons in a row, over so long a time, show them
/// different at equal positions. A server may read its position and its state at different moments.
const MISMATCHES: u32 = 3;
const MISMATCH_TIME: Duration = Duration::from_secs(2);
/// The timeout for reading a replica's final state.
const ANSWER_TIME: Duration = Duration::from_secs(10);
/// How many letters of a digest or a value are shown.
const VALUE_MAX: usize = 80;

/// A system's promise about its replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Convergence {
    /// Replicas at equal positions are equal, but one may stay behind while no client calls.
    AtEqualPositions,
    /// In addition, all replicas become equal once faults and updates have stopped.
    Eventually,
}

/// A node's local state, read without asking other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaState {
    position: Option<String>,
    /// The value of each key, or else one digest of all.
    parts: BTreeMap<Option<String>, String>,
}

impl ReplicaState {
    /// A digest of the state. A `position` names one exact state, as an applied log index does.
    pub fn of_digest(digest: String, position: Option<String>) -> Self {
        let parts = [(None, digest)].into();
        ReplicaState { position, parts }
    }

    /// The values that local reads gave for these keys.
    pub fn of_values(values: impl IntoIterator<Item = (String, String)>) -> Self {
        let parts = values.into_iter().map(|(key, value)| (Some(key), value));
        ReplicaState {
            position: None,
            parts: parts.collect(),
        }
    }

    /// Whether it can be compared while updates go on.
    pub fn has_position(&self) -> bool {
        self.position.is_some()
    }

    /// The same content, for a position that may belong to another state.
    #[must_use]
    pub fn without_position(self) -> Self {
        let (position, parts) = (None, self.parts);
        ReplicaState { position, parts }
    }

    /// The first part in which it differs from `other`.
    fn difference(&self, node: &NodeName, other: &ReplicaState) -> String {
        let mut parts = self.parts.iter();
        let differing = parts.find(|(key, value)| other.parts.get(*key) != Some(value));
        let what = match differing {
            Some((Some(key), value)) => format!("{key} = {}", shortened(value, VALUE_MAX)),
            Some((None, digest)) => format!("the digest {}", shortened(digest, VALUE_MAX)),
            None => "fewer keys".to_owned(),
        };
        match &self.position {
            Some(at) => format!("{node} has {what} at position {}", shortened(at, VALUE_MAX)),
            None => format!("{node} has {what}"),
        }
    }
}

pub(super) type States = BTreeMap<NodeName, ReplicaState>;

/// The results of comparing the replicas so far.
#[derive(Clone, Debug, Default)]
pub(super) struct Replicas {
    /// How often, and since when, two nodes have differed at equal positions without agreeing.
    mismatches: BTreeMap<(NodeName, NodeName), (u32, Wait)>,
    /// The latest states after the run, since when they are unchanged, and when the first came.
    latest: Option<(States, Wait, Wait)>,
    /// How long after the run they were seen to be equal, if any two could be compared.
    pub(super) equal_after: Option<Duration>,
    /// Whether the states are the fields that `findings.agree` lists.
    pub(super) are_statuses: bool,
    /// Whether a replica that cannot be read would be a violation, and so gets the whole patience.
    pub(super) is_repeat: bool,
}

/// How the comparison after a run stands.
pub(super) enum Settling {
    /// It has taken so long, and goes on.
    Pending(Duration),
    Equal,
    Failed(Finding),
}

impl Replicas {
    /// Compares the nodes that are at equal positions.
    pub(super) fn compare(
        &mut self,
        now: Nanos,
        states: &States,
        it: &Patience,
    ) -> Option<Finding> {
        for (one, other) in at_equal_positions(states) {
            let pair = (one.clone(), other.clone());
            if states[one] == states[other] {
                self.mismatches.remove(&pair);
                continue;
            }
            let (count, wait) = self.mismatches.entry(pair).or_insert((0, it.begin(now)));
            *count += 1;
            if *count >= MISMATCHES && it.waited(*wait, now) >= MISMATCH_TIME {
                let mut level = states.clone();
                level.retain(|_, state| state.position == states[one].position);
                let finding = differing(now, &level, "at the same applied position");
                return Some(finding.because("at equal positions"));
            }
        }
        None
    }

    /// Compares the states of `nodes` once faults and updates have stopped.
    pub(super) fn settle(
        &mut self,
        now: Nanos,
        nodes: &BTreeMap<NodeName, Convergence>,
        states: &States,
        patience: &Patience,
        limit: Duration,
    ) -> Settling {
        let begun = patience.begin(now);
        let (latest, quiet, first) = self.latest.get_or_insert((States::new(), begun, begun));
        for (node, state) in states {
            let before = latest.insert(node.clone(), state.clone());
            if before.is_none_or(|before| before.parts != state.parts) {
                *quiet = begun;
            }
        }
        let is_given_up = now >= first.end(limit);
        let mute = Vec::from_iter(nodes.keys().filter(|it| !latest.contains_key(*it)).cloned());
        if !mute.is_empty() {
            let timeout = if self.is_repeat {
                limit
            } else {
                limit.min(ANSWER_TIME)
            };
            if is_given_up || patience.waited(*first, now) >= timeout {
                return Settling::Failed(unanswered(now, mute, self.are_statuses));
            }
            return Settling::Pending(now.since(first.since));
        }
        let mut converging = latest.clone();
        converging.retain(|node, _| nodes.get(node) == Some(&Convergence::Eventually));
        let is_split = groups(&converging).len() > 1;
        let mut level = at_equal_positions(latest).peekable();
        let are_compared = converging.len() > 1 || level.peek().is_some();
        if !is_split && level.all(|(one, other)| latest[one] == latest[other]) {
            self.equal_after = are_compared.then(|| now.since(first.since));
            return Settling::Equal;
        }
        // A node that has stopped answering may have caught up since its last answer.
        let is_current = converging.keys().all(|node| states.contains_key(node));
        if is_split && is_current && patience.waited(*quiet, now) >= limit {
            let when = format!("{} after the last change", span::format(limit));
            let finding = differing(now, &converging, &when);
            let cause = if self.are_statuses {
                "status"
            } else {
                "no convergence"
            };
            return Settling::Failed(finding.because(cause));
        }
        if !is_given_up {
            return Settling::Pending(now.since(first.since));
        }
        let finding = differing(now, latest, "at the end of the run");
        Settling::Failed(finding.with_excuse(Excuse::Restless))
    }
}

fn at_equal_positions(states: &States) -> impl Iterator<Item = (&NodeName, &NodeName)> {
    let placed = || states.iter().filter(|(_, state)| state.has_position());
    placed().flat_map(move |(one, state)| {
        let level = placed().filter(move |it| one < it.0 && state.position == it.1.position);
        level.map(move |(other, _)| (one, other))
    })
}

/// The nodes with equal content, the largest group first.
fn groups(states: &States) -> Vec<Vec<NodeName>> {
    let mut groups: Vec<Vec<NodeName>> = Vec::new();
    for (node, state) in states {
        let mut known = groups.iter_mut();
        match known.find(|group| states[&group[0]].parts == state.parts) {
            Some(group) => group.push(node.clone()),
            None => groups.push(vec![node.clone()]),
        }
    }
    groups.sort_by_key(|group| std::cmp::Reverse(group.len()));
    groups
}

/// The finding for states of which at least two differ.
fn differing(now: Nanos, states: &States, when: &str) -> Finding {
    let groups = groups(states);
    let (most, odd) = (&groups[0], groups[1..].concat());
    let (one, other) = (&states[&odd[0]], &states[&most[0]]);
    let text = format!(
        "{} differed from {} {when}: {}, and {}.",
        listed(&odd),
        listed(most),
        one.difference(&odd[0], other),
        other.difference(&most[0], one)
    );
    Finding::new(FindingKind::Divergence, now, odd, text)
}

fn unanswered(now: Nanos, nodes: Vec<NodeName>, are_statuses: bool) -> Finding {
    let names = listed(&nodes);
    let text = if are_statuses {
        format!("The status of {names} lacks a field of `findings.agree`, or could not be read.")
    } else {
        format!("The replica of {names} could not be read.")
    };
    let finding = Finding::new(FindingKind::Divergence, now, nodes, text);
    let symptom = if are_statuses {
        Symptom::UnreadStatus
    } else {
        Symptom::UnreadReplica
    };
    finding.showing(symptom).with_excuse(Excuse::Unread)
}
