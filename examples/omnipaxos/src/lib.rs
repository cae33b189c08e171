//! OmniPaxos as a [`Replica`]. Updates and queries both go through its log.

mod storage;

use std::{rc::Rc, time::Duration};

use omnipaxos::storage::{Entry, Snapshot};
use omnipaxos::{OmniPaxos, OmniPaxosConfig, messages::Message, util::LogEntry};
use storage::{PaxosStorage, Record, Saved};
use testimony::protocol::*;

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

pub struct Node {
    paxos: OmniPaxos<Call, PaxosStorage>,
    disk: BufferedDisk<Saved>,
    store: Store,
    applied: usize,
}

impl Replica for Node {
    type Machine = Store;
    type Message = Message<Call>;
    type Record = Record;
    type Disk = Saved;
    type Audit = NoAudit;
    const SESSIONS: bool = false;

    fn start(setup: &Setup, disk: &Saved) -> Result<Self, StartError> {
        let mut config = OmniPaxosConfig::default();
        let (cluster, server) = (&mut config.cluster_config, &mut config.server_config);
        cluster.nodes = setup.nodes.iter().map(|it| it.0).collect();
        (cluster.configuration_id, server.pid, server.buffer_size) = (1, setup.id.0, 64);
        (server.election_tick_timeout, server.resend_message_tick_timeout) = (10, 20);
        let disk = BufferedDisk::new(disk);
        let paxos = config.build(PaxosStorage(disk.clone()));
        let paxos = paxos.map_err(|error| setup.refuse(error.to_string()))?;
        Ok(Node { paxos, disk, store: Store::default(), applied: 0 })
    }

    fn step(&mut self, _: Duration, input: Input<Self>, outputs: &mut Vec<Output<Self>>) {
        match input {
            Input::Tick => self.paxos.tick(),
            Input::Message { message, .. } => self.paxos.handle_incoming(message),
            Input::Request { ticket, request: Request::Snapshot } => {
                let refusal = self.paxos.snapshot(None, true).err();
                let reply = refusal.map_or(Reply::Done, |it| Reply::Refused(it.to_string()));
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
        self.disk.flush(outputs);
        let mut messages = Vec::new();
        self.paxos.take_outgoing_messages(&mut messages);
        for message in messages {
            let to = NodeId(message.get_receiver());
            outputs.push(Output::Send { to, message });
        }
        for entry in self.paxos.read_decided_suffix(self.applied).unwrap_or_default() {
            if let LogEntry::Decided(Call(node, ticket, request)) = entry {
                let reply = Output::Reply { ticket, reply: execute(&mut self.store, &request) };
                outputs.extend((node == self.paxos.get_pid()).then_some(reply));
                self.applied += 1;
            } else if let LogEntry::Snapshotted(it) = entry {
                (self.store, self.applied) = (Store::default(), it.trimmed_idx);
                it.snapshot.0.iter().for_each(|call| drop(execute(&mut self.store, &call.2)));
            }
        }
    }

    /// OmniPaxos assumes connections, so the test asks for ordered links.
    fn reconnected(&mut self, peer: NodeId) {
        self.paxos.reconnected(peer.0);
    }

    fn view(&self) -> View {
        let (ballot, leader) = (self.paxos.get_promise(), self.paxos.get_current_leader());
        let leads = leader == Some((self.paxos.get_pid(), true));
        View {
            role: if leads { Role::Leader } else { Role::Follower },
            // Two nodes may lead under one number, since a ballot includes its node.
            term: u64::from(ballot.n) * 100 + ballot.pid,
            leader: leader.map(|it| NodeId(it.0)),
            ..View::default()
        }
    }

    fn state(&self) -> Option<(u64, &Store)> {
        Some((self.applied as u64, &self.store))
    }

    fn describe(message: &Self::Message) -> Description {
        use omnipaxos::messages::sequence_paxos::PaxosMsg::*;
        let (kind, bytes) = match message {
            Message::BLE(_) => ("heartbeat", 40),
            Message::SequencePaxos(it) => match it.msg {
                Prepare(_) | PrepareReq(_) => ("prepare", 64),
                Promise(_) => ("promise", 500),
                AcceptSync(_) => ("sync", 1_000),
                _ => ("accept", 128),
            },
        };
        Description { kind, bytes }
    }
}

fn execute(store: &mut Store, request: &Request<Store>) -> Reply<Store> {
    match request {
        Request::Apply { command, .. } => Reply::Applied(store.apply(command)),
        Request::Query(query) => Reply::Answer(store.query(query)),
        _ => Reply::Refused("the adapter has no such request".to_owned()),
    }
}
