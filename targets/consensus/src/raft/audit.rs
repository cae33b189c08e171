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
use crate::replica::{Audit, Breach, Output, Replica, Role, View};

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
    entries: BTreeMap<(Index, Term), Saved<E>>,
    /// Everything that was ever committed; entry 1 first.
    ledger: Vec<Committed<E>>,
    seen: BTreeMap<NodeId, Seen>,
}

/// An entry, and the term of the one before it.
#[derive(Clone, Debug, PartialEq)]
struct Saved<E> {
    entry: E,
    previous: Term,
}

#[derive(Clone, Debug)]
struct Committed<E> {
    term: Term,
    entry: E,
    /// The term of the node that first knew the entry to be committed.
    known_in: Term,
    /// The node that committed the entry in the very step that saves it, as the only node of a
    /// cluster does. Until it is saved no other node hears of it, and a crash may take it back.
    unsaved_by: Option<NodeId>,
}

/// The observations of one node since it started.
#[derive(Clone, Copy, Debug, Default)]
struct Seen {
    commit: Index,
    last: Index,
    leads: Option<Term>,
    /// While the node leads: how many committed entries were already checked against its log.
    complete: usize,
}

impl<E> Default for RaftAudit<E> {
    fn default() -> Self {
        RaftAudit {
            leaders: BTreeMap::new(),
            entries: BTreeMap::new(),
            ledger: Vec::new(),
            seen: BTreeMap::new(),
        }
    }
}

impl<R: Insight> Audit<R> for RaftAudit<R::Entry> {
    fn started(&mut self, id: NodeId, node: &R) -> Result<(), Breach> {
        // A sole member's crash takes back the entries that it committed and had not saved yet.
        let lost = |committed: &Committed<_>, index| {
            committed.unsaved_by == Some(id) && index > node.last()
        };
        while let Some(last) = self.ledger.last()
            && lost(last, self.ledger.len() as Index)
        {
            self.ledger.pop();
        }
        let seen = Seen {
            commit: node.view().commit,
            last: node.last(),
            ..Seen::default()
        };
        self.seen.insert(id, seen);
        Ok(())
    }

    fn stepped(&mut self, id: NodeId, node: &R, outputs: &[Output<R>]) -> Result<(), Breach> {
        let mut seen = self.seen.get(&id).copied().unwrap_or_default();

        // The entries that this step saves are not on the disk yet, so a crash may take them back.
        let mut first_unsaved = Index::MAX;
        for output in outputs {
            if let Output::Save(record) = output {
                self.check_appended(id, node, seen, record)?;
                for (index, _) in R::entries(record).iter().map(R::place) {
                    first_unsaved = first_unsaved.min(index);
                }
            }
        }

        let view = node.view();
        if view.commit != seen.commit {
            self.check_committed(id, node, seen.commit, first_unsaved)?;
        }

        // A new leader's log is checked against all committed entries, and later only against those
        // that were committed since.
        let leads = (view.role == Role::Leader).then_some(view.term);
        if leads != seen.leads {
            seen.complete = 0;
        }
        if let Some(term) = leads {
            self.check_election_safety(id, term)?;
            self.check_leader_completeness(id, node, seen.complete)?;
        }

        let after = Seen {
            commit: view.commit,
            last: node.last(),
            leads,
            complete: self.ledger.len(),
        };
        self.seen.insert(id, after);
        Ok(())
    }
}

impl<E: Clone + PartialEq> RaftAudit<E> {
    /// Checks Log Matching and Leader Append-Only for the entries that a node saves.
    fn check_appended<R: Insight<Entry = E>>(
        &mut self,
        id: NodeId,
        node: &R,
        was: Seen,
        record: &R::Record,
    ) -> Result<(), Breach> {
        let mut previous_term = None;
        for entry in R::entries(record) {
            let (index, term) = R::place(entry);

            // A record's entries are in order, so the first shows whether it overwrites any.
            if previous_term.is_none() && was.leads == Some(term) && index <= was.last {
                let what = format!("{id} leads term {term} and overwrites entry {index}");
                return Err(breach("Leader Append-Only", what));
            }

            // If an index and a term always name the same entry after the same term, then two logs
            // with that entry are equal up to it, by induction.
            let previous = previous_term.unwrap_or_else(|| self.term_before(node, index));
            if let Some(known) = self.entries.get(&(index, term)) {
                if known.entry != *entry || known.previous != previous {
                    let what = format!("two logs differ up to entry {index} of term {term}");
                    return Err(breach("Log Matching", what));
                }
            } else {
                let saved = Saved {
                    entry: entry.clone(),
                    previous,
                };
                self.entries.insert((index, term), saved);
            }
            previous_term = Some(term);
        }
        Ok(())
    }

    /// The term of the entry before `index`, or 0 for the first. The ledger supplies it if the node
    /// has compacted that entry.
    fn term_before(&self, node: &impl Insight, index: Index) -> Term {
        node.term_at(index - 1).unwrap_or_else(|| {
            let committed = usize::try_from(index.saturating_sub(2)).ok();
            let found = committed.and_then(|place| self.ledger.get(place));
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

    /// Checks State Machine Safety for the entries that a node has committed after index `from`,
    /// and adds new ones to the ledger. Entries from `unsaved` on are still being saved.
    fn check_committed(
        &mut self,
        id: NodeId,
        node: &impl Insight,
        from: Index,
        unsaved: Index,
    ) -> Result<(), Breach> {
        const INVARIANT: &str = "State Machine Safety";

        let View { commit, term, .. } = node.view();
        let known_in = term;
        if commit < from {
            let what = format!("{id} takes back entries {} to {from}", commit + 1);
            return Err(breach(INVARIANT, what));
        }
        let Some(mut term) = node.term_at(commit) else {
            let what = format!("{id} commits entry {commit}, which it lacks");
            return Err(breach(INVARIANT, what));
        };

        // The node may have compacted these entries, so follow the recorded terms backwards.
        let mut newly_committed = Vec::new();
        for index in (from + 1..=commit).rev() {
            let Some(Saved { entry, previous }) = self.entries.get(&(index, term)) else {
                let what = format!("{id} commits entry {index}, which nobody saved");
                return Err(breach(INVARIANT, what));
            };

            // The ledger has all that any node has committed, beginning with entry 1.
            let place = usize::try_from(index - 1).unwrap_or(usize::MAX);
            match self.ledger.get(place) {
                Some(known) if (known.term, &known.entry) != (term, entry) => {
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
                    known_in,
                    unsaved_by: (index >= unsaved).then_some(id),
                }),
            }
            term = *previous;
        }

        self.ledger.extend(newly_committed.into_iter().rev());
        Ok(())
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
        for (place, committed) in self.ledger.iter().enumerate().skip(from) {
            let index = place as Index + 1;
            if index <= base || committed.known_in >= view.term {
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
