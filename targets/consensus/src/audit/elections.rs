//! Checks that one node leads in a term, with the votes of a majority.

use std::collections::{BTreeMap, BTreeSet};

use super::shown::{Family, Shown};
use super::verdicts::Verdicts;
use crate::replica::Breach;
use crate::replica::auditing::Member;
use crate::replica::guarantees::Rule;
use crate::replica::node_id::NodeId;

/// The votes and the leaders of all terms.
#[derive(Clone, Debug, Default)]
pub(super) struct Elections {
    /// The nodes with which the cluster began.
    pub(super) first_voters: BTreeSet<NodeId>,
    /// Whether an operator has asked for other members.
    pub(super) may_have_changed: bool,
    /// Whether a rule was left out, because the members changed and a node did not show them.
    pub(super) lacks_voters: bool,
    /// For each term, the candidate of each node whose vote has left it.
    votes: BTreeMap<u64, BTreeMap<NodeId, NodeId>>,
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

    pub(super) fn in_words(&self) -> String {
        let sets: Vec<String> = self.0.iter().map(listed).collect();
        sets.join(", jointly with ")
    }
}

pub(super) fn listed(nodes: &BTreeSet<NodeId>) -> String {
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
    pub(super) fn voters_of<R: Shown>(&mut self, node: &R) -> Option<Voters> {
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

    /// Forgets the votes of a node whose disk a fault has emptied.
    pub(super) fn forget(&mut self, voter: NodeId) {
        for votes in self.votes.values_mut() {
            votes.remove(&voter);
        }
    }

    /// Records that node `id` has begun to lead `term`. Checks that the term has no other leader,
    /// and that a majority has voted for this one.
    pub(super) fn check_leader<R: Shown>(
        &mut self,
        id: NodeId,
        node: &R,
        term: u64,
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        let earlier_leader = self.leaders.insert(term, id);
        if let Some(other) = earlier_leader {
            let what = format!("{other} and {id} lead term {term}");
            return verdicts.broken(Rule::ElectionSafety, what);
        }

        // Votes can be counted only if the protocol shows its votes and its voters to the audit.
        if !self.has_votes {
            return Ok(());
        }
        let Some(voters) = self.voters_of(node) else {
            return Ok(());
        };

        let mut supporters = BTreeSet::from([id]);
        for (voter, candidate) in self.votes.get(&term).into_iter().flatten() {
            if *candidate == id {
                supporters.insert(*voter);
            }
        }
        if voters.is_quorum(&supporters.iter()) {
            return Ok(());
        }
        let what = format!(
            "{id} leads term {term} with the votes of {}, which is no majority of {}",
            listed(&supporters),
            voters.in_words()
        );
        verdicts.broken(Rule::ElectionSafety, what)
    }

    /// Checks Raft's election restriction (Raft paper section 5.4.1) when `voter` sends its vote:
    /// the candidate's log must be at least as up to date as the voter's.
    pub(super) fn check_restriction<R: Shown>(
        &self,
        voter: &Member<R>,
        candidate: &Member<R>,
        term: u64,
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        if R::FAMILY != Family::Raft {
            return Ok(());
        }

        // A vote may leave long after it was given. The disks still have the logs that it compared
        // only if neither node has heard from a leader of this term or a later one.
        let voter_log = R::stored(&voter.disk);
        let candidate_log = R::stored(&candidate.disk);
        let has_leader = self.leader_of(term).is_some();
        if has_leader || voter_log.vote.term != term || candidate_log.vote.term != term {
            return Ok(());
        }

        let is_up_to_date = if candidate_log.last_term == voter_log.last_term {
            candidate_log.last >= voter_log.last
        } else {
            candidate_log.last_term > voter_log.last_term
        };
        if is_up_to_date {
            return Ok(());
        }
        let what = format!(
            "{} votes for {} in term {term}, although its log ends with entry {} of term {}, and \
             the candidate's with entry {} of term {}",
            voter.id,
            candidate.id,
            voter_log.last,
            voter_log.last_term,
            candidate_log.last,
            candidate_log.last_term
        );
        verdicts.broken(Rule::ElectionSafety, what)
    }
}
