//! Follows up a second leader of a term that was seen too briefly to be [accused](super).
//!
//! A node that is elected beside another leader mostly steps down at the next heartbeat, so one
//! status answer may be all that shows it. A correct server can give the same answer if it reads
//! its role and its term apart: the role then belongs to another term. A node's term never falls,
//! so its answers before and after say which terms those can be.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::cluster::node::NodeName;
use crate::cluster::status::{NodeStatus, Role};
use crate::finding::record::{Finding, FindingKind};
use crate::proof::Excuse;
use crate::units::nanos::Nanos;

/// For how long a node has to follow in the term of its claim. A server that reports the term of
/// its last applied entry shows a later term sooner than this.
const STAY: Duration = Duration::from_millis(500);

/// What the nodes have said of their roles and terms.
#[derive(Clone, Debug, Default)]
pub(in crate::finding) struct BriefLeaders {
    /// The answers of each process, in order. A node has a new process after each restart.
    processes: Vec<(NodeName, Vec<SameAnswers>)>,
    /// The index of each node's running process.
    running: BTreeMap<NodeName, usize>,
}

/// Equal answers in a row.
#[derive(Clone, Copy, Debug)]
struct SameAnswers {
    term: u64,
    leads: bool,
    from: Nanos,
    until: Nanos,
    is_repeated: bool,
    /// Whether the first of them came at once after the node's answer before.
    is_follow_up: bool,
}

/// A node's claim to lead, with its answers around that.
#[derive(Clone, Copy)]
struct BriefClaim<'a> {
    node: &'a NodeName,
    before: Option<&'a SameAnswers>,
    said: &'a SameAnswers,
    after: Option<&'a SameAnswers>,
}

impl BriefLeaders {
    /// Takes a status answer. It `is_follow_up` if the node was asked again at once.
    pub(in crate::finding) fn answered(
        &mut self,
        now: Nanos,
        node: &NodeName,
        status: &NodeStatus,
        is_follow_up: bool,
    ) {
        let (true, Some(role), Some(term)) = (status.alive, status.role, status.term) else {
            return;
        };
        let index = *self.running.entry(node.clone()).or_insert_with(|| {
            self.processes.push((node.clone(), Vec::new()));
            self.processes.len() - 1
        });
        let (_, answers) = &mut self.processes[index];

        // Systems without terms report term 0.
        let leads = role == Role::Leader && term > 0;
        match answers.last_mut() {
            Some(last) if last.term == term && last.leads == leads => {
                last.until = now;
                last.is_repeated = true;
            }
            _ => answers.push(SameAnswers {
                term,
                leads,
                from: now,
                until: now,
                is_repeated: false,
                is_follow_up,
            }),
        }
    }

    pub(in crate::finding) fn process_ended(&mut self, node: &NodeName) {
        self.running.remove(node);
    }

    /// The open symptom for a term that two nodes have claimed, if no answer explains that.
    pub(in crate::finding) fn symptom(&self) -> Option<Finding> {
        let mut terms: BTreeMap<u64, Vec<BriefClaim<'_>>> = BTreeMap::new();
        for (node, answers) in &self.processes {
            for (index, said) in answers.iter().enumerate() {
                let claim = BriefClaim {
                    node,
                    before: answers[..index].last(),
                    said,
                    after: answers.get(index + 1),
                };
                if said.leads && !self.is_of_another_term(claim) {
                    terms.entry(said.term).or_default().push(claim);
                }
            }
        }

        let mut unsettled = None;
        for claims in terms.values() {
            let longest = claims.iter().max_by_key(|claim| claim.length())?;
            for brief in claims.iter().filter(|claim| claim.node != longest.node) {
                let finding = brief.beside(*longest);
                if brief.is_of_this_term(*longest, &terms) {
                    return Some(finding.with_excuse(Excuse::SeenBriefly));
                }
                unsettled.get_or_insert(finding.with_excuse(Excuse::MaybeOtherTerm));
            }
        }
        unsettled
    }

    /// Whether the node's answers show that it has led in another term than it said.
    fn is_of_another_term(&self, claim: BriefClaim<'_>) -> bool {
        let term = claim.said.term;
        if let Some(before) = claim.before {
            // It was stepping down, and already had the term of its successor.
            if before.leads && before.term < term {
                return true;
            }
            // A follower leads only in a later term, which the node then was late to report.
            let mut answers = self.processes.iter().filter(|(node, _)| node == claim.node);
            if before.term == term
                && !claim.stays()
                && answers.any(|(_, answers)| answers.last().is_some_and(|last| last.term > term))
            {
                return true;
            }
        }
        claim
            .after
            .is_some_and(|after| after.term > term && (after.leads || after.is_follow_up))
    }
}

impl BriefClaim<'_> {
    fn length(&self) -> Duration {
        self.said.until.since(self.said.from)
    }

    /// Whether the node went on to follow in the same term.
    fn stays(&self) -> bool {
        self.after.is_some_and(|after| {
            after.term == self.said.term && after.until.since(self.said.until) >= STAY
        })
    }

    /// Whether the node can have led in no other term. `terms` has the claims to each term.
    fn is_of_this_term(
        &self,
        rival: BriefClaim<'_>,
        terms: &BTreeMap<u64, Vec<BriefClaim<'_>>>,
    ) -> bool {
        // An election in a later term would have ended this one.
        if !self.stays() || rival.said.until.since(self.said.until) < STAY {
            return false;
        }
        // The second of two answers began in this term, so its role is no older.
        if self.said.is_repeated {
            return true;
        }
        let is_taken = |term| {
            let mut claims = terms.get(&term).into_iter().flatten();
            claims.any(|claim| claim.node != self.node)
        };
        self.before
            .is_some_and(|before| (before.term.max(1)..self.said.term).all(is_taken))
    }

    fn beside(&self, rival: BriefClaim<'_>) -> Finding {
        let text = format!(
            "{} said at {} that it led in term {}, and {} said so from {} to {}.",
            self.node,
            self.said.from,
            self.said.term,
            rival.node,
            rival.said.from,
            rival.said.until
        );
        let nodes = vec![rival.node.clone(), self.node.clone()];
        Finding::new(FindingKind::TwoLeaders, self.said.from, nodes, text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The excuse for the answers of n2, one every 100 ms, while n1 leads in term 3 throughout and
    /// has led in term 2. `L3` leads in term 3 and `F3` follows. `+` marks an answer that came at
    /// once, and `kill` ends the process.
    fn excuse_for(answers: &str) -> Option<Excuse> {
        let status = |word: &str| NodeStatus {
            alive: true,
            role: Some([Role::Follower, Role::Leader][usize::from(word.starts_with('L'))]),
            term: word[1..].parse().ok(),
            ..NodeStatus::default()
        };
        let [n1, n2] = ["n1", "n2"].map(NodeName::from);
        let mut leaders = BriefLeaders::default();
        let mut now = Nanos::ZERO;
        for word in ["L2", "F2", "F1"] {
            leaders.answered(now, &n1, &status(word), false);
        }
        for word in answers.split(' ') {
            if word == "kill" {
                leaders.process_ended(&n2);
            } else if let Some(word) = word.strip_prefix('+') {
                leaders.answered(now, &n2, &status(word), true);
            } else {
                now.0 += 100_000_000;
                leaders.answered(now, &n1, &status("L3"), false);
                leaders.answered(now, &n2, &status(word), false);
            }
        }
        leaders.symptom().map(|finding| finding.excuse.unwrap())
    }

    #[test]
    fn a_claim_that_fits_no_other_term_is_a_symptom_that_a_repeat_can_confirm() {
        for answers in [
            "F3 L3 +F3 F3 F3 F3 F3 F3",
            "F2 L3 +F3 F3 F3 F3 F3 F3",
            "F1 L3 +L3 F3 F3 F3 F3 F3",
        ] {
            assert_eq!(excuse_for(answers), Some(Excuse::SeenBriefly), "{answers}");
        }
    }

    #[test]
    fn a_role_and_a_term_that_were_read_apart_are_no_symptom() {
        for answers in [
            "L1 L3 +F3 F3 F3 F3 F3 F3",
            "L1 L3 +L3 F3 F3 F3 F3 F3",
            "F2 L3 +F4 F4 F4 F4 F4 F4",
            "F2 L3 +L3 L4 L4 L4 L4 L4",
            "F3 L3 +L3 kill F3 F3 F5",
        ] {
            assert_eq!(excuse_for(answers), None, "{answers}");
        }
    }

    #[test]
    fn a_claim_that_may_fit_another_term_is_open_and_never_accused() {
        for answers in ["F1 L3 +F3 F3 F3 F3 F3 F3", "F2 L3 kill", "F2 L3 +F3 F5"] {
            let excuse = excuse_for(answers);
            assert_eq!(excuse, Some(Excuse::MaybeOtherTerm), "{answers}");
        }
    }
}
