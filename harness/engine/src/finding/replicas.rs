//! Compares the replicas' states: at equal positions during a run, and outright after it.

use std::collections::{BTreeMap, BTreeSet};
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

    /// Whether the state can be compared while updates go on.
    pub fn has_position(&self) -> bool {
        self.position.is_some()
    }

    /// The position as a number, if it is one.
    pub(super) fn index(&self) -> Option<u64> {
        self.position.as_ref()?.parse().ok()
    }

    /// Drops the position, for a server whose reported position may belong to another state.
    #[must_use]
    pub fn without_position(self) -> Self {
        ReplicaState {
            position: None,
            parts: self.parts,
        }
    }

    /// The first part in which the state differs from `other`.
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
    mismatches: BTreeMap<(NodeName, NodeName), Mismatch>,
    /// The first two different digests that say more than their position, once any node has shown
    /// a digest.
    digests: Option<BTreeSet<String>>,
    /// The states that were read after the run.
    final_states: Option<FinalStates>,
    /// How long after the run the replicas were seen to be equal, if any two could be compared.
    pub(super) equal_after: Option<Duration>,
    /// Whether the status fields that `findings.agree` lists are compared, in place of the
    /// replicas' data.
    pub(super) compares_status_fields: bool,
    /// Whether the run repeats one that could not finish this comparison. An unreadable replica is
    /// then a violation, and so gets the whole time limit.
    pub(super) is_repeat: bool,
}

/// Consecutive comparisons in which two nodes differed at equal positions.
#[derive(Clone, Debug)]
struct Mismatch {
    count: u32,
    since_first: Wait,
}

/// The latest state of each replica after the run.
#[derive(Clone, Debug)]
struct FinalStates {
    latest: States,
    /// For each node, the wait since its state last changed, or was first read.
    since_change: BTreeMap<NodeName, Wait>,
    since_first: Wait,
}

impl FinalStates {
    fn new(wait: Wait) -> Self {
        FinalStates {
            latest: States::new(),
            since_change: BTreeMap::new(),
            since_first: wait,
        }
    }

    /// Stores the states that were just read. If one is new or has changed, `new_wait` begins.
    fn update(&mut self, states: &States, new_wait: Wait) {
        for (node, state) in states {
            let before = self.latest.insert(node.clone(), state.clone());
            if before.is_none_or(|before| before.parts != state.parts) {
                self.since_change.insert(node.clone(), new_wait);
            }
        }
    }

    /// The wait since any state last changed.
    fn since_any_change(&self) -> Wait {
        let latest = self.since_change.values().max_by_key(|wait| wait.since);
        latest.copied().unwrap_or(self.since_first)
    }

    /// Whether some replicas have changed lately while others have not. A replica that catches up
    /// does so with one that stands still, whereas a digest that includes the time changes on all.
    fn is_any_catching_up(&self, patience: &Patience, limit: Duration, now: Nanos) -> bool {
        let is_recent = |change: &Wait| patience.waited(*change, now) < limit;
        self.since_change.values().any(is_recent) && !self.since_change.values().all(is_recent)
    }

    /// The time since the first poll.
    fn elapsed(&self, now: Nanos) -> Duration {
        now.since(self.since_first.since)
    }

    /// When the polling ends, however busy the machine is.
    fn deadline(&self, limit: Duration) -> Nanos {
        self.since_first.end(limit)
    }

    /// Lists those of `nodes` that have not answered yet.
    fn unread_nodes(&self, nodes: &BTreeMap<NodeName, Convergence>) -> Vec<NodeName> {
        nodes
            .keys()
            .filter(|node| !self.latest.contains_key(*node))
            .cloned()
            .collect()
    }
}

/// The state of the comparison after a run.
pub(super) enum Settling {
    /// The comparison has taken this long, and is not over.
    Pending(Duration),
    Equal,
    Failed(Finding),
}

impl Replicas {
    pub(super) fn note_digests(&mut self, states: &States) {
        for state in states.values() {
            let Some(digest) = state.parts.get(&None) else {
                continue;
            };
            let digests = self.digests.get_or_insert_default();
            if digests.len() < 2 && state.position.as_ref() != Some(digest) {
                digests.insert(digest.clone());
            }
        }
    }

    /// Whether no data has changed the digest, as when it is the text of an error, or only repeats
    /// the position. Equal digests then say nothing about the replicas.
    pub(super) fn has_constant_digest(&self) -> bool {
        self.digests.as_ref().is_some_and(|seen| seen.len() < 2)
    }

    /// Compares the nodes that are at equal positions.
    pub(super) fn compare(
        &mut self,
        now: Nanos,
        states: &States,
        patience: &Patience,
    ) -> Option<Finding> {
        for (node, other) in at_equal_positions(states) {
            let pair = (node.clone(), other.clone());
            if states[node] == states[other] {
                self.mismatches.remove(&pair);
                continue;
            }
            let mismatch = self.mismatches.entry(pair).or_insert(Mismatch {
                count: 0,
                since_first: patience.begin(now),
            });
            mismatch.count += 1;
            if mismatch.count >= MISMATCHES
                && patience.waited(mismatch.since_first, now) >= MISMATCH_TIME
            {
                let mut at_same_position = states.clone();
                at_same_position.retain(|_, state| state.position == states[node].position);
                let finding =
                    divergence_finding(now, &at_same_position, "at the same applied position");
                return Some(finding.because("at equal positions"));
            }
        }
        None
    }

    /// Checks whether the replicas have converged after all faults and updates have stopped.
    /// The caller polls this with fresh `answers` for as long as it returns `Pending`.
    ///
    /// `guarantees` says how closely each node must match the others. Replicas that differ fail
    /// once they have not changed for `limit`, from which the other timeouts are derived too.
    /// `advance` is the wait since the position of any node last advanced.
    pub(super) fn settle(
        &mut self,
        now: Nanos,
        guarantees: &BTreeMap<NodeName, Convergence>,
        answers: &States,
        advance: Option<Wait>,
        pausing_clock: &Patience,
        limit: Duration,
    ) -> Settling {
        // Remember each node's latest state, because not every node answers every poll. One timer
        // runs from the first poll, and another restarts whenever a state changes.
        let new_timer = pausing_clock.begin(now);
        let seen = self.final_states.get_or_insert(FinalStates::new(new_timer));
        seen.update(answers, new_timer);

        // Both timers pause while the machine is overloaded, so a fixed deadline backs them up.
        let time_since_first_poll = pausing_clock.waited(seen.since_first, now);
        let time_without_change = pausing_clock.waited(seen.since_any_change(), now);
        let total_time = seen.elapsed(now);
        let is_past_deadline = now >= seen.deadline(limit);

        // Compare nothing until every node has answered once.
        let unread = seen.unread_nodes(guarantees);
        if !unread.is_empty() {
            // In a repeated run an unreadable replica is a violation, so it gets the whole limit.
            let answer_timeout = if self.is_repeat {
                limit
            } else {
                limit.min(ANSWER_TIME)
            };
            if time_since_first_poll >= answer_timeout || is_past_deadline {
                return Settling::Failed(unread_finding(now, unread, self.compares_status_fields));
            }
            return Settling::Pending(total_time);
        }

        let comparison = StateComparison::new(&seen.latest, guarantees);
        if comparison.has_converged() {
            // Record how long convergence took, unless no two nodes were required to match.
            self.equal_after = comparison.has_compared_any().then_some(total_time);
            return Settling::Equal;
        }

        // A replica may catch up through entries that change no value.
        let is_advancing = advance
            .is_some_and(|advance| pausing_clock.left_to_advance(advance, limit, now).is_some());
        if is_advancing || seen.is_any_catching_up(pausing_clock, limit, now) {
            if now >= seen.since_first.end_if_advancing(limit) {
                return Settling::Failed(
                    comparison.inconclusive_difference(now, Excuse::Advancing),
                );
            }
            return Settling::Pending(total_time);
        }

        // Only a lasting difference is a bug. This poll must confirm it, because a node that fell
        // silent may have caught up since.
        if time_without_change >= limit && comparison.is_difference_confirmed_by(answers) {
            let cause = if self.compares_status_fields {
                "status"
            } else {
                "no convergence"
            };
            return Settling::Failed(comparison.lasting_difference(now, limit).because(cause));
        }

        if is_past_deadline {
            return Settling::Failed(comparison.inconclusive_difference(now, Excuse::Restless));
        }
        Settling::Pending(total_time)
    }
}

/// One comparison of the replicas' latest states.
struct StateComparison<'a> {
    all: &'a States,
    /// The states of the nodes that promise to converge.
    converging: States,
    converging_differ: bool,
}

impl<'a> StateComparison<'a> {
    fn new(all: &'a States, promises: &BTreeMap<NodeName, Convergence>) -> Self {
        let mut converging = all.clone();
        converging.retain(|node, _| promises.get(node) == Some(&Convergence::Eventually));
        let converging_differ = group_by_content(&converging).len() > 1;
        StateComparison {
            all,
            converging,
            converging_differ,
        }
    }

    /// Whether the nodes that promise to converge are all equal. The others need only equal those
    /// at the same position.
    fn has_converged(&self) -> bool {
        !self.converging_differ
            && at_equal_positions(self.all).all(|(node, other)| self.all[node] == self.all[other])
    }

    /// Whether any two nodes had to be equal.
    fn has_compared_any(&self) -> bool {
        self.converging.len() > 1 || at_equal_positions(self.all).next().is_some()
    }

    /// Whether the nodes that promise to converge differ, and are all among the fresh `answers`. A
    /// node that has stopped answering may have caught up since.
    fn is_difference_confirmed_by(&self, answers: &States) -> bool {
        self.converging_differ
            && self
                .converging
                .keys()
                .all(|node| answers.contains_key(node))
    }

    /// Builds the violation for replicas that differ, and have not changed for `limit`.
    fn lasting_difference(&self, now: Nanos, limit: Duration) -> Finding {
        let when = format!("{} after the last change", span::format(limit));
        divergence_finding(now, &self.converging, &when)
    }

    /// Builds the excused finding for replicas that might still have converged.
    fn inconclusive_difference(&self, now: Nanos, excuse: Excuse) -> Finding {
        divergence_finding(now, self.all, "at the end of the run").with_excuse(excuse)
    }
}

/// Every pair of nodes that report the same position.
fn at_equal_positions(states: &States) -> impl Iterator<Item = (&NodeName, &NodeName)> {
    let with_position = || states.iter().filter(|(_, state)| state.has_position());
    with_position().flat_map(move |(node, state)| {
        let at_same_position = with_position().filter(move |(other, other_state)| {
            node < *other && state.position == other_state.position
        });
        at_same_position.map(move |(other, _)| (node, other))
    })
}

/// The nodes with equal content, the largest group first.
fn group_by_content(states: &States) -> Vec<Vec<NodeName>> {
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
fn divergence_finding(now: Nanos, states: &States, when: &str) -> Finding {
    let groups = group_by_content(states);
    let most = &groups[0];
    let odd = groups[1..].concat();
    let odd_state = &states[&odd[0]];
    let usual_state = &states[&most[0]];
    let mut differences = Vec::new();
    for group in &groups[1..] {
        differences.push(states[&group[0]].difference(&group[0], usual_state));
    }
    let mut text = format!(
        "{} differed from {} {when}: {}, and {}.",
        listed(&odd),
        listed(most),
        differences.join(", "),
        usual_state.difference(&most[0], odd_state)
    );
    if most.len() == 1 && groups.len() > 2 {
        text += " No two agreed.";
    }
    for group in groups.iter().filter(|group| group.len() > 1) {
        text += &format!(" {} agreed.", listed(group));
    }
    Finding::new(FindingKind::Divergence, now, odd, text)
}

fn unread_finding(now: Nanos, nodes: Vec<NodeName>, compares_status_fields: bool) -> Finding {
    let names = listed(&nodes);
    let text = if compares_status_fields {
        format!("The status of {names} lacks a field of `findings.agree`, or could not be read.")
    } else {
        format!("The replica of {names} could not be read.")
    };
    let finding = Finding::new(FindingKind::Divergence, now, nodes, text);
    let symptom = if compares_status_fields {
        Symptom::UnreadStatus
    } else {
        Symptom::UnreadReplica
    };
    finding.showing(symptom).with_excuse(Excuse::Unread)
}
