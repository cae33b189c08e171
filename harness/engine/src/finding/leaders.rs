//! Finds two nodes that lead in one term.
//!
//! An answer says what was true when the node gave it, so its age does not matter. A real server
//! may read its role and its term at different moments, though, or report the term of its last
//! applied entry. Its claim therefore counts only if it repeats it, and only if it does not go on
//! to lead in a later term without stepping down.

pub(super) mod brief;

use std::collections::BTreeMap;

use super::record::{Finding, FindingKind};
use crate::cluster::node::NodeName;
use crate::cluster::status::{NodeStatus, Role};
use crate::units::nanos::Nanos;

/// Tracks which node has claimed to be the leader of which term.
#[derive(Clone, Debug, Default)]
pub(super) struct Leaders {
    /// For each node, the term in which its latest status answers say that it leads.
    present: BTreeMap<NodeName, Claim>,
    /// For each term, the first accepted claim of a node to be its leader.
    counted: BTreeMap<u64, Claim>,
    found: Option<Finding>,
}

#[derive(Clone, Debug)]
struct Claim {
    node: NodeName,
    term: u64,
    from: Nanos,
    until: Nanos,
    is_repeated: bool,
}

impl Leaders {
    /// Updates a real server's claim to be leader from its new status answer.
    pub(super) fn answered(&mut self, now: Nanos, node: &NodeName, status: &NodeStatus) {
        // On a busy machine many answers come too late, which says nothing about the role.
        if !status.alive {
            return;
        }
        let claim = Claim::of(now, node, status);
        match (self.present.get_mut(node), claim) {
            (Some(known), Some(claim)) if known.term == claim.term => {
                known.until = now;
                known.is_repeated = true;
            }
            (Some(known), Some(claim)) if known.term < claim.term => *known = claim,
            (_, claim) => {
                self.end_claim(node);
                self.present
                    .extend(claim.map(|claim| (node.clone(), claim)));
            }
        }
    }

    /// Accepts a simulated node's claim to be leader at once, since its role and term are read
    /// atomically.
    pub(super) fn seen_exactly(&mut self, now: Nanos, node: &NodeName, status: &NodeStatus) {
        if let Some(claim) = Claim::of(now, node, status) {
            self.count(&claim);
        }
    }

    /// Ends the claim of a node that has stepped down or died. The claim counts if it was repeated.
    pub(super) fn end_claim(&mut self, node: &NodeName) {
        if let Some(claim) = self.present.remove(node).filter(|claim| claim.is_repeated) {
            self.count(&claim);
        }
    }

    /// Ends all current claims to be leader when the run is over, so that they are checked too.
    pub(super) fn finish(&mut self) {
        for node in Vec::from_iter(self.present.keys().cloned()) {
            self.end_claim(&node);
        }
    }

    /// Whether any node has been seen to lead in a term.
    pub(super) fn has_claims(&self) -> bool {
        !self.counted.is_empty() || !self.present.is_empty()
    }

    pub(super) fn found(&self) -> Option<&Finding> {
        self.found.as_ref()
    }

    /// Accepts a claim, and makes the finding if another node has led in the same term.
    fn count(&mut self, claim: &Claim) {
        let known = self.counted.entry(claim.term).or_insert(claim.clone());
        if known.node == claim.node {
            known.until = claim.until;
        } else if self.found.is_none() {
            let mut both = [&*known, claim];
            both.sort_by_key(|claim| claim.from);
            let [first, second] = both;
            let text = format!(
                "{} and {} both led in term {}: {}, and {}.",
                first.node,
                second.node,
                claim.term,
                first.in_words(),
                second.in_words()
            );
            let nodes = both.map(|claim| claim.node.clone()).into();
            self.found = Some(Finding::new(
                FindingKind::TwoLeaders,
                second.from,
                nodes,
                text,
            ));
        }
    }
}

impl Claim {
    /// The claim to lead that a status makes, if any. Term 0 makes none, because systems without
    /// terms report it.
    fn of(now: Nanos, node: &NodeName, status: &NodeStatus) -> Option<Self> {
        let leads = status.alive && status.role == Some(Role::Leader);
        Some(Claim {
            term: status.term.filter(|term| leads && *term > 0)?,
            node: node.clone(),
            from: now,
            until: now,
            is_repeated: false,
        })
    }

    fn in_words(&self) -> String {
        if self.from == self.until {
            format!("{} said so at {}", self.node, self.from)
        } else {
            format!("{} said so from {} to {}", self.node, self.from, self.until)
        }
    }
}
