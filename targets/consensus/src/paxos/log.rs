//! `paxos`: a replicated log without a leader; each position is chosen by an instance of Paxos.
//!
//! A node that has commands proposes them together for the first position that it does not know to
//! be chosen. If others' commands are chosen there, it goes on with the next position; if rounds
//! collide, it tries again after a pause drawn at random. It leaves a position only when it is
//! chosen, so none of its commands is ever chosen twice, and the log has no gaps to fill. Clients
//! that repeat a command elsewhere are told apart by sessions.
//!
//! A read takes a place in the log, and is answered with the state there. The mode `quorum-read`
//! does without: it asks a majority for its answers and takes that of the node that has applied
//! most. That is not linearizable. A command is chosen, and its client told, when a majority has
//! *accepted* it, but only its proposer knows that; the others apply it when they hear so. Until
//! then a majority without the proposer answers with the state before, and of two reads one after
//! the other the second may be answered by nodes that are behind those of the first.
//!
//! A node that has nothing, or was away, asks another for what is chosen, and replays it. Snapshots
//! take the place of positions that are chosen, so it may be given one to begin with. Then it does
//! not know which of its own commands are in there, and proposes them again; sessions see to it
//! that each is executed once. A node outside the first members may catch up too; the acceptors
//! stay the same.

mod audit;
mod catch_up;
mod disk;
mod message;
mod quorum_read;
mod replica;
mod requests;
mod snapshots;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::snapshots::Snapshots;
use super::state::PaxosState;
use super::synod::{Instance, SynodContext, SynodEffect};
use super::{PaxosSnapshot, Position, Synod};
use crate::machine::StateMachine;
use crate::replica::node_id::NodeId;
use crate::replica::{Note, Output, Reply};

pub(crate) use audit::ChosenBatches;
pub(crate) use disk::{LogDisk, LogRecord};
pub(crate) use message::LogMessage;
use requests::Entry;

use message::{Batch, LogBody};
use quorum_read::Poll;

/// The maximum number of commands at one position.
const BATCH_MAX: usize = 64;
/// A proposer that lost a position waits for up to this many ticks, so that the winner does not win
/// for ever.
const PAUSE: u64 = 4;

/// One node: proposer and acceptor of every position.
pub(crate) struct Paxos<M: StateMachine> {
    id: NodeId,
    acceptors: Arc<BTreeSet<NodeId>>,
    reads_by_quorum: bool,
    seed: u64,
    /// Reseeded at every tick, so that removing a command from a run does not change later draws.
    rng: ChaCha8Rng,
    now: u64,
    state: PaxosState<M>,
    applied: Position,
    /// The batches known to be chosen, even beyond gaps, except those kept only in a snapshot.
    chosen: BTreeMap<Position, Batch<M::Command>>,
    snapshots: Snapshots,
    /// The Paxos instances of the positions that are not yet known to be chosen.
    undecided_instances: BTreeMap<Position, Instance<Batch<M::Command>>>,
    /// The entries that this node has to propose, in the order of its requests.
    entries_to_propose: Vec<Entry<M::Command>>,
    /// The queries of the reads in `entries_to_propose`, by ticket.
    reads_through_log: BTreeMap<u64, M::Query>,
    quorum_reads: BTreeMap<u64, Poll<M>>,
    /// The tick at which this node may propose again.
    next_proposal_tick: u64,
    rounds: u64,
    /// How many Paxos rounds have failed lately. A new position starts with this count for its
    /// back-off, since proposers that collide at one position will at the next.
    failures: u32,
    /// The batches that this step has learnt are chosen.
    chosen_in_this_step: Vec<(Position, Batch<M::Command>)>,
    outputs: Vec<Output<Self>>,
}

impl<M: StateMachine> Paxos<M> {
    fn tick(&mut self) {
        self.now += 1;
        self.rng = ChaCha8Rng::seed_from_u64(self.seed ^ self.now.rotate_left(16));
        self.with_instance(self.applied + 1, |instance, context| instance.tick(context));
        self.tick_catch_up();
        self.tick_polls();
    }

    fn receive(&mut self, from: NodeId, message: LogMessage<M>) {
        match message.0 {
            LogBody::Synod(position, said) => self.on_synod(from, position, said),
            LogBody::Log { first, batches } => self.on_log(from, first, batches),
            LogBody::Missing(first) => self.on_missing(from, first),
            LogBody::Snapshot(snapshot) => self.on_snapshot(from, snapshot),
            LogBody::Query { ticket, query } => self.on_poll(from, ticket, &query),
            LogBody::Answer {
                ticket,
                applied,
                response,
            } => self.on_answer(from, ticket, applied, response),
        }
    }

    /// A message about a chosen position is answered with what is chosen from there on.
    fn on_synod(&mut self, from: NodeId, position: Position, said: Synod<Batch<M::Command>>) {
        if self.is_chosen(position) {
            if said.is_request() && from != self.id {
                self.send_log(from, position);
            }
            return;
        }
        let own_batch = match &said {
            Synod::Promise { .. } => self.own_batch(),
            _ => None,
        };
        self.with_instance(position, |instance, context| {
            instance.receive(from, said, || own_batch, context);
        });
    }

    /// Whether a position is known to be chosen.
    fn is_chosen(&self, position: Position) -> bool {
        position <= self.applied || self.chosen.contains_key(&position)
    }

    /// The batch that this node proposes if no accepted value binds it: the front of its queue.
    fn own_batch(&self) -> Option<Batch<M::Command>> {
        let batch: Vec<_> = self
            .entries_to_propose
            .iter()
            .take(BATCH_MAX)
            .cloned()
            .collect();
        (!batch.is_empty()).then(|| batch.into())
    }

    /// Begins a round for the first position that is not known to be chosen, if there is need.
    fn propose(&mut self) {
        if self.entries_to_propose.is_empty() || self.now < self.next_proposal_tick {
            return;
        }
        self.with_instance(self.applied + 1, |instance, context| {
            if instance.is_idle() {
                instance.begin(context);
            }
        });
    }

    /// Calls `f` on the Paxos instance of `position`, and carries out the resulting effects.
    fn with_instance(
        &mut self,
        position: Position,
        f: impl FnOnce(&mut Instance<Batch<M::Command>>, &mut SynodContext<'_, Batch<M::Command>>),
    ) {
        let failures = self.failures;
        let new = || Instance::after(failures);
        let instance = self.undecided_instances.entry(position).or_insert_with(new);
        let mut context = SynodContext {
            id: self.id,
            majority: self.acceptors.len() / 2 + 1,
            now: self.now,
            backs_off: true,
            chance: &mut self.rng,
            effects: Vec::new(),
        };
        f(instance, &mut context);
        for effect in context.effects {
            self.carry_out(position, effect);
        }
    }

    fn carry_out(&mut self, position: Position, effect: SynodEffect<Batch<M::Command>>) {
        match effect {
            SynodEffect::Save(kept) => self.save(LogRecord::Open { position, kept }),
            SynodEffect::SendTo(to, said) => self.send(to, LogBody::Synod(position, said)),
            SynodEffect::SendToAll(said) => {
                for &to in Arc::clone(&self.acceptors).iter() {
                    self.send(to, LogBody::Synod(position, said.clone()));
                }
            }
            SynodEffect::Begins(ballot) => {
                self.rounds += 1;
                let campaigns = Note::Campaigns(ballot.number());
                self.outputs.push(Output::Note(campaigns));
                let says = format!("begins round {ballot} for position {position}");
                self.outputs.push(Output::Note(Note::Says(says)));
            }
            SynodEffect::Chosen(batch) => {
                let own = self.id;
                for &to in Arc::clone(&self.acceptors).iter().filter(|to| **to != own) {
                    let batches = vec![batch.clone()];
                    let first = position;
                    self.send(to, LogBody::Log { first, batches });
                }
                self.learn(position, batch);
            }
            SynodEffect::Unclaimed { .. } => {}
        }
    }

    /// Records that `batch` is chosen at `position`. It replaces the promise and the accepted value
    /// there, since it answers every later request about the position.
    fn learn(&mut self, position: Position, batch: Batch<M::Command>) {
        if self.is_chosen(position) {
            return;
        }
        if let Some(instance) = self.undecided_instances.remove(&position) {
            self.failures = instance.failures().saturating_sub(1);
        }
        self.save(LogRecord::Chosen {
            position,
            batch: batch.clone(),
        });
        let is_lost =
            position == self.applied + 1 && batch.iter().all(|entry| entry.node != self.id);
        if is_lost && !self.entries_to_propose.is_empty() {
            self.next_proposal_tick = self.now + self.rng.random_range(0..PAUSE);
        }
        self.chosen.insert(position, batch.clone());
        self.chosen_in_this_step.push((position, batch));
        self.apply_chosen();
    }

    fn apply_chosen(&mut self) {
        while let Some(batch) = self.chosen.get(&(self.applied + 1)) {
            self.applied += 1;
            for entry in batch.iter() {
                let reply = self.state.apply(&entry.action);
                if entry.node != self.id {
                    continue;
                }
                let Some(place) = self
                    .entries_to_propose
                    .iter()
                    .position(|queued| queued.ticket == entry.ticket)
                else {
                    continue;
                };
                self.entries_to_propose.remove(place);
                let ticket = entry.ticket;
                let reply = match self.reads_through_log.remove(&ticket) {
                    Some(query) => Reply::Answer(self.state.machine.query(&query)),
                    None => reply,
                };
                self.outputs.push(Output::Reply { ticket, reply });
            }
        }
    }

    fn save(&mut self, record: LogRecord<M::Command>) {
        self.outputs.push(Output::Save(record));
    }

    fn send(&mut self, to: NodeId, said: LogBody<M>) {
        let message = LogMessage(said);
        if to == self.id {
            return self.receive(to, message);
        }
        self.outputs.push(Output::Send { to, message });
    }

    fn reply(&mut self, ticket: u64, reply: Reply<M>) {
        self.outputs.push(Output::Reply { ticket, reply });
    }
}
