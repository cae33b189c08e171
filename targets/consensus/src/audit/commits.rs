//! Checks that the nodes agree on the committed entries, and that no election can lose one.

use std::collections::{BTreeMap, BTreeSet};

use super::elections::{Elections, Voters, listed};
use super::shown::{Family, Shown, ShownEntry};
use super::verdicts::Verdicts;
use crate::replica::auditing::Member;
use crate::replica::guarantees::Rule;
use crate::replica::node_id::NodeId;
use crate::replica::{Breach, Role};

/// How many entries are compared again after a restart, which mostly damages the end of a log.
/// Comparing all would make a run quadratic in its restarts.
const COMPARED_AGAIN: u64 = 32;
/// How far before its disk's first entry a node is asked for entries. It may compact an entry in
/// the step that commits it, and a snapshot may skip any number.
const COMPACTED_MAX: u64 = 256;

/// Everything that any node has ever shown as committed.
#[derive(Clone, Debug, Default)]
pub(super) struct Commits {
    entries: BTreeMap<u64, CommittedEntry>,
    /// The highest committed index.
    pub(super) last: u64,
    /// For each term, the highest index that was first shown as committed by a node in that term.
    last_by_term: BTreeMap<u64, u64>,
    /// The index up to which each node's entries were compared.
    compared: BTreeMap<NodeId, u64>,
    /// The voters among which the last committed entry is safe, if they are known.
    voters: Option<Voters>,
    /// The nodes whose disks a fault has emptied. A protocol that survives that keeps them from
    /// voting for a while, which the audit cannot see.
    wiped: BTreeSet<NodeId>,
}

#[derive(Clone, Copy, Debug)]
struct CommittedEntry {
    entry: ShownEntry,
    /// The node that showed it first.
    by: NodeId,
}

/// How a disk would do in an election. A node supports every disk that ranks no lower than its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    term: u64,
    length: u64,
}

/// One disk, with regard to one committed entry.
struct Standing {
    id: NodeId,
    rank: Rank,
    has_entry: bool,
}

impl Commits {
    pub(super) fn has_entries(&self) -> bool {
        !self.entries.is_empty()
    }

    pub(super) fn restarted(&mut self, id: NodeId) {
        if let Some(compared) = self.compared.get_mut(&id) {
            *compared = compared.saturating_sub(COMPARED_AGAIN);
        }
    }

    pub(super) fn wiped(&mut self, id: NodeId) {
        self.compared.remove(&id);
        self.wiped.insert(id);
    }

    /// Checks what a node has committed since its outputs last left. Before they leave, a crash may
    /// still take a commit back, such as that of a cluster's only member.
    pub(super) fn check_node<R: Shown>(
        &mut self,
        member: &Member<R>,
        cluster: &[Member<R>],
        elections: &mut Elections,
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        let Some(node) = &member.node else {
            return Ok(());
        };
        let view = node.view();
        let compared = self.compared.get(&member.id).copied().unwrap_or(0);
        if view.commit <= compared {
            return Ok(());
        }
        self.compared.insert(member.id, view.commit);

        let oldest = R::stored(&member.disk).first.saturating_sub(COMPACTED_MAX);
        let first = compared.max(oldest).max(1);
        for index in first..=view.commit {
            match node.entry(index) {
                Some(entry) => self.compare::<R>(member.id, index, entry, verdicts)?,
                // A wrong commit index may lie any distance beyond the log.
                None if index > self.last + COMPACTED_MAX => break,
                None => {}
            }
        }
        if view.commit <= self.last {
            return Ok(());
        }

        let first_new = first.max(self.last + 1);
        self.last = view.commit;
        self.last_by_term.insert(view.term, view.commit);

        // An entry is safe among the voters that committed it, and after any one change of them. A
        // follower may be several changes behind, so only the latest leader knows such voters.
        self.voters = match view.role {
            Role::Peer => elections.voters_of(node),
            _ => running_leader(cluster, elections).and_then(|node| elections.voters_of(node)),
        };

        // Where a log wins as a whole, its last committed entry stands for all earlier ones.
        self.check_safe(self.last, cluster, verdicts)?;
        if R::FAMILY == Family::MultiPaxos {
            for (index, _) in self.entries.range(first_new..) {
                self.check_safe(*index, cluster, verdicts)?;
            }
        }

        for other in cluster.iter().filter(|other| other.id != member.id) {
            self.check_leader(other, verdicts)?;
        }
        Ok(())
    }

    fn compare<R: Shown>(
        &mut self,
        id: NodeId,
        index: u64,
        entry: ShownEntry,
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        let first = *self
            .entries
            .entry(index)
            .or_insert(CommittedEntry { entry, by: id });
        if first.entry.is_same_as(entry, R::FAMILY) {
            return Ok(());
        }
        let what = format!(
            "{id} commits an entry {index} of term {}, where {} has committed another, of term {}",
            entry.term, first.by, first.entry.term
        );
        verdicts.broken(Rule::Agreement, what)
    }

    /// Checks that a member which leads has what was committed in earlier terms. It may lack what
    /// was committed later, since its votes may have been slow.
    pub(super) fn check_leader<R: Shown>(
        &self,
        member: &Member<R>,
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        let Some(node) = &member.node else {
            return Ok(());
        };
        let view = node.view();
        if view.role != Role::Leader {
            return Ok(());
        }
        let Some((_, &index)) = self.last_by_term.range(..view.term).next_back() else {
            return Ok(());
        };
        let Some(committed) = self.entries.get(&index) else {
            return Ok(());
        };

        let has_entry = match node.entry(index) {
            Some(entry) => entry.is_same_as(committed.entry, R::FAMILY),
            // A leader of Multi-Paxos may fetch an entry only when it gets to its index.
            None => {
                view.commit >= index
                    || R::FAMILY == Family::MultiPaxos
                    || R::stored(&member.disk).has_compacted(index)
            }
        };
        if has_entry {
            return Ok(());
        }
        let what = format!(
            "{} leads term {} without entry {index}, which {} has committed",
            member.id, view.term, committed.by
        );
        verdicts.broken(Rule::SafeCommits, what)
    }

    /// Checks that a disk which has got another record has not put a committed entry at risk.
    pub(super) fn check_disk<R: Shown>(
        &self,
        member: &Member<R>,
        cluster: &[Member<R>],
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        if self.standing(member, self.last).has_entry {
            return Ok(());
        }
        self.check_safe(self.last, cluster, verdicts)
    }

    /// Checks that no disk without the committed entry at `index` could win an election.
    fn check_safe<R: Shown>(
        &self,
        index: u64,
        cluster: &[Member<R>],
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        let Some(voters) = &self.voters else {
            return Ok(());
        };
        let standings: Vec<Standing> = cluster
            .iter()
            .filter(|member| voters.contains(member.id) && !self.wiped.contains(&member.id))
            .map(|member| self.standing(member, index))
            .collect();

        // The best disk without the entry has all the supporters that any such disk has.
        let lacking = standings.iter().filter(|standing| !standing.has_entry);
        let Some(best) = lacking.max_by_key(|standing| standing.rank) else {
            return Ok(());
        };
        let supporters = standings
            .iter()
            .filter(|standing| standing.rank <= best.rank)
            .map(|standing| &standing.id);
        if !voters.is_quorum(&supporters) {
            return Ok(());
        }

        let committed = match self.entries.get(&index) {
            Some(committed) => format!("{} has committed entry {index}", committed.by),
            None => format!("entry {index} is committed"),
        };
        let what = format!(
            "{committed}, but {} lacks it on its disk, and could be elected by {}, a majority of {}",
            best.id,
            listed(&supporters.copied().collect()),
            voters.in_words()
        );
        verdicts.broken(Rule::SafeCommits, what)
    }

    fn standing<R: Shown>(&self, member: &Member<R>, index: u64) -> Standing {
        let stored = R::stored(&member.disk);
        let is_compacted = stored.has_compacted(index);
        let entry = if is_compacted {
            None
        } else {
            R::stored_entry(&member.disk, index)
        };

        let has_entry = match (entry, self.entries.get(&index)) {
            (Some(entry), Some(committed)) => entry.is_same_as(committed.entry, R::FAMILY),
            (Some(_), None) => true,
            (None, _) => is_compacted,
        };
        let rank = match R::FAMILY {
            Family::Raft | Family::SequencePaxos => Rank {
                term: stored.last_term,
                length: stored.last,
            },
            // An acceptor answers with its snapshot, which outweighs any accepted entry.
            Family::MultiPaxos if is_compacted => Rank {
                term: u64::MAX,
                length: 1,
            },
            Family::MultiPaxos => Rank {
                term: entry.map_or(0, |entry| entry.term),
                length: entry.is_some().into(),
            },
        };
        Standing {
            id: member.id,
            rank,
            has_entry,
        }
    }
}

/// The leader of the highest term so far, if it still leads.
fn running_leader<'a, R: Shown>(cluster: &'a [Member<R>], elections: &Elections) -> Option<&'a R> {
    let (term, id) = elections.latest()?;
    let member = cluster.iter().find(|member| member.id == id)?;
    let node = member.node.as_ref()?;
    let view = node.view();
    (view.role == Role::Leader && view.term == term).then_some(node)
}
