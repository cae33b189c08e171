//! Checks Raft's five properties (Raft paper figure 3) after every step of every node, for adapters
//! that implement [`Insight`]. It sees neither disks nor messages, so a new adapter uses the
//! stricter [`LogAudit`](crate::audit::LogAudit).
//!
//! Election Safety, Leader Append-Only and Log Matching are checked where a leader or an entry
//! comes up; Leader Completeness when a node leads and whenever more is known to be committed;
//! State Machine Safety of all that is committed. The runner, which has the states of all nodes,
//! checks that equal logs lead to equal states.

use std::collections::BTreeMap;

use super::{Index, Term};
use crate::replica::node_id::NodeId;
use crate::replica::{Audit, Breach, Output, Replica, Role};

/// The property that no two nodes commit different entries at the same index.
const STATE_MACHINE_SAFETY: &str = "State Machine Safety";

/// The audit's view into a node that runs Raft.
pub trait Insight: Replica {
    /// An entry of the log.
    type Entry: Clone + PartialEq;

    /// The log entries in a saved record, in order.
    fn entries(record: &Self::Record) -> &[Self::Entry];

    /// The index and the term of an entry.
    fn place(entry: &Self::Entry) -> (Index, Term);

    /// The index of the last entry in the node's log.
    fn last(&self) -> Index;

    /// The term of an entry that its log keeps, or of the one before them.
    fn term_at(&self, index: Index) -> Option<Term>;
}

/// The audit's observations of a whole cluster, whose log entries have type `E`.
#[derive(Clone, Debug)]
pub struct RaftAudit<E> {
    leaders: BTreeMap<Term, NodeId>,
    saved_entries: BTreeMap<(Index, Term), Saved<E>>,
    /// Everything that was ever committed; entry 1 first.
    committed_log: Vec<Committed<E>>,
    observed: BTreeMap<NodeId, ObservedNode>,
}

/// An entry, and the term of the one before it.
#[derive(Clone, Debug, PartialEq)]
struct Saved<E> {
    entry: E,
    previous_term: Term,
}

#[derive(Clone, Debug)]
struct Committed<E> {
    term: Term,
    entry: E,
    /// The term of the node that first knew the entry to be committed.
    committer_term: Term,
    /// The node that committed the entry in the very step that saves it, as the only node of a
    /// cluster does. Until it is saved no other node hears of it, and a crash may take it back.
    unsaved_by: Option<NodeId>,
}

/// The observations of one node since it started.
#[derive(Clone, Copy, Debug, Default)]
struct ObservedNode {
    commit: Index,
    last_index: Index,
    led_term: Option<Term>,
    /// While the node leads: how many committed entries were already checked against its log.
    commits_checked: usize,
}

impl<E> Default for RaftAudit<E> {
    fn default() -> Self {
        RaftAudit {
            leaders: BTreeMap::new(),
            saved_entries: BTreeMap::new(),
            committed_log: Vec::new(),
            observed: BTreeMap::new(),
        }
    }
}

impl<R: Insight> Audit<R> for RaftAudit<R::Entry> {
    fn started(&mut self, id: NodeId, node: &R) -> Result<(), Breach> {
        // A sole member's crash takes back the entries that it committed and had not saved yet.
        let lost = |committed: &Committed<_>, index| {
            committed.unsaved_by == Some(id) && index > node.last()
        };
        while let Some(last) = self.committed_log.last()
            && lost(last, self.committed_log.len() as Index)
        {
            self.committed_log.pop();
        }
        let seen = ObservedNode {
            commit: node.view().commit,
            last_index: node.last(),
            ..ObservedNode::default()
        };
        self.observed.insert(id, seen);
        Ok(())
    }

    /// Checks that node `id` has kept Raft's safety properties in the step that produced `outputs`.
    fn stepped(&mut self, id: NodeId, node: &R, outputs: &[Output<R>]) -> Result<(), Breach> {
        let before = self.observed.get(&id).copied().unwrap_or_default();
        let view = node.view();
        let is_leader = view.role == Role::Leader;

        // Take the new entries first, because the same step may also commit them.
        let first_unsaved = self.check_disk_writes(id, node, before, outputs)?;
        if view.commit != before.commit {
            self.check_committed(id, node, before.commit, first_unsaved)?;
        }
        if is_leader {
            self.check_election_safety(id, view.term)?;
            self.check_leader_completeness(id, node, before.commits_checked_in(view.term))?;
        }

        // Remember the node's state, to see what its next step changes.
        let after = ObservedNode {
            commit: view.commit,
            last_index: node.last(),
            led_term: is_leader.then_some(view.term),
            commits_checked: self.committed_log.len(),
        };
        self.observed.insert(id, after);
        Ok(())
    }
}

impl ObservedNode {
    /// How many committed entries were checked against this node's log while it led `term`.
    fn commits_checked_in(self, term: Term) -> usize {
        if self.led_term == Some(term) {
            self.commits_checked
        } else {
            0
        }
    }
}

impl<E: Clone + PartialEq> RaftAudit<E> {
    /// Checks the entries that a step asks to save, and returns the lowest of their indexes. They
    /// are not on the disk yet, so a crash may take them back.
    fn check_disk_writes<R: Insight<Entry = E>>(
        &mut self,
        id: NodeId,
        node: &R,
        before: ObservedNode,
        outputs: &[Output<R>],
    ) -> Result<Option<Index>, Breach> {
        let mut first_unsaved: Option<Index> = None;
        for output in outputs {
            if let Output::Save(record) = output {
                let entries = R::entries(record);
                self.check_appended(id, node, before, entries)?;
                let indexes = entries.iter().map(R::place).map(|(index, _term)| index);
                first_unsaved = indexes.chain(first_unsaved).min();
            }
        }
        Ok(first_unsaved)
    }

    /// Checks consecutive entries that a node writes to its log. A leader must not overwrite its
    /// log, and every entry must match the copies on other nodes.
    fn check_appended<R: Insight<Entry = E>>(
        &mut self,
        id: NodeId,
        node: &R,
        before: ObservedNode,
        entries: &[E],
    ) -> Result<(), Breach> {
        // The entries are in order, so the first shows whether they overwrite any.
        let Some((first_index, first_term)) = entries.first().map(R::place) else {
            return Ok(());
        };
        if before.led_term == Some(first_term) && first_index <= before.last_index {
            let what = format!("{id} leads term {first_term} and overwrites entry {first_index}");
            return Err(breach("Leader Append-Only", what));
        }

        let mut previous_term = self.term_before(node, first_index);
        for entry in entries {
            let (index, term) = R::place(entry);
            self.check_log_matching(index, term, entry, previous_term)?;
            previous_term = term;
        }
        Ok(())
    }

    /// Records a saved entry, and checks Log Matching: logs that share an entry are equal up to it.
    fn check_log_matching(
        &mut self,
        index: Index,
        term: Term,
        entry: &E,
        previous_term: Term,
    ) -> Result<(), Breach> {
        let Some(known) = self.saved_entries.get(&(index, term)) else {
            let saved = Saved {
                entry: entry.clone(),
                previous_term,
            };
            self.saved_entries.insert((index, term), saved);
            return Ok(());
        };

        // If an index and a term always name the same entry after the same term, then two logs
        // with that entry are equal up to it, by induction.
        if known.entry != *entry || known.previous_term != previous_term {
            let what = format!("two logs differ up to entry {index} of term {term}");
            return Err(breach("Log Matching", what));
        }
        Ok(())
    }

    /// The term of the entry before `index`, or 0 for the first. The committed log supplies it if
    /// the node has compacted that entry.
    fn term_before(&self, node: &impl Insight, index: Index) -> Term {
        node.term_at(index - 1).unwrap_or_else(|| {
            let committed = usize::try_from(index.saturating_sub(2)).ok();
            let found = committed.and_then(|place| self.committed_log.get(place));
            found.map_or(0, |found| found.term)
        })
    }

    /// Checks Election Safety: a term has at most one leader.
    fn check_election_safety(&mut self, id: NodeId, term: Term) -> Result<(), Breach> {
        let leader = *self.leaders.entry(term).or_insert(id);
        if leader == id {
            return Ok(());
        }
        let what = format!("{leader} and {id} lead term {term}");
        Err(breach("Election Safety", what))
    }

    /// Checks that no two Raft nodes commit different entries at the same log index.
    ///
    /// Called when the commit index of `node` has moved away from `old_commit`. `Insight` gives
    /// read access to its log. Entries from index `first_unsaved` on are not on its disk yet.
    fn check_committed(
        &mut self,
        id: NodeId,
        node: &impl Insight,
        old_commit: Index,
        first_unsaved: Option<Index>,
    ) -> Result<(), Breach> {
        let status = node.view();
        check_commit_never_decreases(id, old_commit, status.commit)?;

        // The node may have compacted its log, so look its entries up, by index and term, among all
        // that any node has saved. Go backwards, because each gives the term of the one before it.
        let mut entry_term = term_of_committed_entry(id, node, status.commit)?;
        let mut new_commits = Vec::new();
        for index in (old_commit + 1..=status.commit).rev() {
            let Saved {
                entry,
                previous_term,
            } = self.find_recorded_entry(id, index, entry_term)?;

            // The first commit at an index is the one that all later commits there must match.
            if let Some(first_commit) = self.earlier_commit_at(index) {
                check_same_entry(id, index, entry_term, entry, first_commit)?;
            } else {
                // Mark an entry that is not on the disk yet, because a crash may still undo it.
                let is_unsaved = first_unsaved.is_some_and(|first| index >= first);
                new_commits.push(Committed {
                    term: entry_term,
                    entry: entry.clone(),
                    committer_term: status.term,
                    unsaved_by: is_unsaved.then_some(id),
                });
            }
            entry_term = *previous_term;
        }

        // The loop went backwards, so restore the order of the log.
        self.committed_log.extend(new_commits.into_iter().rev());
        Ok(())
    }

    /// Looks up an entry that node `id` commits. Some node must have saved it.
    fn find_recorded_entry(
        &self,
        id: NodeId,
        index: Index,
        term: Term,
    ) -> Result<&Saved<E>, Breach> {
        self.saved_entries.get(&(index, term)).ok_or_else(|| {
            let what = format!("{id} commits entry {index}, which no node saved");
            breach(STATE_MACHINE_SAFETY, what)
        })
    }

    /// The entry that any node has committed at `index`, which counts from 1.
    fn earlier_commit_at(&self, index: Index) -> Option<&Committed<E>> {
        self.committed_log.get(usize::try_from(index - 1).ok()?)
    }

    /// Leader Completeness: what was committed in earlier terms is in a leader's log.
    fn check_leader_completeness(
        &self,
        id: NodeId,
        node: &impl Insight,
        from: usize,
    ) -> Result<(), Breach> {
        let view = node.view();
        let base = node.last() - view.kept;
        for (place, committed) in self.committed_log.iter().enumerate().skip(from) {
            let index = place as Index + 1;
            if index <= base || committed.committer_term >= view.term {
                continue;
            }
            let term = committed.term;
            if node.term_at(index) != Some(term) {
                let what = format!(
                    "{id} leads term {} without entry {index} of term {term}, which was committed",
                    view.term
                );
                return Err(breach("Leader Completeness", what));
            }
        }
        Ok(())
    }
}

/// Checks that the commit index of node `id` has not moved backwards.
fn check_commit_never_decreases(id: NodeId, old: Index, new: Index) -> Result<(), Breach> {
    if new < old {
        let what = format!("{id} takes back entries {} to {old}", new + 1);
        return Err(breach(STATE_MACHINE_SAFETY, what));
    }
    Ok(())
}

/// The term of the entry that a node commits at `index`. The node must have that entry.
fn term_of_committed_entry(id: NodeId, node: &impl Insight, index: Index) -> Result<Term, Breach> {
    node.term_at(index).ok_or_else(|| {
        let what = format!("{id} commits entry {index}, which it lacks");
        breach(STATE_MACHINE_SAFETY, what)
    })
}

/// Checks that node `id` commits the same entry at `index` as was committed there `earlier`.
fn check_same_entry<E: PartialEq>(
    id: NodeId,
    index: Index,
    term: Term,
    entry: &E,
    earlier: &Committed<E>,
) -> Result<(), Breach> {
    if earlier.term == term && earlier.entry == *entry {
        return Ok(());
    }
    let what = format!(
        "{id} commits an entry {index} of term {term}; it was committed as one of term {}",
        earlier.term
    );
    Err(breach(STATE_MACHINE_SAFETY, what))
}

fn breach(invariant: &'static str, what: String) -> Breach {
    Breach { invariant, what }
}
