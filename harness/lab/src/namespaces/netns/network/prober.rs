//! Sends probe packets between the nodes' namespaces, to verify cuts and heals.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use testimony_engine::{Link, NodeName};
use tokio::net::UdpSocket;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

/// How long to wait for a packet before another is sent: it may have been lost on a busy machine.
const PATIENCE: Duration = Duration::from_millis(20);

/// A socket in each node's namespace, which sends and receives numbered probes.
#[derive(Debug)]
pub(crate) struct Prober {
    sockets: BTreeMap<NodeName, (Arc<UdpSocket>, SocketAddr)>,
    next: AtomicU64,
    sent: Mutex<BTreeMap<Link, u64>>,
    heard: watch::Sender<BTreeSet<u64>>,
    _receivers: JoinSet<()>,
}

impl Prober {
    /// Starts receiving on the sockets, each given with its address. Must be called within a
    /// runtime.
    pub(crate) fn new(sockets: BTreeMap<NodeName, (UdpSocket, SocketAddr)>) -> Self {
        let heard = watch::Sender::new(BTreeSet::new());
        let mut receivers = JoinSet::new();
        let mut shared = BTreeMap::new();
        for (node, (socket, address)) in sockets {
            let socket = Arc::new(socket);
            receivers.spawn(receive_probes(Arc::clone(&socket), heard.clone()));
            shared.insert(node, (socket, address));
        }
        Prober {
            sockets: shared,
            next: AtomicU64::new(1),
            sent: Mutex::default(),
            heard,
            _receivers: receivers,
        }
    }

    /// Sends one packet along a link, and returns its number.
    pub(crate) async fn send(&self, link: &Link) -> io::Result<u64> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let unknown = || io::Error::other(format!("there is no link {link} in this cluster"));
        let (socket, _) = self.sockets.get(&link.from).ok_or_else(unknown)?;
        let (_, destination) = self.sockets.get(&link.to).ok_or_else(unknown)?;
        socket.send_to(&number.to_be_bytes(), destination).await?;
        let mut sent = self.sent.lock().unwrap_or_else(PoisonError::into_inner);
        *sent.entry(link.clone()).or_default() += 1;
        Ok(number)
    }

    /// How many probes were sent along each link.
    pub(crate) fn sent(&self) -> BTreeMap<Link, u64> {
        let sent = self.sent.lock().unwrap_or_else(PoisonError::into_inner);
        sent.clone()
    }

    /// Whether the packet of that number has arrived.
    pub(crate) fn has_arrived(&self, number: u64) -> bool {
        self.heard.borrow().contains(&number)
    }

    /// Sends packets along a link until one arrives; whether one did before the deadline.
    pub(crate) async fn passes(&self, link: &Link, deadline: Duration) -> io::Result<bool> {
        let deadline = Instant::now() + deadline;
        let mut heard = self.heard.subscribe();
        let mut sent = BTreeSet::new();
        while Instant::now() < deadline {
            sent.insert(self.send(link).await?);
            let arrival = heard.wait_for(|heard| !heard.is_disjoint(&sent));
            let until = deadline.min(Instant::now() + PATIENCE);
            if let Ok(Ok(_)) = timeout_at(until, arrival).await {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

async fn receive_probes(socket: Arc<UdpSocket>, heard: watch::Sender<BTreeSet<u64>>) {
    let mut bytes = [0; 8];
    loop {
        // A probe has 8 bytes. Ignore other packets, and errors, which concern probes sent earlier.
        if let Ok((8, _)) = socket.recv_from(&mut bytes).await {
            let number = u64::from_be_bytes(bytes);
            heard.send_modify(|heard| {
                heard.insert(number);
            });
        }
    }
}
