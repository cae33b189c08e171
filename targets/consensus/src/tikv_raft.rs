//! `tikv-raft`: Raft as others wrote it, the crate `raft` of TiKV, as one more protocol.
//!
//! The crate decides which node leads, what is committed and when a read may be answered. What it
//! leaves to its user is here: a disk, snapshots, what entries do, and the order in which things
//! happen. The crate demands that order: persist what a [`raft::Ready`] has, then send what may
//! only leave afterwards, apply what is committed, and say so.
//!
//! *Time and chance.* The crate draws its election timeouts from the thread's own generator. They
//! are drawn again here, from the seed (`timeout.rs`), so that the same inputs give the same
//! outputs. There the order of messages depends on a hash map; here they leave in the order of
//! their receivers' ids.

mod apply;
mod disk;
mod message;
mod ready;
mod replica;
mod requests;
mod shown;
mod snapshots;
#[cfg(test)]
mod tests;
mod timeout;
mod wire;

use std::collections::BTreeMap;
use std::time::Duration;

use raft::prelude::ConfState;
use raft::{INVALID_ID, RawNode, StateRole};

use crate::machine::StateMachine;
use crate::parts::handover::Handover;
use crate::parts::ledger::Ledger;
use crate::raft::{Index, Term};
use crate::replica::node_id::NodeId;
use crate::replica::{Note, Output, Reply};

pub(crate) use disk::{TikvDisk, TikvRecord};
pub(crate) use message::TikvMessage;

use disk::TikvLog;
use requests::reads::TikvRead;
use timeout::Timeout;

/// One node that runs the crate `raft`.
pub(crate) struct TikvRaft<M: StateMachine> {
    id: NodeId,
    node: RawNode<TikvLog>,
    timeout: Timeout,
    /// The state after the entries up to `applied`.
    state_machine: Ledger<M>,
    applied: Index,
    /// The voters as of the last applied entry.
    members: ConfState,
    /// Take a snapshot when this many entries were applied since the last one; 0: on request only.
    snapshot_every: u64,
    /// Whether this node answers reads when it does not lead.
    reads_anywhere: bool,
    /// Ticks since the start.
    elapsed_ticks: u64,
    /// The reading of the node's clock.
    clock: Duration,
    /// For each proposed entry, its term and the ticket of the request that waits for it.
    proposals: BTreeMap<Index, TikvProposal>,
    reads: BTreeMap<u64, TikvRead<M>>,
    handover: Option<Handover>,
    /// The nodes that were sent a snapshot, and when each snapshot counts as lost.
    sent_snapshots: BTreeMap<NodeId, u64>,
    elections: u64,
    /// The node's term and role after the last step.
    last_term_and_role: (Term, StateRole),
    outputs: Vec<Output<Self>>,
}

/// A request that became an entry.
#[derive(Clone, Copy, Debug)]
struct TikvProposal {
    term: Term,
    ticket: u64,
}

impl<M: StateMachine> TikvRaft<M> {
    fn tick(&mut self) {
        self.elapsed_ticks += 1;
        self.node.tick();
        self.tick_snapshots();
        self.tick_handover();
    }

    /// Passes a peer's message to the crate `raft`. Drops one whose snapshot cannot be decoded,
    /// since the crate installs snapshots unchecked.
    fn receive(&mut self, TikvMessage(message): TikvMessage) {
        let snapshot = message.get_snapshot();
        if !snapshot.is_empty() && Ledger::<M>::decode(&snapshot.data).is_err() {
            return;
        }
        // Ignore the error: the messages that the crate `raft` refuses come from former members.
        let _ = self.node.step(message);
    }

    /// Notes any change of the leader in this step.
    fn report_role_change(&mut self) {
        let now = (self.node.raft.term, self.node.raft.state);
        let before = std::mem::replace(&mut self.last_term_and_role, now);
        if now == before {
            return;
        }
        let (term, role) = now;
        let (_, previous_role) = before;
        if previous_role == StateRole::Leader {
            self.step_down();
        }
        match role {
            StateRole::Follower => {}
            StateRole::PreCandidate => {
                let term = term + 1;
                let says = format!("asks whether it would be elected in term {term}");
                self.tell(Note::Says(says));
            }
            StateRole::Candidate => {
                self.elections += 1;
                self.tell(Note::Campaigns(term));
            }
            StateRole::Leader => self.tell(Note::Leads(term)),
        }
    }

    /// Fails the pending requests after this node has lost the leadership.
    fn step_down(&mut self) {
        self.tell(Note::StepsDown);
        for (_, proposal) in std::mem::take(&mut self.proposals) {
            self.reply(proposal.ticket, Reply::Uncertain);
        }
        if self.reads_anywhere {
            return;
        }
        let leader = self.leader();
        for (ticket, _) in std::mem::take(&mut self.reads) {
            self.reply(ticket, Reply::NotLeader { leader });
        }
    }

    fn is_leader(&self) -> bool {
        self.node.raft.state == StateRole::Leader
    }

    /// The leader, if it is known.
    fn leader(&self) -> Option<NodeId> {
        let leader = self.node.raft.leader_id;
        (leader != INVALID_ID).then_some(NodeId(leader))
    }

    fn reply(&mut self, ticket: u64, reply: Reply<M>) {
        self.outputs.push(Output::Reply { ticket, reply });
    }

    fn tell(&mut self, note: Note) {
        self.outputs.push(Output::Note(note));
    }
}
