//! The proxy of one directed link: a listener that the sender connects to instead of the receiver.
//!
//! The sender's bytes cross the link's own gate; replies on the same connection cross the gate of
//! the opposite link. So a cut of one direction really cuts only that direction: only the kernel's
//! acknowledgements, which no protocol sees, still flow.
//!
//! A connection that is open when the cut comes stays open, as in a real network, and what was sent
//! into it arrives after the heal, late. A connection that is attempted during the cut reaches no
//! node; it is reset at the heal, so that its owner tries again at once.

use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::gate::{Counters, Direction, Gate};
use super::pipe::{self, PipeEnd, PipeOutcome};
use crate::os::open_files;

/// How long a destination may take to accept; on loopback it answers at once or never.
const CONNECT_DEADLINE: Duration = Duration::from_secs(2);
/// How long to wait after a failed accept, so as not to spin while descriptors are short.
const ACCEPT_PAUSE: Duration = Duration::from_millis(10);
/// How long reset connections may take to be gone.
const RESET_DEADLINE: Duration = Duration::from_secs(1);

/// One direction between two nodes, with its gate and its counters.
#[derive(Debug)]
pub(crate) struct Way {
    pub(crate) gate: Gate,
    pub(crate) counters: Counters,
}

/// The proxy of one directed link.
#[derive(Debug)]
pub(crate) struct Proxy {
    pub(crate) forward: Arc<Way>,
    backward: Arc<Way>,
    seed: u64,
    connections: AtomicU64,
    open: watch::Sender<BTreeSet<u64>>,
    resets: watch::Sender<()>,
    /// The number of the first error that came from a lack of descriptors, ports or memory.
    shortage: OnceLock<i32>,
}

impl Way {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Way {
            gate: Gate::new(),
            counters: Counters::default(),
        })
    }
}

impl Proxy {
    pub(crate) fn new(forward: Arc<Way>, backward: Arc<Way>, seed: u64) -> Arc<Self> {
        Arc::new(Proxy {
            forward,
            backward,
            seed,
            connections: AtomicU64::new(0),
            open: watch::Sender::new(BTreeSet::new()),
            resets: watch::Sender::new(()),
            shortage: OnceLock::new(),
        })
    }

    /// Accepts for ever; the connections end with this future.
    pub(crate) async fn serve(self: Arc<Self>, listener: TcpListener, destination: SocketAddr) {
        let mut connections = JoinSet::new();
        loop {
            tokio::select! {
                accepted = listener.accept() => match accepted {
                    Ok((inbound, _)) => {
                        let proxy = Arc::clone(&self);
                        connections.spawn(proxy.serve_connection(inbound, destination));
                    }
                    // The process is out of descriptors, or the peer has gone already. The next
                    // accept may succeed.
                    Err(error) => {
                        self.note(&error);
                        tokio::time::sleep(ACCEPT_PAUSE).await;
                    }
                },
                Some(_) = connections.join_next() => {}
            }
        }
    }

    /// Remembers an error that is the lab's own, since the run must not pass with it.
    pub(crate) fn note(&self, error: &io::Error) {
        if open_files::is_shortage(error)
            && let Some(number) = error.raw_os_error()
        {
            self.shortage.get_or_init(|| number);
        }
    }

    pub(crate) fn shortage(&self) -> Option<io::Error> {
        self.shortage
            .get()
            .copied()
            .map(io::Error::from_raw_os_error)
    }

    /// Drops every open connection of this link with a TCP reset. Returns how many there were.
    pub(crate) async fn reset(&self) -> io::Result<usize> {
        let open = self.open.borrow().clone();
        self.resets.send_replace(());
        let mut now = self.open.subscribe();
        let gone = now.wait_for(|now| now.is_disjoint(&open));
        match timeout(RESET_DEADLINE, gone).await {
            Ok(_) => Ok(open.len()),
            Err(_) => Err(io::Error::new(
                io::ErrorKind::TimedOut,
                "connections outlived a reset",
            )),
        }
    }

    async fn serve_connection(self: Arc<Self>, inbound: TcpStream, destination: SocketAddr) {
        let number = self.connections.fetch_add(1, Ordering::SeqCst);
        let resets = self.resets.subscribe();

        self.open.send_modify(|open| {
            open.insert(number);
        });
        // The connection counts as open until this guard is dropped, which a reset waits for.
        let _open = Registration {
            open: &self.open,
            number,
        };
        self.forward.counters.connected();

        let rng = ChaCha8Rng::seed_from_u64(self.seed.wrapping_add(number));
        let forward = Direction {
            gate: &self.forward.gate,
            counters: &self.forward.counters,
        };
        let backward = Direction {
            gate: &self.backward.gate,
            counters: &self.backward.counters,
        };
        let outbound = self.connect(destination);
        relay(inbound, outbound, forward, backward, resets, rng).await;
    }

    async fn connect(&self, destination: SocketAddr) -> Option<TcpStream> {
        let connected = timeout(CONNECT_DEADLINE, TcpStream::connect(destination))
            .await
            .ok()?;
        let stream = connected.inspect_err(|error| self.note(error)).ok()?;
        let _ = stream.set_nodelay(true);
        Some(stream)
    }

    /// Carries a probe's bytes over this link, and back into the probe's connection. They do not
    /// count as the nodes' traffic.
    pub(crate) async fn carry_probe(self: Arc<Self>, inbound: TcpStream) {
        let forward = Direction {
            gate: &self.forward.gate,
            counters: &Counters::default(),
        };
        let rng = ChaCha8Rng::seed_from_u64(self.seed);
        let end = PipeEnd::new(&inbound);
        pipe::carry(&end, &end, forward, rng).await;
    }
}

/// Removes a connection from the set of open ones when it is dropped.
struct Registration<'a> {
    open: &'a watch::Sender<BTreeSet<u64>>,
    number: u64,
}

impl Drop for Registration<'_> {
    fn drop(&mut self) {
        self.open.send_modify(|open| {
            open.remove(&self.number);
        });
    }
}

/// Connects to the destination, and relays both directions until the connection ends or is reset.
async fn relay(
    inbound: TcpStream,
    connect: impl Future<Output = Option<TcpStream>>,
    forward: Direction<'_>,
    backward: Direction<'_>,
    mut resets: watch::Receiver<()>,
    rng: ChaCha8Rng,
) {
    let outbound = tokio::select! {
        outbound = connect_unless_cut(connect, forward, backward) => outbound,
        _ = resets.changed() => None,
    };
    let Some(outbound) = outbound else {
        abort(&inbound);
        return;
    };

    let _ = inbound.set_nodelay(true);
    tokio::select! {
        () = both_ways(&inbound, &outbound, forward, backward, rng) => {}
        _ = resets.changed() => {
            abort(&inbound);
            abort(&outbound);
        }
    }
}

/// Makes a connection attempt across a link that may be cut. Returns `None` if it fails.
async fn connect_unless_cut(
    connect: impl Future<Output = Option<TcpStream>>,
    forward: Direction<'_>,
    backward: Direction<'_>,
) -> Option<TcpStream> {
    // An attempt during a cut reaches no node. Fail it at the heal, so that its owner tries again
    // at once.
    if forward.gate.shape().cut {
        healed(forward).await;
        return None;
    }

    // A refusal travels the opposite way, so a cut there holds it up.
    let outbound = connect.await;
    if outbound.is_none() {
        healed(backward).await;
    }
    outbound
}

/// Carries bytes in both directions, until both streams have ended or a reset has crossed.
async fn both_ways(
    inbound: &TcpStream,
    outbound: &TcpStream,
    forward: Direction<'_>,
    backward: Direction<'_>,
    rng: ChaCha8Rng,
) {
    let client = PipeEnd::new(inbound);
    let server = PipeEnd::new(outbound);
    let first_outcome = OnceLock::new();
    let outcome = tokio::select! {
        outcome = one_way(&client, &server, forward, rng.clone(), &first_outcome) => outcome,
        outcome = one_way(&server, &client, backward, rng, &first_outcome) => outcome,
    };
    if outcome == PipeOutcome::Reset {
        abort(inbound);
        abort(outbound);
    }
}

/// Carries one direction, and returns only if that ends the whole connection. `first_outcome` is
/// that of the direction which has ended first.
async fn one_way(
    sender: &PipeEnd<'_>,
    receiver: &PipeEnd<'_>,
    direction: Direction<'_>,
    rng: ChaCha8Rng,
    first_outcome: &OnceLock<PipeOutcome>,
) -> PipeOutcome {
    let outcome = pipe::carry(sender, receiver, direction, rng).await;
    let have_both_ended_alike = first_outcome.get() == Some(&outcome);
    first_outcome.get_or_init(|| outcome);
    match outcome {
        PipeOutcome::Reset => outcome,
        _ if have_both_ended_alike => outcome,
        // The sender may only have shut its half down, and wait for a reply.
        PipeOutcome::StreamEnded => {
            pipe::carry_late_reset(sender, direction).await;
            PipeOutcome::Reset
        }
        // The receiver's reset has to cross the other way, which a cut may delay.
        PipeOutcome::ReceiverFailed => std::future::pending().await,
    }
}

/// Holds an attempt to connect, or its refusal, until the link is not cut.
async fn healed(direction: Direction<'_>) {
    let mut changes = direction.gate.changes();
    while direction.gate.shape().cut {
        direction.counters.held();
        if changes.changed().await.is_err() {
            return;
        }
    }
}

/// Makes the drop of this socket a reset rather than an orderly end.
fn abort(stream: &TcpStream) {
    let _ = stream.set_zero_linger();
}

/// A listener for one link on a port of the kernel's choice.
pub(crate) async fn listen() -> io::Result<(TcpListener, SocketAddr)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let address = listener.local_addr()?;
    Ok((listener, address))
}
