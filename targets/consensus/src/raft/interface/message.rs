//! The messages of Raft.

use serde::{Deserialize, Serialize};

use crate::raft::log::entry::{Index, Position, RaftEntry, Term};
use crate::raft::log::snapshot::Snapshot;
use crate::replica::node_id::NodeId;

/// A message on its way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope<C> {
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// The message itself.
    pub message: RaftMessage<C>,
}

/// A message between Raft nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftMessage<C> {
    /// The sender's term; in a pre-vote and in its grant the term that the sender would start.
    pub term: Term,
    /// The content of the message.
    pub body: Body<C>,
}

/// The content of a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Body<C> {
    /// Asks for a vote.
    RequestVote {
        /// Whether this is a pre-vote, which only asks if the vote would be given.
        pre: bool,
        /// Whether the leader asked for this election, to hand over its leadership.
        forced: bool,
        /// The candidate's last entry.
        last: Position,
    },
    /// Answers a request for a vote.
    Vote {
        /// Whether it answers a pre-vote.
        pre: bool,
        /// Whether the vote is given.
        granted: bool,
    },
    /// Replicates entries; without any, it is a heartbeat.
    Append {
        /// The entry before the first one.
        previous: Position,
        /// The entries, all of one term.
        entries: Vec<RaftEntry<C>>,
        /// The leader's commit index.
        commit: Index,
        /// The number of the leader's newest heartbeat round. The answer repeats it, which confirms
        /// the leadership for reads.
        round: u64,
    },
    /// Answers an append or a snapshot: the log agrees with the leader's up to here.
    Accepted {
        /// The last entry that certainly agrees.
        matched: Index,
        /// The round of the message that this answers.
        round: u64,
    },
    /// Answers an append: the log lacks its previous entry.
    Rejected {
        /// The index of the `previous` entry in the rejected append.
        previous: Index,
        /// The last position at which the two logs may agree.
        hint: Position,
        /// The round of the message that this answers.
        round: u64,
    },
    /// Replaces the log up to an entry.
    InstallSnapshot {
        /// The whole snapshot.
        snapshot: Snapshot,
        /// The number of the leader's newest heartbeat round. The answer repeats it, which confirms
        /// the leadership for reads.
        round: u64,
    },
    /// Asks the receiver to campaign at once: leadership is handed over.
    TimeoutNow,
}
