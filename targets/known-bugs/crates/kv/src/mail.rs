//! Carries messages that have no answer, for crates that leave all IO to their user.
//!
//! Messages arrive in order and at most once. They can be lost, and the receiver is told of the gap
//! before the next one.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use crate::{Change, Node, decode};

const CALL_TIMEOUT: Duration = Duration::from_millis(300);

/// How often the sender has started, and how many batches it has sent to this node since.
type Number = (u64, u64);

/// Messages of one peer.
pub struct Delivery {
    pub from: u64,
    /// Whether earlier messages may have been lost.
    pub follows_gap: bool,
    pub messages: Vec<String>,
}

/// Sends and receives the one-way messages of a node.
pub struct Mail {
    life: u64,
    outboxes: BTreeMap<u64, UnboundedSender<String>>,
    received: Mutex<BTreeMap<u64, Number>>,
}

impl Mail {
    pub async fn new(node: &Node) -> Mail {
        let id = node.id;
        let life = node.disk.get("life").unwrap_or(0_u64) + 1;
        node.disk.save(vec![Change::set("life", &life)]).await;
        let outbox = |&to: &u64| {
            let (outbox, mut queue) = unbounded_channel::<String>();
            let peers = node.peers.clone();
            tokio::spawn(async move {
                for count in 0_u64.. {
                    let mut messages = Vec::new();
                    if queue.recv_many(&mut messages, usize::MAX).await == 0 {
                        return;
                    }
                    let batch = (id, (life, count), messages);
                    _ = peers.call::<()>(to, "mail", &batch, CALL_TIMEOUT).await;
                }
            });
            (to, outbox)
        };
        let others = node.members.iter().filter(|member| **member != id);
        Mail {
            life,
            outboxes: others.map(outbox).collect(),
            received: Mutex::default(),
        }
    }

    /// How often this node has started.
    pub fn life(&self) -> u64 {
        self.life
    }

    pub fn send(&self, to: u64, message: String) {
        _ = self.outboxes[&to].send(message);
    }

    /// Opens a peer's request. A batch that a later one has overtaken is dropped.
    pub fn receive(&self, request: &str) -> Option<Delivery> {
        let (from, number, messages): (u64, Number, _) = decode(request);
        let mut received = self.received.lock().unwrap();
        let last = received.get(&from).copied();
        if last >= Some(number) {
            return None;
        }
        received.insert(from, number);
        Some(Delivery {
            from,
            follows_gap: last.map(|(life, count)| (life, count + 1)) != Some(number),
            messages,
        })
    }
}
