//! The thread that forwards frames between the nodes, and applies the packet faults.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::OwnedFd;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rustix::event::{EventfdFlags, PollFd, PollFlags, Timespec, eventfd, poll};
use testimony_engine::Chance;

use super::line::{Arrivals, Counts, Line};
use super::port::Port;
use super::{Treatment, frame};

/// The source and the destination.
type Pair = (Ipv4Addr, Ipv4Addr);

/// How many frames of one port are read before the others have their turn.
const TURN: usize = 64;
/// The size of the receive buffer. It exceeds any frame, even with segmentation offload.
const FRAME_BYTES_MAX: usize = 1 << 17;
/// The timeout of a poll while no frame is waiting.
const IDLE: Duration = Duration::from_secs(1);

/// A thread that forwards frames between each node and the bridge, and applies packet faults.
/// Dropping it ends the thread, and no frame passes any more.
#[derive(Debug)]
pub struct Switch {
    shared: Arc<SwitchState>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Debug)]
struct SwitchState {
    links: Mutex<LinkTable>,
    /// An eventfd that wakes the switch's thread after a link's faults have changed.
    waker: OwnedFd,
    watcher: OnceLock<PayloadWatcher>,
}

/// Is called with the source, the destination and the payload of each packet that a node sends.
struct PayloadWatcher(Box<PayloadCallback>);

type PayloadCallback = dyn Fn(Pair, &[u8]) + Send + Sync;

impl std::fmt::Debug for PayloadWatcher {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("PayloadWatcher")
    }
}

#[derive(Debug, Default)]
struct LinkTable {
    by_addresses: BTreeMap<Pair, Line>,
    /// Whether a link's faults have changed since the switch's thread last looked.
    changed: bool,
    /// Why the thread has ended. Setting this also tells it to end.
    ended: Option<String>,
}

/// The two ports between which the switch carries one node's frames.
struct Cable {
    node: Port,
    bridge: Port,
}

/// A frame that waits for its arrival time. Frames that are due at the same time keep their order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct DelayedFrame {
    arrival: Instant,
    sequence_number: u64,
    /// The index of the node that sent the frame, and of its cable.
    sender: usize,
    address_pair: Pair,
    /// The version of the link's faults when the frame came. A newer version releases the frame at
    /// once.
    settings_version: u64,
    frame: Vec<u8>,
}

impl Switch {
    /// Begins to carry frames between the ends of each cable, both named by their interface in this
    /// thread's network namespace: the end at the node, the end at the bridge. `seed` decides which
    /// frames are lost, doubled, late or damaged once some are to be.
    ///
    /// # Errors
    /// If there is no such interface, or this process may not open a raw socket on it.
    pub fn start(cables: &[(String, String)], seed: u64) -> io::Result<Switch> {
        Switch::carrying(cables, seed, true)
    }

    /// Like [`Self::start`], but carries only the frames that nodes send. Frames for a node must
    /// reach it by another way.
    pub(crate) fn start_outgoing(cables: &[(String, String)], seed: u64) -> io::Result<Switch> {
        Switch::carrying(cables, seed, false)
    }

    fn carrying(cables: &[(String, String)], seed: u64, both_ways: bool) -> io::Result<Switch> {
        let open = |(node, bridge): &(String, String)| {
            let node = Port::open(node, true)?;
            let bridge = Port::open(bridge, both_ways)?;
            Ok(Cable { node, bridge })
        };
        let cables = cables.iter().map(open).collect::<io::Result<Vec<_>>>()?;
        let flags = EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK;
        let shared = Arc::new(SwitchState {
            links: Mutex::default(),
            waker: eventfd(0, flags)?,
            watcher: OnceLock::new(),
        });
        let work = SwitchThread {
            cables,
            shared: Arc::clone(&shared),
            chance: Chance::new(seed, "packets"),
            waiting: BinaryHeap::new(),
            frames_queued: 0,
            buffer: vec![0; FRAME_BYTES_MAX],
        };
        let builder = thread::Builder::new().name("switch".to_owned());
        let thread = Some(builder.spawn(|| work.run())?);
        Ok(Switch { shared, thread })
    }

    /// Sets the faults for the packets from one address to another. Waiting packets are released.
    pub fn treat(&self, from: Ipv4Addr, to: Ipv4Addr, treatment: Treatment) {
        let mut links = self.shared.lock_links();
        links
            .by_addresses
            .entry((from, to))
            .or_default()
            .treat(treatment);
        links.changed = true;
        drop(links);
        self.shared.wake();
    }

    /// Counts the packets from one address to another since the start, by their treatment.
    pub fn counts(&self, from: Ipv4Addr, to: Ipv4Addr) -> Counts {
        let links = self.shared.lock_links();
        links
            .by_addresses
            .get(&(from, to))
            .map(|line| line.counts)
            .unwrap_or_default()
    }

    /// Drops the packets from one address to another when they are due, or lets them pass again.
    pub(crate) fn set_cut(&self, pair: Pair, is_cut: bool) {
        let mut links = self.shared.lock_links();
        let dropped = &mut links.by_addresses.entry(pair).or_default().arrivals.dropped;
        *dropped = is_cut.then(|| dropped.unwrap_or(0));
    }

    /// How many packets between two addresses were dropped and passed since the first `set_cut`.
    pub(crate) fn arrivals(&self, pair: Pair) -> Arrivals {
        let links = self.shared.lock_links();
        let line = links.by_addresses.get(&pair);
        line.map(|line| line.arrivals).unwrap_or_default()
    }

    /// From now on calls `watcher` with the source, destination and payload of each TCP or UDP
    /// packet that a node sends.
    pub(crate) fn watch(&self, watcher: impl Fn(Pair, &[u8]) + Send + Sync + 'static) {
        self.shared
            .watcher
            .get_or_init(|| PayloadWatcher(Box::new(watcher)));
    }

    /// Why the switch has stopped, if it has.
    pub fn failure(&self) -> Option<String> {
        self.shared.lock_links().ended.clone()
    }
}

impl Drop for Switch {
    fn drop(&mut self) {
        self.shared.end("the lab shut it down".to_owned());
        self.shared.wake();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

impl SwitchState {
    fn lock_links(&self) -> MutexGuard<'_, LinkTable> {
        self.links.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn end(&self, why: String) {
        self.lock_links().ended.get_or_insert(why);
    }

    /// Wakes the thread. The write fails only if the eventfd is full, and so already readable.
    fn wake(&self) {
        let _ = rustix::io::write(&self.waker, &1_u64.to_ne_bytes());
    }
}

struct SwitchThread {
    cables: Vec<Cable>,
    shared: Arc<SwitchState>,
    chance: Chance,
    waiting: BinaryHeap<Reverse<DelayedFrame>>,
    frames_queued: u64,
    buffer: Vec<u8>,
}

impl SwitchThread {
    fn run(mut self) {
        while self.shared.lock_links().ended.is_none() {
            if let Err(error) = self.round() {
                tracing::error!(%error, "no frame passes between nodes any more");
                self.shared.end(error.to_string());
            }
        }
    }

    fn round(&mut self) -> io::Result<()> {
        self.wait_for_events()?;
        let _ = rustix::io::read(&self.shared.waker, &mut [0_u8; 8]);
        for cable in 0..self.cables.len() {
            self.forward_to_node(cable)?;
            self.forward_from_node(cable)?;
        }
        self.release_outdated();
        self.deliver();
        Ok(())
    }

    /// Waits until a frame has come, something has changed, or the next frame is due.
    fn wait_for_events(&self) -> io::Result<()> {
        let next = self.waiting.peek().map(|Reverse(waiting)| waiting.arrival);
        let until = next.map_or(IDLE, |arrival| arrival.saturating_duration_since(now()));
        let limit = Timespec {
            tv_sec: i64::try_from(until.as_secs()).unwrap_or(i64::MAX),
            tv_nsec: until.subsec_nanos().into(),
        };
        let ports = self
            .cables
            .iter()
            .flat_map(|cable| [&cable.node, &cable.bridge]);
        let mut polled: Vec<PollFd<'_>> =
            ports.map(|port| PollFd::new(port, PollFlags::IN)).collect();
        polled.push(PollFd::new(&self.shared.waker, PollFlags::IN));
        match poll(&mut polled, Some(&limit)) {
            Err(error) if error != rustix::io::Errno::INTR => Err(error.into()),
            _ => Ok(()),
        }
    }

    /// Passes frames from the bridge on unchanged, since they were treated when they were sent.
    fn forward_to_node(&mut self, cable: usize) -> io::Result<()> {
        let cable = &self.cables[cable];
        for _ in 0..TURN {
            let Some(length) = cable.bridge.receive(&mut self.buffer)? else {
                break;
            };
            cable.node.send(&self.buffer[..length]);
        }
        Ok(())
    }

    fn forward_from_node(&mut self, cable: usize) -> io::Result<()> {
        for _ in 0..TURN {
            let Some(length) = self.cables[cable].node.receive(&mut self.buffer)? else {
                break;
            };
            self.apply_faults(cable, length);
        }
        Ok(())
    }

    /// Applies network faults (loss, delay, corruption, duplication) to the Ethernet frame in the
    /// first `length` bytes of the buffer. `sender` is the index of the node that sent it.
    fn apply_faults(&mut self, sender: usize, length: usize) {
        let frame = &self.buffer[..length];
        let addresses = frame::ip_addresses(frame);

        // Call the callback of `Switch::watch` first, so that it also sees frames that get lost.
        self.report_payload(addresses, frame);

        // Only links between nodes have faults, so pass ARP and clients' traffic on unchanged.
        let mut links = self.shared.lock_links();
        let Some((address_pair, link)) = find_link(&mut links, addresses) else {
            drop(links);
            let bridge_port = &self.cables[sender].bridge;
            bridge_port.send(frame);
            return;
        };

        // Decide at random what happens to the frame. Note the version of the link's settings,
        // because a change of them releases the frames that are waiting.
        let fate = link.admit(now(), length, &mut self.chance);
        let settings_version = link.settings_version;
        drop(links);
        let Some(arrival) = fate.arrival else {
            // The frame is lost.
            return;
        };

        let mut frame = frame.to_vec();
        if fate.damaged {
            frame::damage(&mut frame, &mut self.chance);
        }

        // Queue the frame until its arrival time. Numbering keeps equal times in order.
        let copies = if fate.doubled { 2 } else { 1 };
        for _ in 0..copies {
            self.frames_queued += 1;
            self.waiting.push(Reverse(DelayedFrame {
                arrival,
                sequence_number: self.frames_queued,
                sender,
                address_pair,
                settings_version,
                frame: frame.clone(),
            }));
        }
    }

    /// Shows a frame's payload to the watcher, if there are both.
    fn report_payload(&self, addresses: Option<Pair>, frame: &[u8]) {
        if let Some(PayloadWatcher(watcher)) = self.shared.watcher.get()
            && let Some(addresses) = addresses
            && let Some(payload) = frame::payload(frame)
            && !payload.is_empty()
        {
            watcher(addresses, payload);
        }
    }

    /// Makes each delayed frame due at once if its link's faults have changed since it came.
    fn release_outdated(&mut self) {
        let mut links = self.shared.lock_links();
        if !std::mem::take(&mut links.changed) {
            return;
        }
        let at_once = now();
        let mut waiting = std::mem::take(&mut self.waiting).into_vec();
        for Reverse(frame) in &mut waiting {
            let line = links.by_addresses.get(&frame.address_pair);
            if line.is_some_and(|line| line.settings_version > frame.settings_version) {
                frame.arrival = frame.arrival.min(at_once);
            }
        }
        self.waiting = waiting.into();
    }

    fn deliver(&mut self) {
        let now = now();
        while let Some(Reverse(next)) = self.waiting.peek() {
            if next.arrival > now {
                break;
            }
            let mut links = self.shared.lock_links();
            let line = links.by_addresses.get_mut(&next.address_pair);
            let passes = line.is_none_or(|line| line.arrivals.admit());
            drop(links);
            if let Some(Reverse(next)) = self.waiting.pop()
                && passes
            {
                self.cables[next.sender].bridge.send(&next.frame);
            }
        }
    }
}

/// Looks up the link from a frame's source to its destination, and returns it with its key.
fn find_link(links: &mut LinkTable, addresses: Option<Pair>) -> Option<(Pair, &mut Line)> {
    let pair = addresses?;
    Some((pair, links.by_addresses.get_mut(&pair)?))
}

#[expect(clippy::disallowed_methods, reason = "frames are delayed in real time")]
fn now() -> Instant {
    Instant::now()
}
