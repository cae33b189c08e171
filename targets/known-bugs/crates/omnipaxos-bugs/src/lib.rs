//! Nodes of OmniPaxos that replicate numbers, and whose messages a program delivers itself.

use omnipaxos::messages::Message;
use omnipaxos::storage::{Entry, Snapshot};
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};
use omnipaxos_storage::memory_storage::MemoryStorage;
use serde::{Deserialize, Serialize};

/// Enough rounds of messages for the nodes to fall silent.
pub const ALL_ROUNDS: u32 = 10;
const LONG_TICKS: u32 = 10_000;

#[derive(Clone, Debug)]
pub struct Number(pub u32);

impl Entry for Number {
    type Snapshot = Numbers;
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Numbers(Vec<u32>);

impl Snapshot<Number> for Numbers {
    fn create(entries: &[Number]) -> Self {
        Numbers(entries.iter().map(|entry| entry.0).collect())
    }

    fn merge(&mut self, delta: Self) {
        self.0.extend(delta.0);
    }

    fn use_snapshots() -> bool {
        true
    }
}

type Node = OmniPaxos<Number, MemoryStorage<Number>>;

pub struct Cluster {
    nodes: Vec<Node>,
}

impl Cluster {
    /// The nodes 1 to `size`, of which the first leads.
    pub fn new(size: u64) -> Self {
        let nodes = (1..=size)
            .map(|pid| start(pid, size, MemoryStorage::default()))
            .collect();
        let mut cluster = Cluster { nodes };
        cluster.node(1).try_become_leader();
        cluster.deliver(ALL_ROUNDS, |_, _| true);
        cluster
    }

    /// Three nodes that have decided 1, 2 and 3, although node 3 has missed the last.
    pub fn with_lagging_follower() -> Self {
        let mut cluster = Cluster::new(3);
        for number in 1..=3 {
            cluster.append(1, number);
            cluster.deliver(ALL_ROUNDS, |_, to| number < 3 || to != 3);
        }
        cluster
    }

    pub fn node(&mut self, pid: u64) -> &mut Node {
        &mut self.nodes[pid as usize - 1]
    }

    /// Restarts a node with what it has saved. The messages that it has not sent are lost.
    pub fn restart(&mut self, pid: u64, saved: MemoryStorage<Number>) {
        *self.node(pid) = start(pid, self.nodes.len() as u64, saved);
    }

    /// Lets every timeout of the nodes pass many times, and delivers all their messages.
    pub fn wait(&mut self) {
        for _ in 0..LONG_TICKS {
            for node in &mut self.nodes {
                node.tick();
            }
            self.deliver(ALL_ROUNDS, |_, _| true);
        }
    }

    pub fn append(&mut self, pid: u64, number: u32) {
        let appended = self.node(pid).append(Number(number));
        appended.expect("no reconfiguration has begun");
    }

    /// Takes the messages that a node has for another one, and drops the rest.
    pub fn sent(&mut self, from: u64, to: u64) -> Vec<Message<Number>> {
        let mut messages = Vec::new();
        self.node(from).take_outgoing_messages(&mut messages);
        messages.retain(|message| message.get_receiver() == to);
        messages
    }

    pub fn receive(&mut self, messages: impl IntoIterator<Item = Message<Number>>) {
        for message in messages {
            self.node(message.get_receiver()).handle_incoming(message);
        }
    }

    /// Delivers the messages that `passes` accepts by their sender and receiver.
    pub fn deliver(&mut self, rounds: u32, passes: impl Fn(u64, u64) -> bool) {
        for _ in 0..rounds {
            let mut messages = Vec::new();
            for node in &mut self.nodes {
                node.take_outgoing_messages(&mut messages);
            }
            messages.retain(|message| passes(message.get_sender(), message.get_receiver()));
            self.receive(messages);
        }
    }

    /// Prints what each node has decided, and returns that in the order of the nodes.
    pub fn show_decided(&self) -> Vec<Vec<u32>> {
        let logs = Vec::from_iter(self.nodes.iter().map(decided));
        for (pid, log) in (1..).zip(&logs) {
            println!("node {pid} has decided {log:?}");
        }
        logs
    }
}

fn start(pid: u64, size: u64, storage: MemoryStorage<Number>) -> Node {
    let cluster = ClusterConfig {
        configuration_id: 1,
        nodes: (1..=size).collect(),
        flexible_quorum: None,
    };
    let server = ServerConfig {
        pid,
        ..ServerConfig::default()
    };
    cluster
        .build_for_server(server, storage)
        .expect("the configuration is valid")
}

fn decided(node: &Node) -> Vec<u32> {
    let mut numbers = Vec::new();
    for entry in node.read_decided_suffix(0).unwrap_or_default() {
        match entry {
            LogEntry::Decided(number) => numbers.push(number.0),
            LogEntry::Snapshotted(covered) => numbers.extend(covered.snapshot.0),
            _ => {}
        }
    }
    numbers
}
