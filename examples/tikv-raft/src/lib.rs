//! TiKV's `raft` as a [`Replica`], driven as a server drives it: it steps all waiting inputs before
//! one `Ready`, goes on while the disk writes, and may apply entries later.

mod applying;
mod ready;
mod requests;
mod shown;
mod storage;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use raft::StateRole;
use raft::prelude::{Config, Entry, Message, RawNode, ReadState};
use ready::Write;
use storage::{Record, Saved};
use testimony::audit::{Cuts, Guarantees, LogAudit, MemberChange};
use testimony::protocol::*;

const ELECTION_TICKS: usize = 20;

pub struct Node {
    raw: RawNode<Saved>,
    ledger: Ledger<Store>,
    /// The index of the last entry that the ledger reflects.
    applied: u64,
    /// The committed entries that wait to be applied.
    committed: VecDeque<Entry>,
    /// The records that are not durable yet, oldest first.
    writes: VecDeque<Write>,
    /// The tickets of this node's proposals.
    proposed: BTreeSet<u64>,
    /// The tickets of the changes of members that are done once the configuration is not joint.
    changes: Vec<u64>,
    queries: BTreeMap<u64, store::Query>,
    /// The confirmed reads that wait for the ledger to reach their index.
    reads: Vec<ReadState>,
    settings: Settings,
    ticks_since_apply: u64,
    /// The term in which this node was last seen to lead, while it does.
    leads: Option<u64>,
    seed: u64,
}

/// The settings of the application. Those of the crate are in its `Config`.
struct Settings {
    follower_reads: bool,
    log_limit: u64,
    apply_ticks: u64,
}

type Outputs = Vec<Output<Node>>;

impl Replica for Node {
    type Machine = Store;
    type Message = Box<Message>;
    type Record = Record;
    type Disk = Saved;
    type Audit = LogAudit;
    const SESSIONS: bool = true;
    const SAVES_IN_BACKGROUND: bool = true;

    fn guarantees(setup: &Setup) -> Guarantees {
        let is_on = |name| setup.truth(name) == Ok(true);
        let cuts = if is_on("pre-vote") && is_on("check-quorum") { Cuts::All } else { Cuts::Clean };
        Guarantees::default().survives(cuts).takes_learners().takes_swaps()
    }

    fn start(setup: &Setup, disk: &Saved) -> Result<Self, StartError> {
        let config = Config {
            applied: disk.compacted(),
            election_tick: ELECTION_TICKS,
            heartbeat_tick: 5,
            pre_vote: setup.truth("pre-vote")?,
            check_quorum: setup.truth("check-quorum")?,
            batch_append: setup.truth("batch-append")?,
            skip_bcast_commit: setup.truth("skip-commit-broadcast")?,
            max_size_per_msg: setup.number("append-bytes", 4096)?,
            max_inflight_msgs: setup.number("appends-in-flight", 256)? as usize,
            ..Config::new(setup.id.0)
        };
        let settings = Settings {
            follower_reads: setup.truth("follower-reads")?,
            log_limit: setup.number("log-limit", 1000)?,
            apply_ticks: setup.number("apply-ticks", 0)?,
        };

        let mut saved = disk.clone();
        let mut ledger = Ledger::default();
        if disk.compacted() == 0 {
            let voters = setup.nodes.iter().map(|node| node.0).collect();
            saved.snapshot.mut_metadata().mut_conf_state().voters = voters;
        } else {
            ledger = Ledger::decode(&disk.snapshot.data).expect("a ledger wrote it");
        }
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let raw = RawNode::new(&config, saved, &logger);

        Ok(Node {
            raw: raw.map_err(|error| setup.refuse(error.to_string()))?,
            ledger,
            applied: disk.compacted(),
            committed: VecDeque::new(),
            writes: VecDeque::new(),
            proposed: BTreeSet::new(),
            changes: Vec::new(),
            queries: BTreeMap::new(),
            reads: Vec::new(),
            settings,
            ticks_since_apply: 0,
            leads: None,
            seed: setup.seed,
        })
    }

    fn step(&mut self, _: Duration, input: Input<Self>, outputs: &mut Outputs) {
        match input {
            Input::Request { ticket, request } => {
                let reply = self.serve(ticket, request, outputs);
                outputs.extend(reply.map(|reply| Output::Reply { ticket, reply }));
            }
            // A node that campaigned now would look for entries that the snapshot has replaced.
            _ if self.is_installing() => {}
            Input::Tick => self.tick(),
            // The crate refuses the answers of nodes that are no members any more.
            Input::Message { message, .. } => _ = self.raw.step(*message),
        }
    }

    fn change_members(&mut self, _: Duration, ticket: u64, to: MemberChange, out: &mut Outputs) {
        let reply = self.serve_change(ticket, to);
        out.extend(reply.map(|reply| Output::Reply { ticket, reply }));
    }

    fn idle(&mut self, _: Duration, outputs: &mut Outputs) {
        loop {
            if self.raw.has_ready() {
                self.handle_ready(outputs);
            }
            if self.ticks_since_apply >= self.settings.apply_ticks {
                self.apply(outputs);
            }
            if !self.raw.has_ready() {
                break;
            }
        }
        self.answer_reads(outputs);
        self.note_role(outputs);
    }

    fn saved(&mut self, _: Duration, records: usize, outputs: &mut Outputs) {
        self.finish_writes(records, outputs);
    }

    fn needs_sync(record: &Record) -> bool {
        !matches!(record, Record::Commit(_))
    }

    fn view(&self) -> View {
        let raft = &self.raw.raft;
        View {
            role: match raft.state {
                StateRole::Leader => Role::Leader,
                StateRole::Follower => Role::Follower,
                StateRole::Candidate | StateRole::PreCandidate => Role::Candidate,
            },
            term: raft.term,
            leader: (raft.leader_id != raft::INVALID_ID).then_some(NodeId(raft.leader_id)),
            commit: raft.raft_log.committed,
            applied: self.applied,
            snapshot: self.raw.store().compacted(),
            ..View::default()
        }
    }

    fn state(&self) -> Option<(u64, &Store)> {
        Some((self.applied, self.ledger.machine()))
    }

    fn describe(message: &Self::Message) -> Description {
        use protobuf::{Message, ProtobufEnum};
        let kind = message.msg_type.descriptor().name();
        Description { kind, bytes: message.compute_size() as usize }
    }
}

impl Node {
    fn tick(&mut self) {
        // The crate draws its timeout from `thread_rng`, which no seed would repeat.
        let raft = &mut self.raw.raft;
        let seed = self.seed ^ (raft.id << 56) ^ (raft.term << 32);
        let ticks = fastrand::Rng::with_seed(seed).usize(ELECTION_TICKS..2 * ELECTION_TICKS);
        raft.set_randomized_election_timeout(ticks);

        self.raw.tick();
        self.ticks_since_apply += 1;
    }

    fn note_role(&mut self, outputs: &mut Outputs) {
        let raft = &self.raw.raft;
        let leads = (raft.state == StateRole::Leader).then_some(raft.term);
        if leads != self.leads {
            outputs.push(Output::Note(leads.map_or(Note::StepsDown, Note::Leads)));
            self.leads = leads;
        }
    }
}
