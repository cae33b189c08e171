//! The node that begins transactions, counts votes and decides.

use std::collections::BTreeSet;

use super::{
    Output, TwoPhaseCommit, TwoPhaseMessage, TwoPhaseRecord, TwoPhaseRole, TwoPhaseTransaction,
};
use crate::bug::Bug;
use crate::machine::StateMachine;
use crate::parts::ledger::Update;
use crate::replica::Reply;
use crate::replica::node_id::NodeId;

/// After this many ticks the participants that have not voted are asked again.
const RETRY_TICKS: u64 = 5;
/// After this many ticks a transaction without all votes is aborted.
const VOTE_TIMEOUT_TICKS: u64 = 15;

/// A transaction that is voted on.
pub(super) struct Open<C> {
    transaction: TwoPhaseTransaction<C>,
    /// The tickets of its updates, in order.
    tickets: Vec<u64>,
    votes: BTreeSet<NodeId>,
    /// The tick at which the vote on the transaction began.
    began_at: u64,
}

impl<M: StateMachine> TwoPhaseCommit<M> {
    /// Starts a two-phase commit of all waiting updates, unless one is already under way.
    pub(super) fn begin(&mut self, outputs: &mut Vec<Output<Self>>) {
        let TwoPhaseRole::Coordinator {
            last_number,
            open,
            waiting,
        } = &mut self.role
        else {
            return;
        };
        if open.is_some() || waiting.is_empty() {
            return;
        }

        *last_number += 1;
        let requests = std::mem::take(waiting);
        let vote = Open::new(*last_number, requests, self.ledger.applied(), self.now);

        // Save the transaction first, so that its number is not reused after a crash: a late vote
        // would count for other updates.
        let record = TwoPhaseRecord::Prepared(vote.transaction.clone());
        outputs.push(Output::Save(record));
        *open = Some(vote);

        self.request_missing_votes(outputs);
        // Without participants no vote will ever arrive, so try to commit at once.
        self.commit_if_all_voted(outputs);
    }

    pub(super) fn voted(&mut self, from: NodeId, number: u64, outputs: &mut Vec<Output<Self>>) {
        if let TwoPhaseRole::Coordinator {
            open: Some(open), ..
        } = &mut self.role
            && open.transaction.number == number
        {
            open.votes.insert(from);
            self.commit_if_all_voted(outputs);
        }
    }

    fn commit_if_all_voted(&mut self, outputs: &mut Vec<Output<Self>>) {
        let TwoPhaseRole::Coordinator { open, .. } = &mut self.role else {
            return;
        };
        let all = |open: &mut Open<M::Command>| open.votes == self.participants;
        let Some(open) = open.take_if(all) else {
            return;
        };
        if self.bug != Some(Bug::DecisionNotLogged) {
            outputs.push(Output::Save(TwoPhaseRecord::Ended { commits: true }));
        }
        let replies = self.execute(&open.transaction);
        for (ticket, reply) in open.tickets.into_iter().zip(replies) {
            outputs.push(Output::Reply { ticket, reply });
        }
        self.tell_all(open.transaction.number, true, outputs);
        self.compact_if_due(outputs);
    }

    pub(super) fn tick_coordinator(&mut self, outputs: &mut Vec<Output<Self>>) {
        let TwoPhaseRole::Coordinator {
            open: Some(open), ..
        } = &self.role
        else {
            return;
        };
        let age = self.now - open.began_at;
        if age >= VOTE_TIMEOUT_TICKS {
            self.abort(outputs);
        } else if age.is_multiple_of(RETRY_TICKS) {
            self.request_missing_votes(outputs);
        }
    }

    /// Aborts the open transaction. Nothing is saved, since one without a decision counts as
    /// aborted.
    fn abort(&mut self, outputs: &mut Vec<Output<Self>>) {
        let TwoPhaseRole::Coordinator { open, .. } = &mut self.role else {
            return;
        };
        let Some(open) = open.take() else { return };
        let silent = self.participants.difference(&open.votes);
        let silent: Vec<String> = silent.map(ToString::to_string).collect();
        let reason = format!("aborted without the vote of {}", silent.join(", "));
        for ticket in open.tickets {
            let reply = Reply::Refused(reason.clone());
            outputs.push(Output::Reply { ticket, reply });
        }
        self.tell_all(open.transaction.number, false, outputs);
    }

    fn request_missing_votes(&self, outputs: &mut Vec<Output<Self>>) {
        let TwoPhaseRole::Coordinator {
            open: Some(open), ..
        } = &self.role
        else {
            return;
        };
        let silent = self.participants.difference(&open.votes);
        outputs.extend(silent.map(|to| Output::Send {
            to: *to,
            message: TwoPhaseMessage::Prepare {
                transaction: open.transaction.clone(),
                after: self.committed,
            },
        }));
    }

    fn tell_all(&self, number: u64, commits: bool, outputs: &mut Vec<Output<Self>>) {
        outputs.extend(self.participants.iter().map(|to| Output::Send {
            to: *to,
            message: TwoPhaseMessage::Outcome { number, commits },
        }));
    }

    /// Answers a participant that has voted. No later transaction can be committed without its
    /// vote, and it does not vote on one before it knows of this: so if this one is not the last
    /// that was committed, and not open, it was aborted.
    pub(super) fn tell_outcome(&self, to: NodeId, number: u64, outputs: &mut Vec<Output<Self>>) {
        let TwoPhaseRole::Coordinator { open, .. } = &self.role else {
            return;
        };
        let undecided = |open: &Open<M::Command>| open.transaction.number == number;
        if !open.as_ref().is_some_and(undecided) {
            let commits = number == self.committed;
            let message = TwoPhaseMessage::Outcome { number, commits };
            outputs.push(Output::Send { to, message });
        }
    }
}

impl<C> Open<C> {
    /// Bundles `requests`, each a ticket and an update, into a transaction without votes. They
    /// follow the `applied` updates of earlier transactions.
    fn new(number: u64, requests: Vec<(u64, Update<C>)>, applied: u64, now: u64) -> Self {
        let (tickets, updates): (Vec<_>, Vec<_>) = requests.into_iter().unzip();
        let updates = assign_session_ids(updates, applied + 1);
        Open {
            transaction: TwoPhaseTransaction { number, updates },
            tickets,
            votes: BTreeSet::new(),
            began_at: now,
        }
    }
}

/// The updates with the numbers of the sessions that they open. These count what was committed, so
/// the numbers of an aborted transaction may be used again: no client was told them.
fn assign_session_ids<C>(updates: Vec<Update<C>>, first: u64) -> Vec<Update<C>> {
    let numbered = (first..).zip(updates);
    let with_session = |(number, update)| match update {
        Update::Open { .. } => Update::Open { session: number },
        update @ Update::Apply { .. } => update,
    };
    numbered.map(with_session).collect()
}
