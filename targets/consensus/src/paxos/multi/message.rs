//! The messages of Multi-Paxos.

use serde::{Deserialize, Serialize};

use super::{Action, Ballot, PaxosSnapshot, Position, Slot};
use crate::paxos::{COMMAND_BYTES, HEADER_BYTES};
use crate::replica::Description;

/// A message.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MultiMessage<C>(pub(super) MultiBody<C>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum MultiBody<C> {
    /// Will you accept nothing of lower ballots, and what have you accepted from a position on?
    Prepare {
        ballot: Ballot,
        first: Position,
        /// Whether the leader itself wants to be replaced.
        forced: bool,
    },
    /// I will not, and this is what I have accepted. The snapshot stands for what is not kept.
    Promise {
        ballot: Ballot,
        snapshot: Option<PaxosSnapshot>,
        accepted: Vec<(Position, Slot<C>)>,
    },
    /// Asks to accept these. Without any, it is a heartbeat.
    Accept(Accept<C>),
    /// This is chosen, in place of its positions.
    Install {
        ballot: Ballot,
        snapshot: PaxosSnapshot,
        beat: u64,
    },
    /// I agree up to a position.
    Accepted(Accepted),
    /// I have promised more than this ballot.
    Refused { ballot: Ballot, promised: Ballot },
    /// Campaign, without waiting.
    Campaign(Ballot),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Accept<C> {
    pub(super) ballot: Ballot,
    /// The position of the first action.
    pub(super) first: Position,
    pub(super) actions: Vec<Action<C>>,
    /// Everything up to here is chosen.
    pub(super) commit: Position,
    /// The number of the leader's newest round of messages.
    pub(super) beat: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Accepted {
    pub(super) ballot: Ballot,
    /// Up to here.
    pub(super) agreed: Position,
    /// The last position of the message that this answers.
    pub(super) sent: Position,
    pub(super) beat: u64,
}

impl<C> MultiMessage<C> {
    pub(super) fn describe(&self) -> Description {
        let (kind, payload) = match &self.0 {
            MultiBody::Prepare { .. } => ("prepare", 0),
            MultiBody::Promise {
                snapshot, accepted, ..
            } => {
                let snapshot = snapshot.as_ref().map_or(0, |snapshot| snapshot.data.len());
                ("promise", snapshot + accepted.len() * COMMAND_BYTES)
            }
            MultiBody::Accept(accept) if accept.actions.is_empty() => ("heartbeat", 0),
            MultiBody::Accept(accept) => ("accept", accept.actions.len() * COMMAND_BYTES),
            MultiBody::Install { snapshot, .. } => ("snapshot", snapshot.data.len()),
            MultiBody::Accepted(_) => ("accepted", 0),
            MultiBody::Refused { .. } => ("refused", 0),
            MultiBody::Campaign(_) => ("campaign!", 0),
        };
        let bytes = HEADER_BYTES + payload;
        Description { kind, bytes }
    }
}
