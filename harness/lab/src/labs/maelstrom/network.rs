//! Routes every message. Those between nodes pass the simulated network, in real time.
//!
//! Where nothing is broken, messages arrive in the order in which they were sent, as they do in
//! Maelstrom unless `--latency-dist` says otherwise (`constant` is its default, in
//! `src/maelstrom/core.clj`): a program that relies on that is right there. What passes between
//! clients and nodes takes no time, as in `latency-for` in `src/maelstrom/net.clj`.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use testimony_engine::fault::links::Shape;
use testimony_engine::{Chance, Flaws, Link, Nanos, NodeName};
use testimony_sim::{Passage, SimNetwork};
use tokio::sync::{Notify, mpsc};
use tokio::time::sleep_until;

use super::message::MaelstromMessage;
use super::services::{NAMES, Services};
use super::settings::RouterSettings;
use crate::os::clock::Clock;

/// How many messages the programs of a run have caused.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageCounts {
    /// The messages between nodes, and between nodes and services, whether they arrived or not.
    pub between_servers: u64,
}

impl MessageCounts {
    /// The file in a run's folder that stores the message counts.
    pub const FILE: &'static str = "traffic.json";

    /// The figure that Maelstrom reports as the servers' `msgs-per-op`, in words.
    pub fn per_operation(&self, operations: u64) -> String {
        let average = self.between_servers as f64 / operations.max(1) as f64;
        let all = self.between_servers;
        format!("{average:.2} messages between servers per operation ({all} in all)")
    }
}

/// Routes the messages of nodes and clients.
pub(crate) struct MessageRouter {
    clock: Clock,
    nodes: Vec<NodeName>,
    settings: RouterSettings,
    state: Mutex<RouterState>,
    /// Wakes the delivery task, because a new message may be due before all others.
    changed: Notify,
    /// Whether a node has replied to a call of the workload, even with an error.
    pub(super) has_reply: AtomicBool,
}

struct RouterState {
    links: SimNetwork,
    services: Services,
    settings: RouterSettings,
    latencies: Chance,
    traffic: MessageCounts,
    /// The messages in flight, by their arrival time and then by the order of sending.
    under_way: BTreeMap<(Nanos, u64), MessageInFlight>,
    sent_count: u64,
    /// The input of each node, or `None` while the node is down.
    inboxes: Vec<Option<mpsc::UnboundedSender<String>>>,
    clients: BTreeMap<String, mpsc::UnboundedSender<MaelstromMessage>>,
}

/// A message on its way.
struct MessageInFlight {
    to: Addressee,
    /// The message's passage over a link, which a fault may end. `None` if it crosses no link.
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
            sent_count: 0,
            inboxes: vec![None; nodes.len()],
            clients: BTreeMap::new(),
        };
        Arc::new(MessageRouter {
            clock: Clock::start(),
            nodes,
            settings,
            state: Mutex::new(state),
            changed: Notify::new(),
            has_reply: AtomicBool::new(false),
        })
    }

    /// The names of all nodes.
    pub(crate) fn node_names(&self) -> Vec<&str> {
        self.nodes.iter().map(NodeName::as_str).collect()
    }

    /// The neighbours of each node, if the workload offers them.
    pub(crate) fn topology(&self) -> Option<BTreeMap<&str, Vec<&str>>> {
        self.settings.topology(&self.node_names())
    }

    pub(crate) fn traffic(&self) -> MessageCounts {
        self.state().traffic
    }

    /// Delivers each message when it is due, until the future is dropped.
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

    /// Routes a message that the node with index `from` has written. Its `src` may be another name:
    /// Maelstrom (`src/maelstrom/net.clj`, `validate-msg`) only requires that the sender exists,
    /// and its Raft in Python forwards requests under the client's name. The message still takes
    /// the writing node's link, so a cut applies to it.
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
        if let Some(to) = self.index_of(&message.dest) {
            let line = message.line();
            let latency = state.count_and_draw_latency();
            state.send(now, from, to, line.len(), latency, || {
                Addressee::Node(to, line.clone())
            });
        } else if NAMES.contains(&message.dest.as_str()) {
            let arrives = now + state.service_latency(from) + state.count_and_draw_latency();
            state.schedule_delivery(arrives, Addressee::Service(message), None);
        } else {
            state.deliver_to_client(message);
            return Ok(());
        }
        drop(state);
        self.changed.notify_one();
        Ok(())
    }

    /// Hands a client's message to its node. Returns false if the node is down.
    pub(crate) fn call(&self, message: &MaelstromMessage) -> bool {
        let index = self.index_of(&message.dest);
        let state = self.state();
        let inbox = index.and_then(|index| state.inboxes[index].as_ref());
        inbox.is_some_and(|inbox| inbox.send(message.line()).is_ok())
    }

    /// Registers a client, and returns its inbox.
    pub(crate) fn register(&self, client: &str) -> mpsc::UnboundedReceiver<MaelstromMessage> {
        let (sender, inbox) = mpsc::unbounded_channel();
        self.state().clients.insert(client.to_owned(), sender);
        inbox
    }

    /// Removes a client's inbox.
    pub(crate) fn forget(&self, client: &str) {
        self.state().clients.remove(client);
    }

    /// Sets a node's inbox. With `None` the node is down, and its messages are lost.
    pub(crate) fn set_inbox(&self, index: usize, inbox: Option<mpsc::UnboundedSender<String>>) {
        self.state().inboxes[index] = inbox;
    }

    /// Sets the shape and flaws of a link.
    pub(crate) fn shape(&self, link: &Link, shape: Shape, flaws: Flaws) {
        if let Some((from, to)) = self.ends(link) {
            self.state().links.shape(from, to, shape, flaws);
        }
    }

    /// Drops all messages in flight on a link. Returns a probe that was sent just before, and so
    /// must never arrive.
    pub(crate) fn reset(&self, link: &Link) -> ProbeMessage {
        let (sender, arrivals) = mpsc::unbounded_channel();
        let sent = self.clock.now();
        if let Some((from, to)) = self.ends(link) {
            // The lock keeps the probe from arriving before the reset.
            let mut state = self.state();
            state.send(sent, from, to, 1, Duration::ZERO, || {
                Addressee::Probe(sender.clone())
            });
            state.links.reset(from, to);
        }
        ProbeMessage { sent, arrivals }
    }

    /// Sends a probe of this size over a link. The result reports when its copies arrive.
    pub(crate) fn probe(&self, link: &Link, bytes: usize) -> ProbeMessage {
        let (sender, arrivals) = mpsc::unbounded_channel();
        let sent = self.clock.now();
        if let Some((from, to)) = self.ends(link) {
            let probe = || Addressee::Probe(sender.clone());
            self.state()
                .send(sent, from, to, bytes, Duration::ZERO, probe);
            self.changed.notify_one();
        }
        ProbeMessage { sent, arrivals }
    }

    fn deliver_due(&self) -> Option<Nanos> {
        let mut state = self.state();
        let now = self.clock.now();
        while let Some(first) = state.under_way.first_entry() {
            let (arrival, _) = *first.key();
            if arrival > now {
                return Some(arrival);
            }
            let in_flight = first.remove();
            state.deliver(in_flight, now, |name| self.index_of(name));
        }
        None
    }

    fn knows(&self, name: &str) -> bool {
        self.index_of(name).is_some() || NAMES.contains(&name) || is_client(name)
    }

    fn ends(&self, link: &Link) -> Option<(usize, usize)> {
        let index_of = |node: &NodeName| self.nodes.iter().position(|name| name == node);
        index_of(&link.from).zip(index_of(&link.to))
    }

    fn index_of(&self, name: &str) -> Option<usize> {
        self.nodes.iter().position(|node| node.as_str() == name)
    }

    /// Locks the state. Poisoning is ignored, because every step leaves the state consistent.
    fn state(&self) -> MutexGuard<'_, RouterState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RouterState {
    /// Counts a message between servers, and draws the latency that the settings add to it. The
    /// lab's probes get no such latency, since they measure the delay of faults.
    fn count_and_draw_latency(&mut self) -> Duration {
        self.traffic.between_servers += 1;
        self.settings.latency(&mut self.latencies)
    }

    fn send(
        &mut self,
        now: Nanos,
        from: usize,
        to: usize,
        bytes: usize,
        latency: Duration,
        addressee: impl Fn() -> Addressee,
    ) {
        let (copies, passage) = self.links.send(now, from, to, bytes);
        for arrives in copies.into_iter().flatten() {
            self.schedule_delivery(arrives + latency, addressee(), Some(passage));
        }
    }

    /// The latency between a node and the services. It is constant, so messages keep their order.
    fn service_latency(&self, node: usize) -> Duration {
        self.links.latency_of_call(node as u64, Nanos::ZERO)
    }

    fn schedule_delivery(&mut self, arrives: Nanos, to: Addressee, passage: Option<Passage>) {
        self.sent_count += 1;
        let in_flight = MessageInFlight { to, passage };
        self.under_way.insert((arrives, self.sent_count), in_flight);
    }

    /// Hands a client its message, or drops it if the client is gone.
    fn deliver_to_client(&self, message: MaelstromMessage) {
        if let Some(client) = self.clients.get(&message.dest) {
            let _ = client.send(message);
        }
    }

    /// Hands a message that is due to its node, service or probe. `node_index` finds a node by its
    /// name.
    fn deliver(
        &mut self,
        in_flight: MessageInFlight,
        now: Nanos,
        node_index: impl Fn(&str) -> Option<usize>,
    ) {
        // Drop the message if a fault of its link has hit it on the way.
        if let Some(passage) = in_flight.passage
            && !self.links.arrives(passage)
        {
            return;
        }

        match in_flight.to {
            Addressee::Node(index, line) => {
                if let Some(inbox) = &self.inboxes[index] {
                    // The message is lost if the node has just died.
                    let _ = inbox.send(line);
                }
            }
            Addressee::Service(request) => self.deliver_to_service(&request, now, node_index),
            Addressee::Probe(arrivals) => {
                // The send fails if the lab has stopped waiting for this probe.
                let _ = arrivals.send(now);
            }
        }
    }

    /// Lets a built-in service such as `lin-kv` handle a request, and sends its answer back.
    fn deliver_to_service(
        &mut self,
        request: &MaelstromMessage,
        now: Nanos,
        node_index: impl Fn(&str) -> Option<usize>,
    ) {
        let answer = self.services.answer(request);
        let Some(node) = node_index(&answer.dest) else {
            // A node forwarded the request under a client's name, so that client gets the answer.
            return self.deliver_to_client(answer);
        };
        let arrival = now + self.service_latency(node) + self.count_and_draw_latency();
        self.schedule_delivery(arrival, Addressee::Node(node, answer.line()), None);
    }
}

/// A message of the lab's own over a link.
pub(crate) struct ProbeMessage {
    sent: Nanos,
    arrivals: mpsc::UnboundedReceiver<Nanos>,
}

impl ProbeMessage {
    /// Waits for the probe, and returns how long it took, or `None` if it is lost.
    pub(crate) async fn arrival(&mut self) -> Option<Duration> {
        self.arrivals.recv().await.map(|at| at.since(self.sent))
    }

    /// Takes the copies of the probe that have arrived, without waiting, and returns their number.
    pub(crate) fn arrived(&mut self) -> usize {
        std::iter::from_fn(|| self.arrivals.try_recv().ok()).count()
    }
}

/// Whether the name is a client's, such as `c1`, even if that client is gone.
fn is_client(name: &str) -> bool {
    let number = name.strip_prefix('c').unwrap_or("");
    !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit())
}
