//! TiKV's `raft` as a [`Replica`]. Updates go through its log, and queries through ReadIndex.

mod storage;

use std::time::Duration;

use raft::{StateRole, prelude::*};
use serde_json::{from_slice, to_vec};
use storage::{Record, Saved};
use testimony::consensus::machine::{StateMachine, store::Store};
use testimony::consensus::{NodeId, replica::*};

pub struct Node {
    raw: RawNode<Saved>,
    store: Store,
    /// Confirmed reads that wait for the store to reach their index.
    reads: Vec<ReadState>,
    follower_reads: bool,
    log_limit: u64,
    seed: u64,
}

impl Replica for Node {
    type Machine = Store;
    type Message = Box<Message>;
    type Record = Record;
    type Disk = Saved;
    type Audit = NoAudit;
    const SESSIONS: bool = false;

    fn start(setup: &Setup, disk: &Saved) -> Result<Self, StartError> {
        let config = Config {
            applied: disk.compacted(),
            heartbeat_tick: 5,
            max_size_per_msg: setup.number("append-bytes", 4096)?,
            pre_vote: setup.truth("pre-vote")?,
            check_quorum: setup.truth("check-quorum")?,
            ..Config::new(setup.id.0)
        };
        let mut saved = disk.clone();
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let voters = setup.nodes.iter().map(|node| node.0).collect();
        saved.snapshot.mut_metadata().mut_conf_state().voters = voters;
        let raw = RawNode::new(&config, saved, &logger).map_err(|e| setup.refuse(e.to_string()))?;
        let store = if disk.compacted() > 0 { restore(&disk.snapshot) } else { Store::default() };
        let follower_reads = setup.truth("follower-reads")?;
        let log_limit = setup.number("log-limit", 1000)?;
        Ok(Node { raw, store, reads: Vec::new(), follower_reads, log_limit, seed: setup.seed })
    }

    fn step(&mut self, _: Duration, input: Input<Self>, outputs: &mut Vec<Output<Self>>) {
        match input {
            Input::Tick => {
                // The crate draws its timeout from `thread_rng`, which no seed would repeat.
                let raft = &mut self.raw.raft;
                let seed = self.seed ^ (raft.id << 56) ^ (raft.term << 32);
                let ticks = fastrand::Rng::with_seed(seed).u8(20..40);
                raft.set_randomized_election_timeout(ticks.into());
                self.raw.tick();
            }
            Input::Message { message, .. } => self.raw.step(*message).expect("a member sent it"),
            Input::Request { ticket, request } => {
                let reply = self.serve(ticket, request, outputs);
                outputs.extend(reply.map(|reply| Output::Reply { ticket, reply }));
            }
        }
        while self.raw.has_ready() {
            self.handle_ready(outputs);
        }
        // Few runs draw `snapshot-now`, so the node also compacts unasked.
        if self.raw.raft.raft_log.applied > self.raw.store().compacted() + self.log_limit {
            self.serve(0, Request::Snapshot, outputs);
        }
        for read in self.reads.extract_if(.., |read| read.index <= self.raw.raft.raft_log.applied) {
            let (ticket, query) = from_slice(&read.request_ctx).expect("`serve` wrote it");
            outputs.push(Output::Reply { ticket, reply: Reply::Answer(self.store.query(&query)) });
        }
    }

    fn view(&self) -> View {
        let raft = &self.raw.raft;
        let role = match raft.state {
            StateRole::Leader => Role::Leader,
            StateRole::Follower => Role::Follower,
            StateRole::Candidate | StateRole::PreCandidate => Role::Candidate,
        };
        let leader = (raft.leader_id != raft::INVALID_ID).then_some(NodeId(raft.leader_id));
        View { role, term: raft.term, leader, ..View::default() }
    }

    fn state(&self) -> Option<(u64, &Store)> {
        Some((self.raw.raft.raft_log.applied, &self.store))
    }

    fn describe(message: &Self::Message) -> Description {
        use protobuf::{Message, ProtobufEnum};
        let kind = message.msg_type.descriptor().name();
        Description { kind, bytes: message.compute_size() as usize }
    }
}

type Call = Request<Store>;
type Outputs = Vec<Output<Node>>;

impl Node {
    /// Returns the reply if it is known at once. A request that the crate loses later gets none.
    fn serve(&mut self, ticket: u64, call: Call, outputs: &mut Outputs) -> Option<Reply<Store>> {
        let View { role, leader, .. } = self.view();
        let forwards = self.follower_reads && leader.is_some();
        match call {
            Request::Snapshot => {
                let log = &self.raw.raft.raft_log;
                let mut snapshot = log.store.snapshot.clone();
                snapshot.mut_metadata().index = log.applied;
                snapshot.mut_metadata().term = log.term(log.applied).expect("the log has it");
                snapshot.data = self.store.snapshot().into();
                self.save(Record::Compact(snapshot), outputs);
                Some(Reply::Done)
            }
            // The crate tells reads apart by their context, which the ticket makes unique.
            Request::Query(query) if role == Role::Leader || forwards => {
                self.raw.read_index(to_vec(&(ticket, query)).expect("it is plain data"));
                None
            }
            // The crate would forward a proposal, and a doubled message would then apply it twice.
            _ if role != Role::Leader => Some(Reply::NotLeader { leader }),
            Request::Apply { command, .. } => {
                let data = to_vec(&(self.raw.raft.id, ticket, command)).expect("it is plain data");
                self.raw
                    .propose(Vec::new(), data)
                    .err()
                    .map(|error| Reply::Refused(error.to_string()))
            }
            Request::Transfer(to) => {
                self.raw.transfer_leader(to.0);
                Some(Reply::Done)
            }
            _ => Some(Reply::Refused("the adapter has no such request".to_owned())),
        }
    }

    fn handle_ready(&mut self, outputs: &mut Outputs) {
        let mut ready = self.raw.ready();
        let snapshot = (!ready.snapshot().is_empty()).then(|| ready.snapshot().clone());
        snapshot.iter().for_each(|snapshot| self.store = restore(snapshot));
        if ready.must_sync() || ready.hs().is_some() {
            let hard = self.raw.raft.hard_state();
            self.save(Record::Ready(hard, snapshot, ready.take_entries()), outputs);
        }
        // A new leader's first entry is empty.
        for entry in ready.committed_entries().iter().filter(|entry| !entry.data.is_empty()) {
            let (node, ticket, command): (u64, _, _) =
                from_slice(&entry.data).expect("`serve` wrote it");
            let reply = Output::Reply { ticket, reply: Reply::Applied(self.store.apply(&command)) };
            outputs.extend((node == self.raw.raft.id).then_some(reply));
        }
        self.reads.extend(ready.take_read_states());
        let messages = ready.take_messages().into_iter().chain(ready.take_persisted_messages());
        // The save counts as done, since no later output leaves before it is.
        let number = ready.number();
        self.raw.advance_append_async(ready);
        self.raw.on_persist_ready(number);
        self.raw.advance_apply();
        for message in messages {
            // Without a report, the leader would wait for ever after a lost snapshot.
            if message.has_snapshot() {
                self.raw.report_snapshot(message.to, SnapshotStatus::Finish);
            }
            outputs.push(Output::Send { to: NodeId(message.to), message: message.into() });
        }
    }

    fn save(&mut self, record: Record, outputs: &mut Outputs) {
        self.raw.mut_store().save(&record);
        outputs.push(Output::Save(record));
    }
}

fn restore(snapshot: &Snapshot) -> Store {
    Store::restore(&snapshot.data).expect("a store wrote it")
}
