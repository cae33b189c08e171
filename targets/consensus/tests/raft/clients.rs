//! Clients, and what they may see: a list that all of them append to is linearizable if all reads
//! are prefixes of one list, and the lengths respect real time.

use std::collections::{BTreeMap, BTreeSet};

use rand::seq::IndexedRandom;
use rand::{Rng, RngExt};
use testimony_consensus::NodeId;
use testimony_consensus::replica::{Reply, Request};

use crate::journal::{Journal, Push, Read, Response};
use crate::world::World;

/// All clients, and the history of what they saw.
pub(crate) struct Clients {
    clients: Vec<Client>,
    ids: u64,
    /// For each acknowledged number, its index in the list and its command.
    places: BTreeMap<u64, (usize, Push)>,
    /// Numbers that certainly were never written.
    never: BTreeSet<u64>,
    /// The longest list that a client saw.
    longest: Vec<u64>,
    /// The minimum length of the list, given the replies so far.
    min_length: usize,
    /// An observation that no linearizable list allows, if there was one.
    pub(crate) violation: Option<String>,
    pub(crate) reads: u64,
    pub(crate) writes: u64,
    /// Whether idle clients begin new operations.
    pub(crate) is_open: bool,
}

#[derive(Default)]
struct Client {
    session: Option<u64>,
    sequence: u64,
    doing: Doing,
    /// The request in flight: its ticket, and how long the client still waits for it.
    attempt: Option<Attempt>,
    /// The node that gets the next attempt; a random one if `None`.
    node: Option<NodeId>,
}

struct Attempt {
    ticket: u64,
    patience: u32,
}

#[derive(Default)]
enum Doing {
    #[default]
    Nothing,
    Opening,
    Writing {
        push: Push,
        /// The minimum length of the list when the write began.
        min_length: usize,
        /// Whether an attempt may have taken effect.
        uncertain: bool,
    },
    Reading {
        /// The minimum length of the list when the read began.
        min_length: usize,
        committed: u64,
    },
}

impl Clients {
    pub(crate) fn new(count: usize) -> Self {
        Clients {
            clients: (0..count).map(|_| Client::default()).collect(),
            ids: 0,
            places: BTreeMap::new(),
            never: BTreeSet::new(),
            longest: Vec::new(),
            min_length: 0,
            violation: None,
            reads: 0,
            writes: 0,
            is_open: true,
        }
    }

    /// Whether no client waits for an answer.
    pub(crate) fn are_idle(&self) -> bool {
        self.clients
            .iter()
            .all(|client| matches!(client.doing, Doing::Nothing))
    }

    /// Lets a random client wait, retry or begin an operation.
    pub(crate) fn act(&mut self, world: &mut World, chance: &mut impl Rng) {
        self.take_replies(world);
        let place = chance.random_range(0..self.clients.len());
        if let Some(attempt) = &mut self.clients[place].attempt {
            attempt.patience = attempt.patience.saturating_sub(1);
            if attempt.patience > 0 {
                return;
            }
            self.lost(place);
        }
        if matches!(self.clients[place].doing, Doing::Nothing) {
            if !self.is_open {
                return;
            }
            self.begin(place, world, chance);
        }
        self.attempt(place, world, chance);
    }

    /// Decides what to do next.
    fn begin(&mut self, place: usize, world: &World, chance: &mut impl Rng) {
        let client = &mut self.clients[place];
        client.doing = if client.session.is_none() {
            Doing::Opening
        } else if chance.random_bool(0.4) {
            let committed = world.properties.committed();
            Doing::Reading {
                min_length: self.min_length,
                committed,
            }
        } else {
            self.ids += 1;
            client.sequence += 1;
            let after = self.longest.last().copied().unwrap_or(0);
            let push = Push {
                id: self.ids,
                after: chance.random_bool(0.3).then_some(after),
            };
            Doing::Writing {
                push,
                min_length: self.min_length,
                uncertain: false,
            }
        };
    }

    fn attempt(&mut self, place: usize, world: &mut World, chance: &mut impl Rng) {
        let client = &mut self.clients[place];
        let request = match (&client.doing, client.session) {
            (Doing::Nothing, _) | (Doing::Writing { .. }, None) => return,
            (Doing::Opening, _) => Request::OpenSession,
            (Doing::Writing { push, .. }, Some(session)) => Request::Apply {
                session,
                sequence: client.sequence,
                command: push.clone(),
            },
            (Doing::Reading { .. }, _) => Request::Query(Read),
        };
        let running = world.running();
        let told = client.node.filter(|node| running.contains(node));
        let Some(node) = told.or_else(|| running.choose(chance).copied()) else {
            return;
        };
        let ticket = world.request(node, request);
        let patience = chance.random_range(1..12);
        self.clients[place].node = Some(node);
        self.clients[place].attempt = Some(Attempt { ticket, patience });
        self.take_replies(world);
    }

    /// Abandons a client's attempt, which makes the outcome of a write unknown.
    fn lost(&mut self, place: usize) {
        let client = &mut self.clients[place];
        client.attempt = None;
        client.node = None;
        if let Doing::Writing { uncertain, .. } = &mut client.doing {
            *uncertain = true;
        }
    }

    pub(crate) fn take_replies(&mut self, world: &mut World) {
        for (ticket, reply) in std::mem::take(&mut world.replies) {
            let waits = |client: &Client| {
                client
                    .attempt
                    .as_ref()
                    .is_some_and(|attempt| attempt.ticket == ticket)
            };
            if let Some(place) = self.clients.iter().position(waits) {
                self.clients[place].attempt = None;
                self.take(place, reply, world);
            }
        }
    }

    fn take(&mut self, place: usize, reply: Reply<Journal>, world: &World) {
        match reply {
            Reply::Session(session) => {
                let client = &mut self.clients[place];
                client.session = Some(session);
                client.sequence = 0;
                client.doing = Doing::Nothing;
            }
            Reply::Applied(response) => self.written(place, &response),
            Reply::Answer(Response::List(list)) => self.read(place, &list, world),
            Reply::NotLeader { leader } => {
                self.clients[place].node = leader;
                self.failed(place);
            }
            Reply::Refused(_) => self.failed(place),
            Reply::SessionExpired => self.expired(place),
            Reply::Uncertain => self.lost(place),
            Reply::Answer(_) | Reply::Done => unreachable!("{reply:?} answers nothing"),
        }
    }

    /// Handles an attempt that had no effect. A third of the certainly failed writes are given up.
    fn failed(&mut self, place: usize) {
        let client = &mut self.clients[place];
        if let Doing::Writing {
            push,
            uncertain: false,
            ..
        } = &client.doing
            && push.id % 3 == 0
        {
            self.never.insert(push.id);
            client.doing = Doing::Nothing;
        }
    }

    /// The attempt had no effect, and there is no way to tell whether an earlier one had.
    fn expired(&mut self, place: usize) {
        let client = &mut self.clients[place];
        client.session = None;
        if let Doing::Writing {
            push,
            uncertain: false,
            ..
        } = &client.doing
        {
            self.never.insert(push.id);
        }
        client.doing = Doing::Nothing;
    }

    fn written(&mut self, place: usize, response: &Response) {
        let doing = std::mem::take(&mut self.clients[place].doing);
        let Doing::Writing {
            push, min_length, ..
        } = doing
        else {
            unreachable!("nothing was written")
        };
        match *response {
            Response::Pushed(at) => {
                self.writes += 1;
                self.min_length = self.min_length.max(at + 1);
                if at < min_length {
                    self.violated(format!("{} is at {at} of a list of {min_length}", push.id));
                }
                self.places.insert(push.id, (at, push));
            }
            Response::Mismatch(_) => drop(self.never.insert(push.id)),
            Response::List(_) => unreachable!("a write is not answered with a list"),
        }
    }

    fn read(&mut self, place: usize, list: &[u64], world: &World) {
        let doing = std::mem::take(&mut self.clients[place].doing);
        let Doing::Reading {
            min_length,
            committed,
        } = doing
        else {
            unreachable!("nothing was read")
        };
        self.reads += 1;
        let properties = &world.properties;
        if properties.committed() > 0 {
            let possible = properties.length_at(committed)..=properties.length_at(u64::MAX);
            assert!(
                possible.contains(&list.len()),
                "{} is not in {possible:?}",
                list.len()
            );
        }
        if list.len() < min_length {
            self.violated(format!(
                "a list of {min_length} was seen, and then one of {}",
                list.len()
            ));
        }
        self.min_length = self.min_length.max(list.len());
        self.saw(list);
    }

    /// Compares a list with everything that was seen before.
    fn saw(&mut self, list: &[u64]) {
        let common = self.longest.len().min(list.len());
        if self.longest[..common] != list[..common] {
            self.violated(format!("{:?} was seen, and then {list:?}", self.longest));
        }
        if list.len() > self.longest.len() {
            self.longest = list.to_vec();
        }
    }

    /// Compares the list at the end with everything that was said.
    pub(crate) fn conclude(&mut self, list: &[u64]) {
        if list.len() < self.min_length {
            self.violated(format!(
                "a list of {} was seen; {list:?} is left",
                self.min_length
            ));
        }
        self.saw(list);
        for (id, (place, push)) in self.places.clone() {
            if list.get(place) != Some(&id) {
                self.violated(format!(
                    "{id} was acknowledged at {place}, which is lost: {list:?}"
                ));
                continue;
            }
            let before = place.checked_sub(1).map_or(0, |before| list[before]);
            if push.after.is_some_and(|after| after != before) {
                self.violated(format!("{push:?} came after {before}: {list:?}"));
            }
        }
        let mut once = BTreeSet::new();
        for id in list {
            if !once.insert(id) {
                self.violated(format!("{id} was written twice: {list:?}"));
            }
            if self.never.contains(id) {
                self.violated(format!("{id} was certainly not written, and was: {list:?}"));
            }
        }
    }

    fn violated(&mut self, what: String) {
        self.violation.get_or_insert(what);
    }
}
