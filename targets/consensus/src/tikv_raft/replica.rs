//! TikV's Raft as a [`Replica`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft::prelude::ConfState;
use raft::{Config, RawNode, ReadOnlyOption, StateRole};
use slog::{Discard, Logger, o};

use super::{TikvDisk, TikvLog, TikvMessage, TikvRaft, TikvRecord, Timeout};
use crate::audit::{Cuts, Guarantees, LogAudit};
use crate::machine::StateMachine;
use crate::parts::ledger::Ledger;
use crate::parts::settings::Settings;
use crate::raft::Index;
use crate::replica::node_id::NodeId;
use crate::replica::{Description, Input, Output, Replica, Role, Setup, StartError, View};

/// A message carries this many bytes of entries at most, as in TiKV.
const MESSAGE_BYTES_MAX: u64 = 1 << 20;

impl<M: StateMachine> Replica for TikvRaft<M> {
    type Machine = M;
    type Message = TikvMessage;
    type Record = TikvRecord;
    type Disk = TikvDisk;
    type Audit = LogAudit;

    const SESSIONS: bool = true;

    /// The crate's pre-vote and its check of the quorum are both on.
    fn guarantees(_: &Setup) -> Guarantees {
        Guarantees::default().survives(Cuts::All)
    }

    /// Starts a node that runs TikV's `raft` library, and recovers whatever it saved to disk before
    /// it last stopped.
    fn start(setup: &Setup, disk: &TikvDisk) -> Result<Self, StartError> {
        // Parse the user's options first, so that an invalid one fails early.
        let tuning = Settings::new(setup)?;
        let read_mode = Mode::new(setup)?;

        let snapshot_index = disk.snapshot().get_metadata().index;
        let state_machine = restore_state_machine(setup, disk)?;
        let log = restore_log(setup, disk);
        let members = log.members().clone();

        let library_config = build_library_config(setup, &tuning, read_mode, snapshot_index);
        let mut node = start_raw_node(setup, &library_config, log)?;

        // Draw the election timeouts from a seed, so that a test run can be repeated.
        let timeout_range = library_config.min_election_tick..library_config.max_election_tick;
        let seed = setup.id.derive_seed(setup.seed);
        let timeout = Timeout::new(timeout_range, seed, &node.raft);
        node.raft.set_randomized_election_timeout(timeout.ticks);

        Ok(TikvRaft {
            id: setup.id,
            timeout,
            last_term_and_role: (node.raft.term, node.raft.state),
            node,
            state_machine,
            applied: snapshot_index,
            members,
            snapshot_every: tuning.snapshot_every,
            reads_anywhere: read_mode == Mode::FollowerReads,

            // Pending requests, timers and counters do not survive a restart.
            elapsed_ticks: 0,
            clock: Duration::ZERO,
            proposals: BTreeMap::new(),
            reads: BTreeMap::new(),
            handover: None,
            sent_snapshots: BTreeMap::new(),
            elections: 0,
            outputs: Vec::new(),
        })
    }

    fn step(&mut self, now: Duration, input: Input<Self>, outputs: &mut Vec<Output<Self>>) {
        self.clock = now;
        match input {
            Input::Tick => self.tick(),
            Input::Message { message, .. } => self.receive(message),
            Input::Request { ticket, request } => self.request(ticket, request),
        }
        self.settle();
        self.timeout.keep(&mut self.node.raft);
        self.conclude_handover();
        self.report_role_change();
        outputs.append(&mut self.outputs);
    }

    fn view(&self) -> View {
        let raft = &self.node.raft;
        View {
            role: match raft.state {
                StateRole::Leader => Role::Leader,
                StateRole::Follower => Role::Follower,
                StateRole::Candidate | StateRole::PreCandidate => Role::Candidate,
            },
            term: raft.term,
            leader: self.leader(),
            commit: raft.raft_log.committed,
            applied: self.applied,
            kept: self.node.store().disk.last() - self.node.store().disk.base(),
            snapshot: self.node.store().disk.snapshot().get_metadata().index,
            elections: self.elections,
        }
    }

    fn members(&self) -> BTreeSet<NodeId> {
        self.voters().collect()
    }

    fn state(&self) -> Option<(u64, &M)> {
        Some((self.applied, self.state_machine.machine()))
    }

    fn describe(message: &TikvMessage) -> Description {
        message.describe()
    }
}

/// Decodes the state machine and the sessions from the snapshot. Without one, they are empty.
fn restore_state_machine<M: StateMachine>(
    setup: &Setup,
    disk: &TikvDisk,
) -> Result<Ledger<M>, StartError> {
    let has_snapshot = disk.snapshot().get_metadata().index > 0;
    if has_snapshot {
        Ledger::decode(&disk.snapshot().data).map_err(|error| setup.refuse(error.to_string()))
    } else {
        Ok(Ledger::default())
    }
}

/// Wraps the disk as the library's log storage. All nodes of `setup` begin as voters.
fn restore_log(setup: &Setup, disk: &TikvDisk) -> TikvLog {
    let voters: Vec<u64> = setup.nodes.iter().map(|id| id.0).collect();
    let learners = Vec::new();
    TikvLog {
        disk: disk.clone(),
        initial_members: ConfState::from((voters, learners)),
    }
}

/// Starts the library's node, with its logging turned off.
fn start_raw_node(
    setup: &Setup,
    config: &Config,
    log: TikvLog,
) -> Result<RawNode<TikvLog>, StartError> {
    let logger = Logger::root(Discard, o!());
    RawNode::new(config, log, &logger).map_err(|error| setup.refuse(error.to_string()))
}

/// Which nodes answer reads, and how.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    /// The leader answers reads, once a majority has confirmed that it leads.
    Usual,
    /// The leader answers from its lease, without asking a majority.
    LeaseReads,
    /// Any node answers reads, once its leader has given it a read index.
    FollowerReads,
}

impl Mode {
    fn new(setup: &Setup) -> Result<Self, StartError> {
        match setup.mode.as_deref() {
            None => Ok(Mode::Usual),
            Some("lease-reads") => Ok(Mode::LeaseReads),
            Some("follower-reads") => Ok(Mode::FollowerReads),
            Some(other) => Err(setup.refuse(format!(
                "there is no mode `{other}`, only `lease-reads` and `follower-reads`"
            ))),
        }
    }
}

/// Translates the options into the configuration of the `raft` library.
fn build_library_config(setup: &Setup, settings: &Settings, mode: Mode, applied: Index) -> Config {
    let ticks = |ticks: u64| usize::try_from(ticks).unwrap_or(usize::MAX);
    let read_only_option = match mode {
        Mode::LeaseReads => ReadOnlyOption::LeaseBased,
        Mode::Usual | Mode::FollowerReads => ReadOnlyOption::Safe,
    };
    Config {
        id: setup.id.0,
        election_tick: ticks(settings.election.start),
        min_election_tick: ticks(settings.election.start),
        max_election_tick: ticks(settings.election.end),
        heartbeat_tick: ticks(settings.heartbeat),
        applied,
        max_size_per_msg: MESSAGE_BYTES_MAX,
        check_quorum: true,
        pre_vote: true,
        read_only_option,
        ..Config::default()
    }
}
