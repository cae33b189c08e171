//! Checks that the nodes agree on the committed entries, and that no election can lose one.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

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
const COMPACTION_MARGIN: u64 = 256;

/// Everything that any node has ever shown as committed.
#[derive(Clone, Debug, Default)]
pub(super) struct Commits {
    entries: BTreeMap<u64, CommittedEntry>,
    /// The highest committed index.
    pub(super) highest_index: u64,
    /// For each term, the highest index that was first shown as committed by a node in that term.
    highest_index_by_term: BTreeMap<u64, u64>,
    /// The index up to which each node's entries were compared.
    compared_up_to: BTreeMap<NodeId, u64>,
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
    committed_by: NodeId,
}

/// How a disk would do in an election. A node supports every disk that ranks no lower than its own.
/// Later variants rank higher.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ElectionRank {
    /// A whole log, in the protocols that compare those.
    Log { last_term: u64, length: u64 },
    /// An acceptor of Multi-Paxos has nothing at the index.
    NothingAccepted,
    /// An acceptor of Multi-Paxos has accepted an entry at the index in this term.
    Accepted { term: u64 },
    /// An acceptor of Multi-Paxos answers with its snapshot, which outweighs any accepted entry.
    InSnapshot,
}

/// One disk, with regard to one committed entry.
struct VoterDisk {
    id: NodeId,
    rank: ElectionRank,
    has_entry: bool,
}

impl Commits {
    pub(super) fn has_entries(&self) -> bool {
        !self.entries.is_empty()
    }

    pub(super) fn restarted(&mut self, id: NodeId) {
        if let Some(compared_up_to) = self.compared_up_to.get_mut(&id) {
            *compared_up_to = compared_up_to.saturating_sub(COMPARED_AGAIN);
        }
    }

    pub(super) fn wiped(&mut self, id: NodeId) {
        self.compared_up_to.remove(&id);
        self.wiped.insert(id);
    }

    /// Checks the entries that `member` has committed since the last call. They must equal what
    /// other nodes committed, survive any election, and be in the log of every later leader.
    ///
    /// This runs when the node releases its outputs. Until then, a crash may still take a commit
    /// back, such as that of a cluster's only member.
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
        let compared_up_to = self.compared_up_to.get(&member.id).copied().unwrap_or(0);
        if view.commit <= compared_up_to {
            return Ok(());
        }
        self.compared_up_to.insert(member.id, view.commit);

        // The node may still show entries that its disk has just compacted.
        let first_on_disk = R::stored(&member.disk).first;
        let oldest_available = first_on_disk.saturating_sub(COMPACTION_MARGIN).max(1);
        let first = compared_up_to.max(oldest_available);
        self.check_agreement(member.id, node, first..=view.commit, verdicts)?;

        // The other checks are needed only for entries that no node has committed before.
        if view.commit <= self.highest_index {
            return Ok(());
        }
        let first_new = first.max(self.highest_index + 1);
        self.highest_index = view.commit;
        self.highest_index_by_term.insert(view.term, view.commit);

        // An entry is safe among the voters that committed it, and after any one change of them. A
        // follower may be several changes behind, so only the latest leader knows such voters.
        self.voters = match view.role {
            Role::Peer => elections.voters_of(node),
            _ => running_leader(cluster, elections).and_then(|node| elections.voters_of(node)),
        };

        self.check_new_entries_survive(first_new, cluster, verdicts)?;

        for other in cluster.iter().filter(|other| other.id != member.id) {
            self.check_leader(other, verdicts)?;
        }
        Ok(())
    }

    /// Checks that the node's entries at `indexes` equal those that other nodes have committed.
    fn check_agreement<R: Shown>(
        &mut self,
        id: NodeId,
        node: &R,
        indexes: RangeInclusive<u64>,
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        for index in indexes {
            match node.entry(index) {
                Some(entry) => self.check_same_entry::<R>(id, index, entry, verdicts)?,
                // A wrong commit index may lie any distance beyond the log.
                None if index > self.highest_index + COMPACTION_MARGIN => break,
                None => {}
            }
        }
        Ok(())
    }

    /// Checks that no election can lose a committed entry from `first_new` on.
    fn check_new_entries_survive<R: Shown>(
        &self,
        first_new: u64,
        cluster: &[Member<R>],
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        // Where an election picks a whole log, the last committed entry stands for all earlier
        // ones. Multi-Paxos picks a value for each index.
        self.check_survives_election(self.highest_index, cluster, verdicts)?;
        if R::FAMILY == Family::MultiPaxos {
            for (index, _) in self.entries.range(first_new..) {
                self.check_survives_election(*index, cluster, verdicts)?;
            }
        }
        Ok(())
    }

    fn check_same_entry<R: Shown>(
        &mut self,
        id: NodeId,
        index: u64,
        entry: ShownEntry,
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        let first = *self.entries.entry(index).or_insert(CommittedEntry {
            entry,
            committed_by: id,
        });
        if first.entry.is_same_as(entry, R::FAMILY) {
            return Ok(());
        }
        let what = format!(
            "{id} commits an entry {index} of term {}, where {} has committed another, of term {}",
            entry.term, first.committed_by, first.entry.term
        );
        verdicts.broken(Rule::Agreement, what)
    }

    /// Checks Leader Completeness: if `member` leads, it must have the last entry that was
    /// committed in an earlier term. It may lack entries of later terms, since its votes may have
    /// been slow.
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
        let Some(index) = self.highest_index_before_term(view.term) else {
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
            member.id, view.term, committed.committed_by
        );
        verdicts.broken(Rule::SafeCommits, what)
    }

    /// The highest index that was committed in a term before `term`.
    fn highest_index_before_term(&self, term: u64) -> Option<u64> {
        let (_, index) = self.highest_index_by_term.range(..term).next_back()?;
        Some(*index)
    }

    /// Checks that a disk which has got another record has not put a committed entry at risk.
    pub(super) fn check_disk<R: Shown>(
        &self,
        member: &Member<R>,
        cluster: &[Member<R>],
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        if self.inspect_disk(member, self.highest_index).has_entry {
            return Ok(());
        }
        self.check_survives_election(self.highest_index, cluster, verdicts)
    }

    /// Checks that the committed entry at `index` would survive if all nodes restarted from their
    /// disks: no voter that lacks the entry may be able to win an election. A node votes for any
    /// candidate whose log ranks at least as high as its own.
    fn check_survives_election<R: Shown>(
        &self,
        index: u64,
        cluster: &[Member<R>],
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        let Some(voters) = &self.voters else {
            return Ok(());
        };
        let disks: Vec<VoterDisk> = cluster
            .iter()
            .filter(|member| voters.contains(member.id) && !self.wiped.contains(&member.id))
            .map(|member| self.inspect_disk(member, index))
            .collect();

        // If the highest-ranking voter without the entry cannot win, then none of them can.
        let without_entry = disks.iter().filter(|disk| !disk.has_entry);
        let Some(candidate) = without_entry.max_by_key(|disk| disk.rank) else {
            return Ok(());
        };
        let supporters = disks
            .iter()
            .filter(|disk| disk.rank <= candidate.rank)
            .map(|disk| &disk.id);
        if !voters.is_quorum(&supporters) {
            return Ok(());
        }

        let committed = match self.entries.get(&index) {
            Some(committed) => format!("{} has committed entry {index}", committed.committed_by),
            None => format!("entry {index} is committed"),
        };
        let what = format!(
            "{committed}, but {} lacks it on its disk, and could be elected by {}, a majority of {}",
            candidate.id,
            listed(&supporters.copied().collect()),
            voters.in_words()
        );
        verdicts.broken(Rule::SafeCommits, what)
    }

    /// Finds out whether the member's disk has the committed entry at `index`, and how the disk
    /// would rank in an election. A compacted entry counts as present.
    fn inspect_disk<R: Shown>(&self, member: &Member<R>, index: u64) -> VoterDisk {
        let stored = R::stored(&member.disk);
        let is_compacted = stored.has_compacted(index);
        let entry = if is_compacted {
            None
        } else {
            R::stored_entry(&member.disk, index)
        };

        let has_entry = match (entry, self.entries.get(&index)) {
            (Some(entry), Some(committed)) => entry.is_same_as(committed.entry, R::FAMILY),
            // No node has shown the committed entry, so there is nothing to compare with.
            (Some(_), None) => true,
            (None, _) => is_compacted,
        };
        let rank = match R::FAMILY {
            Family::Raft | Family::SequencePaxos => ElectionRank::Log {
                last_term: stored.last_term,
                length: stored.last,
            },
            // Multi-Paxos compares only what the acceptors hold at this one index.
            Family::MultiPaxos => match entry {
                Some(entry) => ElectionRank::Accepted { term: entry.term },
                None if is_compacted => ElectionRank::InSnapshot,
                None => ElectionRank::NothingAccepted,
            },
        };
        VoterDisk {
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
