//! The log as a [`Replica`].

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use super::{ChosenBatches, LogDisk, LogMessage, LogRecord, Paxos};
use crate::machine::StateMachine;
use crate::paxos::snapshots::Snapshots;
use crate::paxos::synod::Instance;
use crate::replica::{Description, Input, Output, Replica, Setup, StartError, View};

/// The mode in which a read asks a majority instead of the log.
const QUORUM_READ: &str = "quorum-read";

impl<M: StateMachine> Replica for Paxos<M> {
    type Machine = M;
    type Message = LogMessage<M>;
    type Record = LogRecord<M::Command>;
    type Disk = LogDisk<M::Command>;
    type Audit = ChosenBatches<M>;

    const SESSIONS: bool = true;

    /// Starts a node from its disk: restores the snapshot and the Paxos instances of the undecided
    /// log positions, and applies the entries that were chosen after the snapshot.
    fn start(setup: &Setup, disk: &Self::Disk) -> Result<Self, StartError> {
        let reads_by_quorum = match setup.mode.as_deref() {
            None => false,
            Some(QUORUM_READ) => true,
            Some(mode) => return Err(setup.refuse(format!("there is no mode `{mode}`"))),
        };

        let snapshot_interval = setup.number("snapshot-every", 1000)?;
        let snapshots = Snapshots::new(snapshot_interval, disk.snapshot.clone());
        let undecided = disk
            .open
            .iter()
            .map(|(position, kept)| (*position, Instance::new(kept.clone())));

        // Each node has a seed of its own, so that proposers back off for different times.
        let seed = setup.seed ^ setup.id.0.rotate_left(32);
        let mut node = Paxos {
            id: setup.id,
            acceptors: Arc::new(setup.nodes.clone()),
            reads_by_quorum,
            seed,
            chance: ChaCha8Rng::seed_from_u64(seed),
            now: 0,
            state: snapshots.state(setup)?,
            applied: snapshots.position(),
            chosen: disk.chosen.clone(),
            snapshots,
            open: undecided.collect(),
            queue: Vec::new(),
            queries: BTreeMap::new(),
            polls: BTreeMap::new(),
            ready_at: 0,
            rounds: 0,
            failures: 0,
            learnt: Vec::new(),
            outputs: Vec::new(),
        };

        node.apply_chosen();
        Ok(node)
    }

    fn step(&mut self, _: Duration, input: Input<Self>, outputs: &mut Vec<Output<Self>>) {
        self.learnt.clear();
        match input {
            Input::Tick => self.tick(),
            Input::Message { from, message } => self.receive(from, message),
            Input::Request { ticket, request } => self.request(ticket, request),
        }
        self.snapshot_if_due();
        self.propose();
        outputs.append(&mut self.outputs);
    }

    fn view(&self) -> View {
        View {
            commit: self.applied,
            applied: self.applied,
            kept: self.chosen.len() as u64,
            snapshot: self.snapshots.position(),
            elections: self.rounds,
            ..View::default()
        }
    }

    fn state(&self) -> Option<(u64, &M)> {
        Some((self.applied, &self.state.machine))
    }

    fn describe(message: &Self::Message) -> Description {
        message.describe()
    }
}
