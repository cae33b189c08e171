//! Injects random faults into a cluster from a seed, and then heals them all.

use std::collections::BTreeSet;

use rand::seq::{IndexedRandom, IteratorRandom};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_consensus::NodeId;
use testimony_consensus::bug::Bug;
use testimony_consensus::raft::{Config, Event, RaftInput, RaftRole};
use testimony_consensus::replica::{Reply, Request};

use crate::clients::Clients;
use crate::journal::{Journal, Read, Response};
use crate::properties::Properties;
use crate::world::World;

/// The number of random steps with faults, and the most ticks that recovery may take afterwards.
const STEPS: usize = 30_000;
const RECOVERY_TICKS: usize = 1000;
/// With more messages than this in flight, a run only delivers messages.
const CROWDED: usize = 60;
/// The most deliveries between two ticks during recovery.
const BURST: usize = 10_000;

/// The parameters of a run. Each run leaves some kinds of trouble out.
#[derive(Clone, Debug)]
pub(crate) struct Profile {
    pub(crate) voters: u64,
    /// Nodes that are no members at first.
    pub(crate) spares: u64,
    /// How probable it is that a message is lost, or delivered twice.
    pub(crate) loss: f64,
    pub(crate) twice: f64,
    /// A message is overtaken by this many others at most.
    pub(crate) disorder: usize,
    pub(crate) clients: usize,
    /// The weights with which a random step picks each kind of fault.
    pub(crate) crashes: u32,
    pub(crate) partitions: u32,
    pub(crate) changes: u32,
    pub(crate) transfers: u32,
    pub(crate) snapshots: u32,
    /// The most steps after which a new leader is isolated; 0 turns this fault off.
    pub(crate) isolate_leader_within: u32,
    /// All clocks tick at once, and reads rely on that.
    pub(crate) leases: bool,
    pub(crate) config: Config,
}

impl Profile {
    /// Drawn from a seed.
    pub(crate) fn draw(seed: u64) -> Self {
        let mut chance = ChaCha8Rng::seed_from_u64(seed);
        let mut often = || *[0, 1, 2, 5].choose(&mut chance).unwrap();
        let crashes = often();
        let partitions = often();
        let changes = often();
        let transfers = often();
        let snapshots = often();
        let leases = chance.random_ratio(1, 3);
        let isolate_leader_within = if chance.random_ratio(1, 4) { 100 } else { 0 };
        let mut config = Config::new(NodeId(0), []);
        config.election_ticks = 10..20;
        config.heartbeat_ticks = 3;
        config.pre_vote = chance.random_bool(0.7);
        config.check_quorum = chance.random_bool(0.7) || changes > 0 || leases;
        config.lease_reads = leases;
        config.snapshot_every = *[0, 4, 10, 40].choose(&mut chance).unwrap();
        config.entries_per_message = *[1, 2, 5, 100].choose(&mut chance).unwrap();
        config.sessions_max = *[6, 100].choose(&mut chance).unwrap();
        config.seed = seed;
        Profile {
            voters: *[3, 4, 5, 5].choose(&mut chance).unwrap(),
            spares: if changes > 0 { 2 } else { 0 },
            loss: *[0.0, 0.02, 0.15].choose(&mut chance).unwrap(),
            twice: *[0.0, 0.02, 0.15].choose(&mut chance).unwrap(),
            disorder: *[1, 3, 30].choose(&mut chance).unwrap(),
            clients: 4,
            crashes,
            partitions,
            changes,
            transfers,
            snapshots,
            isolate_leader_within,
            leases,
            config,
        }
    }

    fn configs(&self) -> impl Iterator<Item = Config> {
        let voters: BTreeSet<NodeId> = (1..=self.voters).map(NodeId).collect();
        (1..=self.voters + self.spares)
            .map(NodeId)
            .map(move |id| Config {
                id,
                voters: if voters.contains(&id) {
                    voters.clone()
                } else {
                    BTreeSet::new()
                },
                ..self.config.clone()
            })
    }
}

/// One kind of random step.
type Action = fn(&mut Run);

/// One run.
pub(crate) struct Run {
    pub(crate) profile: Profile,
    pub(crate) world: World,
    pub(crate) clients: Clients,
    chance: ChaCha8Rng,
    /// The leader that is cut off next, and after how many steps.
    next_isolation: Option<(NodeId, u32)>,
}

impl Run {
    pub(crate) fn new(mut profile: Profile, bug: Option<Bug>) -> Self {
        profile.config.bug = bug;
        let properties = match bug {
            Some(_) => Properties::off(),
            None => Properties::default(),
        };
        let world = World::new(profile.configs(), properties);
        let chance = ChaCha8Rng::seed_from_u64(profile.config.seed ^ 0x5eed);
        Run {
            world,
            clients: Clients::new(profile.clients),
            chance,
            profile,
            next_isolation: None,
        }
    }

    /// Injects faults, heals them, and checks a final read. Returns whether the cluster recovered.
    pub(crate) fn run(&mut self) -> bool {
        for _ in 0..STEPS {
            self.random_step();
            self.isolate_new_leaders();
        }
        let has_recovered = self.recover();
        if let Some(list) = self.last_read() {
            self.clients.conclude(&list);
        }
        has_recovered
    }

    fn random_step(&mut self) {
        if self.world.wire.len() > CROWDED {
            return self.deliver();
        }
        let Profile {
            crashes,
            partitions,
            changes,
            transfers,
            snapshots,
            ..
        } = self.profile;
        let weights: [(u32, Action); 9] = [
            (1200, Run::deliver),
            (300, Run::tick),
            (120, Run::act),
            (crashes, Run::crash_or_start),
            (crashes.div_ceil(5), Run::crash_many),
            (partitions, Run::cut_or_heal),
            (changes, Run::change_members),
            (transfers, Run::transfer),
            (snapshots, Run::snapshot),
        ];
        let (_, action) = weights
            .choose_weighted(&mut self.chance, |(weight, _)| *weight)
            .unwrap();
        action(self);
    }

    fn deliver(&mut self) {
        let places = self.world.wire.len().min(self.profile.disorder);
        if places == 0 {
            return;
        }
        let place = self.chance.random_range(0..places);
        if self.chance.random_bool(self.profile.twice) {
            let copy = self.world.wire[place].clone();
            self.world.wire.push(copy);
        }
        if self.chance.random_bool(self.profile.loss) {
            self.world.wire.remove(place);
        } else {
            self.world.deliver(place);
        }
    }

    fn tick(&mut self) {
        let running = self.world.running();
        if self.profile.leases {
            // All nodes tick together, so they do it less often to keep the same rate.
            if self.chance.random_ratio(1, 5) {
                running.into_iter().for_each(|id| self.world.tick(id));
            }
        } else if let Some(id) = running.choose(&mut self.chance) {
            self.world.tick(*id);
        }
    }

    fn act(&mut self) {
        self.clients.act(&mut self.world, &mut self.chance);
    }

    fn crash_or_start(&mut self) {
        let down = self
            .world
            .ids()
            .into_iter()
            .filter(|id| !self.world.running().contains(id));
        let down = down.choose(&mut self.chance);
        match down {
            Some(id) if self.chance.random_bool(0.6) => self.world.start(id),
            _ => self.crash(),
        }
    }

    /// Crashes a node, often the leader, and often in the middle of a step. Sometimes restarts it
    /// at once.
    fn crash(&mut self) {
        let running = self.world.running();
        let victim = match self.world.leader() {
            Some(leader) if self.chance.random_bool(0.4) => Some(leader),
            _ => running.choose(&mut self.chance).copied(),
        };
        let Some(id) = victim else {
            return;
        };
        let survive = Some(self.chance.random_range(0..6));
        let place = self
            .world
            .wire
            .iter()
            .position(|envelope| envelope.to == id);
        match place {
            Some(place) if self.chance.random_bool(0.8) => {
                let envelope = self.world.wire.remove(place);
                self.world
                    .step_and_crash(id, RaftInput::Message(envelope), survive);
            }
            _ => self.world.crash(id),
        }
        if self.chance.random_bool(0.3) {
            self.world.start(id);
        }
    }

    /// Ends all nodes, or most of them, and starts them again.
    fn crash_many(&mut self) {
        for id in self.world.running() {
            if self.chance.random_bool(0.8) {
                self.world.crash(id);
                self.world.start(id);
            }
        }
    }

    fn cut_or_heal(&mut self) {
        let was_cut = !self.world.cut.is_empty();
        if self.chance.random_bool(0.9) {
            self.world.cut.clear();
        }
        if was_cut && self.chance.random_bool(0.8) {
            return;
        }
        let ids = self.world.ids();
        let is_one_way = self.chance.random_bool(0.2);
        let size = *[1, ids.len() / 2].choose(&mut self.chance).unwrap();
        let mut side: Vec<NodeId> = ids.iter().copied().sample(&mut self.chance, size);
        if let Some(leader) = self.world.leader()
            && self.chance.random_bool(0.5)
        {
            side[0] = leader;
        }
        self.cut_off(&side, is_one_way);
    }

    /// Cuts the newest leader off, some time after its election, and lets the others talk again.
    fn isolate_new_leaders(&mut self) {
        for (id, event) in std::mem::take(&mut self.world.events) {
            let is_new = matches!(event, Event::BecameLeader { .. });
            if is_new && self.profile.isolate_leader_within > 0 && self.chance.random_bool(0.7) {
                self.next_isolation = Some((
                    id,
                    self.chance
                        .random_range(0..=self.profile.isolate_leader_within),
                ));
            }
        }
        match &mut self.next_isolation {
            Some((id, 0)) => {
                let id = *id;
                self.next_isolation = None;
                self.world.cut.clear();
                self.cut_off(&[id], false);
            }
            Some((_, steps)) => *steps -= 1,
            None => {}
        }
    }

    /// Cuts the links from `side` to the other nodes, and those back unless `is_one_way`.
    fn cut_off(&mut self, side: &[NodeId], is_one_way: bool) {
        for &from in side {
            for to in self.world.ids().into_iter().filter(|id| !side.contains(id)) {
                self.world.cut.insert((from, to));
                if !is_one_way {
                    self.world.cut.insert((to, from));
                }
            }
        }
    }

    /// A node that believes it leads, which is not always the right one.
    fn any_leader(&mut self) -> Option<NodeId> {
        let running = self.world.running().into_iter();
        let leads = |id: &NodeId| self.world.status(*id).role == RaftRole::Leader;
        running.filter(leads).choose(&mut self.chance)
    }

    fn change_members(&mut self) {
        let Some(leader) = self.any_leader() else {
            return;
        };
        let Some(id) = self.world.ids().choose(&mut self.chance).copied() else {
            return;
        };
        let voters = self.world.status(leader).voters;
        let request = if !voters.contains(&id) {
            Request::AddNode(id)
        } else if voters.len() > 3 {
            Request::RemoveNode(id)
        } else {
            return;
        };
        self.world.request(leader, request);
    }

    fn transfer(&mut self) {
        let Some(leader) = self.any_leader() else {
            return;
        };
        let Some(id) = self.world.ids().choose(&mut self.chance).copied() else {
            return;
        };
        self.world.request(leader, Request::Transfer(id));
    }

    fn snapshot(&mut self) {
        if let Some(id) = self.world.running().choose(&mut self.chance) {
            self.world.request(*id, Request::Snapshot);
        }
    }

    /// Heals all faults. Returns whether every client is answered and all members agree in time.
    fn recover(&mut self) -> bool {
        self.world.cut.clear();
        self.clients.is_open = false;
        for id in self.world.ids() {
            if !self.world.running().contains(&id) {
                self.world.start(id);
            }
        }
        (0..RECOVERY_TICKS).any(|_| {
            self.settle();
            self.world
                .ids()
                .into_iter()
                .for_each(|id| self.world.tick(id));
            (0..4).for_each(|_| self.act());
            self.is_at_rest()
        })
    }

    /// Delivers everything, in order.
    fn settle(&mut self) {
        for _ in 0..BURST {
            if self.world.wire.is_empty() {
                return;
            }
            self.world.deliver(0);
        }
        assert!(
            self.profile.config.bug.is_some(),
            "the nodes never stop talking"
        );
        self.world.wire.clear();
    }

    fn is_at_rest(&self) -> bool {
        let Some(leader) = self.world.leader() else {
            return false;
        };
        let leader = self.world.status(leader);
        let agrees = |id: &NodeId| {
            let status = self.world.status(*id);
            status.applied == leader.last_index && status.leader == Some(leader.id)
        };
        leader.applied == leader.last_index
            && leader.voters.iter().all(agrees)
            && self.world.unanswered.is_empty()
            && self.clients.are_idle()
    }

    /// The list, read from the leader.
    fn last_read(&mut self) -> Option<Vec<u64>> {
        let leader = self.world.leader()?;
        self.world.replies.clear();
        let ticket = self.world.request(leader, Request::Query(Read));
        self.settle();
        let reply = self
            .world
            .replies
            .iter()
            .find(|(answered, _)| *answered == ticket);
        match reply {
            Some((_, Reply::<Journal>::Answer(Response::List(list)))) => Some(list.clone()),
            _ => None,
        }
    }
}
