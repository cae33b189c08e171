//! Checks that the nodes agree on the committed entries, and that no election can lose one.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use super::elections::{Elections, Voters, comma_separated};
use super::shown::{Family, InspectableReplica, ShownEntry, StoredLog, hint_if_stored};
use super::verdicts::EnabledRules;
use crate::replica::auditing::Member;
use crate::replica::guarantees::Rule;
use crate::replica::node_id::NodeId;
use crate::replica::{Breach, Role, View};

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
    /// The leaders that could not show the entry which they must have.
    unchecked_leaders: BTreeSet<NodeId>,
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

    /// Whether the node has to be [checked as a leader](Self::check_leader) again.
    pub(super) fn awaits_entry_of(&self, id: NodeId) -> bool {
        self.unchecked_leaders.contains(&id)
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

    /// Checks the log entries that `member`, whose view is `state`, has committed since the last
    /// call. They must equal what other nodes committed, survive any election, and be in the log of
    /// every later leader.
    ///
    /// This runs when the node sends its messages and replies. Before that, nothing outside the
    /// node knows of the commit, so a crash may safely undo it.
    pub(super) fn check_node<R: InspectableReplica>(
        &mut self,
        member: &Member<R>,
        state: View,
        cluster: &[Member<R>],
        elections: &mut Elections,
        rules: &EnabledRules,
    ) -> Result<(), Breach> {
        let Some(node) = &member.node else {
            // The member has crashed, so it has a disk but no running node.
            return Ok(());
        };

        // Compare with the other nodes, from where the last call for this member stopped.
        let Some(indexes) = self.take_unchecked_indexes(member, state.commit) else {
            return Ok(());
        };
        self.check_agreement(member.id, node, indexes.clone(), rules)?;

        // The remaining checks cover the whole cluster, so they run only for entries that no node
        // has committed before.
        if state.commit <= self.highest_index {
            return Ok(());
        }
        let first_new = (self.highest_index + 1).max(*indexes.start());

        // Record the commit first, because those checks read its index, its term and its voters.
        self.highest_index = state.commit;
        self.highest_index_by_term.insert(state.term, state.commit);
        self.voters = current_voters(node, state.role, cluster, elections);

        // Neither a future leader nor a present one may lose the new entries.
        self.check_new_entries_survive(first_new, cluster, rules)?;
        for other in cluster.iter().filter(|other| other.id != member.id) {
            self.check_leader(other, rules)?;
        }
        Ok(())
    }

    /// Returns the indexes of the member's log to compare next, and marks them as compared. Returns
    /// `None` if its commit index has not advanced.
    fn take_unchecked_indexes<R: InspectableReplica>(
        &mut self,
        member: &Member<R>,
        commit_index: u64,
    ) -> Option<RangeInclusive<u64>> {
        let compared_up_to = self.compared_up_to.get(&member.id).copied().unwrap_or(0);
        if commit_index <= compared_up_to {
            return None;
        }
        self.compared_up_to.insert(member.id, commit_index);

        // The node may still show entries that its disk has just compacted.
        let first_on_disk = R::stored(&member.disk).first;
        let oldest_available = first_on_disk.saturating_sub(COMPACTION_MARGIN).max(1);
        Some(compared_up_to.max(oldest_available)..=commit_index)
    }

    /// Checks that the node's entries at `indexes` equal those that other nodes have committed.
    fn check_agreement<R: InspectableReplica>(
        &mut self,
        id: NodeId,
        node: &R,
        indexes: RangeInclusive<u64>,
        rules: &EnabledRules,
    ) -> Result<(), Breach> {
        for index in indexes {
            match node.entry(index) {
                Some(ShownEntry::UNKNOWN) => {
                    self.compared_up_to.insert(id, index - 1);
                    break;
                }
                Some(entry) => self.check_same_entry::<R>(id, index, entry, rules)?,
                // A wrong commit index may lie any distance beyond the log.
                None if index > self.highest_index + COMPACTION_MARGIN => break,
                None => {}
            }
        }
        Ok(())
    }

    /// Checks that no election can lose a committed entry from `first_new` on.
    fn check_new_entries_survive<R: InspectableReplica>(
        &self,
        first_new: u64,
        cluster: &[Member<R>],
        rules: &EnabledRules,
    ) -> Result<(), Breach> {
        // Where an election picks a whole log, the last committed entry stands for all earlier
        // ones. Multi-Paxos picks a value for each index.
        self.check_survives_election(self.highest_index, cluster, rules)?;
        if R::FAMILY == Family::MultiPaxos {
            for (index, _) in self.entries.range(first_new..) {
                self.check_survives_election(*index, cluster, rules)?;
            }
        }
        Ok(())
    }

    fn check_same_entry<R: InspectableReplica>(
        &mut self,
        id: NodeId,
        index: u64,
        entry: ShownEntry,
        rules: &EnabledRules,
    ) -> Result<(), Breach> {
        let first = *self.entries.entry(index).or_insert(CommittedEntry {
            entry,
            committed_by: id,
        });
        if !first.entry.differs_from(entry, R::FAMILY) {
            return Ok(());
        }
        let what = format!(
            "{id} commits an entry {index} of term {}, where {} has committed another, of term {}",
            entry.term, first.committed_by, first.entry.term
        );
        rules.fail_if_enabled(Rule::Agreement, what)
    }

    /// Checks Raft's Leader Completeness property: if `member` is a leader, it must have the last
    /// log entry that was committed in an earlier term.
    pub(super) fn check_leader<R: InspectableReplica>(
        &mut self,
        member: &Member<R>,
        rules: &EnabledRules,
    ) -> Result<(), Breach> {
        self.unchecked_leaders.remove(&member.id);

        // The rule applies only to a running leader.
        let Some(node) = &member.node else {
            return Ok(());
        };
        let state = node.view();
        if state.role != Role::Leader {
            return Ok(());
        }

        // Ignore later terms, because a leader whose votes arrived late may be outdated already.
        let Some(index) = self.highest_index_before_term(state.term) else {
            return Ok(());
        };
        let Some(committed) = self.entries.get(&index) else {
            // No node has shown this entry, so there is nothing to compare with.
            return Ok(());
        };

        let hint = match node.entry(index) {
            Some(ShownEntry::UNKNOWN) => {
                self.unchecked_leaders.insert(member.id);
                return Ok(());
            }
            Some(entry) if entry.differs_from(committed.entry, R::FAMILY) => "",
            None if !may_be_absent_from_log(member, state.commit, index) => {
                hint_if_stored::<R>(&member.disk, index)
            }
            _ => return Ok(()),
        };
        let violation = format!(
            "{} leads term {} without entry {index}, which {} has committed{hint}",
            member.id, state.term, committed.committed_by
        );
        rules.fail_if_enabled(Rule::SafeCommits, violation)
    }

    /// The highest index that was committed in a term before `term`.
    fn highest_index_before_term(&self, term: u64) -> Option<u64> {
        let (_, index) = self.highest_index_by_term.range(..term).next_back()?;
        Some(*index)
    }

    /// Checks that a disk which has got another record has not put a committed entry at risk.
    pub(super) fn check_disk<R: InspectableReplica>(
        &self,
        member: &Member<R>,
        cluster: &[Member<R>],
        rules: &EnabledRules,
    ) -> Result<(), Breach> {
        if self.inspect_disk(member, self.highest_index).has_entry {
            return Ok(());
        }
        self.check_survives_election(self.highest_index, cluster, rules)
    }

    /// Checks that the committed log entry at `index` would survive a restart of the whole cluster:
    /// no node whose disk lacks the entry may be able to win the next election.
    fn check_survives_election<R: InspectableReplica>(
        &self,
        index: u64,
        cluster: &[Member<R>],
        rules: &EnabledRules,
    ) -> Result<(), Breach> {
        let Some(voters) = &self.voters else {
            // Without knowing the voters, we cannot tell what a majority is.
            return Ok(());
        };
        let disks = self.inspect_voter_disks(voters, cluster, index);

        // Of the nodes without the entry, try the one whose log is most up to date (ranks highest).
        // If it cannot win, then none of them can.
        let without_entry = disks.iter().filter(|disk| !disk.has_entry);
        let Some(candidate) = without_entry.max_by_key(|disk| disk.rank) else {
            return Ok(());
        };

        // A node votes for any candidate whose log is at least as up to date as its own.
        let supporters = disks
            .iter()
            .filter(|disk| disk.rank <= candidate.rank)
            .map(|disk| &disk.id);
        if !voters.is_quorum(&supporters) {
            return Ok(());
        }

        let violation = format!(
            "{}, but {} lacks it on its disk, and could be elected by {}, a majority of {}",
            self.describe_commit(index),
            candidate.id,
            comma_separated(&supporters.copied().collect()),
            voters.describe_members()
        );
        rules.fail_if_enabled(Rule::SafeCommits, violation)
    }

    /// Looks for the entry at `index` on each voter's disk, unless a fault has emptied that disk.
    fn inspect_voter_disks<R: InspectableReplica>(
        &self,
        voters: &Voters,
        cluster: &[Member<R>],
        index: u64,
    ) -> Vec<VoterDisk> {
        cluster
            .iter()
            .filter(|member| voters.contains(member.id) && !self.wiped.contains(&member.id))
            .map(|member| self.inspect_disk(member, index))
            .collect()
    }

    /// Says that the entry at `index` is committed, and by which node if that is known.
    fn describe_commit(&self, index: u64) -> String {
        match self.entries.get(&index) {
            Some(committed) => format!("{} has committed entry {index}", committed.committed_by),
            None => format!("entry {index} is committed"),
        }
    }

    /// Finds out whether the member's disk has the committed entry at `index`, and how the disk
    /// would rank in an election. A compacted entry counts as present.
    fn inspect_disk<R: InspectableReplica>(&self, member: &Member<R>, index: u64) -> VoterDisk {
        let stored = R::stored(&member.disk);
        let is_compacted = stored.has_compacted(index);
        let entry = if is_compacted {
            None
        } else {
            R::stored_entry(&member.disk, index)
        };

        let has_entry = match entry {
            Some(entry) => self.agrees_with_commit::<R>(entry, index),
            None => is_compacted,
        };
        VoterDisk {
            id: member.id,
            rank: election_rank::<R>(&stored, index, entry),
            has_entry,
        }
    }

    /// Whether `entry` is the one committed at `index`. Any entry agrees if no node has shown that.
    fn agrees_with_commit<R: InspectableReplica>(&self, entry: ShownEntry, index: u64) -> bool {
        self.entries
            .get(&index)
            .is_none_or(|committed| !entry.differs_from(committed.entry, R::FAMILY))
    }
}

/// How a disk that holds `entry` at `index` would do in an election.
fn election_rank<R: InspectableReplica>(
    stored: &StoredLog,
    index: u64,
    entry: Option<ShownEntry>,
) -> ElectionRank {
    match R::FAMILY {
        Family::Raft | Family::SequencePaxos => ElectionRank::Log {
            last_term: stored.last_term,
            length: stored.last,
        },
        // Multi-Paxos compares only what the acceptors hold at this one index.
        Family::MultiPaxos => match entry {
            Some(entry) => ElectionRank::Accepted { term: entry.term },
            None if stored.has_compacted(index) => ElectionRank::InSnapshot,
            None => ElectionRank::NothingAccepted,
        },
    }
}

/// Whether a correct leader may show no entry at the committed `index`. It may have committed or
/// compacted the entry, and in Multi-Paxos it may fetch an entry only when it gets to its index.
fn may_be_absent_from_log<R: InspectableReplica>(
    leader: &Member<R>,
    commit_index: u64,
    index: u64,
) -> bool {
    commit_index >= index
        || R::FAMILY == Family::MultiPaxos
        || R::stored(&leader.disk).has_compacted(index)
}

/// The voters among which an entry that `node` has just committed must be safe, if they are known.
fn current_voters<R: InspectableReplica>(
    node: &R,
    role: Role,
    cluster: &[Member<R>],
    elections: &mut Elections,
) -> Option<Voters> {
    let is_multi_paxos = R::FAMILY == Family::MultiPaxos;
    if role == Role::Peer || (role == Role::Leader && is_multi_paxos) {
        return elections.voters_of(node);
    }

    // An entry is safe among the voters that committed it, and after any one change of them. A
    // follower may be several changes behind, so only the latest leader knows such voters.
    let leader = running_leader(cluster, elections)?;
    let voters = elections.voters_of(leader)?;

    // In Multi-Paxos, former members can elect a leader, which learns of the changes only then.
    let may_be_outdated = is_multi_paxos && leader.voters() != node.voters();
    (!may_be_outdated).then_some(voters)
}

/// The leader of the highest term so far, if it still leads.
fn running_leader<'a, R: InspectableReplica>(
    cluster: &'a [Member<R>],
    elections: &Elections,
) -> Option<&'a R> {
    let (term, id) = elections.latest()?;
    let member = cluster.iter().find(|member| member.id == id)?;
    let node = member.node.as_ref()?;
    let view = node.view();
    (view.role == Role::Leader && view.term == term).then_some(node)
}
