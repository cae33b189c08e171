//! The transport between nodes: one TCP connection for each direction of each pair.
//!
//! It promises nothing: messages may be lost, come late or, when a connection is replaced, out of
//! order. The protocol above does not need more. What it must do is never to block the core,
//! and to carry messages again soon after a network has healed.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use serde::Serialize;
use testimony_consensus::NodeId;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::Instant;

mod connection;
mod counters;
mod link;
mod outbox;
mod receiver;
mod wire;

#[cfg(test)]
mod tests;

pub(crate) use counters::Counters;
pub(crate) use receiver::Deliver;
pub(crate) use wire::{Decode, decode};

use connection::Route;
use link::Link;
use outbox::Outbox;
use receiver::Receiver;
use wire::Frame;

/// Sends messages. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sender {
    outboxes: Arc<BTreeMap<NodeId, Arc<Outbox>>>,
}

impl Sender {
    /// Puts a message on its way, without waiting.
    #[cfg(any(test, feature = "systems"))]
    pub(crate) fn send<M: Serialize>(&self, to: NodeId, message: &M) {
        self.queue(to, message);
        self.flush();
    }

    /// Puts the queued messages on their way. Those for one peer share a write.
    pub(crate) fn flush(&self) {
        self.outboxes.values().for_each(|outbox| outbox.flush());
    }

    /// Keeps a message for the next [`flush`](Self::flush). It is dropped if the peer is unknown or
    /// the message is too large.
    pub(crate) fn queue<M: Serialize>(&self, to: NodeId, message: &M) {
        let Some(outbox) = self.outboxes.get(&to) else {
            tracing::debug!(%to, "no address for a member");
            return;
        };
        match wire::encode(&Frame::Message(message)) {
            Ok(frame) => match outbox.push(frame) {
                0 => {}
                dropped => tracing::debug!(%to, dropped, "too many messages wait for a peer"),
            },
            Err(error) => tracing::warn!(%to, %error, "a message cannot be sent"),
        }
    }
}

/// The tasks of the transport; they end when this is dropped.
#[derive(Debug)]
pub(crate) struct Transport {
    pub(crate) sender: Sender,
    pub(crate) counters: Counters,
    _tasks: JoinSet<()>,
}

impl Transport {
    /// Spawns the background tasks that exchange messages with the other nodes over TCP. Incoming
    /// messages are parsed with `decode`, and passed to `deliver`.
    pub(crate) fn start<M: Send + 'static>(
        me: NodeId,
        listener: TcpListener,
        peers: &BTreeMap<NodeId, SocketAddr>,
        decode: Decode<M>,
        deliver: Deliver<M>,
    ) -> Self {
        let counters = Counters::new(peers.keys().copied());
        let mut tasks = JoinSet::new();

        let receiver = Receiver::new(me, counters.received.clone(), decode, deliver);
        tasks.spawn(Arc::new(receiver).run(listener));
        let sender = spawn_sending_tasks(me, peers, &counters, &mut tasks);

        Transport {
            sender,
            counters,
            _tasks: tasks,
        }
    }
}

/// Gives each peer an outbox and a task that empties it, so that sending never blocks the caller.
fn spawn_sending_tasks(
    from: NodeId,
    peers: &BTreeMap<NodeId, SocketAddr>,
    counters: &Counters,
    tasks: &mut JoinSet<()>,
) -> Sender {
    let mut outboxes = BTreeMap::new();
    let began = Instant::now();
    for (&to, &address) in peers {
        let outbox = Arc::new(Outbox::new(counters.sent[&to].clone()));
        outboxes.insert(to, Arc::clone(&outbox));
        let link = Link {
            route: Route { from, to, address },
            outbox,
            began,
        };
        tasks.spawn(link.run());
    }
    Sender {
        outboxes: Arc::new(outboxes),
    }
}
