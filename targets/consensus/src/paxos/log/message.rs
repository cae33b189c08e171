//! The messages of the leaderless log.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::requests::Entry;
use crate::machine::StateMachine;
use crate::paxos::{COMMAND_BYTES, HEADER_BYTES, PaxosSnapshot, Position, Synod};
use crate::replica::Description;

/// The entries chosen for one position. Shared: it is sent to all, saved, and looked at by the
/// audit.
pub(super) type Batch<C> = Arc<[Entry<C>]>;

/// A message of the leaderless log.
#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct LogMessage<M: StateMachine>(pub(super) LogBody<M>);

#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) enum LogBody<M: StateMachine> {
    /// A step of the algorithm for a position.
    Synod(Position, Synod<Batch<M::Command>>),
    /// The batches that are chosen at consecutive positions, starting at `first`.
    Log {
        first: Position,
        batches: Vec<Batch<M::Command>>,
    },
    /// Asks for the batches chosen from this position on.
    Missing(Position),
    /// A snapshot, sent instead of positions that were compacted.
    Snapshot(PaxosSnapshot),
    /// Asks for the receiver's answer to a query. Only in mode `quorum-read`.
    Query { ticket: u64, query: M::Query },
    /// The answer to a query, with the number of positions that the sender had applied.
    Answer {
        ticket: u64,
        applied: Position,
        response: M::Response,
    },
}

impl<M: StateMachine> LogMessage<M> {
    pub(super) fn describe(&self) -> Description {
        let (kind, commands) = match &self.0 {
            LogBody::Synod(_, said) => said.describe(|batch| batch.len()),
            LogBody::Log { batches, .. } => {
                ("chosen", batches.iter().map(|batch| batch.len()).sum())
            }
            LogBody::Missing(_) => ("missing?", 0),
            LogBody::Snapshot(snapshot) => {
                let bytes = HEADER_BYTES + snapshot.data.len();
                return Description {
                    kind: "snapshot",
                    bytes,
                };
            }
            LogBody::Query { .. } => ("query", 1),
            LogBody::Answer { .. } => ("answer", 1),
        };
        let bytes = HEADER_BYTES + commands * COMMAND_BYTES;
        Description { kind, bytes }
    }
}

// A derive would require `Clone` and `Debug` of the machine, although no message contains one.
impl<M: StateMachine> Clone for LogMessage<M> {
    fn clone(&self) -> Self {
        LogMessage(match &self.0 {
            LogBody::Synod(position, said) => LogBody::Synod(*position, said.clone()),
            LogBody::Log { first, batches } => LogBody::Log {
                first: *first,
                batches: batches.clone(),
            },
            LogBody::Missing(first) => LogBody::Missing(*first),
            LogBody::Snapshot(snapshot) => LogBody::Snapshot(snapshot.clone()),
            LogBody::Query { ticket, query } => LogBody::Query {
                ticket: *ticket,
                query: query.clone(),
            },
            LogBody::Answer {
                ticket,
                applied,
                response,
            } => LogBody::Answer {
                ticket: *ticket,
                applied: *applied,
                response: response.clone(),
            },
        })
    }
}

impl<M: StateMachine> fmt::Debug for LogMessage<M> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            LogBody::Synod(position, said) => write!(out, "{said:?} at {position}"),
            LogBody::Log { first, batches } => write!(out, "chosen from {first} on: {batches:?}"),
            LogBody::Missing(first) => write!(out, "what is chosen from {first} on?"),
            LogBody::Snapshot(snapshot) => write!(out, "the state after {}", snapshot.position),
            LogBody::Query { ticket, query } => write!(out, "#{ticket}: {query:?}?"),
            LogBody::Answer {
                ticket,
                applied,
                response,
            } => write!(out, "#{ticket}: {response:?} as of {applied}"),
        }
    }
}
