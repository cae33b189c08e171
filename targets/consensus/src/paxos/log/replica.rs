//! The log as a [`Replica`].

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use super::message::Batch;
use super::{ChosenBatches, LogDisk, LogMessage, LogRecord, Paxos};
use crate::machine::StateMachine;
use crate::paxos::Position;
use crate::paxos::snapshots::Snapshots;
use crate::paxos::synod::Instance;
use crate::replica::{Description, Input, Output, Replica, Setup, StartError, View};

/// How many log positions lie between two snapshots, unless the setup says otherwise.
const DEFAULT_SNAPSHOT_INTERVAL: u64 = 1000;
/// The mode in which a read asks a majority instead of the log.
const QUORUM_READ: &str = "quorum-read";

impl<M: StateMachine> Replica for Paxos<M> {
    type Machine = M;
    type Message = LogMessage<M>;
    type Record = LogRecord<M::Command>;
    type Disk = LogDisk<M::Command>;
    type Audit = ChosenBatches<M>;

    const SESSIONS: bool = true;

    /// Starts a Paxos node, and recovers whatever it saved to disk before it last stopped.
    fn start(setup: &Setup, disk: &Self::Disk) -> Result<Self, StartError> {
        let reads_by_quorum = wants_quorum_reads(setup)?;

        // The user's settings may override how often a snapshot is taken.
        let snapshot_interval = setup.number("snapshot-every", DEFAULT_SNAPSHOT_INTERVAL)?;
        let snapshots = Snapshots::new(snapshot_interval, disk.snapshot.clone());

        // Give each node its own seed, so that competing proposers back off for different times.
        let seed = setup.id.derive_seed(setup.seed);

        let mut node = Paxos {
            id: setup.id,
            acceptors: Arc::new(setup.nodes.clone()),
            reads_by_quorum,
            seed,
            rng: ChaCha8Rng::seed_from_u64(seed),

            // These fields are recovered from the disk.
            state: snapshots.state(setup)?,
            applied: snapshots.position(),
            chosen: disk.chosen.clone(),
            snapshots,
            undecided_instances: Self::restore_undecided_instances(disk),

            // Pending requests, timers and counters do not survive a restart.
            entries_to_propose: Vec::new(),
            reads_through_log: BTreeMap::new(),
            quorum_reads: BTreeMap::new(),
            now: 0,
            next_proposal_tick: 0,
            rounds: 0,
            failures: 0,
            chosen_in_this_step: Vec::new(),
            outputs: Vec::new(),
        };

        // The snapshot may be older than the log, so replay the entries that were chosen since.
        node.apply_chosen();
        Ok(node)
    }

    fn step(&mut self, _: Duration, input: Input<Self>, outputs: &mut Vec<Output<Self>>) {
        self.chosen_in_this_step.clear();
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

impl<M: StateMachine> Paxos<M> {
    /// Recreates the Paxos instance of each log position whose value is not known yet.
    fn restore_undecided_instances(
        disk: &LogDisk<M::Command>,
    ) -> BTreeMap<Position, Instance<Batch<M::Command>>> {
        disk.open
            .iter()
            .map(|(position, saved)| (*position, Instance::new(saved.clone())))
            .collect()
    }
}

/// Whether `setup` selects the mode [`QUORUM_READ`]. Any other named mode is an error.
fn wants_quorum_reads(setup: &Setup) -> Result<bool, StartError> {
    match setup.mode.as_deref() {
        None => Ok(false),
        Some(QUORUM_READ) => Ok(true),
        Some(mode) => Err(setup.refuse(format!("there is no mode `{mode}`"))),
    }
}
