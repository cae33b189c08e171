//! Every update is prepared on all nodes, and then committed on all.
//!
//! Gray, "Notes on Data Base Operating Systems" (1978), section 5.8.3.3, with presumed abort as
//! Mohan, Lindsay and Obermarck, "Transaction Management in the R* Distributed Database Management
//! System" (1986). The node with the lowest id coordinates. A transaction is all updates that wait:
//! 1. The coordinator saves and sends it; each participant saves it and votes yes.
//! 2. When all have, the coordinator saves that it is committed. That decides. It executes and
//!    answers the updates, and tells the participants.
//!
//! If a vote is missing for too long, the transaction is aborted and its updates are refused. A
//! coordinator that comes back and finds a transaction without a decision has aborted it. A
//! participant that has voted and hears no decision keeps asking.
//!
//! Reads are served by the coordinator from what is committed. One node decides and answers, and
//! what it answers with is on its disk, so it is linearizable. It is as available as the least
//! available of its nodes. While any is down, no update gets through. No node replaces the
//! coordinator, since participants that have voted may neither commit nor abort without it. That is
//! what consensus protocols were made for (Gray and Lamport, "Consensus on Transaction Commit",
//! 2006).

use std::collections::BTreeSet;
use std::time::Duration;

use crate::bug::Bug;
use crate::machine::StateMachine;
use crate::parts::journal::UPDATES_MAX;
use crate::parts::ledger::{Ledger, LedgerRequest, Update};
use crate::replica::node_id::NodeId;
use crate::replica::{
    Description, Input, NoAudit, Output, Replica, Reply, Request, Role, Setup, StartError, View,
};

mod coordinator;
mod logs;
mod message;
mod participant;

pub(crate) use logs::{Logs, TwoPhaseRecord, TwoPhaseTransaction};
pub(crate) use message::TwoPhaseMessage;

use coordinator::Open;

/// One node, which is the coordinator or a participant.
pub(crate) struct TwoPhaseCommit<M: StateMachine> {
    id: NodeId,
    coordinator: NodeId,
    participants: BTreeSet<NodeId>,
    bug: Option<Bug>,
    ledger: Ledger<M>,
    /// The number of the last transaction that was committed here; 0 before the first.
    committed: u64,
    /// The number of updates on the disk since the last snapshot.
    kept: usize,
    role: TwoPhaseRole<M::Command>,
    /// Ticks since the start.
    now: u64,
}

/// A node's role, with the state of that role.
enum TwoPhaseRole<C> {
    Coordinator {
        /// The highest number that any transaction had.
        last_number: u64,
        /// The transaction that is voted on.
        open: Option<Open<C>>,
        /// The updates for the next transaction, with their tickets.
        waiting: Vec<(u64, Update<C>)>,
    },
    Participant {
        /// The transaction that it has voted for, while the decision is unknown.
        prepared: Option<TwoPhaseTransaction<C>>,
    },
}

impl<M: StateMachine> Replica for TwoPhaseCommit<M> {
    type Machine = M;
    type Message = TwoPhaseMessage<M::Command>;
    type Record = TwoPhaseRecord<M::Command>;
    type Disk = Logs<M::Command>;
    type Audit = NoAudit;

    const SESSIONS: bool = true;

    fn start(setup: &Setup, disk: &Self::Disk) -> Result<Self, StartError> {
        setup.no_mode()?;
        let coordinator = setup.nodes.first().copied().unwrap_or(setup.id);
        let ledger = disk.journal().replay();
        let coordinates = coordinator == setup.id;
        Ok(TwoPhaseCommit {
            id: setup.id,
            coordinator,
            participants: setup.nodes.iter().copied().skip(1).collect(),
            bug: setup.bug,
            ledger: ledger.map_err(|error| setup.refuse(error.to_string()))?,
            committed: disk.committed(),
            kept: disk.journal().updates().len(),
            role: if coordinates {
                TwoPhaseRole::Coordinator {
                    last_number: disk.begun(),
                    open: None,
                    waiting: Vec::new(),
                }
            } else {
                let prepared = disk.prepared().cloned();
                TwoPhaseRole::Participant { prepared }
            },
            now: 0,
        })
    }

    fn step(&mut self, _: Duration, input: Input<Self>, outputs: &mut Vec<Output<Self>>) {
        match input {
            Input::Tick => {
                self.now += 1;
                self.tick_coordinator(outputs);
                self.tick_participant(outputs);
            }
            Input::Message { from, message } => self.receive(from, message, outputs),
            Input::Request { ticket, request } => self.serve(ticket, request, outputs),
        }
        self.begin(outputs);
    }

    fn view(&self) -> View {
        View {
            role: if self.coordinates() {
                Role::Leader
            } else {
                Role::Follower
            },
            leader: Some(self.coordinator),
            commit: self.ledger.applied(),
            applied: self.ledger.applied(),
            kept: self.kept as u64,
            snapshot: self.ledger.applied() - self.kept as u64,
            ..View::default()
        }
    }

    /// States can be compared: no participant executes a decision before the coordinator has saved
    /// it.
    fn state(&self) -> Option<(u64, &M)> {
        Some((self.ledger.applied(), self.ledger.machine()))
    }

    fn describe(message: &Self::Message) -> Description {
        message.description()
    }
}

impl<M: StateMachine> TwoPhaseCommit<M> {
    fn coordinates(&self) -> bool {
        self.id == self.coordinator
    }

    fn serve(&mut self, ticket: u64, request: Request<M>, outputs: &mut Vec<Output<Self>>) {
        // The session's number is chosen when its transaction begins.
        let reply = match LedgerRequest::of(request, 0) {
            LedgerRequest::Snapshot => {
                self.compact(outputs);
                Reply::Done
            }
            request => {
                let TwoPhaseRole::Coordinator { waiting, .. } = &mut self.role else {
                    let leader = Some(self.coordinator);
                    let reply = Reply::NotLeader { leader };
                    outputs.push(Output::Reply { ticket, reply });
                    return;
                };
                match request {
                    LedgerRequest::Update(update) => {
                        waiting.push((ticket, update));
                        return;
                    }
                    LedgerRequest::Query(query) => self.ledger.query(&query),
                    LedgerRequest::Snapshot | LedgerRequest::Reconfigure => {
                        Reply::Refused("all nodes vote, always the same".to_owned())
                    }
                }
            }
        };
        outputs.push(Output::Reply { ticket, reply });
    }

    fn receive(
        &mut self,
        from: NodeId,
        message: TwoPhaseMessage<M::Command>,
        outputs: &mut Vec<Output<Self>>,
    ) {
        match message {
            TwoPhaseMessage::Prepare { transaction, after } => {
                self.prepare(transaction, after, outputs);
            }
            TwoPhaseMessage::Prepared { number } => self.voted(from, number, outputs),
            TwoPhaseMessage::Outcome { number, commits } => self.end(number, commits, outputs),
            TwoPhaseMessage::Inquiry { number } => self.tell_outcome(from, number, outputs),
        }
    }

    /// Executes a transaction that is committed. Returns the replies to its updates, in order.
    fn execute(&mut self, transaction: &TwoPhaseTransaction<M::Command>) -> Vec<Reply<M>> {
        self.committed = transaction.number;
        self.kept += transaction.updates.len();
        let updates = transaction.updates.iter();
        updates.map(|update| self.ledger.execute(update)).collect()
    }

    fn compact_if_due(&mut self, outputs: &mut Vec<Output<Self>>) {
        if self.kept >= UPDATES_MAX {
            self.compact(outputs);
        }
    }

    fn compact(&mut self, outputs: &mut Vec<Output<Self>>) {
        self.kept = 0;
        outputs.push(Output::Save(TwoPhaseRecord::State(self.ledger.encode())));
    }
}

#[cfg(test)]
mod tests;
