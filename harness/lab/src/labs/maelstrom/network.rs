//! The way of every message: between nodes through the simulated network, in real time.
//!
//! Where nothing is broken, messages arrive in the order in which they were sent, as they do in
//! Maelstrom unless `--latency-dist` says otherwise (`constant` is its default, in
//! `src/maelstrom/core.clj`): a program that relies on that is right there. What passes between
//! clients and nodes takes no time, as in `latency-for` in `src/maelstrom/net.clj`.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use testimony_engine::{Chance, Flaws, Link, Nanos, NodeName};
use testimony_sim::{Passage, SimNetwork};
use tokio::sync::{Notify, mpsc};
use tokio::time::sleep_until;

use super::message::MaelstromMessage;
use super::services::{NAMES, Services};
use super::settings::RouterSettings;
use crate::link::Shape;
use crate::os::clock::Clock;

/// How many messages the programs of a run have caused.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MessageCounts {
    /// Those between nodes, and between nodes and services, whether they arrived or not.
    pub between_servers: u64,
}

impl MessageCounts {
    /// The name of the file in a run's folder.
    pub const FILE: &'static str = "traffic.json";

    /// The figure that Maelstrom reports as the servers' `msgs-per-op`, in words.
    pub fn per_operation(&self, operations: u64) -> String {
        let each = self.between_servers as f64 / operations.max(1) as f64;
        let all = self.between_servers;
        format!("{each:.2} messages between servers per operation ({all} in all)")
    }
}

/// Routes the messages of nodes and clients.
pub(crate) struct MessageRouter {
    clock: Clock,
    nodes: Vec<NodeName>,
    settings: RouterSettings,
    state: Mutex<RouterState>,
    /// Something is to arrive earlier than all that was under way.
    changed: Notify,
}

struct RouterState {
    links: SimNetwork,
    services: Services,
    settings: RouterSettings,
    latencies: Chance,
    traffic: MessageCounts,
    /// By when it arrives, and in which order it was sent.
    under_way: BTreeMap<(Nanos, u64), Letter>,
    letters: u64,
    /// Where the lines for each node go, if it is there.
    inboxes: Vec<Option<mpsc::UnboundedSender<String>>>,
    clients: BTreeMap<String, mpsc::UnboundedSender<MaelstromMessage>>,
}

/// A message on its way.
struct Letter {
    to: Addressee,
    /// The part of the network that it is in.
    passage: Option<Passage>,
}

enum Addressee {
    Node(usize, String),
    Service(MaelstromMessage),
    /// A probe of the lab's own: it only tells when it arrived.
    Probe(mpsc::UnboundedSender<Nanos>),
}

/// No node, client or service has the name at one end of a message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Unknown {
    #[error("the destination {0} is unknown")]
    Addressee(String),
    #[error("the source {0} is unknown")]
    Sender(String),
}

impl MessageRouter {
    pub(crate) fn new(seed: u64, nodes: Vec<NodeName>, settings: RouterSettings) -> Arc<Self> {
        let state = RouterState {
            links: SimNetwork::steady(seed, nodes.len()),
            services: Services::new(seed),
            settings,
            latencies: Chance::new(seed, "latencies"),
            traffic: MessageCounts::default(),
            under_way: BTreeMap::new(),
            letters: 0,
            inboxes: vec![None; nodes.len()],
            clients: BTreeMap::new(),
        };
        Arc::new(MessageRouter {
            clock: Clock::start(),
            nodes,
            settings,
            state: Mutex::new(state),
            changed: Notify::new(),
        })
    }

    /// The names of all nodes.
    pub(crate) fn everyone(&self) -> Vec<&str> {
        self.nodes.iter().map(NodeName::as_str).collect()
    }

    /// The neighbours of each node, if the workload offers them.
    pub(crate) fn topology(&self) -> Option<BTreeMap<&str, Vec<&str>>> {
        self.settings.topology(&self.everyone())
    }

    pub(crate) fn traffic(&self) -> MessageCounts {
        self.state().traffic
    }

    /// Delivers, until it is dropped.
    pub(crate) async fn deliver(self: Arc<Self>) {
        loop {
            let next = self.deliver_due();
            let changed = self.changed.notified();
            match next {
                Some(next) => tokio::select! {
                    () = sleep_until(self.clock.instant(next)) => {}
                    () = changed => {}
                },
                None => changed.await,
            }
        }
    }

    /// Takes a message that the node at `from` has written, under whatever name: Maelstrom
    /// (`src/maelstrom/net.clj`, `validate-msg`) only asks that the sender exists, and its own Raft
    /// in Python hands a client's request on to the leader as the client's. It takes the way of the
    /// node that wrote it, so that a cut link is cut for it, too.
    ///
    /// # Errors
    /// If its sender or its receiver is unknown.
    pub(crate) fn send(&self, from: usize, message: MaelstromMessage) -> Result<(), Unknown> {
        if !self.knows(&message.src) {
            return Err(Unknown::Sender(message.src));
        }
        if !self.knows(&message.dest) {
            return Err(Unknown::Addressee(message.dest));
        }
        let now = self.clock.now();
        let mut state = self.state();
        if let Some(to) = self.place(&message.dest) {
            let line = message.line();
            let latency = state.count_message();
            state.send(now, (from, to), (line.len(), latency), || {
                Addressee::Node(to, line.clone())
            });
        } else if NAMES.contains(&message.dest.as_str()) {
            let arrives = now + state.way_to_services(from) + state.count_message();
            state.put(arrives, Addressee::Service(message), None);
        } else {
            state.tell(message);
            return Ok(());
        }
        drop(state);
        self.changed.notify_one();
        Ok(())
    }

    /// Takes a message of a client. Whether the node was there to hear it.
    pub(crate) fn call(&self, message: &MaelstromMessage) -> bool {
        let place = self.place(&message.dest);
        let state = self.state();
        let inbox = place.and_then(|place| state.inboxes[place].as_ref());
        inbox.is_some_and(|inbox| inbox.send(message.line()).is_ok())
    }

    /// A client begins to listen.
    pub(crate) fn register(&self, client: &str) -> mpsc::UnboundedReceiver<MaelstromMessage> {
        let (sender, inbox) = mpsc::unbounded_channel();
        self.state().clients.insert(client.to_owned(), sender);
        inbox
    }

    /// A client will not listen any more.
    pub(crate) fn forget(&self, client: &str) {
        self.state().clients.remove(client);
    }

    /// A node is there, and hears; or it is gone, and what arrives for it is lost.
    pub(crate) fn attend(&self, place: usize, inbox: Option<mpsc::UnboundedSender<String>>) {
        self.state().inboxes[place] = inbox;
    }

    /// Sets the shape and flaws of a link.
    pub(crate) fn shape(&self, link: &Link, shape: Shape, flaws: Flaws) {
        if let Some((from, to)) = self.ends(link) {
            self.state().links.shape(from, to, shape, flaws);
        }
    }

    /// Loses all that is under way on a link, and with it a probe that was sent just before.
    pub(crate) fn reset(&self, link: &Link) -> ProbeMessage {
        let (sender, arrivals) = mpsc::unbounded_channel();
        let sent = self.clock.now();
        if let Some(ends) = self.ends(link) {
            // Nothing arrives in between.
            let mut state = self.state();
            state.send(sent, ends, (1, Duration::ZERO), || {
                Addressee::Probe(sender.clone())
            });
            state.links.reset(ends.0, ends.1);
        }
        ProbeMessage { sent, arrivals }
    }

    /// Sends a probe of so many bytes over a link. What comes out are the times of its arrivals,
    /// counted from when it was sent.
    pub(crate) fn probe(&self, link: &Link, bytes: usize) -> ProbeMessage {
        let (sender, arrivals) = mpsc::unbounded_channel();
        let sent = self.clock.now();
        if let Some(ends) = self.ends(link) {
            let probe = || Addressee::Probe(sender.clone());
            self.state()
                .send(sent, ends, (bytes, Duration::ZERO), probe);
            self.changed.notify_one();
        }
        ProbeMessage { sent, arrivals }
    }

    fn deliver_due(&self) -> Option<Nanos> {
        let mut state = self.state();
        let now = self.clock.now();
        while let Some(first) = state.under_way.first_entry() {
            if first.key().0 > now {
                return Some(first.key().0);
            }
            let letter = first.remove();
            state.deliver(letter, now, |name| self.place(name));
        }
        None
    }

    fn knows(&self, name: &str) -> bool {
        self.place(name).is_some() || NAMES.contains(&name) || is_client(name)
    }

    fn ends(&self, link: &Link) -> Option<(usize, usize)> {
        let place = |node: &NodeName| self.nodes.iter().position(|it| it == node);
        place(&link.from).zip(place(&link.to))
    }

    fn place(&self, name: &str) -> Option<usize> {
        self.nodes.iter().position(|it| it.as_str() == name)
    }

    /// The state stays whole at every step, so a panic elsewhere does not spoil it.
    fn state(&self) -> MutexGuard<'_, RouterState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RouterState {
    /// Counts a message between servers, and draws the latency that the settings add to it. The
    /// lab's probes do without, since they measure faults.
    fn count_message(&mut self) -> Duration {
        self.traffic.between_servers += 1;
        self.settings.latency(&mut self.latencies)
    }

    fn send(
        &mut self,
        now: Nanos,
        (from, to): (usize, usize),
        (bytes, latency): (usize, Duration),
        addressee: impl Fn() -> Addressee,
    ) {
        let (copies, passage) = self.links.send(now, from, to, bytes);
        for arrives in copies.into_iter().flatten() {
            self.put(arrives + latency, addressee(), Some(passage));
        }
    }

    /// How long a message between a node and the services takes: always as long, see above.
    fn way_to_services(&self, node: usize) -> Duration {
        self.links.latency_of_call(node as u64, Nanos::ZERO)
    }

    fn put(&mut self, arrives: Nanos, to: Addressee, passage: Option<Passage>) {
        self.letters += 1;
        let letter = Letter { to, passage };
        self.under_way.insert((arrives, self.letters), letter);
    }

    /// Hands a client its message. One that does not listen any more has had its time.
    fn tell(&self, message: MaelstromMessage) {
        if let Some(client) = self.clients.get(&message.dest) {
            let _ = client.send(message);
        }
    }

    fn deliver(&mut self, letter: Letter, now: Nanos, place: impl Fn(&str) -> Option<usize>) {
        let is_lost = |passage| !self.links.arrives(passage);
        if letter.passage.is_some_and(is_lost) {
            return;
        }
        match letter.to {
            Addressee::Node(place, line) => {
                if let Some(inbox) = &self.inboxes[place] {
                    // A node that has just died hears nothing any more.
                    let _ = inbox.send(line);
                }
            }
            Addressee::Service(message) => {
                let answer = self.services.answer(&message);
                let Some(to) = place(&answer.dest) else {
                    // A node has passed on what a client asked, and the client is answered.
                    return self.tell(answer);
                };
                let arrives = now + self.way_to_services(to) + self.count_message();
                self.put(arrives, Addressee::Node(to, answer.line()), None);
            }
            Addressee::Probe(arrivals) => {
                // A probe that has shown enough is no longer awaited.
                let _ = arrivals.send(now);
            }
        }
    }
}

/// A message of the lab's own over a link.
pub(crate) struct ProbeMessage {
    sent: Nanos,
    arrivals: mpsc::UnboundedReceiver<Nanos>,
}

impl ProbeMessage {
    /// Waits for its arrival; how long it took, or `None` if it is lost.
    pub(crate) async fn arrival(&mut self) -> Option<Duration> {
        self.arrivals.recv().await.map(|at| at.since(self.sent))
    }

    /// How many copies have arrived by now without being awaited.
    pub(crate) fn arrived(&mut self) -> usize {
        std::iter::from_fn(|| self.arrivals.try_recv().ok()).count()
    }
}

/// `c1`, `c2`, ..., including a client that no longer listens.
fn is_client(name: &str) -> bool {
    let number = name.strip_prefix('c').unwrap_or("");
    !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit())
}
