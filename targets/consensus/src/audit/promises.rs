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
    by_node: BTreeMap<NodeId, NodePromises>,
    pub(super) has_acknowledgements: bool,
}

/// The strongest promises of one node.
#[derive(Clone, Copy, Debug, Default)]
struct NodePromises {
    /// The highest term that the node has promised, and its candidate in that term.
    vote: Vote,
    /// The term of the node's latest vote for another, and where its log ended then.
    last_vote_term: u64,
    log_end_at_last_vote: u64,
    last_ack: Option<Acknowledgement>,
}

/// The last entry that a node has acknowledged to its latest leader.
#[derive(Clone, Copy, Debug)]
struct Acknowledgement {
    term: u64,
    index: u64,
    /// `None` if the entry was in a snapshot already.
    entry: Option<ShownEntry>,
}

/// A message with a promise, as it leaves.
pub(super) struct OutgoingMessage<'a, R: Shown> {
    pub(super) sender: &'a Member<R>,
    pub(super) to: NodeId,
    pub(super) receiver: Option<&'a Member<R>>,
    pub(super) promise: Promise,
}

impl Promises {
    pub(super) fn forget(&mut self, id: NodeId) {
        self.by_node.remove(&id);
    }

    /// Checks what an outgoing message promises: a term, a vote, or that an entry is stored. The
    /// promise must already be on the sender's disk, and must not contradict an earlier one. It is
    /// then recorded, so that later checks can hold the sender to it.
    pub(super) fn check_sent<R: Shown>(
        &mut self,
        outgoing: &OutgoingMessage<'_, R>,
        elections: &mut Elections,
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        let id = outgoing.sender.id;
        let promised = match outgoing.promise {
            Promise::Nothing => return Ok(()),
            Promise::Campaign { term } => Vote::new(term, Some(id)),
            Promise::Vote { term } => Vote::new(term, Some(outgoing.to)),
            Promise::Follows { term } | Promise::Holds { term, .. } => Vote::new(term, None),
        };
        let term = promised.term;
        let stored = R::stored(&outgoing.sender.disk);

        if let Some(candidate) = promised.candidate {
            record_and_check_vote(id, candidate, term, elections, verdicts)?;
        }
        if !keeps_promised_vote(stored.vote, promised, R::FAMILY, elections) {
            let what = format!(
                "{id} tells {} {}, while its disk has {}",
                outgoing.to,
                describe_vote(promised),
                describe_actual_vote(stored.vote, promised)
            );
            verdicts.broken(Rule::DurablePromises, what)?;
        }

        let promises = self.by_node.entry(id).or_default();
        promises.keep_stronger_vote(promised);
        match outgoing.promise {
            Promise::Vote { .. } if term > promises.last_vote_term => {
                promises.last_vote_term = term;
                promises.log_end_at_last_vote = stored.last;
            }
            Promise::Holds { index, .. } => {
                self.has_acknowledgements = true;
                promises.check_acknowledgement(outgoing, &stored, term, index, verdicts)?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Checks, after a save, that the member's disk still has the vote that it has promised and the
    /// last entry that it has acknowledged. A crash could leave the disk in exactly this state.
    pub(super) fn check_disk<R: Shown>(
        &mut self,
        member: &Member<R>,
        elections: &Elections,
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        let id = member.id;
        let Some(promises) = self.by_node.get_mut(&id) else {
            return Ok(());
        };
        let stored = R::stored(&member.disk);
        if !keeps_promised_vote(stored.vote, promises.vote, R::FAMILY, elections) {
            let what = format!(
                "{id} has promised {}, but now its disk has {}",
                describe_vote(promises.vote),
                describe_actual_vote(stored.vote, promises.vote)
            );
            verdicts.broken(Rule::KeptPromises, what)?;
        }

        let Some(ack) = promises.last_ack else {
            return Ok(());
        };
        if ack.is_on_disk::<R>(&member.disk, &stored) {
            return Ok(());
        }

        // The entry is gone. Only the leader of a later term may replace it, and the node need not
        // have saved that term yet.
        promises.last_ack = None;
        let running_term = member.node.as_ref().map_or(0, |node| node.view().term);
        let latest_term = stored.vote.term.max(running_term);
        if latest_term > ack.term {
            return Ok(());
        }
        let what = format!(
            "{id} has acknowledged entry {} in term {}, but now its disk lacks it",
            ack.index, ack.term
        );
        verdicts.broken(Rule::KeptPromises, what)
    }

    /// Checks that a restarted node still has the vote that it has promised and the last entry that
    /// it has acknowledged.
    pub(super) fn check_start<R: Shown>(
        &self,
        id: NodeId,
        node: &R,
        stored: &StoredLog,
        elections: &Elections,
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        let (Some(promises), Some(vote)) = (self.by_node.get(&id), node.vote()) else {
            return Ok(());
        };
        if !keeps_promised_vote(vote, promises.vote, R::FAMILY, elections) {
            let what = format!(
                "{id} has promised {}, but restarts with {}",
                describe_vote(promises.vote),
                describe_actual_vote(vote, promises.vote)
            );
            verdicts.broken(Rule::KeptPromises, what)?;
        }

        // Only a node of Raft shows the entries that it does not know to be committed. In a later
        // term, a new leader may have replaced the entry.
        if let Some(ack) = promises.last_ack
            && R::FAMILY == Family::Raft
            && vote.term == ack.term
            && !has_entry(node, stored, ack.index)
        {
            let what = format!(
                "{id} has acknowledged entry {} in term {}, but restarts without it",
                ack.index, ack.term
            );
            verdicts.broken(Rule::KeptPromises, what)?;
        }
        Ok(())
    }
}

impl NodePromises {
    /// Checks a message that acknowledges the entry at `index` to the leader of `term`. The
    /// sender's disk must have that entry, and it must equal the leader's. Records the sender's
    /// latest acknowledgement.
    fn check_acknowledgement<R: Shown>(
        &mut self,
        outgoing: &OutgoingMessage<'_, R>,
        stored: &StoredLog,
        term: u64,
        index: u64,
        verdicts: &Verdicts,
    ) -> Result<(), Breach> {
        let id = outgoing.sender.id;
        let to = outgoing.to;
        let entry = R::stored_entry(&outgoing.sender.disk, index);

        // A vote is a promise to accept no more entries from the leaders of earlier terms.
        let is_from_this_leader = entry.is_some_and(|entry| entry.term == term);
        let was_appended_after_vote = index > self.log_end_at_last_vote;
        if term < self.last_vote_term && is_from_this_leader && was_appended_after_vote {
            let what = format!(
                "{id} accepts entry {index} in term {term}, after its vote in term {}",
                self.last_vote_term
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
        if let Some(stored_entry) = entry
            && let Some(leader_entry) = entry_of_leader(outgoing.receiver, term, index)
            && !stored_entry.is_same_as(leader_entry, R::FAMILY)
        {
            let what = format!(
                "{id} acknowledges entry {index} to {to} in term {term}, while its disk has \
                 another entry there, of term {}",
                stored_entry.term
            );
            return verdicts.broken(Rule::DurablePromises, what);
        }

        self.keep_later_ack(Acknowledgement { term, index, entry });
        Ok(())
    }

    /// Records `vote` if it has a later term than the recorded one, or names a candidate in the
    /// same term.
    fn keep_stronger_vote(&mut self, vote: Vote) {
        if vote.term > self.vote.term || (vote.term == self.vote.term && vote.candidate.is_some()) {
            self.vote = vote;
        }
    }

    /// Records `ack` if it is later than the recorded one, by term and then by index.
    fn keep_later_ack(&mut self, ack: Acknowledgement) {
        let is_later = match self.last_ack {
            Some(last) => (ack.term, ack.index) > (last.term, last.index),
            None => true,
        };
        if is_later {
            self.last_ack = Some(ack);
        }
    }
}

impl Acknowledgement {
    fn is_on_disk<R: Shown>(&self, disk: &R::Disk, stored: &StoredLog) -> bool {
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

/// Whether the node has the entry at `index` in its snapshot or its log, or has committed it.
fn has_entry<R: Shown>(node: &R, stored: &StoredLog, index: u64) -> bool {
    stored.has_compacted(index) || node.view().commit >= index || node.entry(index).is_some()
}

/// Records a vote, and checks that the voter has voted for no other candidate in `term`.
fn record_and_check_vote(
    voter: NodeId,
    candidate: NodeId,
    term: u64,
    elections: &mut Elections,
    verdicts: &Verdicts,
) -> Result<(), Breach> {
    let Some(other) = elections.record_vote(term, voter, candidate) else {
        return Ok(());
    };
    let what = format!("{voter} votes for {candidate} in term {term}, and before for {other}");
    verdicts.broken(Rule::KeptPromises, what)
}

/// Whether a node with the `present` vote keeps the `promised` one.
fn keeps_promised_vote(
    present: Vote,
    promised: Vote,
    family: Family,
    elections: &Elections,
) -> bool {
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

fn describe_vote(vote: Vote) -> String {
    match vote.candidate {
        Some(candidate) => format!("its vote for {candidate} in term {}", vote.term),
        None => format!("term {}", vote.term),
    }
}

/// Says what a node has in place of its promise.
fn describe_actual_vote(kept: Vote, promised: Vote) -> String {
    if kept.term == promised.term && kept.candidate.is_none() {
        return "no vote in that term".to_owned();
    }
    describe_vote(kept)
}
