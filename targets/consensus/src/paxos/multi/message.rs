//! The messages of Multi-Paxos.

use serde::{Deserialize, Serialize};

use super::{Action, Ballot, PaxosSnapshot, Position, Slot};
use crate::paxos::{COMMAND_BYTES, HEADER_BYTES};
use crate::replica::Description;

/// A message of Multi-Paxos.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct MultiMessage<C>(pub(super) MultiBody<C>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum MultiBody<C> {
    /// Asks for a promise to reject lower ballots, and for the actions accepted from `first` on.
    Prepare {
        ballot: Ballot,
        first: Position,
        /// Whether the old leader asked for this election, so that acceptors promise even if they
        /// have just heard from it.
        forced: bool,
    },
    /// Gives the promise, with the accepted actions. The snapshot replaces compacted positions.
    Promise {
        ballot: Ballot,
        snapshot: Option<PaxosSnapshot>,
        accepted: Vec<(Position, Slot<C>)>,
    },
    /// Asks the receiver to accept actions. Without any, it is a heartbeat.
    Accept(Accept<C>),
    /// A snapshot, sent instead of the chosen positions that it covers.
    Install {
        ballot: Ballot,
        snapshot: PaxosSnapshot,
        beat: u64,
    },
    /// Says up to which position the sender agrees with the leader.
    Accepted(Accepted),
    /// Rejects `ballot`, because the sender has promised a higher one.
    Refused { ballot: Ballot, promised: Ballot },
    /// Asks the receiver to campaign at once.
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
    /// The sender's log agrees with the leader's up to this position.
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
