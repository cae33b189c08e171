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
    commit_term: Term,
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

    /// Checks Raft's safety properties after a step of node `id`, by comparing the node with its
    /// state after its previous step.
    fn stepped(&mut self, id: NodeId, node: &R, outputs: &[Output<R>]) -> Result<(), Breach> {
        let before = self.observed.get(&id).copied().unwrap_or_default();

        // The entries that this step saves are not on the disk yet, so a crash may take them back.
        let mut first_unsaved: Option<Index> = None;
        for output in outputs {
            if let Output::Save(record) = output {
                self.check_appended(id, node, before, record)?;
                for (index, _) in R::entries(record).iter().map(R::place) {
                    first_unsaved = Some(first_unsaved.unwrap_or(index).min(index));
                }
            }
        }

        let view = node.view();
        if view.commit != before.commit {
            self.check_committed(id, node, before.commit, first_unsaved)?;
        }

        let is_leader = view.role == Role::Leader;
        if is_leader {
            self.check_election_safety(id, view.term)?;

            // A new leader's log is checked against all committed entries, and later only against
            // those that were committed since.
            let is_new_leader = before.led_term != Some(view.term);
            let already_checked = if is_new_leader {
                0
            } else {
                before.commits_checked
            };
            self.check_leader_completeness(id, node, already_checked)?;
        }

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

impl<E: Clone + PartialEq> RaftAudit<E> {
    /// Records the entries that a node saves, and checks two of Raft's properties. Leader
    /// Append-Only: a leader never overwrites its log. Log Matching: two logs that share an entry
    /// are equal up to it. `before` is the node's state before this step.
    fn check_appended<R: Insight<Entry = E>>(
        &mut self,
        id: NodeId,
        node: &R,
        before: ObservedNode,
        record: &R::Record,
    ) -> Result<(), Breach> {
        let mut term_of_last_checked = None;
        for entry in R::entries(record) {
            let (index, term) = R::place(entry);

            // A record's entries are in order, so the first shows whether it overwrites any.
            let is_first = term_of_last_checked.is_none();
            if is_first && before.led_term == Some(term) && index <= before.last_index {
                let what = format!("{id} leads term {term} and overwrites entry {index}");
                return Err(breach("Leader Append-Only", what));
            }

            // If an index and a term always name the same entry after the same term, then two logs
            // with that entry are equal up to it, by induction.
            let previous_term =
                term_of_last_checked.unwrap_or_else(|| self.term_before(node, index));
            if let Some(known) = self.saved_entries.get(&(index, term)) {
                if known.entry != *entry || known.previous_term != previous_term {
                    let what = format!("two logs differ up to entry {index} of term {term}");
                    return Err(breach("Log Matching", what));
                }
            } else {
                let saved = Saved {
                    entry: entry.clone(),
                    previous_term,
                };
                self.saved_entries.insert((index, term), saved);
            }
            term_of_last_checked = Some(term);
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

    /// Checks State Machine Safety: each entry that the node has committed after `old_commit` must
    /// equal what any other node committed at that index. Entries that no node has committed before
    /// are added to `committed_log`. Those from `first_unsaved` on are not on the disk yet.
    fn check_committed(
        &mut self,
        id: NodeId,
        node: &impl Insight,
        old_commit: Index,
        first_unsaved: Option<Index>,
    ) -> Result<(), Breach> {
        const INVARIANT: &str = "State Machine Safety";

        let view = node.view();
        let commit = view.commit;
        if commit < old_commit {
            let what = format!("{id} takes back entries {} to {old_commit}", commit + 1);
            return Err(breach(INVARIANT, what));
        }
        let Some(mut term) = node.term_at(commit) else {
            let what = format!("{id} commits entry {commit}, which it lacks");
            return Err(breach(INVARIANT, what));
        };

        // The node may have compacted these entries, so look them up in `saved_entries`. The walk
        // goes backwards, because each saved entry gives the term of the one before it.
        let mut newly_committed = Vec::new();
        for index in (old_commit + 1..=commit).rev() {
            let Some(Saved {
                entry,
                previous_term,
            }) = self.saved_entries.get(&(index, term))
            else {
                let what = format!("{id} commits entry {index}, which no node saved");
                return Err(breach(INVARIANT, what));
            };

            let is_unsaved = first_unsaved.is_some_and(|first| index >= first);
            match self.committed_at(index) {
                Some(known) if known.term != term || known.entry != *entry => {
                    let what = format!(
                        "{id} commits an entry {index} of term {term}; it was committed as one of \
                         term {}",
                        known.term
                    );
                    return Err(breach(INVARIANT, what));
                }
                Some(_) => {}
                None => newly_committed.push(Committed {
                    term,
                    entry: entry.clone(),
                    commit_term: view.term,
                    unsaved_by: is_unsaved.then_some(id),
                }),
            }
            term = *previous_term;
        }

        self.committed_log.extend(newly_committed.into_iter().rev());
        Ok(())
    }

    /// The entry that any node has committed at `index`, which counts from 1.
    fn committed_at(&self, index: Index) -> Option<&Committed<E>> {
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
            if index <= base || committed.commit_term >= view.term {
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

fn breach(invariant: &'static str, what: String) -> Breach {
    Breach { invariant, what }
}
