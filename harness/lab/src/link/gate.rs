//! The gate of a directed link, which passes, delays, throttles or blocks each byte.
//!
//! Every byte that crosses a link is written while the gate's lock is held, by a call that does not
//! block. So when [`Gate::set`] returns, the old shape has let its last byte through: a cut holds
//! from that instant on, and the counts that prove it cannot be a moment late.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use testimony_engine::fault::links::Shape;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::Instant;

/// Counts of one direction of one link.
#[derive(Debug, Default)]
pub(crate) struct Counters {
    arrived_bytes: AtomicU64,
    passed_bytes: AtomicU64,
    passed_messages: AtomicU64,
    connections: AtomicU64,
    /// How often a cut has made bytes or a connection wait. Bytes count at each try to pass them.
    holds: AtomicU64,
    /// Is called with the bytes that have reached the link, whether they will cross or not.
    arrival_watcher: OnceLock<Watcher>,
}

struct Watcher(Box<Watch>);

type Watch = dyn Fn(&[u8]) + Send + Sync;

impl std::fmt::Debug for Watcher {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Watcher")
    }
}

/// The traffic in one direction of a link since it was made.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Bytes that reached the link; those that have not passed are waiting in it.
    pub arrived_bytes: u64,
    /// Bytes that crossed.
    pub passed_bytes: u64,
    /// The number of writes in which the bytes crossed: about one a message for a quiet sender.
    pub passed_messages: u64,
    /// Connections that were attempted over the link.
    pub connections: u64,
}

impl Counters {
    pub(crate) fn arrived(&self, bytes: &[u8]) {
        if let Some(watcher) = self.arrival_watcher.get() {
            watcher.0(bytes);
        }
        self.arrived_bytes
            .fetch_add(bytes.len() as u64, Ordering::SeqCst);
    }

    pub(crate) fn connected(&self) {
        self.connections.fetch_add(1, Ordering::SeqCst);
    }

    pub(crate) fn held(&self) {
        self.holds.fetch_add(1, Ordering::SeqCst);
    }

    pub(crate) fn holds(&self) -> u64 {
        self.holds.load(Ordering::SeqCst)
    }

    pub(crate) fn watch_arrivals(&self, watcher: impl Fn(&[u8]) + Send + Sync + 'static) {
        self.arrival_watcher
            .get_or_init(|| Watcher(Box::new(watcher)));
    }

    fn passed(&self, bytes: usize) {
        self.passed_bytes.fetch_add(bytes as u64, Ordering::SeqCst);
        self.passed_messages.fetch_add(1, Ordering::SeqCst);
    }

    pub(crate) fn read(&self) -> Traffic {
        Traffic {
            arrived_bytes: self.arrived_bytes.load(Ordering::SeqCst),
            passed_bytes: self.passed_bytes.load(Ordering::SeqCst),
            passed_messages: self.passed_messages.load(Ordering::SeqCst),
            connections: self.connections.load(Ordering::SeqCst),
        }
    }
}

/// The gate's answer to an attempt to pass bytes.
#[derive(Debug)]
pub(crate) enum GateAnswer {
    /// This many bytes crossed.
    Passed(usize),
    /// The bytes must wait until this time, or until the link's faults change.
    Until(Instant),
    /// The link is cut, so the bytes must wait until its faults change.
    Cut,
    /// The receiver takes no more at the moment.
    Full,
    /// The receiver is gone, and the write had this error.
    Broken(io::ErrorKind),
}

/// One direction of a link, shared by all connections whose bytes cross it.
#[derive(Debug)]
pub(crate) struct Gate {
    state: Mutex<GateState>,
    changes: watch::Sender<()>,
}

#[derive(Debug)]
struct GateState {
    shape: Shape,
    /// When the throttle lets the next byte through.
    free_at: Option<Instant>,
}

/// How long bytes wait on a link whose sends go to triggers. A fault that a send triggers takes
/// effect within this time, and so hits the very message that caused it.
const WATCHED_HOLD: Duration = Duration::from_millis(1);

impl Gate {
    pub(crate) fn new() -> Self {
        let state = GateState {
            shape: Shape::default(),
            free_at: None,
        };
        Gate {
            state: Mutex::new(state),
            changes: watch::Sender::new(()),
        }
    }

    /// Changes the shape. When this returns, no byte passes any more under the old one.
    pub(crate) fn set(&self, shape: Shape) {
        self.lock().shape = shape;
        self.changes.send_replace(());
    }

    pub(crate) fn shape(&self) -> Shape {
        self.lock().shape
    }

    /// Returns a receiver that is notified whenever the link's faults change.
    pub(crate) fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }

    /// Writes as many of the offered bytes to `receiver` as the link's shape allows now.
    pub(crate) fn pass(&self, offer: &Offer<'_>, now: Instant, receiver: &TcpStream) -> GateAnswer {
        let mut state = self.lock();
        let most = match state.admit(offer, now) {
            Ok(most) => most.min(offer.bytes.len()),
            Err(answer) => return answer,
        };
        match receiver.try_write(&offer.bytes[..most]) {
            Ok(written) => {
                state.charge(written, now);
                offer.counters.passed(written);
                GateAnswer::Passed(written)
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => GateAnswer::Full,
            Err(error) => GateAnswer::Broken(error.kind()),
        }
    }

    /// Whether the end of a stream may cross now. It is delayed like a byte, but uses no bandwidth.
    pub(crate) fn pass_end(&self, offer: &Offer<'_>, now: Instant) -> GateAnswer {
        match self.lock().admit(offer, now) {
            Ok(_) => GateAnswer::Passed(0),
            Err(answer) => answer,
        }
    }

    /// Locks the state. Poisoning is ignored, because every step leaves the state consistent.
    fn lock(&self) -> MutexGuard<'_, GateState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The gate that one direction of a connection passes, and the counters of its bytes.
#[derive(Clone, Copy)]
pub(crate) struct Direction<'a> {
    pub(crate) gate: &'a Gate,
    pub(crate) counters: &'a Counters,
}

/// Bytes at the front of a connection's queue.
pub(crate) struct Offer<'a> {
    pub(crate) bytes: &'a [u8],
    pub(crate) arrived: Instant,
    /// The share of the link's jitter that these bytes have drawn, from 0 to 1.
    pub(crate) jitter_share: f64,
    pub(crate) counters: &'a Counters,
}

impl GateState {
    /// How many bytes may go now, or what to wait for.
    fn admit(&self, offer: &Offer<'_>, now: Instant) -> Result<usize, GateAnswer> {
        if self.shape.cut {
            if !offer.bytes.is_empty() {
                offer.counters.held();
            }
            return Err(GateAnswer::Cut);
        }
        let is_watched = offer.counters.arrival_watcher.get().is_some();
        let held = WATCHED_HOLD * u32::from(is_watched);
        let due =
            offer.arrived + held + self.shape.delay + self.shape.jitter.mul_f64(offer.jitter_share);
        if now < due {
            return Err(GateAnswer::Until(due));
        }
        match (self.shape.bytes_per_second, self.free_at) {
            (Some(_), Some(free_at)) if now < free_at => Err(GateAnswer::Until(free_at)),
            _ => {
                let piece = self.shape.piece().unwrap_or(u64::MAX);
                Ok(usize::try_from(piece).unwrap_or(usize::MAX))
            }
        }
    }

    /// On a throttled link, blocks further bytes for as long as `bytes` take at the link's rate.
    fn charge(&mut self, bytes: usize, now: Instant) {
        self.free_at = self.shape.bytes_per_second.map(|rate| {
            let nanos = (bytes as u64).saturating_mul(1_000_000_000) / rate.max(1);
            now + Duration::from_nanos(nanos)
        });
    }
}
