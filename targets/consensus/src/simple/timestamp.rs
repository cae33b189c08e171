//! A total order by the servers' clocks: the last writer wins.
//!
//! Johnson and Thomas, "The maintenance of duplicate databases" (RFC 677, 1975): each write carries
//! the time at which its node took it, and of two writes of a key every node keeps the later one;
//! the node's id decides between equal times. All nodes that hear of the same writes agree in the
//! end. But the order of the clocks is not the order in which clients see things happen:
//! - A write that is taken by a node whose clock is behind is acknowledged and then lost to an
//!   earlier one (skew).
//! - A read at a node that has not heard of an acknowledged write yet answers with the one before
//!   (delay, with perfect clocks).
//!
//! Lamport, "Time, Clocks, and the Ordering of Events in a Distributed System" (1978), says what
//! would be needed: to answer only once nothing earlier can arrive.
//!
//! In the mode `client` the order is that of the clients' clocks. They are as wrong as the
//! servers', and there are more of them.
//!
//! A command that reads before it writes (compare-and-set, append, add) reads what its node has;
//! its result is written like any other value.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::machine::StateMachine;
use crate::machine::store::{Command, Query, Response, Store, about_bytes};
use crate::replica::node_id::NodeId;
use crate::replica::{
    Description, Disk, Input, NoAudit, Output, Replica, Reply, Request, Setup, StartError, View,
};

/// One node of the protocol in which the last writer wins.
pub(crate) struct Timestamp {
    id: NodeId,
    others: BTreeSet<NodeId>,
    /// Whether the clients' clocks count, and not the node's own.
    by_clients: bool,
    cells: LastWrites,
    /// Counts the node's writes, to order those with equal clock readings.
    taken: u64,
}

/// The timestamp that orders a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Stamp {
    /// The time on the clock of the node that took the write, or of the client that sent it.
    pub(crate) clock: Duration,
    /// The node that received the write.
    pub(crate) node: NodeId,
    /// How many writes the receiving node had taken since its start. It orders writes with equal
    /// clock readings.
    pub(crate) taken: u64,
}

/// A timestamped write of one key. Removed keys stay, as `null`, so that a write from before the
/// removal does not bring them back.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Write {
    /// The key.
    pub(crate) key: String,
    /// The timestamp of the write.
    pub(crate) stamp: Stamp,
    /// The written value; `null` for a removal.
    pub(crate) value: Value,
}

/// The last write of each key.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct LastWrites(BTreeMap<String, (Stamp, Value)>);

impl LastWrites {
    fn is_newer(&self, write: &Write) -> bool {
        let known = self.0.get(&write.key);
        known.is_none_or(|(stamp, _)| *stamp < write.stamp)
    }

    /// A store that holds only `key`, on which a command can be executed.
    fn store(&self, key: &str) -> Store {
        let mut store = Store::default();
        if let Some((_, value)) = self.0.get(key) {
            let key = key.to_owned();
            let value = value.clone();
            store.apply(&Command::Write { key, value });
        }
        store
    }
}

impl Disk for LastWrites {
    type Record = Write;

    fn save(&mut self, write: &Write) {
        if self.is_newer(write) {
            let cell = (write.stamp, write.value.clone());
            self.0.insert(write.key.clone(), cell);
        }
    }
}

impl Replica for Timestamp {
    type Machine = Store;
    type Message = Write;
    type Record = Write;
    type Disk = LastWrites;
    type Audit = NoAudit;

    const SESSIONS: bool = false;

    fn start(setup: &Setup, disk: &LastWrites) -> Result<Self, StartError> {
        Ok(Timestamp {
            id: setup.id,
            others: setup.others().collect(),
            by_clients: setup.is_mode("client")?,
            cells: disk.clone(),
            taken: 0,
        })
    }

    fn step(&mut self, now: Duration, input: Input<Self>, outputs: &mut Vec<Output<Self>>) {
        match input {
            Input::Tick => {}
            Input::Message { message, .. } => self.save_if_newer(message, outputs),
            Input::Request { ticket, request } => {
                let reply = self.serve(now, request, outputs);
                outputs.push(Output::Reply { ticket, reply });
            }
        }
    }

    fn view(&self) -> View {
        View::default()
    }

    /// States are not compared, since nodes may have received different writes.
    fn state(&self) -> Option<(u64, &Store)> {
        None
    }

    fn describe(write: &Write) -> Description {
        Description {
            kind: "write",
            bytes: STAMP_BYTES + write.key.len() + about_bytes(&write.value),
        }
    }
}

/// About how many bytes a stamp takes.
const STAMP_BYTES: usize = 32;

impl Timestamp {
    fn serve(
        &mut self,
        now: Duration,
        request: Request<Store>,
        outputs: &mut Vec<Output<Self>>,
    ) -> Reply<Store> {
        match request {
            Request::Query(Query::Transact(_) | Query::Watch(_))
            | Request::Apply {
                command: Command::Transact(_) | Command::Batch(_),
                ..
            } => Reply::Refused("keys are replicated one by one: no transactions".to_owned()),
            Request::Apply {
                sequence, command, ..
            } => {
                let client = Duration::from_nanos(sequence);
                let clock = if self.by_clients { client } else { now };
                self.update(clock, &command, outputs)
            }
            Request::Query(ref query @ (Query::Read { ref key } | Query::Contains { ref key })) => {
                Reply::Answer(self.cells.store(key).query(query))
            }
            Request::OpenSession
            | Request::AddNode(_)
            | Request::RemoveNode(_)
            | Request::Transfer(_)
            | Request::Snapshot => Reply::Refused("nodes only write and tell".to_owned()),
        }
    }

    fn update(
        &mut self,
        clock: Duration,
        command: &Command,
        outputs: &mut Vec<Output<Self>>,
    ) -> Reply<Store> {
        let mut store = self.cells.store(command.key());
        let response = store.apply(command);
        if !matches!(response, Response::Mismatch(_) | Response::WrongType(_)) {
            let key = command.key().to_owned();
            let stamp = self.stamp(clock);
            let value = store.get(&key).clone();
            self.broadcast(&Write { key, stamp, value }, outputs);
        }
        Reply::Applied(response)
    }

    fn stamp(&mut self, clock: Duration) -> Stamp {
        self.taken += 1;
        Stamp {
            clock,
            node: self.id,
            taken: self.taken,
        }
    }

    fn broadcast(&mut self, write: &Write, outputs: &mut Vec<Output<Self>>) {
        self.save_if_newer(write.clone(), outputs);
        for to in &self.others {
            outputs.push(Output::Send {
                to: *to,
                message: write.clone(),
            });
        }
    }

    fn save_if_newer(&mut self, write: Write, outputs: &mut Vec<Output<Self>>) {
        if self.cells.is_newer(&write) {
            self.cells.save(&write);
            outputs.push(Output::Save(write));
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::Net;

    type Cluster = Net<Timestamp>;

    fn write(value: u64) -> Request<Store> {
        apply(Command::Write {
            key: "k".to_owned(),
            value: json!(value),
        })
    }

    fn apply(command: Command) -> Request<Store> {
        Request::Apply {
            session: 0,
            sequence: 0,
            command,
        }
    }

    fn read(net: &mut Cluster, node: u64) -> Value {
        let query = Query::Read {
            key: "k".to_owned(),
        };
        match net.call(node, Request::Query(query)) {
            Some(Reply::Answer(Response::Value(value))) => value,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn nodes_agree_on_the_last_writer_in_any_order_of_arrival() {
        let mut net = Cluster::new(3, None, None, 7);
        net.clocks.insert(NodeId(2), Duration::from_secs(2));
        net.ask(2, write(2));
        net.ask(1, write(1));
        net.wire.reverse();
        net.flush();
        for node in 1..=3 {
            assert_eq!(read(&mut net, node), 2);
        }
    }

    #[test]
    fn the_higher_id_wins_a_tie() {
        let mut net = Cluster::new(3, None, None, 7);
        net.ask(2, write(2));
        net.ask(1, write(1));
        net.flush();
        for node in 1..=3 {
            assert_eq!(read(&mut net, node), 2);
        }
    }

    #[test]
    fn an_acknowledged_write_is_lost_to_a_clock_that_is_ahead() {
        let mut net = Cluster::new(2, None, None, 7);
        net.clocks.insert(NodeId(1), Duration::from_secs(2));
        net.call(1, write(1));
        assert_eq!(net.call(2, write(2)), Some(Reply::Applied(Response::Done)));
        assert_eq!(read(&mut net, 1), 1);
        assert_eq!(read(&mut net, 2), 1);
    }

    #[test]
    fn the_clients_clocks_count_in_their_mode() {
        let mut net = Cluster::new(2, Some("client"), None, 7);
        let write_at = |sequence, value| Request::Apply {
            session: 0,
            sequence,
            command: Command::Write {
                key: "k".to_owned(),
                value: json!(value),
            },
        };
        net.call(1, write_at(2_000, 1));
        net.clocks.insert(NodeId(2), Duration::from_secs(5));
        net.call(2, write_at(1_000, 2));
        assert_eq!(read(&mut net, 1), 1);
        assert_eq!(read(&mut net, 2), 1);
        net.call(2, write_at(3_000, 3));
        assert_eq!(read(&mut net, 1), 3);
    }

    #[test]
    fn a_delay_alone_makes_a_read_stale() {
        let mut net = Cluster::new(2, None, None, 7);
        let ticket = net.ask(1, write(1));
        assert_eq!(net.reply(ticket), Some(Reply::Applied(Response::Done)));
        net.slow.insert((NodeId(1), NodeId(2)));
        assert_eq!(read(&mut net, 2), Value::Null);
    }

    #[test]
    fn a_removed_key_does_not_come_back_by_an_earlier_write() {
        let mut net = Cluster::new(2, None, None, 7);
        net.ask(1, write(1));
        net.flush();
        net.clocks.insert(NodeId(2), Duration::from_secs(3));
        let key = "k".to_owned();
        let removed = net.ask(2, apply(Command::Remove { key }));
        let found = Reply::Applied(Response::Found(true));
        assert_eq!(net.reply(removed), Some(found));
        net.ask(1, write(1));
        net.flush();
        net.start(2);
        assert_eq!(read(&mut net, 2), Value::Null);
        assert_eq!(read(&mut net, 1), Value::Null);
    }
}
