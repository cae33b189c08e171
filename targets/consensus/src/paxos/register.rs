//! `paxos-register`: keys that are chosen once, each by an instance of single-decree Paxos.
//!
//! `propose(v)` at a key is the command `cas [null, v]`: swapped if this very proposal was chosen,
//! else the value that was. Proposals carry the node and the ticket of their request, so that two
//! of the same value are told apart.
//!
//! A read runs a round too. If a majority promises and none of it has accepted anything, the key is
//! `null`: let the round have ballot b, and take any value that is ever chosen, in ballot c. Some
//! acceptor of the read's majority has accepted it, and had not when it promised b; so c > b, since
//! it accepts nothing lower afterwards. Then the value was chosen after this promise, hence after
//! the read was called, if the round began after that. Every operation that saw the value returned
//! after the read was called, so the read may be ordered first. A read that comes while a round is
//! under way therefore waits for the next one. If something was accepted, the read sees to it that
//! it is chosen and answers with that: what one node has accepted may be chosen already.
//!
//! Rounds that collide are tried again after a pause drawn at random. The mode `no-back-off` leaves
//! the pause out: two proposers may then refuse each other for ever, which their count of rounds
//! shows.

mod audit;
mod disk;
mod message;
mod replica;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rand_chacha::ChaCha8Rng;
use serde_json::Value;

use super::Ballot;
use super::synod::{Instance, SynodContext, SynodEffect};
use crate::machine::store::{Command, Query, Response, Store};
use crate::replica::node_id::NodeId;
use crate::replica::{Note, Output, Reply, Request};

pub(crate) use audit::RegisterAudit;
pub(crate) use disk::{RegisterDisk, RegisterRecord};
pub(crate) use message::{Proposal, RegisterMessage};

use message::RegisterBody;

/// One node: proposer and acceptor of every key.
pub(crate) struct PaxosRegister {
    id: NodeId,
    acceptors: Arc<BTreeSet<NodeId>>,
    backs_off: bool,
    chance: ChaCha8Rng,
    now: u64,
    keys: BTreeMap<String, Key>,
    /// The keys whose proposer is not idle.
    active: BTreeSet<String>,
    rounds: u64,
    /// The proposals that this step has learnt are chosen.
    learnt: Vec<(String, Proposal)>,
    outputs: Vec<Output<Self>>,
}

/// A key at this node.
struct Key {
    instance: Instance<Proposal>,
    chosen: Option<Proposal>,
    requests: Vec<WaitingRequest>,
}

/// A client's request that waits for the outcome of a round.
struct WaitingRequest {
    ticket: u64,
    want: Want,
    /// The last round that this node had begun when the request arrived.
    after: u64,
}

enum Want {
    Propose(Value),
    Read,
    Contains,
}

impl Key {
    fn new(instance: Instance<Proposal>) -> Self {
        Key {
            instance,
            chosen: None,
            requests: Vec::new(),
        }
    }

    /// The state of the key `name`, which is created if it is missing. The name is copied only
    /// then, because duelling proposers look up the same key all the time.
    fn find<'a>(keys: &'a mut BTreeMap<String, Key>, name: &str) -> &'a mut Key {
        if !keys.contains_key(name) {
            let new = Key::new(Instance::new(super::Kept::default()));
            keys.insert(name.to_owned(), new);
        }
        keys.get_mut(name).expect("it was there or is now")
    }

    /// The node's proposal if it is free to choose: the first value that was requested.
    fn proposal(requests: &[WaitingRequest], node: NodeId) -> Option<Proposal> {
        requests.iter().find_map(|request| match &request.want {
            Want::Propose(value) => Some(Proposal {
                node,
                ticket: request.ticket,
                value: value.clone(),
            }),
            Want::Read | Want::Contains => None,
        })
    }
}

impl PaxosRegister {
    fn tick(&mut self) {
        self.now += 1;
        for key in self.active.clone() {
            self.with_instance(&key, |state, context| state.instance.tick(context));
        }
    }

    fn request(&mut self, ticket: u64, request: Request<Store>) {
        let wanted = match request {
            Request::Apply {
                command: Command::Cas { key, old, new },
                ..
            } if old.is_null() && !new.is_null() => (key, Want::Propose(new)),
            Request::Query(Query::Read { key }) => (key, Want::Read),
            Request::Query(Query::Contains { key }) => (key, Want::Contains),
            Request::Query(Query::Transact(_) | Query::Watch(_)) | Request::Apply { .. } => {
                return self.refuse(
                    ticket,
                    "a key is chosen once: only cas from null is offered",
                );
            }
            Request::OpenSession => {
                return self.refuse(ticket, "there are no sessions: a key is chosen once");
            }
            Request::AddNode(_) | Request::RemoveNode(_) => {
                return self.refuse(ticket, "the acceptors are fixed");
            }
            Request::Transfer(_) => return self.refuse(ticket, "nobody leads"),
            Request::Snapshot => return self.refuse(ticket, "there is no log"),
        };
        let (key, want) = wanted;
        self.want(&key, ticket, want);
    }

    /// Queues a client's request on a key. Answers at once if the key's value is chosen, and else
    /// begins a Paxos round unless one is under way.
    fn want(&mut self, key: &str, ticket: u64, want: Want) {
        let state = self.key(key);
        let after = state.instance.round();
        state.requests.push(WaitingRequest {
            ticket,
            want,
            after,
        });
        if state.chosen.is_some() {
            return self.answer(key);
        }
        self.with_instance(key, |state, context| {
            if state.instance.is_idle() {
                state.instance.begin(context);
            }
        });
    }

    fn receive(&mut self, from: NodeId, message: RegisterMessage) {
        let RegisterMessage { key, body } = message;
        match body {
            RegisterBody::Chosen(proposal) => self.learn(&key, &proposal),
            RegisterBody::Synod(said) => {
                if let Some(chosen) = self.key(&key).chosen.clone() {
                    if said.is_request() && from != self.id {
                        self.send(from, key, RegisterBody::Chosen(chosen));
                    }
                    return;
                }
                let node = self.id;
                self.with_instance(&key, |state, context| {
                    let Key {
                        instance, requests, ..
                    } = state;
                    instance.receive(from, said, || Key::proposal(requests, node), context);
                });
            }
        }
    }

    fn key(&mut self, key: &str) -> &mut Key {
        Key::find(&mut self.keys, key)
    }

    /// Calls `act` on the state of `key`, and carries out the resulting effects.
    fn with_instance(
        &mut self,
        key: &str,
        act: impl FnOnce(&mut Key, &mut SynodContext<'_, Proposal>),
    ) {
        let state = Key::find(&mut self.keys, key);
        let mut context = SynodContext {
            id: self.id,
            majority: self.acceptors.len() / 2 + 1,
            now: self.now,
            backs_off: self.backs_off,
            chance: &mut self.chance,
            effects: Vec::new(),
        };
        act(state, &mut context);
        let effects = context.effects;
        if state.instance.is_idle() {
            self.active.remove(key);
        } else if !self.active.contains(key) {
            self.active.insert(key.to_owned());
        }
        effects
            .into_iter()
            .for_each(|effect| self.carry_out(key, effect));
    }

    /// Performs a side effect, such as a disk write, for the Paxos instance that decides `key`.
    fn carry_out(&mut self, key: &str, effect: SynodEffect<Proposal>) {
        match effect {
            SynodEffect::Save(kept) => {
                let record = RegisterRecord {
                    key: key.to_owned(),
                    kept,
                };
                self.outputs.push(Output::Save(record));
            }
            SynodEffect::SendTo(to, message) => {
                self.send(to, key.to_owned(), RegisterBody::Synod(message));
            }
            SynodEffect::SendToAll(message) => {
                for &to in Arc::clone(&self.acceptors).iter() {
                    self.send(to, key.to_owned(), RegisterBody::Synod(message.clone()));
                }
            }
            SynodEffect::Begins(ballot) => self.record_new_round(key, ballot),
            SynodEffect::Chosen(proposal) => {
                // Only the proposer has counted the majority, so it tells the other nodes.
                self.learn(key, &proposal);
                self.announce_chosen(key, &proposal);
            }
            SynodEffect::Unclaimed { round } => self.answer_reads_as_absent(key, round),
        }
    }

    /// Counts and logs a round that this node has begun for `key`.
    fn record_new_round(&mut self, key: &str, ballot: Ballot) {
        self.rounds += 1;

        let campaigns = Note::Campaigns(ballot.number());
        self.outputs.push(Output::Note(campaigns));
        let text = format!("begins round {ballot} for `{key}`");
        self.outputs.push(Output::Note(Note::Says(text)));
    }

    /// Tells all other acceptors which proposal was chosen for `key`.
    fn announce_chosen(&mut self, key: &str, proposal: &Proposal) {
        for &to in Arc::clone(&self.acceptors).iter() {
            if to != self.id {
                self.send(to, key.to_owned(), RegisterBody::Chosen(proposal.clone()));
            }
        }
    }

    /// Handles a round that found no accepted value. Reads that arrived before it began are told
    /// that the key is absent. Later requests need another round.
    fn answer_reads_as_absent(&mut self, key: &str, round: u64) {
        let state = self.key(key);
        let requests = std::mem::take(&mut state.requests);
        let (known, waiting): (Vec<WaitingRequest>, _) = requests
            .into_iter()
            .partition(|request| request.after < round);
        let is_over = waiting.is_empty();
        state.requests = waiting;
        for request in known {
            let response = match request.want {
                Want::Contains => Response::Found(false),
                Want::Read | Want::Propose(_) => Response::Value(Value::Null),
            };
            let reply = Reply::Answer(response);
            let ticket = request.ticket;
            self.outputs.push(Output::Reply { ticket, reply });
        }
        if !is_over {
            self.with_instance(key, |state, context| state.instance.begin(context));
        }
    }

    fn learn(&mut self, key: &str, proposal: &Proposal) {
        self.learnt.push((key.to_owned(), proposal.clone()));
        let state = self.key(key);
        if state.chosen.is_none() {
            state.chosen = Some(proposal.clone());
            self.active.remove(key);
        }
        self.answer(key);
    }

    /// Answers everything that waits for a key which is chosen.
    fn answer(&mut self, key: &str) {
        let node = self.id;
        let state = self.key(key);
        let Some(chosen) = state.chosen.clone() else {
            return;
        };
        for WaitingRequest { ticket, want, .. } in std::mem::take(&mut state.requests) {
            let is_own = (chosen.node, chosen.ticket) == (node, ticket);
            let reply = match want {
                Want::Propose(_) if is_own => Reply::Applied(Response::Swapped),
                Want::Propose(_) => Reply::Applied(Response::Mismatch(chosen.value.clone())),
                Want::Read => Reply::Answer(Response::Value(chosen.value.clone())),
                Want::Contains => Reply::Answer(Response::Found(true)),
            };
            self.outputs.push(Output::Reply { ticket, reply });
        }
    }

    fn send(&mut self, to: NodeId, key: String, body: RegisterBody) {
        let message = RegisterMessage { key, body };
        if to == self.id {
            return self.receive(to, message);
        }
        self.outputs.push(Output::Send { to, message });
    }

    fn refuse(&mut self, ticket: u64, why: &str) {
        let reply = Reply::Refused(why.to_owned());
        self.outputs.push(Output::Reply { ticket, reply });
    }
}
