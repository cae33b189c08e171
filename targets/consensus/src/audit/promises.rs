//! Checks that what a message promises is durable before it leaves, and is kept afterwards.

use std::collections::BTreeMap;

use super::elections::Elections;
use super::shown::{Family, Promise, Shown, ShownEntry, StoredLog, Vote};
use super::verdicts::Verdicts;
use crate::replica::auditing::Member;
use crate::replica::guarantees::Rule;
use crate::replica::node_id::NodeId;
use crate::replica::{Breach, Role};

/// The promises that have left the nodes, by their senders.
#[derive(Clone, Debug, Default)]
pub(super) struct Promises {
    given: BTreeMap<NodeId, Given>,
    pub(super) has_acknowledgements: bool,
}

/// The strongest promises of one node.
#[derive(Clone, Copy, Debug, Default)]
struct Given {
    /// The highest term that the node has promised, and its candidate in that term.
    vote: Vote,
    /// The term of the node's latest vote for another, and where its log ended then.
    voted_in: u64,
    voted_at: u64,
    held: Option<Held>,
}

/// The last entry that a node has acknowledged to its latest leader.
#[derive(Clone, Copy, Debug)]
struct Held {
    term: u64,
    index: u64,
    /// `None` if the entry was in a snapshot already.
    entry: Option<ShownEntry>,
}

/// A message with a promise, as it leaves.
pub(super) struct Leaving<'a, R: Shown> {
    pub(super) sender: &'a Member<R>,
    pub(super) to: NodeId,
    pub(super) receiver: Option<&'a Member<R>>,
    pub(super) promise: Promise,
}

impl Promises {
    pub(super) fn forget(&mut self, id: NodeId) {
        self.given.remove(&id);
    }

    pub(super) fn check_sent<R: Shown>(
        &mut self,
        leaving: &Leaving<'_, R>,
        elections: &mut Elections,
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        let id = leaving.sender.id;
        let promised = match leaving.promise {
            Promise::Nothing => return Ok(()),
            Promise::Campaign { term } => Vote::new(term, Some(id)),
            Promise::Vote { term } => Vote::new(term, Some(leaving.to)),
            Promise::Follows { term } | Promise::Holds { term, .. } => Vote::new(term, None),
        };
        let term = promised.term;
        let stored = R::stored(&leaving.sender.disk);

        if let Some(candidate) = promised.candidate
            && let Some(other) = elections.record_vote(term, id, candidate)
        {
            let what = format!("{id} votes for {candidate} in term {term}, and before for {other}");
            verdicts.broken(Rule::KeptPromises, what)?;
        }
        if !covers(stored.vote, promised, R::FAMILY, elections) {
            let what = format!(
                "{id} tells {} {}, while its disk has {}",
                leaving.to,
                in_words(promised),
                kept_in_words(stored.vote, promised)
            );
            verdicts.broken(Rule::DurablePromises, what)?;
        }

        let given = self.given.entry(id).or_default();
        if term > given.vote.term || (term == given.vote.term && promised.candidate.is_some()) {
            given.vote = promised;
        }
        match leaving.promise {
            Promise::Vote { .. } if term > given.voted_in => {
                given.voted_in = term;
                given.voted_at = stored.last;
            }
            Promise::Holds { index, .. } => {
                self.has_acknowledgements = true;
                given.check_acknowledgement(leaving, &stored, term, index, verdicts)?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Checks a disk that has got another record. A crash can leave it just so.
    pub(super) fn check_disk<R: Shown>(
        &mut self,
        member: &Member<R>,
        elections: &Elections,
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        let id = member.id;
        let Some(given) = self.given.get_mut(&id) else {
            return Ok(());
        };
        let stored = R::stored(&member.disk);
        if !covers(stored.vote, given.vote, R::FAMILY, elections) {
            let what = format!(
                "{id} has promised {}, but now its disk has {}",
                in_words(given.vote),
                kept_in_words(stored.vote, given.vote)
            );
            verdicts.broken(Rule::KeptPromises, what)?;
        }

        let Some(held) = given.held else {
            return Ok(());
        };
        if held.is_on::<R>(&member.disk, &stored) {
            return Ok(());
        }

        // A later leader may replace the entry, and its term need not be saved first.
        given.held = None;
        let running_term = member.node.as_ref().map_or(0, |node| node.view().term);
        if stored.vote.term.max(running_term) > held.term {
            return Ok(());
        }
        let what = format!(
            "{id} has acknowledged entry {} in term {}, but now its disk lacks it",
            held.index, held.term
        );
        verdicts.broken(Rule::KeptPromises, what)
    }

    /// Checks what a node that has just started has read from its disk.
    pub(super) fn check_start<R: Shown>(
        &self,
        id: NodeId,
        node: &R,
        stored: &StoredLog,
        elections: &Elections,
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        let (Some(given), Some(vote)) = (self.given.get(&id), node.vote()) else {
            return Ok(());
        };
        if !covers(vote, given.vote, R::FAMILY, elections) {
            let what = format!(
                "{id} has promised {}, but restarts with {}",
                in_words(given.vote),
                kept_in_words(vote, given.vote)
            );
            verdicts.broken(Rule::KeptPromises, what)?;
        }

        // Only a node of Raft shows the entries that it does not know to be committed.
        if let Some(held) = given.held
            && R::FAMILY == Family::Raft
            && vote.term == held.term
            && !stored.has_compacted(held.index)
            && node.view().commit < held.index
            && node.entry(held.index).is_none()
        {
            let what = format!(
                "{id} has acknowledged entry {} in term {}, but restarts without it",
                held.index, held.term
            );
            verdicts.broken(Rule::KeptPromises, what)?;
        }
        Ok(())
    }
}

impl Given {
    /// Checks the promise that the sender's log agrees up to `index` with the leader of `term`.
    fn check_acknowledgement<R: Shown>(
        &mut self,
        leaving: &Leaving<'_, R>,
        stored: &StoredLog,
        term: u64,
        index: u64,
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        let id = leaving.sender.id;
        let to = leaving.to;
        let entry = R::stored_entry(&leaving.sender.disk, index);

        if term < self.voted_in
            && index > self.voted_at
            && entry.is_some_and(|entry| entry.term == term)
        {
            let what = format!(
                "{id} accepts entry {index} in term {term}, after its vote in term {}",
                self.voted_in
            );
            verdicts.broken(Rule::KeptPromises, what)?;
        }

        // A later leader may have replaced the entries while this message waited. That leader was
        // elected without them, so the message can no longer commit them.
        if stored.vote.term > term {
            return Ok(());
        }

        if entry.is_none() && !stored.has_compacted(index) {
            let lack = if index > stored.last {
                format!("the log on its disk ends at {}", stored.last)
            } else {
                "`stored_entry` shows none at that index".to_owned()
            };
            let what =
                format!("{id} acknowledges entry {index} to {to} in term {term}, while {lack}");
            return verdicts.broken(Rule::DurablePromises, what);
        }
        if let Some(own) = entry
            && let Some(leaders) = entry_of_leader(leaving.receiver, term, index)
            && !own.is_same_as(leaders, R::FAMILY)
        {
            let what = format!(
                "{id} acknowledges entry {index} to {to} in term {term}, while its disk has \
                 another entry there, of term {}",
                own.term
            );
            return verdicts.broken(Rule::DurablePromises, what);
        }

        if self
            .held
            .is_none_or(|held| (held.term, held.index) < (term, index))
        {
            self.held = Some(Held { term, index, entry });
        }
        Ok(())
    }
}

impl Held {
    fn is_on<R: Shown>(&self, disk: &R::Disk, stored: &StoredLog) -> bool {
        if stored.has_compacted(self.index) {
            return true;
        }
        let Some(present) = R::stored_entry(disk, self.index) else {
            return false;
        };
        self.entry
            .is_none_or(|entry| entry.is_same_as(present, R::FAMILY))
    }
}

/// The entry at `index` of a member that still leads in `term`.
fn entry_of_leader<R: Shown>(
    member: Option<&Member<R>>,
    term: u64,
    index: u64,
) -> Option<ShownEntry> {
    let node = member?.node.as_ref()?;
    let view = node.view();
    if view.role != Role::Leader || view.term != term {
        return None;
    }
    node.entry(index)
}

/// Whether a node with the `present` vote keeps the `promised` one.
fn covers(present: Vote, promised: Vote, family: Family, elections: &Elections) -> bool {
    if present.term != promised.term {
        return present.term > promised.term;
    }
    match present.candidate {
        _ if promised.candidate.is_none() => true,
        None => family != Family::Raft,
        // Some implementations record the winner in place of their own candidate, which is safe.
        Some(_) => {
            present.candidate == promised.candidate
                || present.candidate == elections.leader_of(present.term)
        }
    }
}

fn in_words(vote: Vote) -> String {
    match vote.candidate {
        Some(candidate) => format!("its vote for {candidate} in term {}", vote.term),
        None => format!("term {}", vote.term),
    }
}

/// Says what a node has in place of its promise.
fn kept_in_words(kept: Vote, promised: Vote) -> String {
    if kept.term == promised.term && kept.candidate.is_none() {
        return "no vote in that term".to_owned();
    }
    in_words(kept)
}
