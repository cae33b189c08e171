//! A primary that hands out numbers, and backups that copy when they hear of them.
//!
//! Alsberg and Day, "A Principle for Resilient Sharing of Distributed Resources" (1976), without
//! what makes it resilient: the primary executes an update, saves and answers it, and sends copies
//! afterwards. Copies are numbered; a backup keeps those that come too early, and asks again for
//! those that are missing. If a backup does not hear the primary of its epoch for a while, it goes
//! to the next epoch, whose primary is the next node in the order of the ids.
//!
//! Without faults one node executes everything, so it is linearizable. With them:
//! - Updates that the primary acknowledged and no backup copied are lost when another node takes
//!   over.
//! - A primary that is cut off, or slow, does not know that it is deposed: there are two, and both
//!   answer.
//! - A node that comes back in a later epoch takes the whole state of its primary, and forgets its
//!   own.
//!
//! Budhiraja, Marzullo, Schneider and Toueg, "The Primary-Backup Approach" (1993), show what is
//! missing: bounds on delays, or a majority that agrees on the leader.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::machine::StateMachine;
use crate::parts::journal::{Journal, UPDATES_MAX};
use crate::parts::ledger::{Ledger, LedgerRequest, Update};
use crate::replica::node_id::NodeId;
use crate::replica::{
    Description, Disk, Input, NoAudit, Note, Output, Replica, Reply, Role, Setup, StartError, View,
};

mod backup;
mod message;

pub(crate) use message::BackupMessage;

/// The ticks between two heartbeats of a primary.
const HEARTBEAT_TICKS: u64 = 5;
/// After this many ticks without a sign of the primary a backup goes to the next epoch.
const FAILOVER_TICKS: u64 = 50;

/// One node, which is the primary or a backup.
pub(crate) struct PrimaryBackup<M: StateMachine> {
    id: NodeId,
    /// All nodes, in the order in which they become primary.
    nodes: Vec<NodeId>,
    epoch: u64,
    /// Whether the state comes from this epoch's primary, and not from an earlier one.
    current: bool,
    ledger: Ledger<M>,
    /// The last executed updates of this epoch, for backups that missed them.
    recent: Vec<Update<M::Command>>,
    /// Updates that came too early, by their number.
    early: BTreeMap<u64, Update<M::Command>>,
    /// On a backup, the ticks since it heard the primary. On the primary, since its last heartbeat.
    silent_ticks: u64,
    takeovers: u64,
}

/// A record that is saved atomically.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum BackupRecord<C> {
    /// The node has entered this epoch as a backup, and still awaits the new primary's state.
    Epoch(u64),
    /// The node has entered this epoch as its primary.
    TakesOver(u64),
    /// One more update.
    Update(Update<C>),
    /// A snapshot that replaces the whole saved state.
    State(#[serde(with = "crate::parts::hex")] Vec<u8>),
}

/// A node's durable state.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct BackupDisk<C> {
    epoch: u64,
    current: bool,
    journal: Journal<C>,
}

/// A new node has the state in which every node begins, and that is the first primary's too.
impl<C> Default for BackupDisk<C> {
    fn default() -> Self {
        BackupDisk {
            epoch: 0,
            current: true,
            journal: Journal::default(),
        }
    }
}

impl<C: Clone> Disk for BackupDisk<C> {
    type Record = BackupRecord<C>;

    fn save(&mut self, record: &BackupRecord<C>) {
        match record {
            BackupRecord::Epoch(epoch) => {
                self.epoch = *epoch;
                self.current = false;
            }
            BackupRecord::TakesOver(epoch) => {
                self.epoch = *epoch;
                self.current = true;
            }
            BackupRecord::Update(update) => self.journal.push(update.clone()),
            BackupRecord::State(bytes) => {
                self.current = true;
                self.journal.replace(bytes.clone());
            }
        }
    }
}

impl<M: StateMachine> Replica for PrimaryBackup<M> {
    type Machine = M;
    type Message = BackupMessage<M::Command>;
    type Record = BackupRecord<M::Command>;
    type Disk = BackupDisk<M::Command>;
    type Audit = NoAudit;

    const SESSIONS: bool = true;

    fn start(setup: &Setup, disk: &Self::Disk) -> Result<Self, StartError> {
        setup.no_mode()?;
        let ledger = disk.journal.replay();
        Ok(PrimaryBackup {
            id: setup.id,
            nodes: setup.nodes.iter().copied().collect(),
            epoch: disk.epoch,
            current: disk.current,
            ledger: ledger.map_err(|error| setup.refuse(error.to_string()))?,
            recent: disk.journal.updates().to_vec(),
            early: BTreeMap::new(),
            silent_ticks: 0,
            takeovers: 0,
        })
    }

    fn step(&mut self, _: Duration, input: Input<Self>, outputs: &mut Vec<Output<Self>>) {
        match input {
            Input::Tick => self.tick(outputs),
            Input::Message { from, message } => self.receive(from, message, outputs),
            Input::Request { ticket, request } => {
                let request = LedgerRequest::of(request, self.next_session());
                self.serve(ticket, request, outputs);
            }
        }
    }

    fn view(&self) -> View {
        View {
            role: if self.leads() {
                Role::Leader
            } else {
                Role::Follower
            },
            term: self.epoch,
            leader: Some(self.primary()),
            commit: self.ledger.applied(),
            applied: self.ledger.applied(),
            kept: self.recent.len() as u64,
            snapshot: self.ledger.applied() - self.recent.len() as u64,
            elections: self.takeovers,
        }
    }

    /// States are not compared, since different epochs give the same number to different updates.
    fn state(&self) -> Option<(u64, &M)> {
        None
    }

    fn describe(message: &Self::Message) -> Description {
        message.description()
    }
}

impl<M: StateMachine> PrimaryBackup<M> {
    /// The node that leads this epoch, alive or not.
    fn primary(&self) -> NodeId {
        let place = self.epoch % self.nodes.len().max(1) as u64;
        let place = usize::try_from(place).expect("less than the number of nodes");
        self.nodes.get(place).copied().unwrap_or(self.id)
    }

    fn leads(&self) -> bool {
        self.primary() == self.id
    }

    fn serve(&mut self, ticket: u64, request: LedgerRequest<M>, outputs: &mut Vec<Output<Self>>) {
        let reply = match request {
            LedgerRequest::Snapshot => {
                self.compact(outputs);
                Reply::Done
            }
            _ if !self.leads() => Reply::NotLeader {
                leader: Some(self.primary()),
            },
            LedgerRequest::Update(update) => return self.update(ticket, update, outputs),
            LedgerRequest::Query(query) => self.ledger.query(&query),
            LedgerRequest::Reconfigure => {
                Reply::Refused("the next primary is the next node".to_owned())
            }
        };
        outputs.push(Output::Reply { ticket, reply });
    }

    /// A unique session id, made of the epoch and the number of the next update.
    fn next_session(&self) -> u64 {
        (self.epoch << 40) | (self.ledger.applied() + 1)
    }

    /// Executes, saves, answers, and only then tells the backups.
    fn update(&mut self, ticket: u64, update: Update<M::Command>, outputs: &mut Vec<Output<Self>>) {
        let reply = self.execute(update.clone(), outputs);
        outputs.push(Output::Reply { ticket, reply });
        let copy = BackupMessage::Copy {
            epoch: self.epoch,
            number: self.ledger.applied(),
            update,
        };
        self.tell_all(&copy, outputs);
    }

    fn execute(&mut self, update: Update<M::Command>, outputs: &mut Vec<Output<Self>>) -> Reply<M> {
        let reply = self.ledger.execute(&update);
        self.recent.push(update.clone());
        outputs.push(Output::Save(BackupRecord::Update(update)));
        if self.recent.len() >= UPDATES_MAX {
            self.compact(outputs);
        }
        reply
    }

    fn compact(&mut self, outputs: &mut Vec<Output<Self>>) {
        // A state from an earlier epoch must not be saved as if it belonged to this one.
        if self.current {
            self.recent.clear();
            outputs.push(Output::Save(BackupRecord::State(self.ledger.encode())));
        }
    }

    fn tick(&mut self, outputs: &mut Vec<Output<Self>>) {
        self.silent_ticks += 1;
        if !self.leads() && self.silent_ticks >= FAILOVER_TICKS {
            self.enter_epoch(self.epoch + 1, outputs);
        }
        if self.leads() && self.silent_ticks >= HEARTBEAT_TICKS {
            self.beat(outputs);
        }
    }

    fn beat(&mut self, outputs: &mut Vec<Output<Self>>) {
        self.silent_ticks = 0;
        let beat = BackupMessage::Beat {
            epoch: self.epoch,
            last: self.ledger.applied(),
        };
        self.tell_all(&beat, outputs);
    }

    /// Enters a later epoch. Its primary keeps its own state, and a backup waits for the primary's.
    fn enter_epoch(&mut self, epoch: u64, outputs: &mut Vec<Output<Self>>) {
        let led = self.leads();
        self.epoch = epoch;
        self.silent_ticks = 0;
        self.early.clear();
        self.current = self.leads();
        if self.leads() {
            self.takeovers += 1;
            outputs.push(Output::Save(BackupRecord::TakesOver(epoch)));
            outputs.push(Output::Note(Note::Leads(epoch)));
            self.beat(outputs);
        } else {
            outputs.push(Output::Save(BackupRecord::Epoch(epoch)));
            if led {
                outputs.push(Output::Note(Note::StepsDown));
            }
        }
    }

    fn tell_all(&self, message: &BackupMessage<M::Command>, outputs: &mut Vec<Output<Self>>) {
        let others = self.nodes.iter().filter(|id| **id != self.id);
        outputs.extend(others.map(|to| Output::Send {
            to: *to,
            message: message.clone(),
        }));
    }
}

#[cfg(test)]
mod tests;
