//! `raft-io` as a [`Replica`]. Updates go through its log, and queries use its linearizable reads.

mod shown;
mod storage;

use std::collections::BTreeMap;
use std::time::Duration;

use raft_io::{Action, Event, Index, Message, RaftConfig, RaftLog, RaftNode};
use storage::{Record, Saved, Storage};
use testimony::audit::{Guarantees, LogAudit, MemberChange};
use testimony::protocol::*;

/// A log entry holds the node that has to answer, the ticket, and the command.
type Proposal = (u64, u64, store::Command);
type Outputs = Vec<Output<Node>>;

/// One node with its store.
pub struct Node {
    raft: RaftNode<Storage>,
    store: Store,
    /// The queries that wait for the leader's confirmation, by their tickets.
    queries: BTreeMap<u64, store::Query>,
    /// The changes of members by their tickets, each with the entry that has to be committed.
    changes: BTreeMap<u64, Index>,
}

impl Replica for Node {
    type Machine = Store;
    type Message = Message;
    type Record = Record;
    type Disk = Saved;
    type Audit = LogAudit;
    const SESSIONS: bool = false;

    fn guarantees(_: &Setup) -> Guarantees {
        Guarantees::default().takes_learners()
    }

    fn needs_sync(record: &Record) -> bool {
        matches!(record, Record::Sync)
    }

    fn start(setup: &Setup, disk: &Saved) -> Result<Self, StartError> {
        let config = RaftConfig::new(setup.id.0, setup.nodes.iter().map(|node| node.0))
            .with_seed(setup.seed ^ setup.id.0)
            .with_snapshot_threshold(setup.number("snapshot-every", 0)? as usize)
            .with_max_batch(setup.number("batch", 64)? as usize);
        let store = disk.log.snapshot().map(|snapshot| restore(&snapshot.data));
        Ok(Node {
            raft: RaftNode::with_log(config, Storage { disk: BufferedDisk::new(disk) }),
            store: store.unwrap_or_default(),
            queries: BTreeMap::new(),
            changes: BTreeMap::new(),
        })
    }

    fn step(&mut self, _now: Duration, input: Input<Self>, outputs: &mut Outputs) {
        let stepped = match input {
            Input::Tick => self.feed(Event::Tick, outputs),
            Input::Message { message, .. } => self.feed(Event::Message(message), outputs),
            Input::Request { ticket, request } => {
                let served = self.serve(ticket, request, outputs);
                return outputs.extend(served.err().map(|error| refusal(ticket, &error)));
            }
        };
        stepped.expect("the storage never fails");
    }

    fn change_members(&mut self, _: Duration, ticket: u64, to: MemberChange, out: &mut Outputs) {
        let MemberChange::MakeLearner(node) = to else {
            unreachable!("the guarantees offer no other change");
        };
        let asked = self.change(ticket, Event::AddLearner(node.0), out);
        out.extend(asked.err().map(|error| refusal(ticket, &error)));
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
            snapshot: self.raft.log().snapshot_index(),
            ..View::default()
        }
    }

    fn state(&self) -> Option<(u64, &Store)> {
        Some((self.raft.last_applied(), &self.store))
    }
}

impl Node {
    fn serve(
        &mut self,
        ticket: u64,
        call: Request<Store>,
        out: &mut Outputs,
    ) -> raft_io::Result<()> {
        // Any node takes a snapshot, but only the leader serves the other requests.
        if !self.raft.is_leader() && !matches!(call, Request::Snapshot) {
            return Err(raft_io::Error::NotLeader { leader: self.raft.leader() });
        }

        match call {
            Request::Snapshot => {
                self.compact(out)?;
                out.push(Output::Reply { ticket, reply: Reply::Done });
            }
            Request::Transfer(to) => {
                self.feed(Event::TransferLeadership(to.0), out)?;
                out.push(Output::Reply { ticket, reply: Reply::Done });
            }

            // These get their replies from `feed`, once a majority has confirmed them.
            Request::Apply { command, .. } => {
                let proposal: Proposal = (self.raft.id(), ticket, command);
                let bytes = serde_json::to_vec(&proposal).expect("commands are plain data");
                self.feed(Event::Propose(bytes), out)?;
            }
            Request::Query(query) => {
                self.queries.insert(ticket, query);
                self.feed(Event::Read { id: ticket }, out)?;
            }
            Request::AddNode(NodeId(id)) if self.raft.learners().contains(&id) => {
                self.change(ticket, Event::PromoteLearner(id), out)?;
            }
            Request::AddNode(node) => self.change(ticket, Event::AddServer(node.0), out)?,
            Request::RemoveNode(node) => self.change(ticket, Event::RemoveServer(node.0), out)?,

            Request::OpenSession => unreachable!("the adapter has no sessions"),
        }
        Ok(())
    }

    fn change(&mut self, ticket: u64, event: Event, outputs: &mut Outputs) -> raft_io::Result<()> {
        let index = self.raft.log().last_index() + 1;
        self.feed(event, outputs)?;

        // The change was made before, as far as this node knows. An entry shows that it still
        // leads.
        if self.raft.log().last_index() < index {
            self.feed(Event::Propose(Vec::new()), outputs)?;
        }
        self.changes.insert(ticket, index);
        Ok(())
    }

    fn compact(&mut self, outputs: &mut Outputs) -> raft_io::Result<()> {
        let index = self.raft.last_applied();
        self.feed(Event::Snapshot { index, data: self.store.snapshot() }, outputs)
    }

    /// Gives `raft-io` an event, and does what it asks for.
    fn feed(&mut self, event: Event, outputs: &mut Outputs) -> raft_io::Result<()> {
        let before = self.view();
        let actions = self.raft.step(event)?;
        self.raft.log().disk.flush(outputs);

        let after = self.view();
        if after.term == before.term {
            for (ticket, _) in self.changes.extract_if(.., |_, index| *index <= after.commit) {
                outputs.push(Output::Reply { ticket, reply: Reply::Done });
            }
        }
        if after.role == Role::Leader && before.role != Role::Leader {
            outputs.push(Output::Note(Note::Leads(after.term)));
        } else if before.role == Role::Leader && after.role != Role::Leader {
            outputs.push(Output::Note(Note::StepsDown));
        }
        if after.role != Role::Leader {
            self.queries.clear();
            self.changes.clear();
        }

        let wants_snapshot = actions.iter().any(|action| matches!(action, Action::Snapshot { .. }));
        for action in actions {
            outputs.extend(self.perform(action));
        }
        if wants_snapshot {
            self.compact(outputs)?;
        }
        Ok(())
    }

    /// Carries an action out, and returns the output that comes of it.
    fn perform(&mut self, action: Action) -> Option<Output<Self>> {
        match action {
            Action::Send { to, message } => Some(Output::Send { to: NodeId(to), message }),
            Action::Apply { command, .. } if !command.is_empty() => {
                let (proposer, ticket, command): Proposal =
                    serde_json::from_slice(&command).expect("the log holds proposals");
                let reply = Reply::Applied(self.store.apply(&command));
                (proposer == self.raft.id()).then_some(Output::Reply { ticket, reply })
            }
            Action::ReadReady { id: ticket, .. } => {
                let query = self.queries.remove(&ticket)?;
                Some(Output::Reply { ticket, reply: Reply::Answer(self.store.query(&query)) })
            }
            Action::RestoreSnapshot { index, data, .. } => {
                self.store = restore(&data);
                Some(Output::Note(Note::Says(format!("installs a snapshot up to entry {index}"))))
            }
            Action::MembershipChanged { members } => {
                Some(Output::Note(Note::Says(format!("counts the voters {members:?}"))))
            }
            _ => None,
        }
    }
}

fn refusal(ticket: u64, error: &raft_io::Error) -> Output<Node> {
    let reply = match error {
        raft_io::Error::NotLeader { leader } => Reply::NotLeader { leader: leader.map(NodeId) },
        _ => Reply::Refused(error.to_string()),
    };
    Output::Reply { ticket, reply }
}

fn restore(snapshot: &[u8]) -> Store {
    Store::restore(snapshot).expect("a store wrote it")
}
