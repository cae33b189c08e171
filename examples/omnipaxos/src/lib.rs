//! OmniPaxos as a [`Replica`]. Updates and queries both go through its log.

mod shown;
mod storage;

use std::{cell::RefCell, collections::BTreeMap, rc::Rc, time::Duration};

use omnipaxos::storage::{Entry, Snapshot};
use omnipaxos::{OmniPaxos, OmniPaxosConfig, messages::Message, util::LogEntry};
use storage::{Buffered, Record, Saved};
use testimony::audit::LogAudit;
use testimony::consensus::machine::{StateMachine, store::Store};
use testimony::consensus::{NodeId, replica::*};

/// A request, behind the node that has to answer it and its ticket.
#[derive(Clone, Debug)]
pub struct Call(u64, u64, Rc<Request<Store>>);

/// A snapshot lists its calls, since a delta of compare-and-sets is no state.
#[derive(Clone, Debug)]
pub struct Calls(Vec<Call>);

impl Entry for Call {
    type Snapshot = Calls;
}

#[rustfmt::skip]
impl Snapshot<Call> for Calls {
    fn create(entries: &[Call]) -> Self { Calls(entries.to_vec()) }
    fn merge(&mut self, delta: Self) { self.0.extend(delta.0) }
    fn use_snapshots() -> bool { true }
}

/// A message with the sender's life and the message's number, and the life of the receiver.
type Numbered = (Message<Call>, (u64, u64), u64);

pub struct Node {
    paxos: OmniPaxos<Call, Buffered>,
    unsaved: Rc<RefCell<Vec<Record>>>,
    store: Store,
    applied: usize,
    life: u64,
    /// By peer: the number of the last message to it, and the life and number of the last from it.
    links: BTreeMap<u64, (u64, (u64, u64))>,
}

impl Replica for Node {
    type Machine = Store;
    type Message = Numbered;
    type Record = Record;
    type Disk = Saved;
    type Audit = LogAudit;
    const SESSIONS: bool = false;

    fn start(setup: &Setup, disk: &Saved) -> Result<Self, StartError> {
        let mut config = OmniPaxosConfig::default();
        let cluster = &mut config.cluster_config;
        let server = &mut config.server_config;
        cluster.nodes = setup.nodes.iter().map(|node| node.0).collect();
        cluster.configuration_id = 1;
        server.pid = setup.id.0;
        server.buffer_size = 64;
        server.election_tick_timeout = 10;
        server.resend_message_tick_timeout = 20;
        let unsaved = Rc::new(RefCell::new(vec![None]));
        let life = disk.starts + 1;
        let paxos = config.build(Buffered(disk.clone(), Rc::clone(&unsaved)));
        let paxos = paxos.map_err(|error| setup.refuse(error.to_string()))?;
        let (store, links) = Default::default();
        Ok(Node { paxos, unsaved, store, applied: 0, life, links })
    }

    fn step(&mut self, _: Duration, input: Input<Self>, outputs: &mut Vec<Output<Self>>) {
        match input {
            Input::Tick => self.paxos.tick(),
            Input::Message { from, message } => self.receive(from, message),
            Input::Request { ticket, request: Request::Snapshot } => {
                let reply = match self.paxos.snapshot(None, true) {
                    Ok(()) => Reply::Done,
                    Err(error) => Reply::Refused(error.to_string()),
                };
                outputs.push(Output::Reply { ticket, reply });
            }
            Input::Request { ticket, request } if self.view().role == Role::Leader => {
                let call = Call(self.paxos.get_pid(), ticket, request.into());
                self.paxos.append(call).expect("the members never change");
            }
            Input::Request { ticket, .. } => {
                let reply = Reply::NotLeader { leader: self.view().leader };
                outputs.push(Output::Reply { ticket, reply });
            }
        }

        outputs.extend(self.unsaved.take().into_iter().map(Output::Save));
        self.send_messages(outputs);
        self.apply_decided(outputs);
    }

    fn view(&self) -> View {
        let leader = self.paxos.get_current_leader();
        let leads = leader == Some((self.paxos.get_pid(), true));
        View {
            role: if leads { Role::Leader } else { Role::Follower },
            term: shown::term_of(self.paxos.get_promise()),
            commit: self.paxos.get_decided_idx() as u64,
            applied: self.applied as u64,
            leader: leader.map(|(leader, _)| NodeId(leader)),
            ..View::default()
        }
    }

    fn state(&self) -> Option<(u64, &Store)> {
        Some((self.applied as u64, &self.store))
    }

    fn describe(numbered: &Self::Message) -> Description {
        use omnipaxos::messages::sequence_paxos::PaxosMsg::*;
        let (message, ..) = numbered;
        let (kind, bytes) = match message {
            Message::BLE(_) => ("heartbeat", 40),
            Message::SequencePaxos(message) => match message.msg {
                Prepare(_) | PrepareReq(_) => ("prepare", 64),
                Promise(_) => ("promise", 500),
                AcceptSync(_) => ("sync", 1_000),
                _ => ("accept", 128),
            },
        };
        Description { kind, bytes }
    }
}

impl Node {
    /// OmniPaxos assumes connections: they keep the order, and a loss is a reconnection.
    fn receive(&mut self, from: NodeId, numbered: Numbered) {
        let (message, stamp, life) = numbered;
        let (_, last) = self.links.entry(from.0).or_default();

        // A message to an earlier life of this node only tells which life its sender is in.
        if life != self.life {
            *last = (*last).max((stamp.0, 0));
            return;
        }
        if stamp <= *last {
            return;
        }

        if stamp != (last.0, last.1 + 1) {
            self.paxos.reconnected(from.0);
        }
        *last = stamp;
        self.paxos.handle_incoming(message);
    }

    fn send_messages(&mut self, outputs: &mut Vec<Output<Self>>) {
        let mut messages = Vec::new();
        self.paxos.take_outgoing_messages(&mut messages);
        for message in messages {
            let to = NodeId(message.get_receiver());
            let (sent, (life, _)) = self.links.entry(to.0).or_default();
            *sent += 1;
            outputs.push(Output::Send { to, message: (message, (self.life, *sent), *life) });
        }
    }

    fn apply_decided(&mut self, outputs: &mut Vec<Output<Self>>) {
        for entry in self.paxos.read_decided_suffix(self.applied).unwrap_or_default() {
            if let LogEntry::Decided(Call(node, ticket, request)) = entry {
                let reply = execute(&mut self.store, &request);
                if node == self.paxos.get_pid() {
                    outputs.push(Output::Reply { ticket, reply });
                }
                self.applied += 1;
            } else if let LogEntry::Snapshotted(snapshotted) = entry {
                self.store = Store::default();
                self.applied = snapshotted.trimmed_idx;
                for Call(_, _, request) in &snapshotted.snapshot.0 {
                    execute(&mut self.store, request);
                }
            }
        }
    }
}

fn execute(store: &mut Store, request: &Request<Store>) -> Reply<Store> {
    match request {
        Request::Apply { command, .. } => Reply::Applied(store.apply(command)),
        Request::Query(query) => Reply::Answer(store.query(query)),
        _ => Reply::Refused("the adapter has no such request".to_owned()),
    }
}
