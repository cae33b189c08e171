//! One instance of single-decree Paxos at one node: its acceptor and its proposer ("Paxos Made
//! Simple", section 2; the synod of "The Part-Time Parliament").
//!
//! The owner of the instances carries their messages, also those to the node itself, and knows what
//! is chosen.

use std::collections::BTreeSet;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};

use super::Ballot;
use crate::replica::node_id::NodeId;

/// The timeout of a round's phase, in ticks. It doubles after each failure.
const TIMEOUT_TICKS: u64 = 10;
/// How often the timeout doubles at most, so that a proposer does not wait long after a partition.
const DOUBLINGS: u32 = 4;
/// How often the longest back-off doubles at most. On an overloaded machine a round takes a quarter
/// of a second, and five proposers then need pauses of a second for one to finish.
const PAUSE_DOUBLINGS: u32 = 6;

/// A message about one Paxos instance.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Synod<V> {
    /// Asks for a promise to reject lower ballots, and for the last accepted value.
    Prepare(Ballot),
    /// Gives the promise, with the value that the sender accepted last.
    Promise {
        /// The ballot of the request that this answers.
        ballot: Ballot,
        /// The last accepted value, with its ballot.
        accepted: Option<(Ballot, V)>,
    },
    /// Rejects `ballot`, because the sender has promised a higher one.
    Refuse {
        /// The ballot of the request that this answers.
        ballot: Ballot,
        /// The ballot that the sender has promised.
        promised: Ballot,
    },
    /// Asks the receiver to accept a value.
    Accept {
        /// The proposer's ballot.
        ballot: Ballot,
        /// The proposed value.
        value: V,
    },
    /// Confirms that the sender has accepted the value of this ballot.
    Accepted(Ballot),
}

/// A node's durable state for one instance.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Kept<V> {
    /// The last round that this node began. It is saved so that no number is used twice.
    pub(crate) round: u64,
    /// The promised ballot: the acceptor accepts no lower one.
    pub(crate) promised: Ballot,
    /// The last ballot and value that it accepted.
    pub(crate) accepted: Option<(Ballot, V)>,
}

/// The acceptor and the proposer of one Paxos instance.
#[derive(Clone, Debug)]
pub(super) struct Instance<V> {
    kept: Kept<V>,
    /// The highest round that any proposer is known to have begun.
    seen: u64,
    attempt: Attempt<V>,
    failures: u32,
}

/// The proposer's current phase.
#[derive(Clone, Debug)]
enum Attempt<V> {
    Idle,
    Prepares {
        ballot: Ballot,
        promised: BTreeSet<NodeId>,
        /// The proposal with the highest ballot that a promise has reported.
        highest_accepted: Option<(Ballot, V)>,
        until: u64,
    },
    Proposes {
        ballot: Ballot,
        value: V,
        accepted: BTreeSet<NodeId>,
        until: u64,
    },
    BacksOff {
        until: u64,
    },
}

/// An effect that an instance requests. Effects are carried out in order.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum SynodEffect<V> {
    Save(Kept<V>),
    SendTo(NodeId, Synod<V>),
    /// Sends a message to all acceptors, including this node if it is one.
    SendToAll(Synod<V>),
    /// The proposer has begun a round with this ballot.
    Begins(Ballot),
    /// A majority has accepted this node's proposal, so the value is chosen.
    Chosen(V),
    /// Nothing was chosen when this round began, and the node has nothing to propose.
    Unclaimed {
        round: u64,
    },
}

/// The node that an instance runs on, and its surroundings.
pub(super) struct SynodContext<'a, V> {
    pub(super) id: NodeId,
    /// This many acceptors make a majority.
    pub(super) majority: usize,
    pub(super) now: u64,
    pub(super) backs_off: bool,
    pub(super) chance: &'a mut ChaCha8Rng,
    pub(super) effects: Vec<SynodEffect<V>>,
}

impl<V> Synod<V> {
    /// Whether the message comes from a proposer that waits for an answer.
    pub(super) fn is_request(&self) -> bool {
        matches!(self, Synod::Prepare(_) | Synod::Accept { .. })
    }

    /// The message's kind, and the number of commands in it. `commands` counts those of a value.
    pub(super) fn describe(&self, commands: impl Fn(&V) -> usize) -> (&'static str, usize) {
        match self {
            Synod::Prepare(_) => ("prepare", 0),
            Synod::Promise { accepted: None, .. } => ("promise", 0),
            Synod::Promise {
                accepted: Some((_, value)),
                ..
            } => ("promise", commands(value)),
            Synod::Refuse { .. } => ("refuse", 0),
            Synod::Accept { value, .. } => ("accept", commands(value)),
            Synod::Accepted(_) => ("accepted", 0),
        }
    }
}

impl<V> Default for Kept<V> {
    fn default() -> Self {
        Kept {
            round: 0,
            promised: Ballot::default(),
            accepted: None,
        }
    }
}

impl<V: Clone> Instance<V> {
    pub(super) fn new(kept: Kept<V>) -> Self {
        Instance {
            seen: kept.round,
            kept,
            attempt: Attempt::Idle,
            failures: 0,
        }
    }

    /// A new instance that inherits a count of recent failures, and thus their back-off.
    pub(super) fn after(failures: u32) -> Self {
        Instance {
            failures,
            ..Instance::new(Kept::default())
        }
    }

    /// The number of recently failed rounds, capped where the back-off stops growing.
    pub(super) fn failures(&self) -> u32 {
        self.failures.min(PAUSE_DOUBLINGS)
    }

    /// Whether the proposer has nothing under way.
    pub(super) fn is_idle(&self) -> bool {
        matches!(self.attempt, Attempt::Idle)
    }

    /// The last round that this node began.
    pub(super) fn round(&self) -> u64 {
        self.kept.round
    }

    /// Begins a round with a number that was never used.
    pub(super) fn begin(&mut self, context: &mut SynodContext<'_, V>) {
        self.kept.round = self.kept.round.max(self.seen) + 1;
        let ballot = Ballot {
            round: self.kept.round,
            node: context.id,
        };
        context.effects.push(SynodEffect::Save(self.kept.clone()));
        context.effects.push(SynodEffect::Begins(ballot));
        self.attempt = Attempt::Prepares {
            ballot,
            promised: BTreeSet::new(),
            highest_accepted: None,
            until: self.deadline(context.now),
        };
        context
            .effects
            .push(SynodEffect::SendToAll(Synod::Prepare(ballot)));
    }

    /// Fails a round that has timed out, or begins a new one when the back-off is over.
    pub(super) fn tick(&mut self, context: &mut SynodContext<'_, V>) {
        let is_over = |until: u64| until <= context.now;
        match self.attempt {
            Attempt::Prepares { until, .. } | Attempt::Proposes { until, .. } if is_over(until) => {
                self.fail(context);
            }
            Attempt::BacksOff { until } if is_over(until) => self.begin(context),
            _ => {}
        }
    }

    /// Handles a message. `own_value` is what the node proposes if it is free to.
    pub(super) fn receive(
        &mut self,
        from: NodeId,
        said: Synod<V>,
        own_value: impl FnOnce() -> Option<V>,
        context: &mut SynodContext<'_, V>,
    ) {
        match said {
            Synod::Prepare(ballot) => self.on_prepare(from, ballot, context),
            Synod::Accept { ballot, value } => self.on_accept(from, ballot, value, context),
            Synod::Promise { ballot, accepted } => {
                self.on_promise(from, ballot, accepted, own_value, context);
            }
            Synod::Accepted(ballot) => self.on_accepted(from, ballot, context),
            Synod::Refuse { ballot, promised } => {
                self.seen = self.seen.max(promised.round);
                if self.ballot() == Some(ballot) {
                    self.fail(context);
                }
            }
        }
    }

    /// The acceptor's half of phase 1. A repeated request is answered again, because the answer may
    /// have been lost.
    fn on_prepare(&mut self, from: NodeId, ballot: Ballot, context: &mut SynodContext<'_, V>) {
        if ballot < self.kept.promised {
            return self.refuse(from, ballot, context);
        }
        if ballot > self.kept.promised {
            self.kept.promised = ballot;
            context.effects.push(SynodEffect::Save(self.kept.clone()));
        }
        let accepted = self.kept.accepted.clone();
        let promise = Synod::Promise { ballot, accepted };
        context.effects.push(SynodEffect::SendTo(from, promise));
    }

    /// The acceptor's half of phase 2.
    fn on_accept(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        value: V,
        context: &mut SynodContext<'_, V>,
    ) {
        if ballot < self.kept.promised {
            return self.refuse(from, ballot, context);
        }
        let is_same_ballot = |(accepted, _): &(Ballot, V)| *accepted == ballot;
        if !self.kept.accepted.as_ref().is_some_and(is_same_ballot) {
            self.kept.promised = ballot;
            self.kept.accepted = Some((ballot, value));
            context.effects.push(SynodEffect::Save(self.kept.clone()));
        }
        context
            .effects
            .push(SynodEffect::SendTo(from, Synod::Accepted(ballot)));
    }

    fn refuse(&mut self, from: NodeId, ballot: Ballot, context: &mut SynodContext<'_, V>) {
        let promised = self.kept.promised;
        let refusal = Synod::Refuse { ballot, promised };
        context.effects.push(SynodEffect::SendTo(from, refusal));
    }

    /// Counts an acceptor's promise (phase 1 of Paxos), and proposes a value (phase 2) once a
    /// majority has promised.
    fn on_promise(
        &mut self,
        acceptor: NodeId,
        ballot: Ballot,
        previously_accepted: Option<(Ballot, V)>,
        own_value: impl FnOnce() -> Option<V>,
        context: &mut SynodContext<'_, V>,
    ) {
        // Ignore a late promise: phase 1 may be over, or have restarted with another ballot.
        let Attempt::Prepares {
            ballot: current_ballot,
            promised: supporters,
            highest_accepted,
            ..
        } = &mut self.attempt
        else {
            return;
        };
        if ballot != *current_ballot {
            return;
        }

        supporters.insert(acceptor);
        keep_higher_ballot(highest_accepted, previously_accepted);
        if supporters.len() < context.majority {
            return;
        }

        // A value that was accepted earlier may already be chosen, so it takes priority over this
        // node's own value.
        let earlier_value = highest_accepted.take().map(|(_ballot, value)| value);
        match earlier_value.or_else(own_value) {
            Some(value) => self.propose(ballot, value, context),
            None => self.end_round_without_proposal(ballot.round, context),
        }
    }

    /// Goes idle, and reports that no value had been chosen when `round` began.
    fn end_round_without_proposal(&mut self, round: u64, context: &mut SynodContext<'_, V>) {
        self.attempt = Attempt::Idle;
        context.effects.push(SynodEffect::Unclaimed { round });
    }

    fn propose(&mut self, ballot: Ballot, value: V, context: &mut SynodContext<'_, V>) {
        self.attempt = Attempt::Proposes {
            ballot,
            value: value.clone(),
            accepted: BTreeSet::new(),
            until: self.deadline(context.now),
        };
        let accept = Synod::Accept { ballot, value };
        context.effects.push(SynodEffect::SendToAll(accept));
    }

    /// The proposer's half of phase 2.
    fn on_accepted(&mut self, from: NodeId, answered: Ballot, context: &mut SynodContext<'_, V>) {
        let Attempt::Proposes {
            ballot,
            value,
            accepted,
            ..
        } = &mut self.attempt
        else {
            return;
        };
        if *ballot != answered {
            return;
        }
        accepted.insert(from);
        if accepted.len() >= context.majority {
            context.effects.push(SynodEffect::Chosen(value.clone()));
            self.attempt = Attempt::Idle;
            self.failures = 0;
        }
    }

    /// Ends a round that was refused or timed out, and backs off. Two proposers that both retry at
    /// once may do so for ever ("Paxos Made Simple", section 2.4); a random pause lets one finish.
    fn fail(&mut self, context: &mut SynodContext<'_, V>) {
        self.failures += 1;
        if !context.backs_off {
            return self.begin(context);
        }
        let longest = 2 << self.failures.min(PAUSE_DOUBLINGS);
        let pause = context.chance.random_range(1..=longest);
        self.attempt = Attempt::BacksOff {
            until: context.now + pause,
        };
    }

    fn ballot(&self) -> Option<Ballot> {
        match &self.attempt {
            Attempt::Prepares { ballot, .. } | Attempt::Proposes { ballot, .. } => Some(*ballot),
            Attempt::Idle | Attempt::BacksOff { .. } => None,
        }
    }

    /// The tick at which a phase times out. The timeout grows with each failure, because otherwise
    /// no round would ever finish on slow links.
    fn deadline(&self, now: u64) -> u64 {
        now + (TIMEOUT_TICKS << self.failures.min(DOUBLINGS))
    }
}

/// Stores the `reported` proposal in `highest`, if it is the first or has a higher ballot.
fn keep_higher_ballot<V>(highest: &mut Option<(Ballot, V)>, reported: Option<(Ballot, V)>) {
    if let Some((ballot, value)) = reported
        && highest.as_ref().is_none_or(|(known, _)| ballot > *known)
    {
        *highest = Some((ballot, value));
    }
}
