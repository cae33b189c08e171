//! How many messages went to each peer and came from it. A tester sees from them that a link is
//! cut.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use testimony_consensus::NodeId;

use crate::service::Traffic;

/// A number that only grows.
#[derive(Clone, Debug, Default)]
pub(crate) struct Counter(Arc<AtomicU64>);

impl Counter {
    pub(crate) fn add(&self, count: u64) {
        self.0.fetch_add(count, Ordering::Relaxed);
    }

    fn read(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// The number of messages to and from each peer, without hellos, pings and pongs.
#[derive(Clone, Debug, Default)]
pub(crate) struct Counters {
    pub(crate) sent: BTreeMap<NodeId, Counter>,
    pub(crate) received: BTreeMap<NodeId, Counter>,
}

impl Counters {
    pub(crate) fn new(peers: impl Iterator<Item = NodeId> + Clone) -> Self {
        let zeros = |peers| Iterator::map(peers, |peer| (peer, Counter::default())).collect();
        Counters {
            sent: zeros(peers.clone()),
            received: zeros(peers),
        }
    }

    /// The counts at this moment.
    pub(crate) fn read(&self) -> Traffic {
        let read = |counters: &BTreeMap<NodeId, Counter>| {
            let counts = counters.iter();
            counts.map(|(peer, count)| (*peer, count.read())).collect()
        };
        Traffic {
            sent: read(&self.sent),
            received: read(&self.received),
        }
    }
}
