//! Nodes of any protocol, their disks and the wire between them, for tests.

mod leader_based;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::audit::{AuditEvent, Member};
use crate::bug::Bug;
use crate::replica::node_id::NodeId;
use crate::replica::{
    Audit, Breach, Description, Disk, Input, Note, Output, Replica, Reply, Request, Setup, TICK,
    View,
};

pub(crate) use leader_based::{RandomRun, add};

/// A protocol that causes this many deliveries without a tick will never come to rest.
const DELIVERIES_MAX: usize = 100_000;

/// A whole system in one thread.
pub(crate) struct Net<R: Replica> {
    setup: Setup,
    /// The nodes that have ever started, in the order of their ids.
    pub(crate) members: Vec<Member<R>>,
    /// The messages under way, oldest first, each with its sender and receiver.
    pub(crate) wire: Vec<(NodeId, NodeId, R::Message)>,
    /// Messages from the first node to the second are lost when they are due to arrive.
    pub(crate) cut: BTreeSet<(NodeId, NodeId)>,
    /// Messages from the first node to the second stay on the wire unless a test delivers them.
    pub(crate) slow: BTreeSet<(NodeId, NodeId)>,
    /// Each node's clock, which its ticks advance.
    pub(crate) clocks: BTreeMap<NodeId, Duration>,
    pub(crate) notes: Vec<(NodeId, Note)>,
    pub(crate) replies: BTreeMap<u64, Reply<R::Machine>>,
    pub(crate) audit: R::Audit,
    pub(crate) breaches: Vec<Breach>,
    /// How many messages of each kind were sent.
    pub(crate) sent: BTreeMap<&'static str, usize>,
    pub(crate) chance: ChaCha8Rng,
    tickets: u64,
}

impl<R: Replica> Net<R> {
    /// Nodes 1 to `nodes`, all running.
    pub(crate) fn new(nodes: u64, mode: Option<&str>, bug: Option<Bug>, seed: u64) -> Self {
        Net::of(Setup {
            seed,
            mode: mode.map(str::to_owned),
            settings: [("snapshot-every".to_owned(), "20".to_owned())].into(),
            bug,
            ..Setup::new(NodeId(0), (1..=nodes).map(NodeId).collect())
        })
    }

    /// Starts all nodes of `setup`, whose own `id` is ignored.
    pub(crate) fn of(setup: Setup) -> Self {
        let ids: Vec<u64> = setup.nodes.iter().map(|id| id.0).collect();
        let mut net = Net {
            members: Vec::new(),
            wire: Vec::new(),
            cut: BTreeSet::new(),
            slow: BTreeSet::new(),
            clocks: BTreeMap::new(),
            notes: Vec::new(),
            replies: BTreeMap::new(),
            audit: R::Audit::default(),
            breaches: Vec::new(),
            sent: BTreeMap::new(),
            chance: ChaCha8Rng::seed_from_u64(setup.seed),
            tickets: 0,
            setup,
        };
        ids.into_iter().for_each(|id| net.start(id));
        net
    }

    /// Starts or restarts a node from its disk. A node with a new id has an empty disk.
    pub(crate) fn start(&mut self, id: u64) {
        let id = NodeId(id);
        let setup = Setup {
            id,
            ..self.setup.clone()
        };
        let place = self.members.partition_point(|member| member.id < id);
        if self.member_index(id.0).is_none() {
            self.members.insert(place, Member::new(id));
        }

        let node = R::start(&setup, &self.members[place].disk).unwrap();
        self.breaches.extend(self.audit.started(id, &node).err());
        self.members[place].node = Some(node);
        let started = AuditEvent::Started {
            setup: &setup,
            guarantees: &R::guarantees(&setup),
        };
        self.observe(place, &started);
        self.clocks.entry(id).or_insert(Duration::from_secs(1));
    }

    fn member_index(&self, id: u64) -> Option<usize> {
        self.members.iter().position(|member| member.id.0 == id)
    }

    fn observe(&mut self, place: usize, event: &AuditEvent<'_, R>) {
        let seen = self
            .audit
            .observe(event, &self.members[place], &self.members);
        self.breaches.extend(seen.err());
    }

    pub(crate) fn ids(&self) -> Vec<u64> {
        self.members.iter().map(|member| member.id.0).collect()
    }

    pub(crate) fn disk(&mut self, id: u64) -> &mut R::Disk {
        let place = self.member_index(id).expect("the node has started");
        &mut self.members[place].disk
    }

    pub(crate) fn crash(&mut self, id: u64) {
        if let Some(place) = self.member_index(id) {
            self.members[place].node = None;
            self.observe(place, &AuditEvent::Crashed);
        }
    }

    fn running(&self, id: u64) -> Option<&R> {
        self.members[self.member_index(id)?].node.as_ref()
    }

    pub(crate) fn is_up(&self, id: u64) -> bool {
        self.running(id).is_some()
    }

    pub(crate) fn node(&self, id: u64) -> &R {
        self.running(id).expect("the node runs")
    }

    pub(crate) fn view(&self, id: u64) -> View {
        self.node(id).view()
    }

    /// Cuts the links from each of `senders` to each of `receivers`.
    pub(crate) fn cut_links(&mut self, senders: &[u64], receivers: &[u64]) {
        for &from in senders {
            let links = receivers.iter().map(|&to| (NodeId(from), NodeId(to)));
            self.cut.extend(links);
        }
    }

    /// Cuts a node off, in both directions.
    pub(crate) fn isolate(&mut self, id: u64) {
        for other in self.ids().into_iter().map(NodeId) {
            self.cut.insert((NodeId(id), other));
            self.cut.insert((other, NodeId(id)));
        }
    }

    /// Hands a request to a node, and returns its ticket.
    pub(crate) fn ask(&mut self, id: u64, request: Request<R::Machine>) -> u64 {
        self.tickets += 1;
        let ticket = self.tickets;
        self.step(id, Input::Request { ticket, request }, None);
        ticket
    }

    /// Takes the reply to a request.
    pub(crate) fn reply(&mut self, ticket: u64) -> Option<Reply<R::Machine>> {
        self.replies.remove(&ticket)
    }

    /// Hands a request to a node, and returns the reply that it gets before any time passes.
    pub(crate) fn call(
        &mut self,
        id: u64,
        request: Request<R::Machine>,
    ) -> Option<Reply<R::Machine>> {
        let ticket = self.ask(id, request);
        self.flush();
        self.reply(ticket)
    }

    pub(crate) fn tick(&mut self, id: u64) {
        *self.clocks.entry(NodeId(id)).or_default() += TICK;
        self.step(id, Input::Tick, None);
    }

    /// Gives node `id` one input, if it runs, and carries out its outputs. The audits see each of
    /// these events. With `crash_after`, the node crashes after that many outputs, and the rest are
    /// lost.
    pub(crate) fn step(&mut self, id: u64, input: Input<R>, crash_after: Option<usize>) {
        if !self.is_up(id) {
            return;
        }
        let index = self.member_index(id).expect("the node runs");
        let id = NodeId(id);
        self.observe(index, &AuditEvent::Input(&input));
        let node = self.members[index].node.as_mut().expect("the node runs");
        let mut outputs = Vec::new();
        node.step(self.clocks[&id], input, &mut outputs);
        if let Err(breach) = self.audit.stepped(id, node, &outputs) {
            self.breaches.push(breach);
        }
        self.observe(index, &AuditEvent::Stepped(&outputs));

        if let Some(count) = crash_after {
            outputs.truncate(count);
        }
        for output in outputs {
            self.carry_out(id, index, output);
        }
        match crash_after {
            Some(_) => self.crash(id.0),
            None => self.observe(index, &AuditEvent::Released),
        }
    }

    /// Carries out one output of node `id`, which is the member at `index`.
    fn carry_out(&mut self, id: NodeId, index: usize, output: Output<R>) {
        match output {
            Output::Save(record) => {
                self.members[index].disk.save(&record);
                self.observe(index, &AuditEvent::Saved);
            }
            Output::Send { to, message } => {
                let sent = AuditEvent::Sent {
                    to,
                    message: &message,
                };
                self.observe(index, &sent);
                let Description { kind, .. } = R::describe(&message);
                *self.sent.entry(kind).or_default() += 1;
                self.wire.push((id, to, message));
            }
            Output::Reply { ticket, reply } => {
                let before = self.replies.insert(ticket, reply);
                assert!(before.is_none(), "request {ticket} is answered twice");
            }
            Output::Note(note) => self.notes.push((id, note)),
        }
    }

    /// Delivers the message at this place on the wire, unless its way is cut.
    pub(crate) fn deliver(&mut self, place: usize) {
        let (from, to, message) = self.wire.remove(place);
        if !self.cut.contains(&(from, to)) {
            self.step(to.0, Input::Message { from, message }, None);
        }
    }

    /// Delivers the oldest message that is not on a slow link, and returns whether there was one.
    fn deliver_next(&mut self) -> bool {
        let mut links = self.wire.iter().map(|(from, to, _)| (*from, *to));
        let place = links.position(|link| !self.slow.contains(&link));
        place.inspect(|&place| self.deliver(place)).is_some()
    }

    /// Delivers all messages and those that they cause, except on slow links. No time passes.
    ///
    /// # Panics
    /// If the audit has found a breach.
    pub(crate) fn flush(&mut self) {
        let rests = (0..DELIVERIES_MAX).any(|_| !self.deliver_next());
        assert!(rests, "the nodes never stop sending");
        assert_eq!(self.breaches, []);
    }

    /// Lets time pass and everything arrive, in order.
    pub(crate) fn pass(&mut self, ticks: u32) {
        for _ in 0..ticks {
            self.ids().into_iter().for_each(|id| self.tick(id));
            for _ in 0..self.wire.len() * 20 {
                self.deliver_next();
            }
        }
    }

    /// One step of a random schedule: mostly deliveries out of order, some lost or doubled; ticks;
    /// crashes in the middle of a step, and restarts.
    pub(crate) fn random_step(&mut self, crashes: bool) {
        let ids = self.ids();
        let id = ids[self.chance.random_range(0..ids.len())];
        match self.chance.random_range(0..100) {
            0..60 if !self.wire.is_empty() => {
                let place = self.chance.random_range(0..self.wire.len().min(12));
                match self.chance.random_range(0..20) {
                    0 => drop(self.wire.remove(place)),
                    1 => self.wire.push(self.wire[place].clone()),
                    _ => self.deliver(place),
                }
            }
            60..62 if crashes => self.crash_in_step(id),
            62..80 if !self.is_up(id) => self.start(id),
            _ => self.tick(id),
        }
    }

    /// Crashes a node after some of the outputs of its next step.
    fn crash_in_step(&mut self, id: u64) {
        let crash_after = self.chance.random_range(0..6);
        let to = |(_, to, _): &(NodeId, NodeId, R::Message)| to.0 == id;
        let input = match self.wire.iter().position(to) {
            Some(place) => {
                let (from, _, message) = self.wire.remove(place);
                Input::Message { from, message }
            }
            None => Input::Tick,
        };
        self.step(id, input, Some(crash_after));
    }

    /// Restores all links, and restarts the nodes that are down.
    pub(crate) fn heal(&mut self) {
        self.cut.clear();
        self.slow.clear();
        for id in self.ids() {
            if !self.is_up(id) {
                self.start(id);
            }
        }
    }
}
