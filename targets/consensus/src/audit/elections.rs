//! Checks that one node leads in a term, with the votes of a majority.

use std::collections::{BTreeMap, BTreeSet};

use super::shown::{Family, InspectableReplica, StoredLog, Vote};
use super::verdicts::EnabledRules;
use crate::replica::auditing::Member;
use crate::replica::guarantees::Rule;
use crate::replica::node_id::NodeId;
use crate::replica::{Breach, Role};

/// The votes and the leaders of all terms.
#[derive(Clone, Debug, Default)]
pub(super) struct Elections {
    /// The nodes with which the cluster began.
    pub(super) first_voters: BTreeSet<NodeId>,
    /// Whether an operator has asked for other members.
    may_have_changed: bool,
    /// The voters of each node that did not lead when it was asked for other members, until the
    /// outputs of that step leave.
    voters_before_request: BTreeMap<NodeId, Voters>,
    /// The terms and candidates whose disks may lack the log with which they campaigned.
    unknown_logs: BTreeSet<(u64, NodeId)>,
    /// The terms and candidates that have asked for votes, and whose disks still lack their own.
    unsaved_own_votes: BTreeSet<(u64, NodeId)>,
    /// Whether a rule was left out, because the members changed and a node did not show them.
    pub(super) lacks_voters: bool,
    /// For each term, the candidate of each node whose vote has left it.
    votes: BTreeMap<u64, BTreeMap<NodeId, NodeId>>,
    /// For each term and candidate, the voters whose disks a fault has emptied since. They may vote
    /// again, and the candidate may still count their first votes.
    forgotten_votes: BTreeMap<(u64, NodeId), BTreeSet<NodeId>>,
    /// Whether any node has voted for another. If not, the messages may not show their votes.
    pub(super) has_votes: bool,
    leaders: BTreeMap<u64, NodeId>,
}

/// The sets of nodes of which a quorum needs a majority each.
#[derive(Clone, Debug)]
pub(super) struct Voters(Vec<BTreeSet<NodeId>>);

impl Voters {
    pub(super) fn contains(&self, id: NodeId) -> bool {
        self.0.iter().any(|set| set.contains(&id))
    }

    /// Whether these nodes, of which none comes twice, are a majority of each set.
    pub(super) fn is_quorum<'a>(&self, nodes: &(impl Iterator<Item = &'a NodeId> + Clone)) -> bool {
        self.0.iter().all(|set| {
            let members = nodes.clone().filter(|id| set.contains(id));
            2 * members.count() > set.len()
        })
    }

    pub(super) fn describe_members(&self) -> String {
        let sets: Vec<String> = self.0.iter().map(comma_separated).collect();
        sets.join(", jointly with ")
    }
}

pub(super) fn comma_separated(nodes: &BTreeSet<NodeId>) -> String {
    let names: Vec<String> = nodes.iter().map(NodeId::to_string).collect();
    names.join(", ")
}

impl Elections {
    pub(super) fn leader_of(&self, term: u64) -> Option<NodeId> {
        self.leaders.get(&term).copied()
    }

    /// The highest term that has had a leader, and that leader.
    pub(super) fn latest(&self) -> Option<(u64, NodeId)> {
        let (term, leader) = self.leaders.last_key_value()?;
        Some((*term, *leader))
    }

    /// The voters as this node counts them. `None` if they are not known.
    pub(super) fn voters_of<R: InspectableReplica>(&mut self, node: &R) -> Option<Voters> {
        let mut sets = node.voters();
        sets.retain(|set| !set.is_empty());
        if !sets.is_empty() {
            return Some(Voters(sets));
        }
        if self.may_have_changed {
            self.lacks_voters = true;
            return None;
        }
        Some(Voters(vec![self.first_voters.clone()]))
    }

    /// Records a vote that leaves its node. Returns the other candidate for which that node has
    /// voted in this term, if there is one.
    pub(super) fn record_vote(
        &mut self,
        term: u64,
        voter: NodeId,
        candidate: NodeId,
    ) -> Option<NodeId> {
        self.has_votes |= voter != candidate;
        let earlier = self.votes.entry(term).or_default().insert(voter, candidate);
        earlier.filter(|earlier| *earlier != candidate)
    }

    /// Frees a node from its votes, because a fault has emptied its disk.
    pub(super) fn forget(&mut self, voter: NodeId) {
        for (term, votes) in &mut self.votes {
            let Some(candidate) = votes.remove(&voter) else {
                continue;
            };
            let forgotten = self.forgotten_votes.entry((*term, candidate)).or_default();
            forgotten.insert(voter);
            if candidate == voter {
                self.unknown_logs.insert((*term, voter));
            }
        }
    }

    /// Notes that a candidate asks for votes while some of its records are not durable.
    pub(super) fn note_unsaved_log(&mut self, candidate: NodeId, term: u64) {
        self.unknown_logs.insert((term, candidate));
    }

    /// Notes that a candidate asks for votes while it is saving its own.
    pub(super) fn note_unsaved_own_vote(&mut self, candidate: NodeId, term: u64) {
        self.unsaved_own_votes.insert((term, candidate));
    }

    /// Notes the own votes that a save has made durable.
    pub(super) fn note_save<R: InspectableReplica>(&mut self, member: &Member<R>) {
        let mut unsaved = std::mem::take(&mut self.unsaved_own_votes);
        unsaved.retain(|&(term, id)| {
            let own = Vote::new(term, Some(id));
            id != member.id || !keeps_promised_vote::<R>(R::stored(&member.disk).vote, own, self)
        });
        self.unsaved_own_votes = unsaved;
    }

    /// Notes that a node is about to handle a request for other members. If it collects its inputs,
    /// it may win an election and begin that change in one step.
    pub(super) fn note_change_request<R: InspectableReplica>(&mut self, member: &Member<R>) {
        if let Some(node) = &member.node
            && node.view().role != Role::Leader
            && let Some(voters) = self.voters_of(node)
        {
            self.voters_before_request.insert(member.id, voters);
        }
        self.may_have_changed = true;
    }

    pub(super) fn note_release(&mut self, id: NodeId) {
        self.voters_before_request.remove(&id);
    }

    /// Forgets the terms that a crashed node has led without saving them and without any vote that
    /// left a node. A sole voter leads at once, and no other node has seen that.
    pub(super) fn note_crash(&mut self, id: NodeId, saved_term: u64) {
        self.voters_before_request.remove(&id);

        // The node has not counted an own vote that it loses now, so it may give that to another.
        let lost = self.unsaved_own_votes.extract_if(.., |vote| vote.1 == id);
        for (term, _) in lost {
            self.votes.entry(term).or_default().remove(&id);
        }

        if !self.has_votes {
            return;
        }
        let unsaved = self.leaders.range(saved_term.saturating_add(1)..);
        let unseen: Vec<u64> = unsaved
            .filter(|(term, leader)| **leader == id && !self.has_vote_for(id, **term))
            .map(|(term, _)| *term)
            .collect();
        for term in unseen {
            self.leaders.remove(&term);
        }
    }

    fn has_vote_for(&self, candidate: NodeId, term: u64) -> bool {
        let votes = self.votes.get(&term);
        votes.is_some_and(|votes| votes.values().any(|choice| *choice == candidate))
    }

    /// Records that node `id` has become the leader of `term`, and checks that its election was
    /// valid: the term has no other leader, and a majority has voted for this one.
    pub(super) fn check_leader<R: InspectableReplica>(
        &mut self,
        id: NodeId,
        node: &R,
        term: u64,
        rules: &EnabledRules,
    ) -> Result<(), Breach> {
        let voters_before_request = self.voters_before_request.get(&id).cloned();
        if let Some(other_leader) = self.leaders.insert(term, id) {
            let violation = format!("{other_leader} and {id} lead term {term}");
            return rules.fail_if_enabled(Rule::ElectionSafety, violation);
        }

        // Some implementations do not expose their votes or voters, so there is nothing to count.
        if !self.has_votes {
            return Ok(());
        }
        let Some(voters) = self.voters_of(node) else {
            return Ok(());
        };

        let is_majority = |nodes: &BTreeSet<NodeId>| {
            let mut counted = [&voters].into_iter().chain(&voters_before_request);
            counted.any(|voters| voters.is_quorum(&nodes.iter()))
        };
        let mut supporters = self.nodes_that_voted_for(id, term);
        if !is_majority(&supporters) {
            let violation = format!(
                "{id} leads term {term} with the votes of {}, which is no majority of {}",
                comma_separated(&supporters),
                voters.describe_members()
            );
            return rules.fail_if_enabled(Rule::ElectionSafety, violation);
        }

        supporters.remove(&id);
        if self.unsaved_own_votes.contains(&(term, id)) && !is_majority(&supporters) {
            let violation = format!("{id} leads term {term} by its own vote, which its disk lacks");
            return rules.fail_if_enabled(Rule::DurablePromises, violation);
        }
        Ok(())
    }

    /// The nodes that voted for `candidate` in `term`, which always include the candidate itself.
    fn nodes_that_voted_for(&self, candidate: NodeId, term: u64) -> BTreeSet<NodeId> {
        let mut supporters = BTreeSet::from([candidate]);
        supporters.extend(
            self.forgotten_votes
                .get(&(term, candidate))
                .into_iter()
                .flatten(),
        );
        for (voter, choice) in self.votes.get(&term).into_iter().flatten() {
            if *choice == candidate {
                supporters.insert(*voter);
            }
        }
        supporters
    }

    /// Checks Raft's election restriction (Raft paper section 5.4.1) when `voter` sends its vote:
    /// the candidate's log must be at least as up to date as the voter's.
    pub(super) fn check_restriction<R: InspectableReplica>(
        &self,
        voter: &Member<R>,
        candidate: &Member<R>,
        term: u64,
        rules: &EnabledRules,
    ) -> Result<(), Breach> {
        if R::FAMILY != Family::Raft || self.unknown_logs.contains(&(term, candidate.id)) {
            return Ok(());
        }

        // Read each node's term and last log entry from its disk.
        let voter_state = R::stored(&voter.disk);
        let candidate_state = R::stored(&candidate.disk);

        // A vote may be sent long after it was decided. Skip it if the election is over, because a
        // leader may have changed the logs since.
        let both_in_term =
            voter_state.current_term() == term && candidate_state.current_term() == term;
        let is_election_ongoing = both_in_term && self.leader_of(term).is_none();
        if !is_election_ongoing {
            return Ok(());
        }

        if is_at_least_as_up_to_date(&candidate_state, &voter_state) {
            return Ok(());
        }

        let violation = format!(
            "{} votes for {} in term {term}, although its log ends with {}, and the candidate's \
             with {}",
            voter.id,
            candidate.id,
            describe_last_entry(&voter_state),
            describe_last_entry(&candidate_state)
        );
        rules.fail_if_enabled(Rule::ElectionSafety, violation)
    }
}

/// Whether a node with the `present` vote keeps the `promised` one.
pub(super) fn keeps_promised_vote<R: InspectableReplica>(
    present: Vote,
    promised: Vote,
    elections: &Elections,
) -> bool {
    if present.term != promised.term {
        return present.term > promised.term;
    }
    match present.candidate {
        _ if promised.candidate.is_none() => true,
        None => R::FAMILY != Family::Raft,
        // Some implementations record the winner in place of their own candidate, which is safe.
        Some(_) => {
            present.candidate == promised.candidate
                || present.candidate == elections.leader_of(present.term)
        }
    }
}

/// Compares two logs as Raft does: by the term of the last entry, and then by length.
fn is_at_least_as_up_to_date(log: &StoredLog, other: &StoredLog) -> bool {
    if log.last_term == other.last_term {
        log.last >= other.last
    } else {
        log.last_term > other.last_term
    }
}

/// Names the last entry of a log, such as "entry 7 of term 2".
fn describe_last_entry(log: &StoredLog) -> String {
    format!("entry {} of term {}", log.last, log.last_term)
}
