//! `raft-io` as a [`Replica`]. Updates go through its log, and queries use its linearizable reads.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_io::{Action, Event, Message, RaftConfig, RaftNode};
use raft_io::{HardState, Index, LogEntry, MemoryLog, RaftLog, Term};
use testimony::protocol::*;

/// One atomic write.
#[derive(Clone, Debug)]
pub enum Record {
    Append(Vec<LogEntry>),
    Truncate(Index),
    HardState(HardState),
}

/// What survives a crash.
#[derive(Clone, Default)]
pub struct Saved {
    log: MemoryLog,
}

impl Disk for Saved {
    type Record = Record;

    fn save(&mut self, record: &Record) {
        let result = match record {
            Record::Append(entries) => self.log.append(entries),
            Record::Truncate(from) => self.log.truncate(*from),
            Record::HardState(state) => self.log.set_hard_state(*state),
        };
        result.expect("the node writes only what fits its log");
    }
}

/// The storage that `raft-io` writes to within a step.
struct Storage {
    disk: BufferedDisk<Saved>,
}

impl RaftLog for Storage {
    fn last_index(&self) -> Index {
        self.disk.read(|saved| saved.log.last_index())
    }

    fn last_term(&self) -> Term {
        self.disk.read(|saved| saved.log.last_term())
    }

    fn term_at(&self, index: Index) -> Option<Term> {
        self.disk.read(|saved| saved.log.term_at(index))
    }

    fn entry(&self, index: Index) -> Option<LogEntry> {
        self.disk.read(|saved| saved.log.entry(index))
    }

    fn hard_state(&self) -> HardState {
        self.disk.read(|saved| saved.log.hard_state())
    }

    fn append(&mut self, entries: &[LogEntry]) -> raft_io::Result<()> {
        self.disk.write(Record::Append(entries.to_vec()));
        Ok(())
    }

    fn truncate(&mut self, from: Index) -> raft_io::Result<()> {
        self.disk.write(Record::Truncate(from));
        Ok(())
    }

    fn set_hard_state(&mut self, state: HardState) -> raft_io::Result<()> {
        self.disk.write(Record::HardState(state));
        Ok(())
    }

    /// The adapter flushes after each step, before anything leaves the node.
    fn sync(&mut self) -> raft_io::Result<()> {
        Ok(())
    }
}

/// A log entry holds the node that has to answer, the ticket, and the command.
type Proposal = (u64, u64, store::Command);

/// One node with its store.
pub struct Node {
    raft: RaftNode<Storage>,
    store: Store,
    /// The queries that wait for the leader's confirmation, by their tickets.
    queries: BTreeMap<u64, store::Query>,
}

impl Replica for Node {
    type Machine = Store;
    type Message = Message;
    type Record = Record;
    type Disk = Saved;
    type Audit = NoAudit;
    const SESSIONS: bool = false;

    fn start(setup: &Setup, disk: &Saved) -> Result<Self, StartError> {
        let peers = setup.nodes.iter().map(|node| node.0);
        let config = RaftConfig::new(setup.id.0, peers).with_seed(setup.seed ^ setup.id.0);
        let raft = RaftNode::with_log(config, Storage { disk: BufferedDisk::new(disk) });
        Ok(Node { raft, store: Store::default(), queries: BTreeMap::new() })
    }

    fn step(&mut self, _now: Duration, input: Input<Self>, outputs: &mut Vec<Output<Self>>) {
        let was_leader = self.raft.is_leader();
        let result = match input {
            Input::Tick => self.raft.step(Event::Tick),
            Input::Message { message, .. } => self.raft.step(Event::Message(message)),
            Input::Request { ticket, request } => match self.admit(ticket, request) {
                Ok(event) => self.raft.step(event),
                Err(reply) => return outputs.push(Output::Reply { ticket, reply }),
            },
        };
        self.raft.log().disk.flush(outputs);
        if self.raft.is_leader() && !was_leader {
            outputs.push(Output::Note(Note::Leads(self.raft.term())));
        } else if was_leader && !self.raft.is_leader() {
            outputs.push(Output::Note(Note::StepsDown));
            self.queries.clear();
        }
        for action in result.expect("only a leader gets requests, and the storage never fails") {
            outputs.extend(self.perform(action));
        }
    }

    fn view(&self) -> View {
        View {
            role: match self.raft.role() {
                raft_io::Role::Leader => Role::Leader,
                raft_io::Role::Candidate => Role::Candidate,
                raft_io::Role::Follower => Role::Follower,
            },
            term: self.raft.term(),
            leader: self.raft.leader().map(NodeId),
            commit: self.raft.commit_index(),
            applied: self.raft.last_applied(),
            ..View::default()
        }
    }

    fn state(&self) -> Option<(u64, &Store)> {
        Some((self.raft.last_applied(), &self.store))
    }
}

impl Node {
    /// Turns a request into an event for `raft-io`, or refuses it.
    fn admit(&mut self, ticket: u64, request: Request<Store>) -> Result<Event, Reply<Store>> {
        if !self.raft.is_leader() {
            return Err(Reply::NotLeader { leader: self.raft.leader().map(NodeId) });
        }
        match request {
            Request::Apply { command, .. } => {
                let proposal: Proposal = (self.raft.id(), ticket, command);
                Ok(Event::Propose(serde_json::to_vec(&proposal).expect("commands are plain data")))
            }
            Request::Query(query) => {
                self.queries.insert(ticket, query);
                Ok(Event::Read { id: ticket })
            }
            _ => Err(Reply::Refused("the adapter has no such request".to_owned())),
        }
    }

    /// Does what `raft-io` asks for, and returns the message or reply that comes of it.
    fn perform(&mut self, action: Action) -> Option<Output<Self>> {
        match action {
            Action::Send { to, message } => Some(Output::Send { to: NodeId(to), message }),
            Action::Apply { command, .. } => {
                let (proposer, ticket, command): Proposal =
                    serde_json::from_slice(&command).expect("the log holds proposals");
                let reply = Reply::Applied(self.store.apply(&command));
                (proposer == self.raft.id()).then_some(Output::Reply { ticket, reply })
            }
            Action::ReadReady { id: ticket, .. } => {
                let query = self.queries.remove(&ticket)?;
                Some(Output::Reply { ticket, reply: Reply::Answer(self.store.query(&query)) })
            }
            _ => None,
        }
    }
}
